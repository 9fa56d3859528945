//! The cluster layer: many machines as one Kubernetes cluster.
//!
//! Owns `KubernetesCluster`: it selects and claims machines, tells each about all the others,
//! keeps the order when something changes, checks that the cluster is really alive, hands out
//! the kubeconfig, and gives everything back. The user's flake decides what Kubernetes is, and
//! `nico-distribution` knows how to inspect the common distributions. All work on a host is requested
//! through a `NixosConfiguration` or a `MachineOperation`.
//!
//! - [`controller`]: watches, triggers, error policy; [`reconcile`]: one reconcile of one cluster
//! - [`observe`]: reads the current state into one [`observed::Observed`], from which `nico-cluster-plan`
//!   plans [`action`]s
//! - [`execute`]: performs them; [`transitions`]: publishes Events about them
//! - [`ownership`]: owner references and labels
//! - [`report`]: `nico status` and `nico plan`
//! - [`source`], [`kubeconfig`], [`secrets`], [`workload`]: Git, machines over SSH, Secrets that machines use,
//!   the workload clusters; [`inspections`]: API server and etcd on each control plane

pub mod controller;
pub mod execute;
pub mod inspections;
pub mod kubeconfig;
pub mod metrics;
pub mod observe;
mod ownership;
pub mod reconcile;
pub mod report;
mod secrets;
pub mod settings;
pub mod source;
pub mod transitions;
mod triggers;
pub mod workload;

pub use controller::{RunError, run, run_with};
pub use metrics::Metrics;
#[cfg(test)]
use nico_cluster_plan::fixtures;
pub use nico_cluster_plan::{action, naming, observed, plan, role};
pub use settings::Settings;
