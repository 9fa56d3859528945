//! The Kubernetes distributions that NICO knows: their paths, units and operations.
//!
//! This crate does no I/O: it writes scripts for hosts and parses their output.
//!
//! - [`Distribution`]: paths, units and packages
//! - [`script`]: the operations on a host
//! - [`settings`]: the settings that act on the whole cluster
//! - [`Inspection`]: the state of a host's own API server and etcd member
//! - [`Survey`]: the same, and its progress in a restore
//! - [`EarlierCluster`]: the tokens of a cluster that a new server takes over
//! - [`TokenId`]: identifies a join token
//! - [`Certificate`]: the certificates that a restart renews
//! - [`JoinCredentials`]: the secrets that a control plane creates for a machine that joins

mod certificates;
mod credentials;
mod distribution;
mod earlier_cluster;
mod etcd_answers;
mod inspection;
pub mod script;
pub mod settings;
mod survey;
mod token_id;

pub use certificates::Certificate;
pub use credentials::{CredentialsError, JoinCredentials, JoinRole};
pub use distribution::Distribution;
pub use earlier_cluster::{EarlierCluster, Tokens};
pub use inspection::{ApiServer, Inspection, LocalEtcd, ParseError, Service, says_needs_join};
pub use survey::{Stage, Survey, token};
pub use token_id::TokenId;
