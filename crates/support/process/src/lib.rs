//! Runs child processes with a timeout, and kills them when the caller stops waiting.
//!
//! - [`Runner`] returns the exit status and the raw output, for callers that interpret failures themselves.
//! - [`run`], [`run_within`] and [`follow`] turn a failure into a [`ProgramError`] that is safe to show in a
//!   condition or a log: it has only the last lines of output, with secrets removed by a [`Redactor`].
//! - [`command`] and [`find`] prepare a command with a minimal environment.

mod environment;
mod error;
mod group;
mod redact;
mod run;
mod runner;
mod tail;

pub use environment::{command, find};
pub use error::ProgramError;
pub use group::ProcessGroup;
pub use redact::Redactor;
pub use run::{follow, run, run_within};
pub use runner::Runner;
pub use tail::{printable_line, tail};
pub use tokio::process::Command;
