//! What a host needs to boot, and whether a NixOS system provides it. No I/O.
//!
//! - [`SCRIPT`] asks a running host, and [`Facts`] holds its answer
//! - [`DECLARED`] asks a NixOS configuration, and [`Declared`] holds its answer
//! - [`compare()`] returns the [`Problem`]s of that configuration on that host
//! - `encryption` has what is shared for disks that unlock by themselves
//! - [`settings`] turns facts into Nix, for the fix of a problem and for `nico init`

mod compare;
mod declared;
pub mod encryption;
pub mod facts;
mod problem;
pub mod settings;

pub use compare::compare;
pub use declared::{DECLARED, Declared, FileSystem, Kernels, Loader};
pub use facts::{Facts, SCRIPT};
pub use problem::{Kind, Problem, Severity, refusal};
