//! Name references: updates them after objects were renamed.

use std::collections::{HashMap, HashSet};

use crate::yaml::{Node, Value};

use super::field_paths::at_path;
use super::identity::{Identity, NO_NAMESPACE};
use super::object::{Affixes, Object, text_at};
use super::reference_fields::{BUILT_IN, KindPattern, Reference};

/// A reference that was left unchanged because it is ambiguous.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct Unclear {
    /// The index of the referring object.
    pub(super) from: usize,
    /// The reason.
    pub(super) what: String,
}

/// Updates all references. Returns the ambiguous ones, which are left unchanged.
pub(super) fn follow(objects: &mut [Object], custom: &[Reference]) -> Vec<Unclear> {
    if objects.iter().all(|object| object.earlier.is_empty()) {
        return Vec::new();
    }
    let targets: Vec<Target> = objects.iter().map(Target::of).collect();
    let index = Index::of(&targets);
    let mut unclear = Vec::new();
    for (from, object) in objects.iter_mut().enumerate() {
        let first = object.first_identity();
        let references = BUILT_IN.iter().chain(custom);
        for reference in references.filter(|reference| reference.from.fits(&first)) {
            let search = Search {
                referrer: &targets[from],
                to: &reference.to,
                role: role_of(object, reference),
                namespaces: namespaces_of_subjects(object),
                all: &targets,
                index: &index,
            };
            at_path(&mut object.node, &reference.path, None, &mut |field| {
                each(field, &mut |field| {
                    if let Err(what) = search.point(field) {
                        unclear.push(Unclear { from, what });
                    }
                });
            });
        }
    }
    unclear
}

/// Visits each name of a field: `resourceNames` of a role is a list.
fn each(field: &mut Node, change: &mut dyn FnMut(&mut Node)) {
    match &mut field.value {
        Value::Sequence(items) => items.iter_mut().for_each(change),
        _ => change(field),
    }
}

/// The `roleRef` kind of a binding, if the reference is to a role.
fn role_of(object: &Object, reference: &Reference) -> Option<KindPattern> {
    reference.path.first().filter(|part| *part == "roleRef")?;
    let text = |key| {
        object
            .node
            .path(&["roleRef", key])
            .and_then(Node::scalar_text)
    };
    Some(KindPattern {
        group: text("apiGroup")?.to_owned(),
        version: String::new(),
        kind: text("kind")?.to_owned(),
    })
}

/// The namespaces of the service accounts in the subjects of a RoleBinding.
fn namespaces_of_subjects(object: &Object) -> HashSet<String> {
    if object.kind() != "RoleBinding" {
        return HashSet::new();
    }
    let subjects = object.node.get("subjects").map_or(&[][..], Node::items);
    let accounts = subjects
        .iter()
        .filter(|subject| subject.text_of("kind") == Some("ServiceAccount"));
    accounts
        .filter_map(|account| account.text_of("namespace").map(str::to_owned))
        .collect()
}

/// The data of an object that references are compared with.
struct Target {
    now: Identity,
    /// The namespace as it is written; empty if there is none.
    namespace: String,
    earlier: Vec<Identity>,
    affixes: Affixes,
}

impl Target {
    fn of(object: &Object) -> Self {
        Self {
            now: object.identity(),
            namespace: object.namespace().to_owned(),
            earlier: object.earlier.clone(),
            affixes: object.affixes.clone(),
        }
    }

    fn is_cluster_scoped(&self) -> bool {
        self.now.namespace == NO_NAMESPACE
    }

    fn first_namespace(&self) -> &str {
        let first = self.earlier.first().unwrap_or(&self.now);
        &first.namespace
    }

    /// True if both got their names in the same layers. With `empty_fits`, no prefix matches any.
    fn has_affixes_like(&self, other: &Self, empty_fits: bool) -> bool {
        let are_alike = |one: &[String], other: &[String]| {
            if one.is_empty() || other.is_empty() {
                return empty_fits || one.len() == other.len();
            }
            one.ends_with(other) || other.ends_with(one)
        };
        are_alike(&self.affixes.prefixes, &other.affixes.prefixes)
            && are_alike(&self.affixes.suffixes, &other.affixes.suffixes)
    }
}

/// The objects by each name that they had.
struct Index<'a>(HashMap<&'a str, Vec<&'a Target>>);

impl<'a> Index<'a> {
    fn of(targets: &'a [Target]) -> Self {
        let mut index: HashMap<&'a str, Vec<&'a Target>> = HashMap::new();
        for target in targets {
            for identity in &target.earlier {
                let known = index.entry(&identity.name).or_default();
                if !known.last().is_some_and(|last| std::ptr::eq(*last, target)) {
                    known.push(target);
                }
            }
        }
        Self(index)
    }

