//! Drains of Kubernetes Nodes, with the same rules for NixOS clusters and for Talos clusters.
//!
//! - [`rules`]: the Pods that may be evicted now, and what holds the others. Pure
//! - [`pods`]: lists and evicts Pods

pub mod pods;
mod rules;

pub use rules::{DrainedPod, Policy, Remaining};
