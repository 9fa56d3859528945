//! Step 2: the template's output held against the repository, and written.
//!
//! [`plan()`] writes nothing. The caller shows its [`File`]s, asks about those that are [`Status::Edited`], and
//! passes the answer to [`Plan::write`]. That keeps `.nico-rendered`, the record by which edits are known.

mod compare;
mod diff;
mod plan;
mod record;
mod status;
#[cfg(test)]
mod tests;

pub use plan::{File, Plan, plan};
pub use status::Status;
