//! Asks the user for confirmation before a change that cannot be undone.

use std::fs::File;
use std::io::{self, BufRead, BufReader, IsTerminal, Write};
use std::os::fd::AsFd;

use anyhow::bail;
use rustix::termios::{QueueSelector, tcflush};

/// Returns whether the user answers yes.
pub(crate) fn is_meant(question: &str) -> anyhow::Result<bool> {
    Ok(is_yes(&ask(&format!("{question} [y/N]"))?))
}

/// Returns the line that the user types. Fails if standard input is not a terminal.
pub(crate) fn ask(question: &str) -> anyhow::Result<String> {
    if !io::stdin().is_terminal() {
        bail!("cannot ask for confirmation without a terminal; use --yes");
    }
    Ok(read_answer(question)?.unwrap_or_default())
}

/// Returns the line that the user types on standard input, which must be a terminal, or `None` at its end.
pub(crate) fn read_answer(question: &str) -> io::Result<Option<String>> {
    prompt(io::stdin().lock(), io::stdout().lock(), question)
}

/// The terminal in which the command runs, even if its input or output is redirected.
pub(crate) struct Terminal(File);

impl Terminal {
    /// Returns `None` if none of the standard streams is a terminal.
    pub(crate) fn open() -> Option<Self> {
        let (input, output, errors) = (io::stdin(), io::stdout(), io::stderr());
        let streams = [input.as_fd(), output.as_fd(), errors.as_fd()];
        let stream = streams.into_iter().find(IsTerminal::is_terminal)?;
        // A process that `su -c` or `setsid` has started cannot open /dev/tty.
        let controlling = File::options().read(true).write(true).open("/dev/tty");
        let terminal = controlling.or_else(|_| stream.try_clone_to_owned().map(File::from));
        terminal.ok().map(Self)
    }

    /// Returns whether the user answers yes.
    pub(crate) fn confirms(&self, question: &str) -> anyhow::Result<bool> {
        let answer = prompt(&self.0, &self.0, &format!("{question} [y/N]"))?;
        Ok(is_yes(&answer.unwrap_or_default()))
    }
}

fn prompt(
    input: impl io::Read + AsFd,
    mut output: impl Write,
    question: &str,
) -> io::Result<Option<String>> {
    // What was typed before the question is no answer to it.
    tcflush(&input, QueueSelector::IFlush)
        .map_err(|error| io::Error::other(format!("cannot discard earlier input: {error}")))?;
    write!(output, "{question} ")?;
    output.flush()?;
    let mut answer = String::new();
    let length = BufReader::new(input).read_line(&mut answer)?;
    Ok((length > 0).then(|| answer.trim().to_owned()))
}

fn is_yes(answer: &str) -> bool {
    matches!(answer, "y" | "Y" | "yes")
}
