//! Reasons for which a file cannot be encrypted or decrypted.

use std::io;

use nico_yaml::{Node, Origin};

/// A file cannot be encrypted or decrypted. No message has a secret.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    /// A file cannot be read.
    #[error("cannot read {file}: {reason}")]
    Unreadable {
        /// Its name.
        file: String,
        /// The answer of the system.
        reason: io::Error,
    },
    /// A file has a mistake.
    #[error("{origin}: {problem}")]
    Invalid {
        /// Its place.
        origin: Origin,
        /// The mistake, and what to do.
        problem: String,
    },
    /// An encrypted file cannot be decrypted.
    #[error("cannot decrypt {file}: {problem}")]
    Decrypt {
        /// Its name.
        file: String,
        /// The reason, and what to do.
        problem: String,
    },
    /// A text cannot be encrypted.
    #[error("cannot encrypt {file}: {problem}")]
    Encrypt {
        /// The name of its file.
        file: String,
        /// The reason, and what to do.
        problem: String,
    },
    /// No creation rule is for a file.
    #[error(
        "cannot encrypt {file}: {rules} has no rule for it; add `- {{path_regex: '{}', age: PUBLIC_KEY}}` to its \
         `creation_rules`, with the key that `age-keygen -y age.key` prints",
        regex::escape(file)
    )]
    NoRule {
        /// Its path, from the folder of the rules.
        file: String,
        /// The `.sops.yaml`.
        rules: String,
    },
    /// A text has no age key.
    #[error("it contains no age key: {0}")]
    NoIdentity(&'static str),
}

impl Error {
    pub(crate) fn at(node: &Node, problem: impl Into<String>) -> Self {
        node.error(problem).into()
    }
}

impl From<nico_yaml::Error> for Error {
    fn from(error: nico_yaml::Error) -> Self {
        Self::Invalid {
            origin: (error.origin().cloned()).unwrap_or_else(|| Origin::new("", 0)),
            problem: error.message().to_owned(),
        }
    }
}
