//! Pod CIDRs of Kubernetes Nodes as egress rules of Netmaker.
//!
//! Pods on different Nodes reach each other over a Netmaker mesh when each Node's
//! `spec.podCIDRs` are egress rules of that Node's host. This crate keeps them so: for each CIDR
//! and each network of the host one rule, and no other rule is ever touched.
//!
//! - [`Settings`] of the mesh
//! - [`run()`]: the controller; [`Mesh`]: one listing, plan or cleanup
//! - [`ownership`]: the description that marks a rule as ours, shared with the program `kaput-not`
//! - [`observe`], [`plan`], [`execute`]: one pass
//! - [`netmaker`]: the client; [`records`]: the hosts, nodes and rules that it reads

mod controller;
pub mod execute;
mod metrics;
pub mod names;
pub mod netmaker;
pub mod nodes;
mod observe;
mod once;
mod overlaps;
pub mod ownership;
pub mod plan;
mod records;
mod report;
mod settings;
mod share;

pub use controller::{Error, Parts, run};
pub use metrics::{Metrics, descriptions as metric_descriptions};
pub use once::{Mesh, MeshError, Removed, describe};
pub use report::{node_note, withheld_note};
pub use settings::Settings;
pub use share::Share;
