//! Accumulation of `resources` and `components`, in kustomize's order.

use std::collections::{BTreeSet, HashMap, HashSet, VecDeque};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use crate::catalogue::{BLD001, FLX021, LOD002};
use crate::finding::Finding;
use crate::load::Repository;
use crate::source::{FileId, Location};
use crate::yaml::{Node, Value};

use super::configurations::Configurations;
use super::identity::Identity;
use super::limits::{self, Spent};
use super::object::Object;
use super::source_ignore::Ignored;
use super::{Build, checkout, kustomization, remote};

/// Builds the kustomization in `folder`, a path from the repository's root. None if the folder has none. Never
/// fails: parts that do not build are missing from the objects, and have a finding.
pub fn build(repository: &Repository, folder: &str) -> Option<Build> {
    Builds::new(repository).folder(folder)
}

/// Cached builds of one repository. A kustomization that several others include is built once.
#[derive(Debug)]
pub struct Builds<'a> {
    pub(super) repository: &'a Repository,
    pub(super) spent: Spent,
    pub(super) ignored: Ignored,
    known: Mutex<HashMap<FileId, Arc<Accumulated>>>,
    /// True if a kustomization includes itself.
    has_cycle: AtomicBool,
}

/// The result of a kustomization before name hashes and references are resolved.
#[derive(Debug, Default)]
struct Accumulated {
    objects: Vec<Object>,
    configurations: Configurations,
    findings: Vec<Finding>,
    files: BTreeSet<FileId>,
    taken_in: usize,
    is_incomplete: bool,
}

impl<'a> Builds<'a> {
    /// An empty cache.
    pub fn new(repository: &'a Repository) -> Self {
        Self {
            repository,
            spent: Spent::default(),
            ignored: Ignored::default(),
            known: Mutex::default(),
            has_cycle: AtomicBool::new(false),
        }
    }

    /// True if the findings so far depend on the order of the builds: the first to meet a cycle or a limit reports it.
    pub(crate) fn depend_on_order(&self) -> bool {
        self.has_cycle.load(Ordering::Relaxed) || self.spent.is_exceeded()
    }

    fn known(&self) -> MutexGuard<'_, HashMap<FileId, Arc<Accumulated>>> {
        self.known.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Builds the kustomization in `folder`; none if the folder has none.
    pub fn folder(&self, folder: &str) -> Option<Build> {
        let mut builder = Builder::new(self);
        let file = builder.kustomization_in(folder)?;
        let objects = builder.take_in(file, folder);
        let root = super::kustomization_of(self.repository, folder);
        Some(builder.finish(objects, root.as_ref()))
    }

    /// Builds `root` as if it were the kustomization file of `folder`.
    pub(super) fn folder_as(&self, root: &Node, folder: &str) -> Build {
        let mut builder = Builder::new(self);
        builder.files.extend(builder.kustomization_in(folder));
        let mut objects = Vec::new();
        builder.accumulate_root(root, folder, &mut objects);
        builder.finish(objects, Some(root))
    }

    /// Applies the transformers of a kustomization to objects from outside of the repository.
    pub(crate) fn transform(&self, root: &Node, mut objects: Vec<Object>) -> Build {
        let mut builder = Builder::new(self);
        for finding in kustomization::check(root) {
            builder.report(finding);
        }
        builder.run_transformers(root, ".", &mut objects);
        builder.finish(objects, Some(root))
    }
}

/// A build in progress.
pub(super) struct Builder<'a> {
    pub(super) repository: &'a Repository,
    pub(super) builds: &'a Builds<'a>,
    /// Kustomizations that are being built, outermost first.
    open: Vec<String>,
    /// Number of kustomizations that were included so far.
    taken_in: usize,
    pub(super) configurations: Configurations,
    /// True if something could not be included, which may explain a missing object.
    pub(super) is_incomplete: bool,
    pub(super) findings: Vec<Finding>,
    reported: HashSet<(&'static str, Location, String)>,
    pub(super) files: BTreeSet<FileId>,
}

impl<'a> Builder<'a> {
    fn new(builds: &'a Builds<'a>) -> Self {
        Self {
            repository: builds.repository,
            builds,
            open: Vec::new(),
            taken_in: 0,
            configurations: Configurations::default(),
            is_incomplete: false,
            findings: Vec::new(),
            reported: HashSet::new(),
            files: BTreeSet::new(),
        }
    }

