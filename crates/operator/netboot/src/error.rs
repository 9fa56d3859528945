//! The error type of this crate.

use std::io;
use std::path::{Path, PathBuf};

/// Network boot cannot start, or a file for it cannot be provided.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    /// The interface does not exist.
    #[error("there is no network interface {name}; choose one of: {others}")]
    NoInterface {
        /// The name that was given.
        name: String,
        /// The interfaces that have an address.
        others: String,
    },
    /// The interface has no address.
    #[error(
        "the interface {0} has no IPv4 address; connect it, or choose another one with --netboot"
    )]
    NoAddress(String),
    /// The process may not open ports below 1024.
    #[error(
        "cannot open {0} without privileges; run `sudo sysctl net.ipv4.ip_unprivileged_port_start=67`, or give the \
         process the capability CAP_NET_BIND_SERVICE"
    )]
    Unprivileged(String),
    /// Another process has a port.
    #[error("{port} is used by {holder}; {advice}")]
    PortInUse {
        /// The protocol and the number.
        port: String,
        /// The process.
        holder: String,
        /// What to do.
        advice: &'static str,
    },
    /// A port cannot be opened for another reason.
    #[error("cannot open {0}")]
    Socket(String, #[source] io::Error),
    /// A download failed.
    #[error("cannot download {url}: {cause}")]
    Download {
        /// The URL, without its credentials and query.
        url: String,
        /// The cause.
        cause: String,
    },
    /// An archive or an image is incomplete, or has the wrong content.
    #[error("cannot use {name}: {cause}")]
    Invalid {
        /// Its path or URL.
        name: String,
        /// The cause.
        cause: String,
    },
    /// A file cannot be read or written.
    #[error("cannot access {}", path.display())]
    File {
        /// The path of the file.
        path: PathBuf,
        /// The error from the operating system.
        source: io::Error,
    },
    /// The stick must not be written to this target.
    #[error("cannot write to {}: {cause}", path.display())]
    Target {
        /// The device or file.
        path: PathBuf,
        /// The cause, with advice.
        cause: String,
    },
}

impl Error {
    pub(crate) fn file(path: &Path) -> impl Fn(io::Error) -> Self {
        |source| Self::File {
            path: path.to_owned(),
            source,
        }
    }
}
