//! The error type of this crate.

use std::io;
use std::path::{Path, PathBuf};

/// An operation that the user requested has failed.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    /// The request is invalid or not allowed. The message explains what to do instead.
    #[error("{0}")]
    Refused(String),
    /// The object is managed from a file, so the change must be made in Git.
    #[error(
        "cannot change {object}: it is applied from a file by {manager}, which would undo the change; commit this instead:\n\n{yaml}"
    )]
    OwnedByGit {
        /// The kind and name of the object.
        object: String,
        /// The field manager that owns its spec.
        manager: String,
        /// The manifest of the object with the change applied.
        yaml: String,
    },
    /// The API server of the management cluster rejected a request or did not respond.
    #[error("a request to the management cluster failed")]
    Api(#[from] kube::Error),
    /// The SSH connection to a machine failed.
    #[error(transparent)]
    Connect(#[from] nico_ssh::ConnectError),
    /// The credentials of a machine cannot be read.
    #[error(transparent)]
    Access(#[from] nico_ssh::AccessError),
    /// A command on a machine did not finish.
    #[error(transparent)]
    Run(#[from] nico_ssh::RunError),
    /// A program failed.
    #[error("{program} failed: {said}")]
    Program {
        /// The name of the program.
        program: String,
        /// Its standard error.
        said: String,
    },
    /// A file cannot be read or written.
    #[error("cannot access {}", path.display())]
    File {
        /// The path of the file.
        path: PathBuf,
        /// The error from the operating system.
        source: io::Error,
    },
}

impl Error {
    pub(crate) fn file(path: &Path) -> impl FnOnce(io::Error) -> Self {
        |source| Self::File {
            path: path.to_owned(),
            source,
        }
    }
}
