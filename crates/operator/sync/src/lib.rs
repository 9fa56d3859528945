//! The GitSync controller: applies the manifests of a Git repository to the NICO server.
//!
//! A commit is fetched, verified, parsed, decrypted and dry-run as a whole before the first object is written.
//! Clusters and configurations get the commit of their flake in the same write as their spec.
//!
//! | Module | Job |
//! |---|---|
//! | [`manifests`], `duplicates` | parses and decrypts the files of a directory |
//! | `admission`, `flake_source` | decide which objects a commit may contain, and which of them run its flake; no I/O |
//! | `patch`, `erasure` | compute the write for one object, and the disks that a commit erases; no I/O |
//! | `repository`, `observe`, `observed`, `dry_run` | read Git and the API, and dry-run the writes |
//! | `plan` | decides the writes, the status and the Events; no I/O |
//! | `execute`, `controller`, `metrics` | perform the plan, and run the control loop |
//! | `client` | the operations behind `nico sync`, and the web UI's commit that removes a machine |
//! | `validation` | runs the same checks on a working tree, for `nico preflight` |
//! | `schemas` | checks manifests without an API server, for `nico plan --ref` |

mod admission;
mod changes;
mod client;
mod controller;
mod dry_run;
mod duplicates;
mod erasure;
mod execute;
mod flake_source;
pub mod manifests;
mod metrics;
mod object;
mod observe;
mod observed;
mod patch;
mod plan;
mod renaming;
mod repository;
mod schemas;
mod validation;

pub use client::removal::commit_removal;
pub use client::secrets::{recipients, webhook_token};
pub use client::{
    Error, approve, disable, enable, forget_commits, get, list, prunable, prune, release, sync_now,
};
pub use controller::{Settings, run};
pub use metrics::{DESCRIPTIONS, Metrics};
pub use schemas::{schema_errors, unknown_fields};
pub use validation::validate;
