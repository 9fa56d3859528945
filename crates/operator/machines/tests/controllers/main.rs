//! Tests this crate's controllers against the embedded API server, with in-process SSH servers and
//! sandbox hosts built from Linux namespaces.

#![allow(
    clippy::unwrap_used,
    reason = "test helpers report failures by panicking"
)]

mod adoption;
mod attempts;
mod boot;
mod build_on_target;
mod duplicates;
mod environment;
mod holds;
mod host_files;
mod installs;
mod join_token;
mod joins;
mod logins;
mod machines;
mod operations;
mod other_distribution;
mod permits;
mod real_installer;
mod reference_defects;
mod refusals;
mod support;
