//! Machines and etcd as a state machine: no I/O, no clock, no randomness but its seed.
//!
//! Calls change a [`World`] at once or queue a sequence; [`World::tick`] moves each machine on by
//! one step. Messages and rules are those of siderolabs/talos, whose files are named where they
//! are used.
//!
//! - `version`, `images`, `hardware`: what can be installed, and on what
//! - `configuration`, `schema`, `validation`: machine configurations as plain YAML
//! - `selector`, `network`: the disk and the address that a configuration leads to
//! - `machine`, `etcd`, `world`: the state
//! - `sequence`, `boot`, `install`, `apply`, `membership`: the transitions
//! - `status`: services and conditions, derived from the state
//! - `record`, `refusal`: terms for tests and for clients

mod apply;
mod boot;
mod configuration;
mod etcd;
mod hardware;
mod images;
mod install;
mod machine;
mod membership;
mod network;
mod record;
mod refusal;
mod schema;
mod selector;
mod sequence;
mod status;
#[cfg(test)]
mod tests;
mod validation;
mod version;
mod world;

pub(super) use configuration::{Authority, Configuration};
pub(super) use hardware::{DISKS, mac_address, serial, system_uuid};
pub(super) use images::{Registry, Store};
pub(super) use machine::{Api, Boot, Drain, Happening, Machine, NodeReport, StaticPod, Wipe};
pub use record::{Call, Defect, EtcdState, History, NodeState, Point, Violation};
pub(super) use refusal::Refusal;
pub(super) use status::stage_name;
pub(super) use version::Version;
pub(super) use world::World;
