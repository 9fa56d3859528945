//! Errors of enrolment.

use std::io;
use std::path::{Path, PathBuf};

/// Something that a person asked for was not done.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    /// The request cannot be met; the text says what to do instead.
    #[error("{0}")]
    Refused(String),
    /// The change belongs into Git.
    #[error(
        "{object} is applied from a file ({manager}), which would undo the change; commit this instead:\n\n{yaml}"
    )]
    OwnedByGit {
        /// Kind and name.
        object: String,
        /// The field manager that owns its spec.
        manager: String,
        /// The object with the change.
        yaml: String,
    },
    /// The management API refused, or did not answer.
    #[error("a request to the management API failed")]
    Api(#[from] kube::Error),
    /// A machine cannot be logged in to.
    #[error(transparent)]
    Connect(#[from] nico_ssh::ConnectError),
    /// The credentials of a machine cannot be read.
    #[error(transparent)]
    Access(#[from] nico_ssh::AccessError),
    /// A command on a machine did not end.
    #[error(transparent)]
    Run(#[from] nico_ssh::RunError),
    /// A program failed.
    #[error("{program} failed: {said}")]
    Program {
        /// The program.
        program: String,
        /// Its standard error.
        said: String,
    },
    /// A file cannot be read or written.
    #[error("cannot use {}", path.display())]
    File {
        /// The file.
        path: PathBuf,
        /// Why.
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
