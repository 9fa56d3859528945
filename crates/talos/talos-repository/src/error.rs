//! Reasons for which a repository cannot be read.

use std::io;
use std::path::PathBuf;

use nico_talos_config::redact;
use nico_yaml::Origin;

/// A repository cannot be read, or a configuration cannot be made from it. No message has a secret.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum Error {
    /// No file declares a cluster.
    #[error(
        "cannot find talconfig.yaml or topf.yaml in {}, its talos/ directory or its repository; \
         specify the directory with --repository DIR, or rendered machine configurations with \
         --rendered DIR",
        .0.display()
    )]
    NotFound(PathBuf),
    /// Several files declare a cluster.
    #[error("several files declare a cluster: {}; choose one with --repository FILE", .0.join(", "))]
    Several(Vec<String>),
    /// A folder has no machine configuration of a node.
    #[error(
        "{} contains no machine configurations; it needs one YAML file per node, as written by \
         `talhelper genconfig` or `topf render`",
        .0.display()
    )]
    NothingRendered(PathBuf),
    /// A file or a folder cannot be read.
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
    /// A file uses something that the tool may understand, but not this crate.
    #[error(
        "{origin}: nico does not support {what}; if it is intended, render the configurations \
         with talhelper or topf and pass them with --rendered DIR"
    )]
    Unsupported {
        /// Its place.
        origin: Origin,
        /// The field or the construct.
        what: String,
    },
    /// The secrets of the cluster are missing.
    #[error(
        "{0} is missing. It contains the cluster's secrets, and new ones would lock you out: \
         restore it, or recover it with `talosctl gen secrets --from-controlplane-config FILE`"
    )]
    NoSecrets(String),
    /// An encrypted file cannot be decrypted.
    #[error("cannot decrypt {file}: {problem}")]
    Encrypted {
        /// Its name.
        file: String,
        /// The reason, and what to do.
        problem: String,
    },
    /// The secrets of a new cluster are needed before they were made.
    #[error("{0} does not exist yet; generate the secrets with `nico bootstrap`")]
    SecretsToCome(String),
    /// New secrets were not written.
    #[error("cannot create {file}: {problem}")]
    NotCreated {
        /// The name of their file.
        file: String,
        /// The reason, and what to do.
        problem: String,
    },
    /// New keys cannot be made.
    #[error("cannot generate the cluster's keys: {0}")]
    Generation(String),
    /// A file cannot be encrypted.
    #[error(transparent)]
    Sops(nico_sops::Error),
    /// Nothing can be encrypted for the repository.
    #[error("cannot encrypt for the repository: {0}")]
    NoRecipients(String),
    /// Talos would refuse a patch, the secrets or a schematic.
    #[error("{0}")]
    Configuration(String),
    /// The node is of another repository.
    #[error("the repository has no node {0}")]
    UnknownNode(String),
}

impl Error {
    pub(crate) fn invalid(origin: &Origin, problem: impl Into<String>) -> Self {
        Self::Invalid {
            origin: origin.clone(),
            problem: problem.into(),
        }
    }

    pub(crate) fn unsupported(origin: &Origin, what: impl Into<String>) -> Self {
        Self::Unsupported {
            origin: origin.clone(),
            what: what.into(),
        }
    }

    /// Removes secret values, which a message has if it quotes a wrong value.
    pub(crate) fn without(mut self, secrets: &[String]) -> Self {
        if let Self::Invalid { problem: text, .. }
        | Self::Unsupported { what: text, .. }
        | Self::Configuration(text) = &mut self
        {
            *text = redact(text, secrets);
        }
        self
    }
}

impl From<nico_sops::Error> for Error {
    fn from(error: nico_sops::Error) -> Self {
        match error {
            nico_sops::Error::Unreadable { file, reason } => Self::Unreadable { file, reason },
            nico_sops::Error::Invalid { origin, problem } => Self::Invalid { origin, problem },
            nico_sops::Error::Decrypt { file, problem } => Self::Encrypted { file, problem },
            other => Self::Sops(other),
        }
    }
}

impl From<nico_template::Error> for Error {
    fn from(error: nico_template::Error) -> Self {
        match error {
            nico_template::Error::Fails(origin, why) => {
                Self::invalid(&origin, format!("the template fails: {why}"))
            }
            nico_template::Error::Unsupported(origin, what) => {
                Self::unsupported(&origin, format!("{what} in this template"))
            }
        }
    }
}

impl From<nico_yaml::Error> for Error {
    fn from(error: nico_yaml::Error) -> Self {
        Self::Configuration(error.to_string())
    }
}
