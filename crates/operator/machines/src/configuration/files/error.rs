//! The reasons why an additional file is unavailable.

use nico_api::reason::ConfigurationReason;
use nico_runtime::category::{Categorized, Category};

/// An error while collecting an additional file.
#[derive(Debug, thiserror::Error)]
pub(in crate::configuration) enum FileError {
    /// The Secret does not exist.
    #[error("Secret {namespace}/{name} does not exist; the additional file {file:?} needs it")]
    SecretNotFound {
        /// Path of the file.
        file: String,
        /// Namespace of the Secret.
        namespace: String,
        /// Name of the Secret.
        name: String,
    },
    /// The Secret has no such key.
    #[error(
        "cannot read key {key:?} of Secret {namespace}/{name} for the additional file {file:?}: the Secret has {}",
        keys(present)
    )]
    KeyNotFound {
        /// Path of the file.
        file: String,
        /// Namespace of the Secret.
        namespace: String,
        /// Name of the Secret.
        name: String,
        /// The key.
        key: String,
        /// The keys that the Secret has.
        present: Vec<String>,
    },
    /// No key is specified, and the Secret does not have exactly one.
    #[error(
        "additional file {file:?} does not specify a key of Secret {namespace}/{name}, which \
         has {}; set secretRef.key",
        keys(present)
    )]
    KeyNotNamed {
        /// Path of the file.
        file: String,
        /// Namespace of the Secret.
        namespace: String,
        /// Name of the Secret.
        name: String,
        /// The keys that the Secret has.
        present: Vec<String>,
    },
    /// The Machine has no `nixos-facter` report.
    #[error(
        "Machine {machine} has no nixos-facter report, which the additional file {file:?} \
         needs; install nixos-facter on the host"
    )]
    FactsNotFound {
        /// Path of the file.
        file: String,
        /// Name of the Machine.
        machine: String,
    },
    /// The file's spec is invalid.
    #[error("additional file {file:?} {problem}")]
    Invalid {
        /// Path of the file.
        file: String,
        /// The problem.
        problem: &'static str,
    },
    /// The Secret could not be read from the API server.
    #[error("cannot read Secret {namespace}/{name}: {source}")]
    Api {
        /// Namespace of the Secret.
        namespace: String,
        /// Name of the Secret.
        name: String,
        /// The API error.
        source: kube::Error,
    },
}

impl FileError {
    /// Returns the condition reason for this error.
    pub(in crate::configuration) fn reason(&self) -> ConfigurationReason {
        match self {
            Self::SecretNotFound { .. } | Self::KeyNotFound { .. } => {
                ConfigurationReason::SecretNotFound
            }
            Self::FactsNotFound { .. } => ConfigurationReason::FactsNotFound,
            Self::KeyNotNamed { .. } | Self::Invalid { .. } => ConfigurationReason::InvalidSpec,
            Self::Api { .. } => ConfigurationReason::InternalError,
        }
    }

    pub(super) fn is_missing_secret(&self) -> bool {
        matches!(
            self,
            Self::SecretNotFound { .. } | Self::KeyNotFound { .. } | Self::KeyNotNamed { .. }
        )
    }
}

impl Categorized for FileError {
    fn category(&self) -> Category {
        match self {
            Self::SecretNotFound { .. }
            | Self::KeyNotFound { .. }
            | Self::KeyNotNamed { .. }
            | Self::FactsNotFound { .. } => Category::Waiting,
            Self::Invalid { .. } => Category::InvalidInput,
            Self::Api { source, .. } => source.category(),
        }
    }
}

fn keys(present: &[String]) -> String {
    if present.is_empty() {
        return "no keys".to_owned();
    }
    let quoted: Vec<String> = present.iter().map(|key| format!("{key:?}")).collect();
    format!("the keys {}", quoted.join(", "))
}
