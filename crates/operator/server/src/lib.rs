//! The NICO server, which takes the place of a management cluster. This crate contains all of `nico
//! server` except the controllers.
//!
//! - [`Server`]: the API server with RBAC, the CRDs and the web UI, stored in a [`DataDirectory`]
//! - [`Backup`]: all objects and certificates in one file; `automatic_backups`: when the server writes one
//! - [`restore`]: pauses the operator after a restore, and resumes it
//! - `moving`: hands the server over to another host; `copies`: keeps its backup on other nodes
//! - [`AgeKeys`]: encryption of the data directory and of backups
//! - [`access`]: named kubeconfigs and their revocation; `audit`: the log of who did what
//! - `status`: the problems that the server reports, such as a full disk
//! - [`login`]: login links and sessions
//! - `web_ui`: the web UI

pub mod access;
mod audit;
mod automatic_backups;
mod backup;
pub mod copies;
mod data_directory;
mod encryption;
mod error;
mod kubeconfigs;
pub mod login;
pub mod moving;
pub mod restore;
mod sessions;
mod start;
mod status;
mod web_ui;
mod webhook;

pub use backup::Backup;
pub use data_directory::DataDirectory;
pub use encryption::AgeKeys;
pub use error::Error;
pub use start::{BACKUP_PATH, Options, Server};
