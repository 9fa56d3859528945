//! Errors of the server and its data folder.

use std::io;
use std::path::{Path, PathBuf};

use nico_apiserver::storage::{OpenError, StorageError};

/// A server cannot start, or a backup cannot be made or restored.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    /// The file system refuses.
    #[error("cannot use {}", path.display())]
    File {
        /// The file or folder.
        path: PathBuf,
        /// Why.
        source: io::Error,
    },
    /// Another process has the data folder.
    #[error("{} is in use by another nico; stop that one first", .0.display())]
    InUse(PathBuf),
    /// The folder holds something else.
    #[error("{} is not the data folder of a nico server; choose another one with --data", .0.display())]
    Foreign(PathBuf),
    /// A newer version wrote the data.
    #[error(
        "{what} has format {found}, and this version knows format {known}; use a newer nico, or an older backup"
    )]
    Newer {
        /// The folder, or the backup.
        what: String,
        /// Its format.
        found: u32,
        /// The newest one that can be read.
        known: u32,
    },
    /// A file is no backup, or not all of one.
    #[error("this is not a complete file of `nico backup`: {0}")]
    Damaged(&'static str),
    /// The database cannot be opened.
    #[error(transparent)]
    Open(#[from] OpenError),
    /// The database cannot be read.
    #[error(transparent)]
    Storage(#[from] StorageError),
    /// The API server does not start.
    #[error(transparent)]
    Start(#[from] nico_apiserver::StartError),
    /// The server's own kubeconfig cannot be used.
    #[error("cannot connect to the server's own API")]
    Kubeconfig(#[from] kube::config::KubeconfigError),
    /// The API refuses something.
    #[error("a request to the server's API failed")]
    Api(#[from] kube::Error),
}

impl Error {
    pub(crate) fn file(path: &Path) -> impl FnOnce(io::Error) -> Self {
        |source| Self::File {
            path: path.to_owned(),
            source,
        }
    }
}
