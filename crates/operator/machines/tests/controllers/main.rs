//! The controllers of machines and their configurations against the embedded API server, with SSH
//! servers in this process and with hosts made of namespaces.

#![allow(
    clippy::unwrap_used,
    reason = "helpers of tests fail tests by panicking"
)]

mod attempts;
mod build_on_target;
mod holds;
mod host_files;
mod installs;
mod logins;
mod machines;
mod operations;
mod real_installer;
mod reference_defects;
mod refusals;
mod support;
mod world;
