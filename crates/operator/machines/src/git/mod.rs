//! Mirrors Git repositories, so that each commit is fetched and exported only once.
//!
//! There is one bare mirror for each pair of repository and credentials, shared by all
//! configurations that use it. This module also owns the exported trees. `nico_git` handles the
//! communication with servers and passes credentials to `git`.
//!
//! - [`Mirrors`]: the set of mirrors, each of which provides `resolve` and `export`
//! - [`MirrorError`]: the errors, by cause

mod changes;
mod error;
mod export;
mod large_files;
mod mirror;
mod mirrors;
mod revisions;
mod submodules;
#[cfg(test)]
pub(crate) mod tests;

pub(crate) use error::MirrorError;
pub(crate) use export::{Export, Submodules};
pub(crate) use mirror::Freshness;
pub(crate) use mirrors::fingerprint;
pub(crate) use mirrors::{Mirrors, Settings};
pub(crate) use submodules::credentials as credentials_for;
