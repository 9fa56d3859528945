//! What is known: the snapshot, indexed by machine, and the conclusions from it.
//!
//! - [`inventory`] indexes the snapshot; [`identity`], [`nodeless`] and [`etcd`] match machines with Nodes and members
//! - [`readiness`] combines the state of one machine: the [`progress`] of its configuration, its [`node_state`], [`host`],
//!   [`disk`], [`drift`], [`join`], [`place`] and each [`disruptive_operation`]
//! - [`facts`] says whether it serves, is an etcd member, has data and has joined, from the [`evidence`]
//! - [`baseline`] compares its components; [`certificates`] says when they are due; [`webhooks`] finds the Pods that NICO needs
//! - [`settings`] and [`token`] say what an update changes for the whole cluster
//! - [`revision`], [`topology`] and [`version`] read specs, `cluster.nix` and versions; [`history`] reads the last status

pub(crate) mod baseline;
pub(crate) mod certificates;
pub(crate) mod disk;
pub(crate) mod disruptive_operation;
pub mod drift;
pub mod etcd;
pub(crate) mod evidence;
pub(crate) mod facts;
pub(crate) mod history;
pub mod host;
pub(crate) mod identity;
pub mod inventory;
pub mod join;
pub(crate) mod listing;
pub(crate) mod node_state;
pub(crate) mod nodeless;
pub(crate) mod place;
pub(crate) mod placement;
pub(crate) mod power;
pub(crate) mod progress;
pub mod readiness;
pub(crate) mod replaced;
pub(crate) mod reversibility;
pub(crate) mod revision;
pub(crate) mod settings;
pub mod support;
pub(crate) mod token;
pub mod topology;
pub(crate) mod version;
pub(crate) mod webhooks;
