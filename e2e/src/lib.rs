//! Support of the end-to-end tests: a sandbox with a management cluster, and waiting for conditions.
//!
//! Those with hosts need root and the programs that [`nico_sandbox::tools`] lists; those of the
//! API server alone need the client that they try. Without them they say so and are skipped,
//! unless `NICO_REQUIRE_ALL=1` makes them fail. `NICO_BIN` names the binary under test;
//! otherwise it is the one of the same build.

pub mod accidents;
mod api;
pub mod boot;
mod helm;
mod lab;
mod management;
pub mod needles;
mod old_kubectl;
mod one_host;
mod process;
pub mod real;
mod rights;
mod waiting;

// Only tests use this crate. As a normal dependency, it gives `cargo build --bin nico` the features of the test build.
use nico_git as _;

pub use api::{ApiServer, Client, with_each_kubectl};
pub use helm::Helm;
pub use lab::{Lab, kubeadm_or_skip, nico_binary, say, skipped, skipped_without};
pub use management::Management;
pub use old_kubectl::old_kubectl;
pub use one_host::OneHost;
pub use process::{Process, output};
pub use rights::{asked_for, rights_of};
pub use waiting::{commit_runs, condition, eventually, reason};
