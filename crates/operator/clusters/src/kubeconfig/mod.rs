//! The kubeconfig of the new cluster: found on a machine, corrected, proven.
//!
//! - [`hosts`]: how a script is run on a machine
//! - [`retrieval`]: from machines to a kubeconfig that works
//! - [`certificate`]: the name by which a server's certificate is checked

mod certificate;
mod hosts;
mod retrieval;

pub use hosts::{HostError, Hosts, Script, SshHosts};
pub use nico_cluster_plan::kubeconfig::{Contents, DocumentError, Found, Kubeconfig, Validity};
pub use retrieval::{ConnectError, RetrievalError, connect, retrieve, retrieve_best};
