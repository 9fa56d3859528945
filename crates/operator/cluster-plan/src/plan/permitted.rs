//! What is permitted: the disruption check and its rules.
//!
//! - [`disruption`] is the check. It reads the [`input`] as a [`cluster`] of nodes, each with its [`stage`], and returns a
//!   permit, or each [`blocker`].
//! - [`restart_rules`], [`join_rules`], [`removal_rules`], [`outage`] and [`suspects`] protect the cluster
//! - [`watch`] follows the updated nodes, and [`workloads`] what was evicted; [`taints`] keeps a Node for the Pods
//! - [`window`], [`gates`], [`gate_check`] and [`approval`] are the waits that a user has asked for
//! - [`order`] says which role goes first, and refuses unsupported changes of the version, as does [`removed_apis`]; [`own_host`] puts NICO's own node last

pub(crate) mod approval;
pub(crate) mod blocker;
pub(crate) mod cluster;
pub(crate) mod disruption;
pub(crate) mod gate_check;
pub(crate) mod gates;
pub(crate) mod harmless;
pub(crate) mod input;
pub(crate) mod join_rules;
pub(crate) mod order;
pub(crate) mod outage;
pub(crate) mod own_host;
pub(crate) mod remediation_rules;
pub(crate) mod removal_rules;
pub(crate) mod removed_apis;
pub(crate) mod restart_rules;
pub(crate) mod stage;
pub(crate) mod suspects;
pub(crate) mod taints;
pub(crate) mod watch;
pub mod window;
pub(crate) mod worker_rules;
pub(crate) mod workloads;
