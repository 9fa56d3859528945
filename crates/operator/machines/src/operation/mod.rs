//! The MachineOperation controller: reboots, restarts of Kubernetes, removals of etcd members.
//!
//! Owns the status of every MachineOperation. Whether a cluster can spare a node is decided by the
//! cluster controller, which approves the operation.
//!
//! - `controller`: the watch and the reconciler
//! - `observe`: the operation, its machine, and the state of the host
//! - `plan`: the next step; pure
//! - `execute`: writes to the API, and commands on the host

mod controller;
mod execute;
mod observe;
mod plan;

pub(crate) use controller::run;
pub(crate) use observe::running_disruption;

/// An operation as it comes out of a watch or a list: one that cannot be decoded stops no other.
type Guarded = kube::core::DeserializeGuard<nico_api::MachineOperation>;
