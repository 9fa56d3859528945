//! Standard output: lines that stay. [`crate::pager`] has those that are drawn again in place.

use std::cell::Cell;
use std::env;
use std::io::{self, ErrorKind, IsTerminal, Write};

use anstyle::{AnsiColor, Effects, Style};
use nico_terminal::tree::{Line, Tone};

/// Width of text where no terminal tells.
const WIDTH: usize = 80;

pub(crate) struct Screen {
    is_terminal: bool,
    has_colors: bool,
    is_closed: Cell<bool>,
}

impl Screen {
    /// Colours are for terminals, and not for those who set `NO_COLOR` (<https://no-color.org>).
    pub(crate) fn new() -> Self {
        let is_terminal = io::stdout().is_terminal();
        let refused = env::var_os("NO_COLOR").is_some_and(|value| !value.is_empty());
        let is_dumb = env::var_os("TERM").is_some_and(|value| value == "dumb");
        Self {
            is_terminal: is_terminal && !is_dumb,
            has_colors: is_terminal && !refused && !is_dumb,
            is_closed: Cell::new(false),
        }
    }

    /// Whether something can be drawn in place of what was drawn before.
    pub(crate) fn is_live(&self) -> bool {
        self.is_terminal
    }

    /// Whether there may be colours.
    pub(crate) fn has_colors(&self) -> bool {
        self.has_colors
    }

    /// Whether whoever read has read enough (`nico health | head -n 1`). What is written after that is
    /// lost, but the command goes on to its end: its work and its exit code are not less wanted.
    pub(crate) fn is_closed(&self) -> bool {
        self.is_closed.get()
    }

    /// How many characters fit on a line.
    pub(crate) fn width(&self) -> usize {
        let told = env::var("COLUMNS").ok().and_then(|text| text.parse().ok());
        self.columns()
            .or(told)
            .filter(|columns| *columns > 0)
            .unwrap_or(WIDTH)
    }

    /// Writes lines that stay.
    pub(crate) fn print(&self, lines: &[Line]) -> io::Result<()> {
        let text: String = lines
            .iter()
            .map(|line| format!("{}\n", self.paint(line)))
            .collect();
        self.write(&text)
    }

    /// Writes one line of text that stays.
    pub(crate) fn say(&self, text: &str) -> io::Result<()> {
        self.write(&format!("{text}\n"))
    }

    /// Writes a line for the person to standard error, beside output that may go into a file.
    pub(crate) fn remark(text: &str) {
        writeln!(io::stderr(), "{text}").ok();
    }

    /// Writes text that has all of its line ends.
    pub(crate) fn write(&self, text: &str) -> io::Result<()> {
        if self.is_closed() {
            return Ok(());
        }
        let mut output = io::stdout().lock();
        let written = output
            .write_all(text.as_bytes())
            .and_then(|()| output.flush());
        match written {
            Err(error) if error.kind() == ErrorKind::BrokenPipe => {
                self.is_closed.set(true);
                Ok(())
            }
            other => other,
        }
    }

    fn paint(&self, line: &Line) -> String {
        if !self.has_colors {
            return line.plain();
        }
        let spans = line.0.iter().map(|span| {
            let style = style(span.tone);
            format!("{style}{}{style:#}", span.text)
        });
        spans.collect()
    }

    fn columns(&self) -> Option<usize> {
        let size = rustix::termios::tcgetwinsize(io::stdout());
        let size = size.ok().filter(|_| self.is_terminal)?;
        Some(usize::from(size.ws_col))
    }
}

fn style(tone: Tone) -> Style {
    match tone {
        Tone::Plain => Style::new(),
        Tone::Strong => Style::new().effects(Effects::BOLD),
        Tone::Good => AnsiColor::Green.on_default(),
        Tone::Busy => AnsiColor::Yellow.on_default(),
        Tone::Bad => AnsiColor::Red.on_default(),
        Tone::Faint => Style::new().effects(Effects::DIMMED),
    }
}
