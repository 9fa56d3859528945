//! Talos machine configurations: generated, patched and compared. Nothing here does I/O.
//!
//! [`generate()`] makes the [`Configuration`] of a node from an [`Input`] with the cluster's
//! [`Secrets`]. Each [`Patch`] changes it as `talosctl` would, and every value keeps its origin.
//! [`compare()`] lists each [`Difference`] to the configuration that a node runs, with its [`Effect`].
//! [`edits()`] lists each [`Edit`] of its text.
//! [`Version`], [`compatibility`], [`Installer`] and [`Schematic`] say what a node is to run.
//! `nico-yaml` has the tree in which all of them are kept.

mod compare;
pub mod compatibility;
mod configuration;
mod document;
mod generate;
mod image;
mod patch;
mod path;
mod role;
mod schema;
mod schematic;
mod secrecy;
mod secrets;
mod selector;
mod version;

pub use compare::{Difference, Edit, Effect, compare, edits, reboot_reasons};
pub use configuration::{Configuration, InstallDisk};
pub use generate::{Cni, Input, generate};
pub use image::{Installer, InstallerError};
pub use patch::Patch;
pub use role::{Component, Role};
pub use schematic::Schematic;
pub use secrecy::redact;
pub use secrets::{CertificateAuthority, Secrets};
pub use version::{PreRelease, Series, Version, VersionError};
