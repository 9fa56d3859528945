//! The objects of one tree, and the gaps in them.

use std::collections::{BTreeMap, BTreeSet, HashSet};

use crate::catalogue::FLX028;
use crate::finding::{Finding, ObjectName, Severity};
use crate::graph::{Clusters, Graph};
use crate::kustomize::{Builds, Id, Object, kustomization_file};
use crate::load::Repository;
use crate::render::{Release, Rendering};
use crate::rules::unapplied::InUse;
use crate::yaml::Node;

/// The objects that a tree applies.
#[derive(Debug, Default)]
pub struct Snapshot {
    pub(super) entries: Vec<Entry>,
    /// Errors of builds.
    pub(super) errors: BTreeSet<String>,
    /// Remote and unsupported parts of builds.
    pub(super) gaps: BTreeSet<String>,
    pub(super) rendering: Rendering,
    /// Kustomizations and HelmReleases whose objects are not known, each with its scope.
    unknown: Vec<(String, ObjectName)>,
    /// Files that cannot be parsed.
    broken: HashSet<String>,
    /// Secrets that Flux does not apply, which may have its variables.
    by_hand: Vec<Object>,
    /// The entry folders of its clusters.
    homes: Vec<String>,
}

/// An object, and where it comes from.
#[derive(Debug)]
pub(super) struct Entry {
    pub(super) scope: String,
    pub(super) object: Object,
    pub(super) applied_by: Option<ObjectName>,
    pub(super) file: String,
}

impl Snapshot {
    /// Collects the objects of Flux and of its charts, and those of other files that are in use.
    pub fn of(repository: &Repository, clusters: &Clusters, releases: &[Release]) -> Self {
        let in_use = InUse::of(repository, clusters);
        let mut snapshot = Self {
            rendering: Rendering::of(releases),
            ..Self::default()
        };
        for graph in clusters.iter() {
            snapshot.add_cluster(repository, graph);
        }
        for release in releases {
            let scope = clusters[release.cluster].home.clone().unwrap_or_default();
            let rendered = release.rendered.as_ref().ok();
            if let Some(rendered) = rendered {
                snapshot.add(repository, &scope, Some(&release.name), &rendered.objects);
                snapshot.note(repository, &rendered.findings);
            }
            if rendered.is_none_or(|rendered| !rendered.findings.is_empty()) {
                snapshot.unknown.push((scope, release.name.clone()));
            }
        }
        snapshot.add_rest(repository, clusters, &in_use);
        let findings = repository.findings.iter().chain(&clusters.findings);
        snapshot.note(
            repository,
            findings.filter(|finding| in_use.has(finding.location.file)),
        );
        let broken = repository
            .findings
            .iter()
            .map(|finding| repository.path(finding.location.file));
        snapshot.broken = broken.map(str::to_owned).collect();
        snapshot
    }

    fn add_cluster(&mut self, repository: &Repository, graph: &Graph) {
        let scope = graph.home.clone().unwrap_or_default();
        self.by_hand.extend(
            graph
                .rest
                .iter()
                .filter(|object| object.is("", "Secret"))
                .cloned(),
        );
        let first = graph.kustomizations.values().next();
        self.homes.extend(first.map(|first| first.home.clone()));
        for (key, kustomization) in &graph.kustomizations {
            let name = kustomization.object.display_name();
            self.add(repository, &scope, Some(&name), &kustomization.objects);
            if graph.maker_of(key).is_none() {
                self.add(repository, &scope, None, [&kustomization.object]);
            }
            let path = kustomization.spec("path").and_then(Node::text);
            let is_followed =
                kustomization.is_here && !path.is_some_and(|path| path.contains("${"));
            if !kustomization.is_here {
                self.gaps.insert(format!(
                    "{name} applies files that are not known to be in this repository"
                ));
            }
            if kustomization.has_failed || !is_followed {
                self.unknown.push((scope.clone(), name));
            }
        }
        // The objects of a guessed root are compared, and the others have their note.
        let findings = graph.findings.iter();
        self.note(
            repository,
            findings.filter(|finding| finding.rule.id != FLX028.id),
        );
    }

