//! Flux, its secrets and the charts before it, put onto a new cluster.
//!
//! An [`Installation`] is read from a repository, or made of the [`Settings`] of a [`cluster`]; neither touches the
//! [`Target`]. Three steps follow. Each observes what is done and does the rest, so it may be killed and run again.
//!
//! 1. [`secrets()`]: Namespaces and Secrets
//! 2. [`charts()`]: CRDs, and releases with the program `helm`
//! 3. [`ready()`]: waits for Flux
//!
//! [`repository`] and [`helmfile`] read the files; [`manifest`] and [`values`] compare; [`program`] runs programs.

mod charts;
pub mod cluster;
mod diagnosis;
mod error;
mod helmfile;
mod installation;
mod manifest;
mod program;
mod ready;
mod repository;
mod secrets;
mod settings;
mod target;
mod unpushed;
mod values;

pub use charts::{Options, charts, pending_charts};
pub use error::Error;
pub use installation::{Installation, Outcome, Tell};
pub use ready::ready;
pub use secrets::{pending_secrets, secrets};
pub use settings::{Mirror, Settings};
pub use target::Target;
