//! The texts that must not be shown, and their removal from what is.

use std::cmp::Reverse;

/// Stands for a secret in a diff or a message.
pub(crate) const MASK: &str = "(hidden)";

/// Tokens and keys, line by line, the longest first. It has no `Debug`.
#[derive(Clone, Default)]
pub(crate) struct Secrets(Vec<String>);

impl Secrets {
    /// Notes each line by itself, since templates indent the lines of a key.
    pub(crate) fn add(&mut self, secret: &str) {
        for line in secret.lines().map(str::trim) {
            if !line.is_empty() && !self.0.iter().any(|known| known == line) {
                self.0.push(line.to_owned());
            }
        }
        self.0.sort_by_key(|line| Reverse(line.len()));
    }

    pub(crate) fn are_in(&self, text: &str) -> bool {
        self.0.iter().any(|secret| text.contains(secret))
    }

    pub(crate) fn mask(&self, text: &str) -> String {
        let marked = self
            .0
            .iter()
            .fold(text.to_owned(), |text, secret| text.replace(secret, "\0"));
        marked.replace('\0', MASK)
    }
}
