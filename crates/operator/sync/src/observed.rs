//! The snapshot from which a plan is made.

use std::collections::BTreeSet;
use std::sync::Arc;

use kube::ResourceExt;
use nico_api::git_sync::AcceptedCommit;
use nico_api::names::CommitId;
use nico_api::{GitSync, labels};

use crate::object::{Key, Objects};
use crate::patch::Write;
use crate::repository::Failure;

/// All inputs of a plan.
pub(crate) struct Observed {
    pub(crate) sync: GitSync,
    /// The objects in the namespace, unless they could not be listed.
    pub(crate) live: Option<Arc<Objects>>,
    /// The commit that `spec.ref` resolves to.
    pub(crate) head: Option<CommitId>,
    /// The result of checking `head`.
    pub(crate) latest: Result<Checked, Failure>,
    /// The commit that was accepted before, if `latest` cannot be applied.
    pub(crate) fallback: Option<Checked>,
}

/// A commit whose writes have all passed a dry run.
pub(crate) struct Checked {
    pub(crate) accepted: AcceptedCommit,
    pub(crate) subject: String,
    pub(crate) inventory: BTreeSet<Key>,
    pub(crate) changes: Vec<Change>,
    /// The objects in the namespace after the changes.
    pub(crate) after: Arc<Objects>,
    /// The Machines whose installed system the changes erase.
    pub(crate) erasures: Vec<String>,
}

pub(crate) struct Change {
    pub(crate) key: Key,
    pub(crate) write: Write,
    /// The fields that change, or `None` if the object is created.
    pub(crate) fields: Option<Vec<String>>,
}

impl Checked {
    pub(crate) fn unapproved_erasures(&self, sync: &GitSync) -> Vec<String> {
        let approved = self.approval(sync).unwrap_or_default();
        Vec::from_iter(
            self.erasures
                .iter()
                .filter(|it| !approved.contains(&it.as_str()))
                .cloned(),
        )
    }

    /// Returns the Machines that this commit may erase, if a user has approved it.
    pub(crate) fn approval<'a>(&self, sync: &'a GitSync) -> Option<Vec<&'a str>> {
        let mut words = sync
            .annotations()
            .get(labels::APPROVED_ERASURES)?
            .split_whitespace();
        (words.next()? == self.accepted.commit).then(|| words.collect())
    }
}
