//! The NICO server, which takes the place of a management cluster. This crate contains all of `nico
//! server` except the controllers.
//!
//! - [`Server`]: the API server with RBAC, the CRDs and the web UI, stored in a [`DataDirectory`]
//! - [`Backup`]: all objects and certificates in one file
//! - [`restore`]: pauses the operator after a restore, and resumes it
//! - [`login`]: login links and sessions
//! - `web_ui`: the web UI

mod backup;
mod data_directory;
mod error;
pub mod login;
pub mod restore;
mod start;
mod web_ui;

pub use backup::Backup;
pub use data_directory::DataDirectory;
pub use error::Error;
pub use start::{BACKUP_PATH, Options, Server};

/// Former name of [`restore`].
pub mod hold {
    pub use crate::restore::{paused_leases as held, prepare, resume};
}

/// Former name of [`DataDirectory`].
pub type DataFolder = DataDirectory;
