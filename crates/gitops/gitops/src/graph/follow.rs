//! Follows Flux Kustomizations from their roots, and builds each one.

use std::collections::VecDeque;
use std::collections::hash_map::Entry;

use crate::catalogue::{BLD002, FLX021, FLX022, FLX028};
use crate::certainty::{Certainty, Doubt};
use crate::finding::{Finding, Severity};
use crate::kustomize::{self, Build, Object, Unsubstituted, Variables};
use crate::parallel;

use super::discover::{BRINGS_VARIABLES, Part, Survey, source};
use super::gaps::Gap;
use super::origins::Located;
use super::paths::{folder_of, is_in, with_path};
use super::roots::Root;
use super::{Graph, KUSTOMIZE_GROUP, Kustomization, key_of, sync};

/// A Kustomization that is not built yet.
struct Pending {
    home: String,
    object: Object,
    certainty: Certainty,
    is_root: bool,
    /// The part of its build that was done together with its siblings.
    prepared: Option<Unsubstituted>,
}

/// Fewer siblings are built in less time than a thread takes to start.
const MIN_SIBLINGS: usize = 4;

impl Survey<'_> {
    /// Adds these roots and all that they apply to a cluster. `parts` may define variables for them.
    pub(super) fn follow(
        &self,
        graph: &mut Graph,
        roots: Vec<(Root, Certainty)>,
        parts: [&Part<'_>; 2],
    ) {
        let mut waiting = VecDeque::new();
        for (root, certainty) in roots {
            let source = source(&root.object);
            if self.origins.is_made_by_hand(&source) {
                graph.root_sources.insert(source);
            }
            if root.is_bootstrapped {
                graph.bootstrapped.insert(root.home.clone());
            }
            waiting.push_back(Pending {
                home: root.home,
                object: root.object,
                certainty,
                is_root: true,
                prepared: None,
            });
        }
        // Kustomizations whose variables another object may define.
        let mut postponed = VecDeque::new();
        loop {
            let next = waiting.pop_front();
            let is_last_try = next.is_none();
            let Some(mut pending) = next.or_else(|| postponed.pop_front()) else {
                break;
            };
            if let Some(known) = graph.kustomizations.get(&key_of(&pending.object)) {
                if known.home != pending.home {
                    graph.rivals.extend([known.home.clone(), pending.home]);
                }
                continue;
            }
            let variables = self.variables(graph, &pending, is_last_try.then_some(parts));
            if !variables.absent.is_empty() && !is_last_try {
                postponed.push_back(pending);
                continue;
            }
            let (kustomization, built) = self.build(&mut pending, variables);
            if let Some(object) = as_it_applies_itself(&pending, &kustomization) {
                waiting.push_front(Pending {
                    object,
                    is_root: false,
                    ..pending
                });
                continue;
            }
            let objects = kustomization.objects.iter();
            let children = objects.filter(|object| object.is(KUSTOMIZE_GROUP, "Kustomization"));
            let children = Vec::from_iter(children);
            let prepared = self.prepare(graph, &kustomization, &children);
            waiting.extend(
                children
                    .into_iter()
                    .zip(prepared)
                    .map(|(child, prepared)| Pending {
                        prepared,
                        home: pending.home.clone(),
                        object: child.clone(),
                        certainty: pending.certainty,
                        is_root: false,
                    }),
            );
            // Only ConfigMaps and Secrets can define the variables that others wait for.
            let mut objects = kustomization.objects.iter();
            if objects.any(|object| BRINGS_VARIABLES.contains(&object.kind())) {
                waiting.append(&mut postponed);
            }
            if pending.is_root && kustomization.is_here && pending.certainty != Certainty::Proven {
                graph.findings.push(guessed(&pending));
            }
            graph.add(kustomization, built);
        }
    }

    /// Builds the children of a Kustomization on all cores, up to their variables, which depend on the order.
    fn prepare(
        &self,
        graph: &Graph,
        parent: &Kustomization,
        children: &[&Object],
    ) -> Vec<Option<Unsubstituted>> {
        let prepare = |child: &&Object| {
            let key = key_of(child);
            let is_new = key != parent.key() && !graph.kustomizations.contains_key(&key);
            match is_new.then(|| self.origins.locate(self.repository, child))? {
                Located::Here(object) | Located::Rearranged(object) => {
                    Some(self.builds.before_variables(&object))
                }
                _ => None,
            }
        };
        if children.len() < MIN_SIBLINGS || !parallel::is_used_for(self.repository.sources.len()) {
            return children.iter().map(|_| None).collect();
        }
        parallel::map(children, prepare)
    }

    /// Builds a Kustomization. The objects are moved out of the build.
    fn build(&self, pending: &mut Pending, variables: Variables) -> (Kustomization, Build) {
        let prepared = pending.prepared.take();
        let flux = |object: &Object| match prepared {
            Some(prepared) => prepared.with(object, &variables),
            None => self.builds.flux(object, &variables),
        };
        let written = &pending.object;
        let (object, mut built) = match self.origins.locate(self.repository, written) {
            Located::Here(object) => {
                let built = flux(&object);
                (Some(object), built)
            }
            Located::Rearranged(object) => {
                let built = flux(&object);
                if self.has_failed(&built) && !self.has_broken_file(&built) {
                    (None, unfollowed(written, Located::ASSEMBLED))
                } else {
                    (Some(object), built)
                }
            }
            Located::Unclear(why) => (None, unfollowed(written, why)),
            Located::Elsewhere => (None, Build::default()),
        };
        let has_failed = self.has_failed(&built);
        let mut objects = std::mem::take(&mut built.objects);
        let (made, unknown) = kustomize::expand_resource_sets(&objects);
        objects.extend(made);
        built.findings.extend(unknown);
        let missing = [FLX021.id, FLX022.id, BLD002.id];
        let mut findings = built.findings.iter();
        let kustomization = Kustomization {
            home: pending.home.clone(),
            is_here: object.is_some(),
            object: object.unwrap_or_else(|| written.clone()),
            objects,
            undefined: std::mem::take(&mut built.undefined),
            variables,
            certainty: pending.certainty,
            is_complete: !findings.any(|finding| missing.contains(&finding.rule.id)),
            has_failed,
        };
        (kustomization, built)
    }

    fn has_failed(&self, built: &Build) -> bool {
        let mut findings = built.findings.iter();
        findings.any(|finding| finding.severity == Severity::Error) || self.has_broken_file(built)
    }

    fn has_broken_file(&self, built: &Build) -> bool {
        let mut files = built.files.iter();
        files.any(|file| self.repository.is_broken(*file))
    }

    /// The variables of a Kustomization, from the objects that were built so far and from `by_hand`, parts whose
    /// objects are applied by hand.
    fn variables(
        &self,
        graph: &Graph,
        pending: &Pending,
        by_hand: Option<[&Part<'_>; 2]>,
    ) -> Variables {
        let namespace = pending.object.namespace();
        // An unknown parent may add variables.
        let is_open = std::cell::Cell::new(pending.certainty != Certainty::Proven);
        let variables = Variables::of(&pending.object, &|kind, name| {
            let built = graph.find("", kind, namespace, name);
            built.map(|built| &built.node).or_else(|| {
                let mut parts = by_hand?.into_iter();
                let node = parts.find_map(|part| part.find(kind, namespace, name))?;
                // A file that is unrelated to the cluster may be a sample of the real object.
                let path = self.repository.path(node.at.file);
                let is_related = self.taken_in.contains(&node.at.file)
                    || is_in(path, &pending.home)
                    || folder_of(&pending.object).is_some_and(|folder| is_in(path, folder));
                is_open.set(is_open.get() || !is_related);
                Some(node)
            })
        });
        variables.open(is_open.get())
    }
}

impl Graph {
    fn add(&mut self, kustomization: Kustomization, built: Build) {
        let key = kustomization.key();
        let is_known = kustomization.certainty == Certainty::Proven;
        for (position, object) in kustomization.objects.iter().enumerate() {
            match self.index.entry(object.id()) {
                Entry::Vacant(place) => drop(place.insert((key.clone(), position))),
                // Two entry folders that lead to the same object are two clusters with a shared base.
                Entry::Occupied(place) => {
                    let other = self.kustomizations.get(&place.get().0).filter(|other| {
                        is_known
                            && other.certainty == Certainty::Proven
                            && other.home != kustomization.home
                    });
                    if let Some(other) = other {
                        let homes = [&other.home, &kustomization.home];
                        self.rivals.extend(homes.map(String::clone));
                    }
                }
            }
        }
        self.gaps.extend(built.findings.iter().filter_map(Gap::of));
        if is_known {
            self.has_known_root |= kustomization.is_here;
            if kustomization.has_failed {
                self.gaps.insert(Gap::anything(Doubt::FailedBuild));
            }
            self.known.insert(kustomization.object.node.at.file);
            self.known.extend(&built.files);
        } else {
            self.guessed.insert(kustomization.object.node.at.file);
            self.guessed.extend(&built.files);
        }
        if !kustomization.is_suspended() {
            self.reconciled.extend(&built.files);
        }
        self.findings.extend(built.findings);
        self.applied.extend(built.files);
        self.kustomizations.insert(key, kustomization);
    }
}

/// A root as its own build changes it, if it does: from its second reconciliation on, that version counts.
fn as_it_applies_itself(root: &Pending, built: &Kustomization) -> Option<Object> {
    if !root.is_root || sync::is_made_of_sync(&root.object) {
        return None;
    }
    let key = built.key();
    let mut objects = built.objects.iter();
    let own = objects
        .find(|object| object.is(KUSTOMIZE_GROUP, "Kustomization") && key_of(object) == key)?;
    let path = root.object.spec(&["path"])?.text()?;
    let own = with_path(own, path);
    (own.spec(&[]) != root.object.spec(&[])).then_some(own)
}

fn guessed(root: &Pending) -> Finding {
    let message = "no known cluster applies this Kustomization";
    Finding::new(&FLX028, root.object.name_at(), message)
        .about(&root.object)
        .consequence("it is checked without the patches, variables and objects that a cluster would add, so nothing that depends on those is reported")
        .fix("if a cluster starts from this directory, list the directory under `clusters` in .nico.yaml")
}

fn unfollowed(kustomization: &Object, why: &str) -> Build {
    let at = kustomization.spec_field_at("sourceRef");
    let message = format!("the Kustomization was not followed: {why}");
    Build {
        findings: vec![Finding::new(&FLX028, at, message).about(kustomization)],
        ..Build::default()
    }
}
