//! The planner of the cluster controller: pure functions from observed state to actions.
//!
//! This crate reads no clock, file or socket, so every decision can be tested with tables, property
//! tests and a simulator, which drives the planner through 500,000 steps.
//!
//! - [`observed`]: the snapshot that is the planner's only input
//! - [`plan`]: the planner; [`action`]: the actions that it returns
//! - [`contact`]: tracks how long a workload cluster has been reachable or unreachable; [`leases`]: which kubelets are silent
//! - [`kubeconfig`]: parses, validates and rewrites kubeconfigs
//! - [`secrets`]: the immutable copies of Secrets that are delivered to machines
//! - [`naming`]: the names of a cluster's objects; [`role`]: control plane node or worker

pub mod action;
pub mod contact;
pub mod fixtures;
pub mod kubeconfig;
pub mod leases;
pub mod naming;
pub mod observed;
pub mod plan;
pub mod role;
pub mod secrets;
