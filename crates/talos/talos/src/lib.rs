//! Talos clusters observed, configured, upgraded and reset: the I/O around `nico-talos-plan`.
//!
//! - [`observe`]: reads repository, machines and Nodes into one snapshot
//! - [`execute`]: makes one call
//! - [`runner`]: observes, decides and executes, under a Lease, until a run ends
//! - [`bootstrap`]: the files of a new cluster: a snapshot to begin with, talosconfig, kubeconfig
//! - [`machine`]: one node, as its Talos API describes it
//! - [`kubernetes`]: the cluster's API, reached at its control planes
//! - [`report`]: `status`, `inventory`, and the plan as text

pub mod bootstrap;
pub mod execute;
pub mod kubernetes;
pub mod machine;
pub mod observe;
pub mod report;
pub mod runner;
