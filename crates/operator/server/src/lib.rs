//! A management plane without a cluster: everything of `nico server` but the controllers.
//!
//! - [`Server`]: the API server with RBAC, the CRDs and the web page, on a [`DataFolder`]
//! - [`Backup`]: all objects and certificates in one file; [`hold`]: a restored server, until it is resumed
//! - [`login`]: login links and sessions
//! - `page`: the web page

mod backup;
mod data_folder;
mod error;
pub mod hold;
pub mod login;
mod page;
mod start;

pub use backup::Backup;
pub use data_folder::DataFolder;
pub use error::Error;
pub use start::{BACKUP_PATH, Options, Server};
