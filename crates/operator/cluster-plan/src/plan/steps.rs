//! The next steps, and the actions that carry them out.
//!
//! - [`assessment`] gives what is known and desired to the [`rollout`], or to a [`restore`], which takes its place
//! - [`actions`] orders their steps among claims, [`secret_actions`], [`backups`], [`defragmentation`] and the
//!   [`recreation`] of deleted configurations
//! - [`repinning`] decides when the machines get a later commit although no system is known to differ
//! - [`critical_settings`] holds a commit for its approval and its backup
//! - [`requests`] builds MachineOperations; [`deletion`] plans for a cluster that is being deleted, and [`stop`] for one that is stopped

pub(crate) mod actions;
pub(crate) mod assessment;
pub(crate) mod backups;
mod critical_settings;
pub(crate) mod defragmentation;
pub mod deletion;
pub(crate) mod recreation;
mod repinning;
pub(crate) mod requests;
pub(crate) mod restore;
pub mod rollout;
pub(crate) mod secret_actions;
pub(crate) mod stop;