    /// The objects of the kustomization in `file`, built now or earlier.
    pub(super) fn take_in(&mut self, file: FileId, folder: &str) -> Vec<Object> {
        let known = self.builds.known().get(&file).cloned();
        let done = known.unwrap_or_else(|| {
            let mut inner = Self::new(self.builds);
            inner.open.clone_from(&self.open);
            let mut objects = Vec::new();
            inner.accumulate(file, folder, &mut objects);
            let done = Arc::new(Accumulated {
                objects,
                configurations: inner.configurations,
                findings: inner.findings,
                files: inner.files,
                taken_in: inner.taken_in,
                is_incomplete: inner.is_incomplete,
            });
            self.builds.known().insert(file, Arc::clone(&done));
            done
        });
        self.configurations.extend(&done.configurations);
        for finding in &done.findings {
            self.report(finding.clone());
        }
        self.files.extend(&done.files);
        self.is_incomplete |= done.is_incomplete;
        let is_reported = done.taken_in > limits::KUSTOMIZATIONS;
        if self.count(done.taken_in, file, is_reported) {
            done.objects.clone()
        } else {
            Vec::new()
        }
    }

    /// Counts included kustomizations. False if there are too many.
    fn count(&mut self, more: usize, file: FileId, is_reported: bool) -> bool {
        let was_within = self.taken_in <= limits::KUSTOMIZATIONS;
        self.taken_in = self.taken_in.saturating_add(more);
        let is_within = self.taken_in <= limits::KUSTOMIZATIONS;
        if !is_within {
            if was_within && !is_reported {
                let limit = limits::KUSTOMIZATIONS;
                self.too_much(
                    Location::start_of(file),
                    format!("a build takes in more than {limit} kustomizations"),
                );
            }
            self.is_incomplete = true;
        }
        is_within
    }

    /// Reports that all builds of the repository together have too many objects.
    pub(super) fn too_much_in_all(&mut self, at: Option<Location>) {
        let limit = limits::OBJECTS_IN_ALL;
        let message = format!("all builds together make more than {limit} objects");
        if let Some(at) = at {
            self.too_much(at, message);
        }
    }

    /// Reports an exceeded limit.
    pub(super) fn too_much(&mut self, at: Location, message: String) {
        self.is_incomplete = true;
        let finding = Finding::new(&LOD002, at, message)
            .consequence("objects beyond the limit are not checked")
            .fix("write the repeated part once");
        self.report(finding);
    }

    pub(super) fn documents_of(&self, file: FileId) -> impl Iterator<Item = &'a Node> + use<'a> {
        let documents = self.repository.documents_of(file).iter();
        documents.map(|document| &document.root)
    }

    /// Reports a finding once: a base may be included several times.
    pub(super) fn report(&mut self, finding: Finding) {
        let identity = (finding.rule.id, finding.location, finding.message.clone());
        if self.reported.insert(identity) {
            self.findings.push(finding);
        }
    }

    fn kustomization_in(&self, folder: &str) -> Option<FileId> {
        super::kustomization_file(self.repository, folder)
    }

    /// Includes the resources of the kustomization in `file`, and runs its generators and transformers.
    fn accumulate(&mut self, file: FileId, folder: &str, objects: &mut Vec<Object>) {
        self.files.insert(file);
        let Some(root) = self.documents_of(file).next() else {
            if !self.repository.is_broken(file) {
                self.report(Finding::new(
                    &BLD001,
                    Location::start_of(file),
                    "the kustomization is empty",
                ));
            }
            return;
        };
        if self.open.iter().any(|open| open == folder) {
            self.builds.has_cycle.store(true, Ordering::Relaxed);
            self.is_incomplete = true;
            let message = format!("the kustomization in {folder} takes in itself");
            self.report(Finding::new(&BLD001, root.at, message).fix("remove the cycle"));
            return;
        }
        let mut others =
            super::kustomization_files(self.repository, folder).filter(|other| *other != file);
        if let Some(other) = others.next() {
            let path = &self.repository.sources.get(other).path;
            let message = format!("the folder has another kustomization, {path}");
            self.report(Finding::new(&BLD001, root.at, message).fix("remove one of the two"));
        }
        let limit = limits::KUSTOMIZATIONS_IN_ALL;
        if !self.builds.spent.kustomizations.add(1, limit) {
            let message = format!("all builds together take in more than {limit} kustomizations");
            return self.too_much(Location::start_of(file), message);
        }
        if self.count(1, file, false) {
            self.accumulate_root(&kustomization::read(root), folder, objects);
        }
    }

