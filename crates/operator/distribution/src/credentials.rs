//! The credentials with which one machine joins a cluster.

use std::fmt;

/// The length of the secret part of a bootstrap token.
const TOKEN_SECRET_LENGTH: usize = 16;

/// The role for which credentials are valid.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum JoinRole {
    /// A control plane node.
    ControlPlane,
    /// A worker.
    Worker,
}

impl JoinRole {
    /// The argument of the hook `create-join-credentials`, and the value of a Machine's role label.
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::ControlPlane => "control-plane",
            Self::Worker => "worker",
        }
    }
}

/// Short-lived join credentials: lines of the form `KEY=VALUE`. `Debug` omits them.
#[derive(Clone, Default)]
pub struct JoinCredentials {
    lines: Vec<String>,
}

/// The credentials do not have the form that the hook `join` expects.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum CredentialsError {
    /// There are no lines.
    #[error("create-join-credentials printed nothing; it must print lines of KEY=VALUE")]
    Empty,
    /// The line with this number is invalid. Its text may be a secret.
    #[error("line {0} of the output of create-join-credentials is not KEY=VALUE")]
    Line(usize),
}

impl JoinCredentials {
    /// Reads the standard output of
    /// [`script::create_join_credentials`](crate::script::create_join_credentials), also if the
    /// script failed. Other lines, such as a greeting of the login shell, are ignored.
    pub fn read(output: &str) -> Self {
        let lines = output.lines();
        let lines = lines.filter_map(|line| line.strip_prefix("credential: "));
        Self {
            lines: lines.map(str::to_owned).collect(),
        }
    }

    /// Checks that there is at least one line, and that every line is `KEY=VALUE`.
    pub fn validate(&self) -> Result<(), CredentialsError> {
        match self.lines.iter().position(|line| value(line).is_none()) {
            Some(index) => Err(CredentialsError::Line(index + 1)),
            None if self.lines.is_empty() => Err(CredentialsError::Empty),
            None => Ok(()),
        }
    }

    /// Replaces the credentials in a command's output with `[redacted]`. Also replaces every word that
    /// has the form of a token of kubeadm or k0s, or of a certificate key, because a unit's log can
    /// have the credentials of an earlier attempt.
    pub fn redact(&self, text: &str) -> String {
        let values = self.lines.iter();
        let mut secrets: Vec<&str> = values.map(|line| value(line).unwrap_or(line)).collect();
        // A bootstrap token's Secret stores the part after the dot by itself.
        let parts = secrets.iter().flat_map(|secret| secret.split('.'));
        let parts: Vec<&str> = parts.filter(|it| it.len() >= TOKEN_SECRET_LENGTH).collect();
        secrets.extend(parts);
        let words = text.split(|it: char| !it.is_ascii_alphanumeric() && !"+/.".contains(it));
        let words = words.map(|word| word.trim_matches('.'));
        secrets.extend(words.filter(|word| looks_secret(word)));
        // A short value, such as a port, would match ordinary text.
        secrets.retain(|secret| secret.len() >= 6);
        secrets.sort_by_key(|secret| std::cmp::Reverse(secret.len()));
        secrets.iter().fold(text.to_owned(), |text, secret| {
            text.replace(secret, "[redacted]")
        })
    }

    /// The standard input of the hook `join`.
    pub(crate) fn text(&self) -> String {
        self.lines.join("\n") + "\n"
    }
}

impl fmt::Debug for JoinCredentials {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "JoinCredentials({} lines)", self.lines.len())
    }
}

/// The value of a line of the form `KEY=VALUE`.
fn value(line: &str) -> Option<&str> {
    let (key, value) = line.split_once('=')?;
    let is_name = |it: char| it.is_ascii_alphanumeric() || "-_".contains(it);
    // A bare value in base64 can end with `=`, and must not pass for a key.
    let is_valid = !key.is_empty() && key.chars().all(is_name) && value.chars().any(|it| it != '=');
    is_valid.then_some(value)
}

fn looks_secret(word: &str) -> bool {
    let is_token_part = |part: &str, length| {
        let is_allowed = |it: u8| it.is_ascii_lowercase() || it.is_ascii_digit();
        part.len() == length && part.bytes().all(is_allowed)
    };
    let is_bootstrap_token = word.split_once('.').is_some_and(|(id, secret)| {
        is_token_part(id, 6) && is_token_part(secret, TOKEN_SECRET_LENGTH)
    });
    let is_certificate_key = word.len() == 64 && word.bytes().all(|it| it.is_ascii_hexdigit());
    // A token of k0s is a gzip file in base64.
    is_bootstrap_token || is_certificate_key || word.starts_with("H4sI")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_lines_of_key_and_value_are_valid() {
        for (output, expected) in [
            ("Welcome\ncredential: token=YQ==\n", Ok(())),
            ("token=abc\n", Err(CredentialsError::Empty)),
            ("credential: YQ==", Err(CredentialsError::Line(1))),
            ("credential: token=", Err(CredentialsError::Line(1))),
            (
                "credential: a=b\ncredential: your token=c",
                Err(CredentialsError::Line(2)),
            ),
        ] {
            let credentials = JoinCredentials::read(output);
            assert_eq!(credentials.validate(), expected, "{output}");
        }
    }

    #[test]
    fn current_and_earlier_credentials_are_redacted() {
        let credentials = JoinCredentials::read(
            "credential: token=abcdef.0123456789abcdef\ncredential: password=open sesame\n\
             credential: port=22\ncredential: not a pair",
        );
        assert!(!format!("{credentials:?}").contains("abcdef"));
        for secret in [
            "abcdef.0123456789abcdef",
            "0123456789abcdef",
            "open sesame",
            "not a pair",
            "oldold.0000000000000000",
            &"e".repeat(64),
            "H4sIAAAAAAAC/2xV+a",
        ] {
            let redacted = credentials.redact(&format!("--value={secret}. Retry \"{secret}\""));
            assert_eq!(redacted, "--value=[redacted]. Retry \"[redacted]\"");
        }
        let ordinary = "dial tcp 10.0.0.22:6443: see /etc/kubernetes/admin.conf";
        assert_eq!(credentials.redact(ordinary), ordinary);
    }
}
