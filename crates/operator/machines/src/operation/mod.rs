//! The MachineOperation controller: reboots hosts, restarts Kubernetes, removes etcd members and
//! joins hosts to their cluster.
//!
//! This controller owns the status of every MachineOperation. It does not decide whether a cluster can
//! tolerate a disruption: the cluster controller does that, and then approves the operation.
//!
//! - `controller`: the watch and the reconciler
//! - `observe`: reads the operation, its Machine and the state of the host
//! - `plan`: decides the next step, without I/O
//! - `execute`: writes to the API server and runs commands on the host
//! - `join`: carries join credentials from a control plane to the host
//! - `remote`: runs one script and words its failure

mod controller;
mod execute;
mod join;
mod observe;
mod plan;
mod remote;

pub(crate) use controller::run;
pub(crate) use observe::running_disruption;

/// A MachineOperation that may have failed to deserialize, so that an invalid object does not stop
/// a watch or list.
type Guarded = kube::core::DeserializeGuard<nico_api::MachineOperation>;
