//! Operations that the CLI and the web UI share, from enrolling hosts to creating the first cluster.
//!
//! - [`Fleet`]: adds, accepts, identifies and reboots machines over SSH
//! - [`edits`]: changes objects without conflicting with Git; [`acceptance`]: default names and roles
//! - [`approval`]: describes and approves what a cluster waits for; [`commits`]: reads the commits of its history
//! - [`manifests`]: writes, reads and applies manifests
//! - [`erasure`]: predicts which disks are erased as a result of applying manifests
//! - [`init`]: creates a flake repository for the enrolled machines, and upgrades its generated files
//! - [`preflight`]: checks a flake against the cluster that will use it
//! - [`kubeconfig`]: fetches a workload cluster's kubeconfig and merges it into the user's

pub mod approval;
pub mod commits;
pub mod edits;
pub mod erasure;
mod error;
mod finding;
mod fleet;
pub mod init;
pub mod kubeconfig;
pub mod manifests;
mod members;
pub mod preflight;
mod programs;
pub mod users;
mod virtual_ip;
mod yaml_edit;

pub use error::Error;
pub use fleet::{
    Destination, Fleet, KEY_SECRET, Removal, TokenRotation, acceptance, lists, rotation,
};
