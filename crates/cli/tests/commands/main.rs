//! Commands of `nico` as people and scripts run them.

#![allow(clippy::unwrap_used, reason = "a test fails by panicking")]

mod app;
mod changes;
mod charts;
mod check;
mod flux_bootstrap;
mod guide;
mod init;
mod registries;
mod talos;
mod token_file;