    fn accumulate_root(&mut self, root: &Node, folder: &str, objects: &mut Vec<Object>) {
        self.open.push(folder.to_owned());
        for finding in kustomization::check(root) {
            self.report(finding);
        }
        self.is_incomplete |= kustomization::has_unsupported_generator(root);
        self.take_in_resources(root, folder, objects);
        self.read_configurations(root, folder);
        self.run_generators(root, folder, objects);
        self.take_in_components(root, folder, objects);
        self.run_transformers(root, folder, objects);
        self.run_builtin_transformers(root, folder, objects);
        self.bind_vars(root, objects);
        self.count_unsupported(root, folder);
        self.open.pop();
    }

    fn take_in_resources(&mut self, root: &Node, folder: &str, objects: &mut Vec<Object>) {
        let mut known = objects.iter().map(Object::identity).collect();
        for entry in entries(root, "resources").chain(entries(root, "bases")) {
            let Some(path) = entry.text() else {
                self.report(Finding::new(
                    &BLD001,
                    entry.at,
                    "a resource is named by a path",
                ));
                continue;
            };
            let mut more = Vec::new();
            match self.resolve(path, folder, entry.at) {
                // Beyond the limit, objects would only be copied and dropped.
                Some(Found::File(_)) if self.builds.spent.has_too_many_objects() => {}
                Some(Found::Kustomization(file, folder)) => {
                    let document = self.documents_of(file).next();
                    if document.is_some_and(kustomization::is_component) {
                        let message = "a kustomization of kind Component is no resource";
                        let fix = "name it in `components`";
                        self.report(Finding::new(&BLD001, entry.at, message).fix(fix));
                    } else {
                        more = self.take_in(file, &folder);
                    }
                }
                Some(Found::File(file)) => more = self.objects_of(file),
                None => {}
            }
            self.append(objects, &mut known, more, entry.at);
        }
    }

    fn take_in_components(&mut self, root: &Node, folder: &str, objects: &mut Vec<Object>) {
        for entry in entries(root, "components") {
            let found = entry
                .text()
                .and_then(|path| self.resolve(path, folder, entry.at));
            let Some(Found::Kustomization(file, folder)) = found else {
                if let Some(Found::File(_)) = found {
                    self.report(Finding::new(&BLD001, entry.at, "a component is a folder"));
                }
                continue;
            };
            let document = self.documents_of(file).next();
            if document.is_some_and(|document| !kustomization::is_component(document)) {
                self.report(Finding::new(
                    &BLD001,
                    entry.at,
                    "this is no kustomization of kind Component",
                ));
            } else {
                self.accumulate(file, &folder, objects);
            }
        }
        if let Some(components) = root.get("components") {
            self.check_unique(objects, Some(components.at));
        }
    }

    /// Adds objects. `known` has the identities of all existing ones.
    pub(super) fn append(
        &mut self,
        objects: &mut Vec<Object>,
        known: &mut HashSet<Identity>,
        more: Vec<Object>,
        at: Location,
    ) {
        let limit = limits::OBJECTS;
        if objects.len() + more.len() > limit {
            return self.too_much(at, format!("a build makes more than {limit} objects"));
        }
        let limit = limits::OBJECTS_IN_ALL;
        if !self.builds.spent.objects.add(more.len(), limit) {
            return self.too_much_in_all(Some(at));
        }
        let mut twice = Vec::new();
        for object in more {
            if known.insert(object.identity()) {
                objects.push(object);
            } else {
                twice.push(object.display_name());
            }
        }
        // A folder that is included twice is one mistake, whatever it contains.
        let message = match &twice[..] {
            [] => return,
            [one] => format!("{one} is taken in twice"),
            [one, others @ ..] => format!("{one} and {} more are taken in twice", others.len()),
        };
        self.report(Finding::new(&BLD001, at, message).fix("remove one of the two"));
    }

    /// Resolves a path in a kustomization. Reports paths that lead nowhere.
    pub(super) fn resolve(&mut self, path: &str, folder: &str, at: Location) -> Option<Found> {
        let found = self.find(path, folder, at);
        self.is_incomplete |= match &found {
            Some(Found::File(file) | Found::Kustomization(file, _)) => {
                self.repository.is_broken(*file)
            }
            None => true,
        };
        found
    }

