//! The state of an etcd cluster, and the rule that protects its quorum.
//!
//! The cluster controller and `nico talos` read etcd in different ways and share these decisions.
//! This crate does no I/O.
//!
//! - [`Report`]: one member's answer; [`EtcdStatus`]: the cluster according to all answers
//! - [`Quorum`]: the effect of stopping or removing a member

mod quorum;
mod space;
mod status;

pub use quorum::{Effect, Quorum};
pub use space::Space;
pub use status::{Alarm, EtcdStatus, Health, Member, MemberId, Report};
