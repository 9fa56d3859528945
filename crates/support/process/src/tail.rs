//! Keeps the last lines of a program's output for error messages.

use std::collections::VecDeque;

use crate::redact::Redactor;

/// The number of lines that are kept.
const TAIL_LINES: usize = 20;

/// The number of bytes that are kept of each line.
const TAIL_LINE_BYTES: usize = 500;

/// The last lines that a program wrote.
#[derive(Default)]
pub(crate) struct Tail(VecDeque<String>);

impl Tail {
    pub(crate) fn push(&mut self, line: &str) {
        let line = printable_line(line);
        if line.is_empty() {
            return;
        }
        if self.0.len() == TAIL_LINES {
            self.0.pop_front();
        }
        self.0.push_back(line);
    }

    pub(crate) fn text(&self) -> String {
        self.0
            .iter()
            .map(String::as_str)
            .collect::<Vec<_>>()
            .join("\n")
    }
}

/// Truncates a line and removes control characters, which conditions and logs cannot display.
pub fn printable_line(line: &str) -> String {
    let mut line = line.replace(|it: char| it.is_control() && it != '\t', "");
    line.truncate(line.floor_char_boundary(TAIL_LINE_BYTES));
    line
}

/// Returns the last lines of captured output, truncated and redacted as in a [`ProgramError`](crate::ProgramError).
pub fn tail(text: &[u8], redactor: &Redactor) -> String {
    let mut tail = Tail::default();
    for line in String::from_utf8_lossy(text).lines() {
        tail.push(&redactor.redact(line.trim_end()));
    }
    tail.text()
}
