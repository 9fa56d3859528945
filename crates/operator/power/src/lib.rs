//! Switches machines on and off.
//!
//! - `control`: opens the device of a Machine, and records its state; `monitor`: does so regularly
//! - `identity`: makes sure that a device belongs to its Machine
//! - `device`: one interface for `redfish`, `ipmi`, `plug` and `wake`
//! - `web`: HTTP with authentication; `pin`: the pinned certificate

mod control;
mod device;
mod error;
#[cfg(test)]
mod fake;
mod identity;
mod ipmi;
mod monitor;
mod pin;
mod plug;
mod redfish;
mod wake;
mod web;

pub use control::{PowerControl, Reading};
pub use error::Error;
