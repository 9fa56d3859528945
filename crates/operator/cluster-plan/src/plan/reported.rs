//! What is reported: the [`status`] of the cluster, and the time of its next reconcile ([`requeue`]).

pub(crate) mod requeue;
pub mod status;
