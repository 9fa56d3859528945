//! Facts about objects: small structs, read straight from the answers of the API server.
//!
//! No field is wanted that an older or newer version of a kind may not have: what is missing is
//! its default, and what is not listed here is skipped while it is read.

pub mod deep;
pub mod flux;
pub mod meta;
pub(crate) mod network;
pub(crate) mod nico;
pub mod node;
pub(crate) mod platform;
pub(crate) mod pod;
pub(crate) mod scheduling;
pub mod server;
pub mod talos;
pub(crate) mod workload;
