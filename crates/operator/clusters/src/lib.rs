//! The KubernetesCluster controller, which turns a set of Machines into a workload cluster.
//!
//! The controller selects and claims Machines, gives each one the list of cluster members
//! (`cluster.nix`), orders rollouts, checks the cluster's health, publishes its kubeconfig, and
//! releases the Machines on deletion. The user's flake defines the Kubernetes distribution, and
//! `nico-distribution` knows how to inspect the common ones. Every change to a host is requested
//! through a `NixosConfiguration` or a `MachineOperation`.
//!
//! - [`controller`]: watches, triggers, error policy; [`reconcile`]: one reconcile of one cluster
//! - [`observe`]: reads the current state into one `Observed`, from which `nico-cluster-plan`
//!   plans actions
//! - [`execute`]: performs the actions; [`transitions`]: derives Events from them
//! - [`ownership`]: owner references and labels
//! - [`report`]: `nico status` and `nico plan`
//! - [`source`]: resolves Git references; [`secrets`]: reads the Secrets that machines use
//! - [`kubeconfig`]: retrieves the kubeconfig; [`workload`]: queries the workload cluster
//! - [`inspections`]: checks the API server and etcd on each control plane node
//! - [`examinations`]: reads the Pods and units of the nodes that are being updated
//! - [`evaluations`]: evaluates the flake of a cluster before its adoption

mod causes;
mod controller;
pub mod evaluations;
mod examinations;
mod execute;
mod failing_request;
mod inspections;
pub mod kubeconfig;
pub mod metrics;
pub mod observe;
mod ownership;
mod reconcile;
pub mod report;
mod secrets;
pub mod settings;
pub mod source;
mod transitions;
mod triggers;
pub mod workload;

pub use controller::{RunError, run, run_with};
pub use metrics::Metrics;
#[cfg(test)]
use nico_cluster_plan::fixtures;
pub use settings::Settings;
