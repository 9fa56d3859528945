//! The Machine controller: probes each machine over SSH, verifies its host key and gathers its
//! facts.
//!
//! It owns `status.discoverable`, the facts, the pinned host key and the conditions `Reachable`,
//! `HardwareInspected`, `Duplicate` and `Ready`. The status fields that describe the applied configuration
//! belong to the NixosConfiguration controller.
//!
//! - `controller`: the watches and the reconciler
//! - `schedule`: decides when a machine's next probe is due
//! - `probe_tasks`: tracks the probes in progress
//! - `observe`: runs one probe in one SSH session
//! - `comparison`: compares the probed host with those of other Machines, which `host_index` finds
//! - `duplicates`: the rules of that comparison, without I/O
//! - `plan`: derives the status and Events from a probe's result, without I/O
//! - `execute`: pins host keys, writes the status and publishes Events
//! - `settings`: intervals, timeouts and the concurrency limit

mod comparison;
mod controller;
mod duplicates;
mod execute;
mod host_index;
mod observe;
mod plan;
mod probe_error;
mod probe_tasks;
mod schedule;
mod settings;

pub use controller::Error;
pub(crate) use controller::run;
pub use settings::Settings;
