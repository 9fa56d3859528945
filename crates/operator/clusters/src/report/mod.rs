//! Reports of `nico status` and `nico plan`.
//!
//! - [`snapshot`]: clusters, machines and configurations, as far as they may be read
//! - [`status`]: from a snapshot to a [`status::StatusReport`]; [`machine_state`]: the state of one machine
//! - [`activity`]: progress of applies; [`inventory`]: all machines, for `nico machines`
//! - [`changes`]: differences between two status reports
//! - [`read`]: the controller's observation without a controller; [`plan_report`]: the plan for it;
//!   [`action_text`]: descriptions of its actions
//! - [`text`]: reports as lines of text
//!
//! Nothing here writes to any API.

mod action_text;
mod activity;
pub mod changes;
pub mod inventory;
pub mod machine_state;
pub mod plan_report;
pub mod read;
pub mod snapshot;
pub mod status;
pub mod text;

#[cfg(test)]
mod tests;
