//! The comparison of two commits by the systems that they deploy. The cluster controller asks for it, and the
//! configuration controller's evaluator answers.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::NixosConfiguration;
use crate::names::CommitId;

/// The question whether a new commit changes any system.
#[derive(Clone, Debug)]
pub struct Request {
    /// The configuration of each machine, at a commit with the systems of `from`.
    pub configurations: Vec<NixosConfiguration>,
    /// The last commit that was compared.
    pub from: CommitId,
    /// The new commit.
    pub to: CommitId,
    /// The cluster's `spec.ignoredPaths`.
    pub ignored_paths: Vec<String>,
}

/// The result of a comparison.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Verdict {
    /// Every system is the same, although these files differ.
    Same(ChangedFiles),
    /// A system differs, or does not evaluate any more. Holds the commit that has introduced this.
    Different(CommitId),
    /// A commit cannot be fetched or evaluated at present, with the error.
    Unknown(String),
}

/// The files in which two commits differ.
#[derive(
    Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, JsonSchema,
)]
pub enum ChangedFiles {
    /// None, or only ignored ones.
    #[default]
    Ignored,
    /// Other files, which are not known to change a reset system.
    Other,
    /// A Nix file or a lock file, which may change a reset system.
    Nix,
}