    /// Adds the overlays and loose files that Flux does not apply.
    fn add_rest(&mut self, repository: &Repository, clusters: &Clusters, in_use: &InUse<'_>) {
        let known: HashSet<_> = self
            .entries
            .iter()
            .map(|entry| entry.object.node.at)
            .collect();
        let is_new = |object: &&Object| !known.contains(&object.node.at);
        let builds = Builds::new(repository);
        for folder in &clusters.tops {
            let file = kustomization_file(repository, folder);
            if file.is_some_and(|file| in_use.has(file) && !clusters.applied.contains(&file)) {
                let objects = builds.folder(folder).unwrap_or_default().objects;
                self.add(repository, folder, None, objects.iter().filter(is_new));
            }
        }
        for document in &repository.documents {
            if !clusters.taken_in.contains(&document.file) && in_use.has(document.file) {
                self.add(
                    repository,
                    "",
                    None,
                    Object::new(document.root.clone()).iter().filter(is_new),
                );
            }
        }
    }

    fn add<'a>(
        &mut self,
        repository: &Repository,
        scope: &str,
        by: Option<&ObjectName>,
        objects: impl IntoIterator<Item = &'a Object>,
    ) {
        self.entries.extend(objects.into_iter().map(|object| Entry {
            scope: scope.to_owned(),
            object: object.clone(),
            applied_by: by.cloned(),
            file: repository.path(object.node.at.file).to_owned(),
        }));
    }

    fn note<'a>(
        &mut self,
        repository: &Repository,
        findings: impl IntoIterator<Item = &'a Finding>,
    ) {
        for finding in findings {
            let list = if finding.severity == Severity::Error {
                &mut self.errors
            } else {
                &mut self.gaps
            };
            list.insert(format!(
                "{}: {}",
                repository.path(finding.location.file),
                finding.message
            ));
        }
    }

    /// All objects that may have secrets.
    pub(super) fn objects(&self) -> impl Iterator<Item = &Object> {
        self.entries
            .iter()
            .map(|entry| &entry.object)
            .chain(&self.by_hand)
    }

    /// Names the only cluster, if the other tree has several.
    pub(super) fn align(&mut self, other: &Self) {
        if let ([home], 2..) = (&self.homes[..], other.homes.len()) {
            let of_flux = self.entries.iter_mut().filter(|entry| {
                entry.applied_by.is_some() || entry.object.kind() == "Kustomization"
            });
            let scopes = of_flux
                .map(|entry| &mut entry.scope)
                .chain(self.unknown.iter_mut().map(|(scope, _)| scope));
            scopes.for_each(|scope| scope.clone_from(home));
        }
    }

    /// The objects by scope and name. Those with the same name, as for remote clusters, are numbered.
    pub(super) fn by_name(&self) -> BTreeMap<(&str, Id, usize), &Entry> {
        let mut seen = BTreeMap::new();
        let named = self.entries.iter().map(|entry| {
            let number = seen.entry((&entry.scope, entry.object.id())).or_insert(0);
            *number += 1;
            ((&*entry.scope, entry.object.id(), *number), entry)
        });
        named.collect()
    }

    /// True if the other tree cannot tell whether it has an object, or one of those that apply it: a failed build
    /// removes nothing.
    pub(super) fn is_unknown_in(&self, other: &Self, entry: &Entry) -> bool {
        if other.unknown.is_empty() && other.broken.is_empty() {
            return false;
        }
        let lost_parent = |entry: &&Entry| {
            self.parent_of(entry)
                .filter(|_| other.parent_of(entry).is_none())
        };
        let mut chain = std::iter::successors(Some(entry), lost_parent).take(MAX_DEPTH);
        chain.any(|entry| {
            let mut unknown = other.unknown.iter();
            other.broken.contains(&entry.file)
                || unknown.any(|(scope, name)| {
                    *scope == entry.scope && Some(name) == entry.applied_by.as_ref()
                })
        })
    }

    fn parent_of(&self, entry: &Entry) -> Option<&Entry> {
        let name = entry.applied_by.as_ref()?;
        let mut named = self
            .entries
            .iter()
            .filter(|known| known.object.name() == name.name);
        named.find(|known| known.scope == entry.scope && known.object.display_name() == *name)
    }
}

/// Limit of parents that are followed; a Kustomization may apply itself.
const MAX_DEPTH: usize = 16;
