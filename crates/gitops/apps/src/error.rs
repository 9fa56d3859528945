//! Reasons for not adding an app.

use std::io;
use std::path::PathBuf;

/// An app cannot be added. Unless the message says otherwise, nothing was written.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    /// An argument is wrong.
    #[error("{0}")]
    Request(String),
    /// The repository or the chart lacks something that was asked for.
    #[error("{0}")]
    Unsupported(String),
    /// A file or an object of the app exists.
    #[error("{0} already exists and will not be overwritten; choose another name")]
    Exists(String),
    /// A list of a kustomization cannot be extended.
    #[error("cannot add {entry} to `{list}` of {path}: {why}")]
    Listing {
        /// The kustomization's file.
        path: String,
        /// The field.
        list: String,
        /// The new entry.
        entry: String,
        /// The obstacle.
        why: &'static str,
    },
    /// The chart cannot be had.
    #[error(transparent)]
    Registry(#[from] nico_chart_registry::Error),
    /// The Secret cannot be encrypted.
    #[error("cannot encrypt {path}: {why}")]
    Encryption {
        /// The Secret's file.
        path: String,
        /// The obstacle.
        why: String,
    },
    /// The check cannot run.
    #[error(transparent)]
    Check(#[from] nico_gitops::check::Error),
    /// A file cannot be read or written.
    #[error("cannot {verb} {}", path.display())]
    Disk {
        /// The operation.
        verb: &'static str,
        /// The file.
        path: PathBuf,
        /// The answer of the operating system.
        source: io::Error,
    },
}
