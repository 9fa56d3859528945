//! The controllers for `EtcdBackup` and `EtcdRestore`.
//!
//! The cluster controller decides when a backup is due, and starts no rollout while a restore runs. It communicates
//! with these controllers only through resources.
//!
//! - [`backup`]: takes backups, deletes old ones, and finds those that have lost their object
//! - [`restore`]: rebuilds a control plane, and keeps the hosts with old data out of it
//! - [`archive`]: the format of a backup; [`keys`], [`ssh_keys`]: the keys that open it; [`storage`]: a directory or S3
//! - [`server_copy`]: the NICO server's own backup in a cluster's bucket
//! - [`hosts`]: runs scripts on machines; [`transfer`]: copies files; [`controller`]: the watches

mod archive;
mod backup;
mod controller;
mod environment;
mod error;
mod hosts;
mod keys;
mod restore;
mod server_copy;
mod ssh_keys;
mod storage;
mod stored;
pub mod transfer;

pub use archive::{Manifest, verify_file};
pub use backup::copies::DIRECTORY as COPIES_DIRECTORY;
pub use backup::holders::choose as choose_holders;
pub use controller::run;
pub use environment::{Directory, Settings};
pub use server_copy::store_server_backup;
pub use server_copy::{BackupKeys, fetch_server_backup};
pub use ssh_keys::SshKey;
