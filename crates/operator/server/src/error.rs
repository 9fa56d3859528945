//! Errors of the server and its data directory.

use std::io;
use std::path::{Path, PathBuf};

use nico_apiserver_storage::{OpenError, StorageError};

/// The error returned when the server cannot start, or a backup cannot be created or restored.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    /// A file system operation failed.
    #[error("cannot access {}", path.display())]
    File {
        /// The file or directory.
        path: PathBuf,
        /// The underlying error.
        source: io::Error,
    },
    /// Another process has locked the data directory.
    #[error("{} is in use by another nico process; stop that process first", .0.display())]
    InUse(PathBuf),
    /// The server of this data directory runs on another host now.
    #[error(
        "this server has moved to {0}; bring it back with `nico server move`, or with `nico server --recover-from` if that host is lost"
    )]
    Moved(String),
    /// The directory contains unrelated files.
    #[error("{} is not the data directory of a NICO server; choose another one with --data", .0.display())]
    Foreign(PathBuf),
    /// The data was written by a newer version of NICO.
    #[error(
        "{what} has format {found}, but this version supports only up to format {known}; use a \
         newer nico or an older backup"
    )]
    Newer {
        /// The data directory or the backup.
        what: String,
        /// The format version of the data.
        found: u32,
        /// The newest format version that this build supports.
        known: u32,
    },
    /// The file is not a backup, or is incomplete.
    #[error("not a valid `nico server backup` file: {0}")]
    Damaged(&'static str),
    /// A file with age keys cannot be used.
    #[error("cannot read the age key file {}: {cause}; use a file written by `age-keygen`", file.display())]
    KeyFile {
        /// The file.
        file: PathBuf,
        /// The reason.
        cause: String,
    },
    /// The data directory or the backup is encrypted, and no key was given.
    #[error("{0} is encrypted; pass its key with --age-key-file or NICO_AGE_KEY_FILE")]
    MissingKey(String),
    /// None of the given keys decrypts the data directory or the backup.
    #[error(
        "cannot decrypt {0}: it is encrypted with another age key, or corrupt; pass the right key \
         with --age-key-file (to change the key, pass the new one first and the old one second)"
    )]
    WrongKey(String),
    /// The API does not have the routes of a NICO server.
    #[error("the API is not a NICO server; choose the server's kubeconfig with --kubeconfig")]
    NotAServer,
    /// The server refused the request.
    #[error("{message}")]
    Refused {
        /// The HTTP status code.
        code: u16,
        /// The server's explanation.
        message: String,
    },
    /// The database cannot be opened.
    #[error(transparent)]
    Open(#[from] OpenError),
    /// The database cannot be read.
    #[error(transparent)]
    Storage(#[from] StorageError),
    /// The API server failed to start.
    #[error(transparent)]
    Start(#[from] nico_apiserver::StartError),
    /// The server's own kubeconfig is invalid.
    #[error("cannot connect to the server's own API")]
    Kubeconfig(#[from] kube::config::KubeconfigError),
    /// A request to the API server failed.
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
