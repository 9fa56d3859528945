//! The files of a new cluster.
//!
//! - [`snapshot`]: the data of an earlier etcd, read and verified
//! - [`logins`]: talosconfig and kubeconfig

pub mod logins;
pub mod snapshot;
