//! The Kubernetes distributions that NICO knows: their paths, units and operations.
//!
//! This crate does no I/O: it writes scripts for hosts and parses their output.

mod distribution;
mod inspection;

pub use distribution::Distribution;
pub use inspection::{ApiServer, Inspection, LocalEtcd};
