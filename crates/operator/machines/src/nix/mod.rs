//! Drives Nix: evaluates flake outputs, builds systems and activates them on hosts.
//!
//! This module owns the invocations of Nix (2.8 and newer) and the script that runs on hosts. It
//! does not depend on Kubernetes objects.
//!
//! - [`Nix`]: evaluates, builds, copies and installs from the operator's machine
//! - `store`: collects the garbage in the operator's store, and recognizes a full disk
//! - [`host`]: inspects a host and activates a system on it

pub(crate) mod anywhere;
mod build_log;
mod copy;
mod destination;
mod error;
mod evaluate;
pub(crate) mod host;
mod inputs;
mod kubernetes;
mod local;
mod packs;
mod remote;
mod setup;
mod sources;
mod store;
mod transfer;
mod version;

#[cfg(test)]
pub(crate) mod tests;

pub(crate) use copy::Shipment;
pub(crate) use destination::Destination;
pub(crate) use error::NixError;
pub(crate) use evaluate::Evaluated;
pub(crate) use kubernetes::version_in;
pub(crate) use local::{Nix, ProgressSender, Settings, StepProgress};
pub use setup::check_tools;
pub(crate) use sources::{Provenance, Tree, set_time};
pub use store::GarbageCollection;
pub(crate) use store::InUse;
pub use version::is_version_warning;
