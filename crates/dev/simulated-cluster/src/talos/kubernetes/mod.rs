//! Kubernetes as the nodes make it, in the embedded API server.
//!
//! - `server`, `front`: the API server, and its TLS at a control plane
//! - `follow`: what kubelets and Talos write: Nodes, mirror Pods, manifests, the drain
//! - `objects`: these objects
//! - `workloads`: Deployments and budgets for tests

mod follow;
mod front;
mod objects;
mod server;
mod workloads;

pub(super) use front::kubeconfig;
pub(super) use objects::{manifests, static_pod};
pub(super) use server::Kubernetes;
