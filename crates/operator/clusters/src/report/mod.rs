//! The reports that `nico status` and `nico plan` print.
//!
//! - [`snapshot`]: reads the clusters, Machines and configurations that the user has access to
//! - [`status`]: builds a [`status::StatusReport`]; [`machine_state`]: the state of one machine
//! - [`explanation`]: the state of a cluster in words, for all views; [`lane`]: a machine's position in a rollout;
//!   [`cause`]: the cause in an error message
//! - [`activity`]: the progress of applying configurations; [`inventory`]: all machines, for `nico machines`
//! - [`booted`]: the machines that have booted from the network
//! - [`history`]: the deployed commits, for `nico history`
//! - [`changes`]: differences between two status reports
//! - [`read`]: observes a cluster as the controller does; [`plan_report`]: the resulting plan;
//!   [`action_text`]: descriptions of its actions
//! - [`text`]: renders reports as text
//!
//! Nothing here writes to any API.

mod action_text;
mod activity;
pub mod backups;
mod booted;
pub mod cause;
pub mod changes;
pub mod explanation;
pub mod history;
pub mod inventory;
pub mod lane;
pub mod machine_state;
mod members;
pub mod placement;
pub mod plan_report;
pub mod read;
pub mod snapshot;
pub mod status;
pub mod text;

#[cfg(test)]
mod tests;