    fn find(&self, name: &str) -> &[&'a Target] {
        self.0.get(name).map_or(&[], Vec::as_slice)
    }
}

/// The context in which a reference is resolved.
struct Search<'a> {
    referrer: &'a Target,
    to: &'a KindPattern,
    role: Option<KindPattern>,
    /// Other namespaces that the referrer may refer to.
    namespaces: HashSet<String>,
    all: &'a [Target],
    index: &'a Index<'a>,
}

impl Search<'_> {
    /// Sets the field to the current name of the object that it refers to.
    fn point(&self, field: &mut Node) -> Result<(), String> {
        if !matches!(field.value, Value::Mapping(_)) {
            let Some(name) = field.scalar_text().map(str::to_owned) else {
                return Ok(());
            };
            let is_same = |one: &Target, other: &Target| one.now.name == other.now.name;
            let target = self.choose(self.candidates(&name), &name, is_same)?;
            if let Some(target) = target.filter(|target| target.now.name != name) {
                *field = text_at(target.now.name.as_str(), field.at);
            }
            return Ok(());
        }
        let name = field.get("name").and_then(Node::scalar_text);
        let name = name.ok_or("a field that refers to another object has no name")?;
        let name = name.to_owned();
        let mut candidates = self.candidates(&name);
        if let Some(stated) = field.get("namespace").and_then(Node::scalar_text) {
            candidates = self.in_namespace(candidates, stated);
        }
        let is_same = |one: &Target, other: &Target| {
            (&one.now.name, &one.namespace) == (&other.now.name, &other.namespace)
        };
        let Some(target) = self.choose(candidates, &name, is_same)? else {
            return Ok(());
        };
        if target.now.name != name {
            field.set(&["name"], text_at(target.now.name.as_str(), field.at));
        }
        if !target.namespace.is_empty() && field.text_of("namespace") != Some(&target.namespace) {
            field.set(&["namespace"], text_at(target.namespace.as_str(), field.at));
        }
        Ok(())
    }

    /// The objects that had this name and that the referrer may refer to.
    fn candidates(&self, name: &str) -> Vec<&Target> {
        let known = self.index.find(name).iter().copied();
        known.filter(|target| self.reaches(target)).collect()
    }

    fn reaches(&self, target: &Target) -> bool {
        self.referrer.is_cluster_scoped()
            || target.is_cluster_scoped()
            || target.now.namespace == self.referrer.now.namespace
            || self.namespaces.contains(&target.namespace)
    }

    /// The candidates that were in a namespace first; if there are none, those that are in it now.
    fn in_namespace<'a>(&self, candidates: Vec<&'a Target>, namespace: &str) -> Vec<&'a Target> {
        let was_there = |target: &&Target| target.first_namespace() == namespace;
        // Any object decides which of the two applies, also one with another name.
        let mut all = self.all.iter();
        if all.any(|target| self.reaches(target) && was_there(&target)) {
            return candidates.into_iter().filter(was_there).collect();
        }
        let is_there = |target: &&Target| target.now.namespace == namespace;
        candidates.into_iter().filter(is_there).collect()
    }

    /// Selects among the candidates as kustomize does; none if none matches.
    fn choose<'a>(
        &self,
        mut candidates: Vec<&'a Target>,
        name: &str,
        is_same: impl Fn(&Target, &Target) -> bool,
    ) -> Result<Option<&'a Target>, String> {
        let was = |target: &Target, kind: &KindPattern| {
            let mut earlier = target.earlier.iter();
            earlier.any(|identity| kind.fits(identity))
        };
        candidates.retain(|target| {
            was(target, self.to)
                && self.role.as_ref().is_none_or(|role| was(target, role))
                && (self.referrer.is_cluster_scoped()
                    || target.is_cluster_scoped()
                    || target.now.kind == "ServiceAccount"
                    || target.now.namespace == self.referrer.now.namespace)
        });
        if candidates.len() > 1 {
            candidates.retain(|target| target.has_affixes_like(self.referrer, true));
        }
        if candidates.len() > 1 {
            candidates.retain(|target| target.has_affixes_like(self.referrer, false));
        }
        match candidates.split_first() {
            None => Ok(None),
            Some((first, others)) if others.iter().all(|other| is_same(first, other)) => {
                Ok(Some(first))
            }
            Some(_) => Err(format!(
                "the name {name:?} in this object may mean several objects of this build"
            )),
        }
    }
}
