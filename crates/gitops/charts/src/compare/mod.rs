//! Two versions of a chart, compared for one release. Pure.
//!
//! Only what the change of version brings about is an error or a warning. What is wrong with both versions is a note.

mod crds;
mod defaults;
mod images;
mod keys;
mod kubernetes;
mod notes;
mod objects;
mod schema;

use nico_gitops::graph::Graph;
use nico_gitops::kustomize::Object;
use nico_gitops::source::Sources;

use crate::coalesce::Installation;
use crate::finding::Finding;
use crate::tree;
use crate::values::Values;

pub use kubernetes::Kubernetes;
pub(crate) use notes::deprecation;
pub(crate) use objects::Rendering;

/// The input of a comparison.
pub(crate) struct Comparison<'a> {
    /// The pinned version, with our values.
    pub(crate) old: Installation<'a>,
    /// The proposed one.
    pub(crate) new: Installation<'a>,
    pub(crate) ours: &'a Values,
    /// The HelmRelease.
    pub(crate) release: &'a Object,
    /// Its cluster.
    pub(crate) graph: &'a Graph,
    /// The files of the repository.
    pub(crate) sources: &'a Sources,
    pub(crate) kubernetes: Option<&'a Kubernetes>,
    /// The outcome of `helm template` for the pinned and the proposed version; none without helm.
    pub(crate) rendered: Option<[Rendering; 2]>,
}

impl Comparison<'_> {
    /// All consequences of the change.
    pub(crate) fn findings(&self) -> Vec<Finding> {
        let (mut findings, refused) = schema::compare(self);
        findings.extend(kubernetes::compare(self));
        findings.extend(keys::compare(self, &refused));
        findings.extend(objects::compare(self));
        findings.extend(crds::compare(self));
        findings.extend(defaults::compare(self));
        findings.extend(images::compare(self));
        findings.extend(notes::compare(self));
        findings.extend(
            self.ours
                .unread
                .iter()
                .map(|source| Finding::unchecked(format!("the values of {source}"))),
        );
        findings
    }

    /// True if a key lies beside or below an `enabled` that is false for both versions.
    fn is_off(&self, path: &[String]) -> bool {
        let mut switches = (1..path.len()).map(|length| tree::child(&path[..length], "enabled"));
        switches.any(|switch| {
            let mut both = [&self.old, &self.new].into_iter();
            switch != path
                && both
                    .all(|one| tree::get(&one.values, &switch).is_some_and(|value| *value == false))
        })
    }

    /// The objects of both versions, if both were rendered.
    fn objects(&self) -> Option<[&[Object]; 2]> {
        let [old, new] = self.rendered.as_ref()?;
        Some([old.as_deref().ok()?, new.as_deref().ok()?])
    }
}
