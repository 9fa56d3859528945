//! Asks the person at the terminal before something is done that cannot be taken back.

use std::io::{self, BufRead, IsTerminal, Write};

use anyhow::{Context, bail};
use rustix::termios::{QueueSelector, tcflush};

/// Whether the person says yes.
pub(crate) fn is_meant(question: &str) -> anyhow::Result<bool> {
    let answer = ask(&format!("{question} [y/N]"))?;
    Ok(matches!(answer.as_str(), "y" | "Y" | "yes"))
}

/// The line that the person types. Without a terminal, nobody has said that it is meant.
pub(crate) fn ask(question: &str) -> anyhow::Result<String> {
    if !io::stdin().is_terminal() {
        bail!("cannot ask for confirmation without a terminal; use --yes");
    }
    // What was typed before the question is no answer to it.
    tcflush(io::stdin(), QueueSelector::IFlush).context("cannot discard earlier input")?;
    let mut output = io::stdout().lock();
    write!(output, "{question} ")?;
    output.flush()?;
    let mut answer = String::new();
    io::stdin().lock().read_line(&mut answer)?;
    Ok(answer.trim().to_owned())
}