    fn find(&mut self, path: &str, folder: &str, at: Location) -> Option<Found> {
        if remote::is_one(path) {
            self.report(remote::finding(path, at));
            return None;
        }
        let Some(target) = join(folder, path) else {
            self.report(Finding::new(
                &FLX021,
                at,
                format!("{path} leads out of the repository"),
            ));
            return None;
        };
        let target = super::links::followed(self.repository, target);
        if let Some(file) = self.repository.sources.find(&target) {
            self.files.insert(file);
            let text = &self.repository.sources.get(file).text;
            if let Some(finding) = checkout::encrypted(path, text.as_bytes(), at) {
                self.report(finding);
                return None;
            }
            return Some(Found::File(file));
        }
        if let Some(file) = self.kustomization_in(&target) {
            return Some(Found::Kustomization(file, target));
        }
        let finding = if self.repository.exists(&target) {
            Finding::new(
                &FLX021,
                at,
                format!("{path} is neither YAML nor a folder with a kustomization"),
            )
            .fix("name its files, or add a kustomization to it")
        } else {
            checkout::ignored(self.repository, path, &target, at)
                .unwrap_or_else(|| Finding::new(&FLX021, at, format!("{path} does not exist")))
        };
        self.report(finding);
        None
    }

    fn objects_of(&mut self, file: FileId) -> Vec<Object> {
        let mut objects = Vec::new();
        // kustomize puts the items of a `List` behind all other documents of its file.
        let mut queue: VecDeque<&Node> = self.documents_of(file).collect();
        while let Some(document) = queue.pop_front() {
            let kind = document.text_of("kind").unwrap_or_default();
            if let Some(items) = document.get("items").filter(|_| kind.ends_with("List")) {
                if !matches!(items.value, Value::Sequence(_) | Value::Null) {
                    let message = "`items` of a list is a list, and this is none";
                    self.report(Finding::new(&BLD001, items.at, message));
                }
                queue.extend(items.items());
                continue;
            }
            if let Some(at) = document.not_in_json() {
                let message = "this is no number to kustomize, which writes JSON";
                let finding = Finding::new(&BLD001, at, message);
                self.report(finding.fix("quote it if it is meant to be a string"));
                continue;
            }
            let mut node = document.clone();
            self.repository.folded.rewrite(&mut node);
            match Object::new(node) {
                Some(object) => objects.push(object),
                None => self.report(
                    Finding::new(
                        &BLD001,
                        document.at,
                        "this is no Kubernetes object: it needs apiVersion, kind and metadata.name",
                    )
                    .fix("complete the object, or keep the file out of the build"),
                ),
            }
        }
        objects
    }

    /// Marks the files of unsupported fields as included.
    fn count_unsupported(&mut self, root: &Node, folder: &str) {
        let lists = ["generators", "validators"].into_iter();
        for entry in lists.flat_map(|list| entries(root, list)) {
            let Some(target) = entry.text().and_then(|path| join(folder, path)) else {
                continue;
            };
            if let Some(file) = self.repository.sources.find(&target) {
                self.files.insert(file);
            } else if let Some(file) = self.kustomization_in(&target) {
                self.take_in(file, &target);
            }
        }
    }
}

/// The target of a path in a kustomization.
pub(super) enum Found {
    File(FileId),
    Kustomization(FileId, String),
}

pub(super) fn entries<'a>(node: &'a Node, key: &str) -> impl Iterator<Item = &'a Node> + use<'a> {
    node.get(key).map_or(&[][..], Node::items).iter()
}

/// Joins `path` to `folder`; none if it leaves the repository.
pub fn join(folder: &str, path: &str) -> Option<String> {
    if path.starts_with('/') {
        return None;
    }
    let mut joined = String::with_capacity(folder.len() + 1 + path.len());
    for part in folder.split('/').chain(path.split('/')) {
        match part {
            "" | "." => {}
            ".." if joined.is_empty() => return None,
            ".." => joined.truncate(joined.rfind('/').unwrap_or(0)),
            _ if joined.is_empty() => joined.push_str(part),
            _ => joined.extend(["/", part]),
        }
    }
    if joined.is_empty() {
        joined.push('.');
    }
    Some(joined)
}
