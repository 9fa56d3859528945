//! From computers to a first cluster: what a person does once, on the command line or the web page.
//!
//! - [`Fleet`]: adds machines over SSH, accepts them, lets them blink
//! - [`edits`]: changes to objects, unless Git owns them; [`manifests`]: objects as files in Git
//! - [`init`]: a flake repository for the machines at hand
//! - [`preflight`]: whether a flake fits its cluster
//! - [`kubeconfig`]: the kubeconfig of a cluster, merged into that of a person

pub mod edits;
mod error;
mod fleet;
pub mod init;
pub mod kubeconfig;
pub mod manifests;
pub mod preflight;
mod programs;

pub use error::Error;
pub use fleet::{Destination, Fleet, KEY_SECRET};
