//! Removes secrets from text that is shown to users.

use std::fmt;

/// Shorter values are not redacted, because they would match ordinary text.
const MIN_BYTES: usize = 6;

/// Replaces known secrets with `[redacted]`.
#[derive(Clone, Default)]
pub struct Redactor {
    /// Longest first, so that a secret that contains another is replaced whole.
    secrets: Vec<String>,
}

impl Redactor {
    /// Adds a secret. Each line of a multi-line value is matched separately, because tools quote
    /// single lines.
    pub fn add(&mut self, value: &str) {
        for line in value.lines().map(str::trim) {
            if line.len() >= MIN_BYTES && !self.secrets.iter().any(|known| known == line) {
                self.secrets.push(line.to_owned());
            }
        }
        self.secrets
            .sort_by_key(|secret| std::cmp::Reverse(secret.len()));
    }

    /// Returns the text with all known secrets replaced.
    pub fn redact(&self, text: &str) -> String {
        self.secrets.iter().fold(text.to_owned(), |text, secret| {
            text.replace(secret, "[redacted]")
        })
    }

    /// Redacts a line of a systemd unit's log. Also replaces the values of options such as
    /// `--token`, because a unit can log secrets that the operator has never seen.
    pub fn redact_log_line(&self, line: &str) -> String {
        let mut follows_option = false;
        let line = self.redact(line);
        let words = line.split(' ').map(|word| {
            if word.is_empty() {
                return String::new();
            }
            let is_value = follows_option && !word.starts_with("--");
            follows_option = is_secret_option(word);
            match word.split_once('=') {
                _ if is_value => "[redacted]".to_owned(),
                Some((option, _)) if is_secret_option(option) => format!("{option}=[redacted]"),
                _ => word.to_owned(),
            }
        });
        words.collect::<Vec<_>>().join(" ")
    }
}

fn is_secret_option(word: &str) -> bool {
    let suffixes = ["-token", "-key", "-password", "-secret"];
    word.trim_start().starts_with("--")
        && !word.contains('=')
        && suffixes.iter().any(|suffix| word.ends_with(suffix))
}

impl fmt::Debug for Redactor {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "Redactor({} secrets)", self.secrets.len())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    fn redactor(values: &[&str]) -> Redactor {
        let mut redactor = Redactor::default();
        for value in values {
            redactor.add(value);
        }
        redactor
    }

    #[test]
    fn a_secret_that_contains_another_is_replaced_whole() {
        let redactor = redactor(&["secret", "secret-and-more"]);
        assert_eq!(redactor.redact("it is secret-and-more"), "it is [redacted]");
    }

    #[test]
    fn every_line_of_a_key_is_a_secret() {
        let redactor = redactor(&["-----BEGIN-----\nAAAABBBBCCCC\nx\n-----END-----\n"]);
        assert_eq!(
            redactor.redact("bad line AAAABBBBCCCC"),
            "bad line [redacted]"
        );
    }

    #[test]
    fn a_log_line_loses_known_secrets_and_the_values_of_secret_options() {
        for (line, expected) in [
            ("bad token K10::hunter22", "bad token K10::[redacted]"),
            (
                "join --token a.b --certificate-key  c0ffee --v 2",
                "join --token [redacted] --certificate-key  [redacted] --v 2",
            ),
            ("\t--agent-token=abc up", "\t--agent-token=[redacted] up"),
            ("--token --token-file /a", "--token --token-file /a"),
        ] {
            assert_eq!(redactor(&["hunter22"]).redact_log_line(line), expected);
        }
    }

    #[test]
    fn debug_output_contains_no_secret() {
        assert_eq!(
            format!("{:?}", redactor(&["hunter22"])),
            "Redactor(1 secrets)"
        );
    }

    proptest! {
        #[test]
        fn no_secret_is_left(secret in "[a-z0-9]{8,20}", before in "[A-Z ]{0,9}", after in "[A-Z ]{0,9}") {
            let redactor = redactor(&[&secret]);
            let text = redactor.redact(&format!("{before}{secret}{after}"));
            prop_assert!(!text.contains(&secret));
        }
    }
}
