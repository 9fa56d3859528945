//! Kubernetes as the nodes make it, in the embedded API server.
//!
//! - `server`: the API server, and requests to it
//! - `follow`: what kubelets and Talos write: Nodes, mirror Pods, manifests, the drain
//! - `objects`: these objects
//! - `workloads`: Deployments and budgets for tests

mod follow;
mod objects;
mod server;
mod workloads;

pub(super) use objects::{manifests, static_pod};
pub(super) use server::{Api, Kubernetes};
