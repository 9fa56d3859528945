//! Failures of calls, and whether a call that has failed may have been taken.

use std::io;
use std::path::PathBuf;

use nico_runtime::causes::chain;
use nico_talos_api::ErrorKind;
use nico_talos_plan::Outcome;
use nico_talos_repository as repository;

use crate::kubernetes::{manifests, nodes};
use crate::observe::without_diff;

/// The failure of a call.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    /// Talos has refused it, or has not answered.
    #[error("{}", without_diff(&.0.message))]
    Talos(nico_talos_api::Error),
    /// Kubernetes has.
    #[error(transparent)]
    Kubernetes(#[from] kube::Error),
    /// The note cannot be written.
    #[error(transparent)]
    Note(#[from] nodes::Error),
    /// A bootstrap manifest cannot be applied.
    #[error(transparent)]
    Manifest(#[from] manifests::Error),
    /// The first configuration cannot be generated.
    #[error(transparent)]
    Repository(#[from] repository::Error),
    /// The machine is not as the plan assumed, or the call has not had its effect.
    #[error("{0}")]
    Refused(String),
    /// The snapshot cannot be saved.
    #[error("cannot write {}", path.display())]
    Snapshot {
        /// The file.
        path: PathBuf,
        /// The reason.
        source: io::Error,
    },
    /// The last look has not given what the call needs.
    #[error("{0} was not available when the cluster was last read")]
    Gone(&'static str),
}

// Not as its source: the message would be printed twice, the second time with the secrets of a diff.
impl From<nico_talos_api::Error> for Error {
    fn from(error: nico_talos_api::Error) -> Self {
        Self::Talos(error)
    }
}

impl Error {
    /// Whether the call was refused, or may have been taken or may be taken later.
    pub fn outcome(&self) -> Outcome {
        let is_passing = |error: &kube::Error| match error {
            kube::Error::Api(status) => status.code >= 500 || [409, 429].contains(&status.code),
            _ => true,
        };
        let is_unknown = match self {
            Self::Talos(error) => {
                matches!(error.kind, ErrorKind::Unreachable | ErrorKind::Untrusted)
            }
            Self::Kubernetes(error) | Self::Note(nodes::Error::Api(error)) => is_passing(error),
            Self::Manifest(error) => is_passing(&error.source),
            Self::Note(_) | Self::Gone(_) => true,
            Self::Repository(_) | Self::Refused(_) | Self::Snapshot { .. } => false,
        };
        match is_unknown {
            true => Outcome::Unknown(chain(self)),
            false => Outcome::Failed(chain(self)),
        }
    }
}
