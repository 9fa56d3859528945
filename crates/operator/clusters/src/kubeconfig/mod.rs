//! Retrieves a workload cluster's kubeconfig from a machine, rewrites its server address, and
//! verifies it.
//!
//! - [`hosts`]: runs a script on a machine
//! - [`retrieval`]: finds and verifies the kubeconfig
//! - [`certificate`]: chooses the TLS server name

use nico_cluster_plan::kubeconfig::{DocumentError, Found, Kubeconfig};

mod certificate;
mod hosts;
mod retrieval;

pub(crate) use hosts::SshHosts;
pub use hosts::{HostError, Hosts, Script};
pub(crate) use retrieval::retrieve_best;
pub use retrieval::{ConnectError, RetrievalError, connect, retrieve};
