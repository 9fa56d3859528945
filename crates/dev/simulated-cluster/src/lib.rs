//! Simulations of what `nico talos` and `nico bootstrap` talk to. They need no root.
//!
//! - [`talos`]: Talos nodes, with the Kubernetes API of their cluster
//! - [`flux`]: Flux's controllers, with a Git remote and a chart registry

mod api;
mod background;
pub mod flux;
pub mod talos;
mod workloads;
