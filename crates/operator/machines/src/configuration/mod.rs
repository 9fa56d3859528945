//! The NixosConfiguration controller: applies one flake output to one machine and verifies that the
//! machine runs the resulting system.
//!
//! A reconcile reads the current state (`observe`), decides without I/O (`plan`) and acts
//! (`execute`). The long-running action is an attempt to change a host (`apply`). Its steps appear
//! in the status as they happen, and another operator process can resume it.
//!
//! - `desired`, `files`, `flake_url`: the desired state, read from the spec
//! - `delivery`: host files, which are kept out of the Nix store; `mentions`: where a flake names them
//! - `drift`: detects hosts that no longer run the applied system
//! - `progress`: status transitions during an attempt
//! - `install`: decides on the one-time full installation
//! - `full_disk`: decides whether a system fits on a host, and when a full disk has room again
//! - `host_errors`: recognizes problems of the host itself, such as a full disk
//! - `related`: finds outputs of the same source tree that other configurations need
//! - `workspace`: the private directory of an attempt
//! - `evaluator`: evaluates a flake before any configuration of it exists; `comparison`: compares the systems of two commits
//! - [`checkout`]: the same source trees, for a preview

mod apply;
pub mod checkout;
mod comparison;
mod controller;
mod delivery;
mod desired;
mod drift;
mod evaluator;
mod execute;
mod files;
mod flake_url;
mod full_disk;
mod host_errors;
mod install;
mod mentions;
mod observe;
mod outside;
mod plan;
mod progress;
mod related;
mod settings;
mod step_error;
mod trial;
mod workspace;

pub use controller::Error;
pub(crate) use controller::run;
pub use evaluator::Evaluator;
pub use settings::{BuildOn, Settings};

pub use crate::nix::GarbageCollection;

/// A watched NixosConfiguration that may have failed to deserialize.
pub(crate) type Guarded = kube::core::DeserializeGuard<nico_api::NixosConfiguration>;
