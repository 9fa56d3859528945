//! The decisions of `nico talos`, as pure functions: no I/O, no clock, no randomness.
//!
//! - [`cluster`]: the snapshot that is decided on; [`note`]: unfinished work, as a Node carries it
//! - [`request`]: the command; [`action`]: the calls that come out
//! - [`refusals`], [`removals`]: changes that do not begin
//! - [`gate`]: the conditions for disrupting a node
//! - [`preview`]: the plan that is shown; [`run`]: its execution, step by step
//! - [`bootstrap`]: the stages of a new cluster, and when each is done

pub mod action;
pub mod bootstrap;
pub mod cluster;
pub mod gate;
pub mod note;
pub mod preview;
pub mod refusals;
pub mod removals;
pub mod request;
pub mod run;
mod way;

pub use action::{Action, Call, Next, Outcome, Stop};
pub use cluster::Cluster;
pub use note::Note;
pub use preview::Plan;
pub use request::{Goal, Patience, Request};
pub use run::Run;
