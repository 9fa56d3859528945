//! Previews what a Git revision or a working tree would change on the machines of a cluster.
//!
//! [`preview`] reads the cluster, evaluates the running and the new system of each machine, and compares them. It
//! builds nothing, connects to no machine, and writes to no API.
//!
//! - [`report`]: the result; [`render`]: the result as text and as Markdown
//! - `clusters`: finds the clusters to preview; `cluster`: previews one of them
//! - `adoption`: evaluates the systems for `nico adopt`
//! - `source`: fetches commits and copies the working tree
//! - `evaluate`: runs Nix; `system`, `derivations`: read its output; no I/O
//! - `manifests`: applies changed manifests to a copy of the cluster's state; no I/O
//! - `compare`: compares two systems; `installed`: reads the packages of a running one; no I/O
//! - `rollout`: lets the operator's planner roll out the change to a simulated cluster; no I/O

mod adoption;
mod cluster;
mod clusters;
mod compare;
mod derivations;
mod error;
mod evaluate;
pub mod installed;
mod manifests;
pub mod render;
pub mod report;
mod rollout;
mod source;
mod system;

pub use adoption::systems_to_adopt;
pub use clusters::preview_in_background;
pub use clusters::{Request, preview};
pub use error::Error;
pub use source::Target;
