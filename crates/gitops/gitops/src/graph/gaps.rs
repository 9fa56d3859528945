//! The parts of a cluster whose objects are unknown.

use std::collections::BTreeSet;

use crate::catalogue::{BLD002, FLX022, FLX028};
use crate::certainty::Doubt;
use crate::finding::Finding;
use crate::kustomize::depends_on_working_tree;

use super::Graph;
use super::discover::source;
use super::paths::folder_of;

/// An unknown part, and the objects that it may have.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Gap {
    doubt: Doubt,
    content: Content,
}

/// Kinds of objects. Each includes those before it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Content {
    Definitions,
    /// The installation of some project, which has no Flux objects.
    Manifests,
    Anything,
}

impl Gap {
    pub(super) fn anything(doubt: Doubt) -> Self {
        let content = Content::Anything;
        Self { doubt, content }
    }

    /// The gap that a finding of a build reports.
    pub(super) fn of(finding: &Finding) -> Option<Self> {
        let rule = finding.rule.id;
        if rule == FLX022.id {
            let is_flux = finding.message.contains("flux");
            let content = if is_flux {
                Content::Anything
            } else {
                Content::Manifests
            };
            return Some(Self::named(Doubt::RemoteBase, &finding.message, content));
        }
        let is_unfollowed =
            rule == BLD002.id || rule == FLX028.id || depends_on_working_tree(finding);
        is_unfollowed.then(|| Self::anything(Doubt::Unfollowed))
    }

    /// A gap with this content, unless its URL or path says that it has only CustomResourceDefinitions.
    fn named(doubt: Doubt, name: &str, content: Content) -> Self {
        let mut words = name.split(|letter: char| !letter.is_alphanumeric());
        let content = if words.any(|word| matches!(word, "crd" | "crds")) {
            Content::Definitions
        } else {
            content
        };
        Self { doubt, content }
    }
}

impl Graph {
    /// The first unknown part of the cluster that may have an object of this API group.
    pub(crate) fn gap_for(&self, group: &str) -> Option<Doubt> {
        let needed = match group {
            "apiextensions.k8s.io" => Content::Definitions,
            group if group.ends_with(".fluxcd.io") => Content::Anything,
            _ => Content::Manifests,
        };
        let foreign = self.foreign.get_or_init(|| self.foreign_gaps());
        let mut gaps = self.gaps.iter().chain(foreign);
        Some(gaps.find(|gap| gap.content >= needed)?.doubt)
    }

    /// The Kustomizations from other repositories. One whose source does not exist applies nothing.
    fn foreign_gaps(&self) -> BTreeSet<Gap> {
        let all = self.kustomizations.values();
        let foreign = all.filter(|known| !known.is_here && self.has_source(&source(&known.object)));
        let gaps = foreign.map(|known| {
            let path = folder_of(&known.object).unwrap_or_default();
            let name = format!("{} {path}", known.object.name());
            Gap::named(Doubt::OtherRepository, &name, Content::Anything)
        });
        gaps.collect()
    }
}
