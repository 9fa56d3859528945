//! Switches machines on and off.
//!
//! - [`switching`] and [`answer`] decide, without I/O: the steps of a switch, and what a reading says about a Machine
//! - `monitor`: one task for each Machine, which alone switches its device; `driver`: one round of that task
//! - `control`: opens the device of a Machine with its pins; `identity`: compares a BMC with its host; `host`: asks the host
//! - `device`: one interface for `redfish`, `ipmi`, `plug` and `wake`
//! - `web`: HTTP with authentication; `pin`: the pinned certificate

pub mod answer;
mod boot_state;
mod control;
mod device;
mod digest;
mod driver;
mod error;
#[cfg(test)]
mod fake;
mod host;
mod identity;
mod ipmi;
mod monitor;
mod pin;
mod plug;
mod redfish;
pub mod switching;
mod wake;
mod web;

pub use control::{PowerControl, Reading};
pub use error::Error;
pub use host::is_own as is_own_host;
pub use host::is_own_boot;
