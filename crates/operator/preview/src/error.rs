//! The errors that prevent a preview.

use std::path::{Path, PathBuf};

/// The reason why there is no preview. A system that does not evaluate is part of the report instead.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    /// The clusters cannot be listed.
    #[error("cannot read the {kinds}")]
    List {
        /// The kind, in the plural.
        kinds: &'static str,
        /// The error of the API.
        source: kube::Error,
    },
    /// The state of a cluster cannot be read.
    #[error("cannot read the state of cluster {cluster}")]
    Observe {
        /// The cluster's namespace and name.
        cluster: String,
        /// The cause.
        source: nico_clusters::observe::ObserveError,
    },
    /// A file cannot be read or written.
    #[error("cannot access {}", path.display())]
    File {
        /// The file or directory.
        path: PathBuf,
        /// The I/O error.
        source: std::io::Error,
    },
    /// Any other problem, described in full.
    #[error("{0}")]
    Other(String),
}

impl Error {
    pub(crate) fn file(path: &Path) -> impl FnOnce(std::io::Error) -> Self + '_ {
        |source| Self::File {
            path: path.to_owned(),
            source,
        }
    }
}
