//! Retrieves a workload cluster's kubeconfig from a machine, rewrites its server address, and
//! verifies it.
//!
//! - [`hosts`]: runs a script on a machine
//! - [`retrieval`]: finds and verifies the kubeconfig
//! - [`certificate`]: chooses the TLS server name

mod certificate;
mod hosts;
mod retrieval;

pub use hosts::{HostError, Hosts, Script, SshHosts};
pub use nico_cluster_plan::kubeconfig::{Contents, DocumentError, Found, Kubeconfig, Validity};
pub use retrieval::{ConnectError, RetrievalError, connect, retrieve, retrieve_best};
