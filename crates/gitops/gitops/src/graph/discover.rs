//! Discovery of Flux Kustomizations, from the roots of a cluster on.
//!
//! Roots are the Kustomizations that no other one applies: those in files outside of every kustomization, those
//! that apply their own file (as `flux bootstrap` creates them), and those of a kustomization that stands alone. A
//! Kustomization in a file below the path of another one must be applied by that one; otherwise it is never
//! applied. The [`sync`] of a FluxInstance is a root too.

use std::collections::{BTreeSet, HashMap, HashSet, VecDeque};
use std::slice;

use crate::catalogue::{BLD002, FLX021, FLX022};
use crate::finding::{Finding, Severity};
use crate::kustomize::{self, Build, Builds, Object, Variables};
use crate::load::{Document, Repository};
use crate::source::FileId;
use crate::yaml::Node;

use super::dormant::{CommentedOut, is_archived};
use super::origins::Origins;
use super::paths::{folder_of, folders_above, is_in, leads_to_files};
use super::{
    Graph, KUSTOMIZE_GROUP, Key, Kustomization, SourceName, Unregistered, key_of, source_name, sync,
};

/// A folder with a kustomization, built on its own.
struct Folder {
    path: String,
    files: BTreeSet<FileId>,
    findings: Vec<Finding>,
    kustomizations: Vec<Object>,
    /// Objects with a FluxInstance.
    instances: Vec<Node>,
    is_component: bool,
}

/// A root Kustomization of a cluster.
#[derive(Clone)]
struct Root {
    /// The entry folder of the cluster.
    home: String,
    object: Object,
    /// True if it applies its own file.
    is_bootstrapped: bool,
}

/// The kinds that `substituteFrom` can name.
const BRINGS_VARIABLES: [&str; 2] = ["ConfigMap", "Secret"];

/// The input of discovery that all clusters of a repository share.
pub(super) struct Survey<'a> {
    repository: &'a Repository,
    builds: Builds<'a>,
    origins: Origins,
    folders: Vec<Folder>,
    /// Folders that no other kustomization includes.
    tops: Vec<usize>,
    /// Files that are part of the build of any folder on its own.
    pub(super) taken_in: BTreeSet<FileId>,
    pub(super) commented_out: CommentedOut,
    /// The Kustomizations of FluxInstances.
    syncs: Vec<Root>,
    /// True if any Flux Kustomization is outside of archives: those inside are no roots then.
    has_live: bool,
}

/// A part of the repository that is searched for one cluster.
#[derive(Default)]
pub(super) struct Part<'a> {
    documents: Vec<&'a Document>,
    tops: Vec<&'a Folder>,
    syncs: Vec<Root>,
    /// Documents that can define variables, by name.
    variables: HashMap<&'a str, Vec<&'a Node>>,
}

impl<'a> Part<'a> {
    fn add(&mut self, document: &'a Document) {
        self.documents.push(document);
        let root = &document.root;
        let kind = root.text_of("kind").unwrap_or_default();
        let name = root.path(&["metadata", "name"]).and_then(Node::text);
        if let Some(name) = name.filter(|_| BRINGS_VARIABLES.contains(&kind)) {
            self.variables.entry(name).or_default().push(root);
        }
    }

    /// The object that `substituteFrom` names, applied or not.
    fn find(&self, kind: &str, namespace: &str, name: &str) -> Option<&'a Node> {
        let mut named = self.variables.get(name)?.iter().copied();
        named.find(|node| {
            let written = node.path(&["metadata", "namespace"]).and_then(Node::text);
            let written = written.unwrap_or_default();
            node.text_of("kind") == Some(kind) && (written.is_empty() || written == namespace)
        })
    }
}

impl<'a> Survey<'a> {
    pub(super) fn new(repository: &'a Repository) -> Self {
        let builds = Builds::new(repository);
        let folders = build_folders(&builds, repository);
        let used: BTreeSet<_> = folders
            .iter()
            .flat_map(|folder| {
                let own = kustomize::kustomization_file(repository, &folder.path);
                let files = folder.files.iter().copied();
                files.filter(move |file| Some(*file) != own)
            })
            .collect();
        let is_top = |folder: &Folder| {
            let own = kustomize::kustomization_file(repository, &folder.path);
            !folder.is_component && own.is_some_and(|own| !used.contains(&own))
        };
        let tops = folders.iter().enumerate();
        let tops = tops.filter(|(_, folder)| is_top(folder));
        let tops = tops.map(|(index, _)| index).collect();
        let taken_in = folders.iter().flat_map(|folder| &folder.files);
        let mut live = repository
            .documents
            .iter()
            .filter(|document| !is_archived(repository.path(document.file)));
        let mut survey = Self {
            repository,
            commented_out: CommentedOut::of(repository),
            syncs: Vec::new(),
            has_live: live.any(|document| is_kustomization(&document.root)),
            taken_in: taken_in.copied().collect(),
            builds,
            origins: Origins::of(repository),
            folders,
            tops,
        };
        survey.syncs = survey.find_syncs();
        survey
    }

    /// One root for each folder of this repository that a FluxInstance syncs. Overlays may change its path.
    fn find_syncs(&self) -> Vec<Root> {
        let repository = self.repository;
        let built = self
            .tops
            .iter()
            .flat_map(|top| &self.folders[*top].instances);
        let loose = repository
            .documents
            .iter()
            .filter(|document| !self.taken_in.contains(&document.file));
        let mut syncs: Vec<Root> = Vec::new();
        for document in built.chain(loose.map(|document| &document.root)) {
            let Some(object) = sync::patched(&self.builds, document) else {
                continue;
            };
            let home = folder_of(&object).unwrap_or(".").to_owned();
            let is_whole = matches!(
                object.spec(&["path"]).and_then(Node::text),
                Some("." | "./")
            );
            let is_here = leads_to_files(repository, &object)
                || is_whole && source(&object).kind == "GitRepository";
            // A values file may be unused, and a folder of nothing but Kustomizations is followed anyway.
            let prefix = format!("{home}/");
            let mut below = repository
                .sources
                .below(&prefix)
                .flat_map(|(_, file)| repository.documents_of(file));
            let is_needed = document.get("kind").is_some()
                || below.any(|document| !is_kustomization(&document.root));
            if is_here && is_needed && syncs.iter().all(|known| known.home != home) {
                syncs.push(Root {
                    home,
                    object,
                    is_bootstrapped: true,
                });
            }
        }
        syncs
    }

    /// The folders with a kustomization that no other one includes.
    pub(super) fn tops(&self) -> Vec<String> {
        self.tops
            .iter()
            .map(|top| self.folders[*top].path.clone())
            .collect()
    }

    /// Findings of building each folder on its own. Not of those that Flux builds: it may add components.
    pub(super) fn findings(&self, applied: &BTreeSet<FileId>) -> Vec<Finding> {
        let folders = self.folders.iter().filter(|folder| {
            let own = kustomize::kustomization_file(self.repository, &folder.path);
            !folder.is_component && own.is_some_and(|own| !applied.contains(&own))
        });
        let findings = folders.flat_map(|folder| &folder.findings);
        findings.cloned().collect()
    }

    /// Splits the repository into the parts of so many clusters, and a shared rest. `owner` maps a path to its
    /// cluster.
    pub(super) fn split(
        &self,
        clusters: usize,
        owner: impl Fn(&str) -> Option<usize>,
    ) -> (Vec<Part<'_>>, Part<'_>) {
        let mut parts: Vec<Part<'_>> = (0..clusters).map(|_| Part::default()).collect();
        let mut shared = Part::default();
        for document in &self.repository.documents {
            let number = owner(self.repository.path(document.file));
            let part = number.map_or(&mut shared, |number| &mut parts[number]);
            part.add(document);
        }
        for folder in self.tops.iter().map(|index| &self.folders[*index]) {
            let number = owner(&format!("{}/", folder.path));
            let part = number.map_or(&mut shared, |number| &mut parts[number]);
            part.tops.push(folder);
        }
        for sync in &self.syncs {
            let number = owner(&format!("{}/", sync.home));
            let part = number.map_or(&mut shared, |number| &mut parts[number]);
            part.syncs.push(sync.clone());
        }
        (parts, shared)
    }

    /// True for a Kustomization that is kept, and begins no cluster.
    fn is_dormant(&self, root: &Root) -> bool {
        let path = self.repository.path(root.object.node.at.file);
        self.has_live && is_archived(path) || !root.is_bootstrapped && self.commented_out.has(path)
    }

    /// Follows all Kustomizations of a part of the repository, from the roots on. `shared` may define variables for
    /// them.
    pub(super) fn discover(&self, part: &Part<'_>, shared: &Part<'_>) -> Graph {
        let mut graph = Graph::default();
        let (roots, below) = self.roots(part);
        let bootstrapped = roots.iter().filter(|root| root.is_bootstrapped);
        let bootstrapped = bootstrapped.map(|root| root.home.clone());
        graph.bootstrapped.extend(bootstrapped);
        self.follow(&mut graph, roots, [part, shared]);
        for candidates in [below, alone(part)] {
            let rivals = graph.rivals.clone();
            let roots = self.left_over(slice::from_mut(&mut graph), candidates);
            self.follow(&mut graph, roots, [part, shared]);
            // Objects of a rival Kustomization are applied by another cluster, not unapplied.
            if !rivals.is_empty() {
                graph.rivals = rivals;
            }
        }
        graph
    }

    /// Follows the Kustomizations outside of all clusters that none has applied: each cluster has them as roots.
    pub(super) fn discover_shared(
        &self,
        clusters: &mut [Graph],
        parts: &[Part<'_>],
        shared: &Part<'_>,
    ) {
        let (mut loose, below) = self.roots(shared);
        loose.extend(below);
        for candidates in [loose, alone(shared)] {
            let roots = self.left_over(clusters, candidates);
            for (cluster, part) in clusters.iter_mut().zip(parts) {
                self.follow(cluster, roots.clone(), [part, shared]);
            }
        }
    }

    fn follow(&self, graph: &mut Graph, roots: Vec<Root>, parts: [&Part<'_>; 2]) {
        let mut waiting: VecDeque<_> = roots
            .into_iter()
            .map(|root| {
                let source = source(&root.object);
                if self.origins.is_made_by_hand(&source) {
                    graph.root_sources.insert(source);
                }
                (root.home, root.object)
            })
            .collect();
        // Kustomizations whose variables another object may define.
        let mut postponed = VecDeque::new();
        loop {
            let next = waiting.pop_front();
            let is_last_try = next.is_none();
            let Some((home, object)) = next.or_else(|| postponed.pop_front()) else {
                break;
            };
            let key = key_of(&object);
            if let Some(known) = graph.kustomizations.get(&key) {
                if known.home != home {
                    graph.rivals.extend([known.home.clone(), home]);
                }
                continue;
            }
            let variables = graph.variables(&object, is_last_try.then_some(parts));
            if !variables.absent.is_empty() && !is_last_try {
                postponed.push_back((home, object));
                continue;
            }
            let found = self.origins.find_here(self.repository, &object);
            let is_here = found.is_some();
            let object = found.unwrap_or(object);
            let mut built = if is_here {
                self.builds.flux(&object, &variables)
            } else {
                Build::default()
            };
            let (made, unknown) = kustomize::expand_resource_sets(&built.objects);
            built.objects.extend(made);
            let objects = built.objects.iter();
            let children = objects.filter(|object| object.is(KUSTOMIZE_GROUP, "Kustomization"));
            waiting.extend(children.map(|child| (home.clone(), child.clone())));
            // Only ConfigMaps and Secrets can define the variables that others wait for.
            let mut objects = built.objects.iter();
            if objects.any(|object| BRINGS_VARIABLES.contains(&object.kind())) {
                waiting.append(&mut postponed);
            }
            let missing = [FLX021.id, FLX022.id, BLD002.id];
            let mut findings = built.findings.iter().chain(&unknown);
            let is_complete = !findings.any(|finding| missing.contains(&finding.rule.id));
            let has_failed = built
                .findings
                .iter()
                .any(|finding| finding.severity == Severity::Error)
                || built
                    .files
                    .iter()
                    .any(|file| self.repository.is_broken(*file));
            graph.findings.extend(built.findings);
            graph.findings.extend(unknown);
            graph.applied.extend(built.files);
            let kustomization = Kustomization {
                home,
                object,
                objects: built.objects,
                undefined: built.undefined,
                variables,
                is_here,
                is_complete,
                has_failed,
            };
            for (position, object) in kustomization.objects.iter().enumerate() {
                let place = (key.clone(), position);
                graph.index.entry(object.id()).or_insert(place);
            }
            graph.kustomizations.insert(key, kustomization);
        }
    }

    /// Turns unapplied Kustomizations into roots, unless they are below the path of another Kustomization: then
    /// that one should apply them, and they are never applied.
    fn left_over(&self, clusters: &mut [Graph], candidates: Vec<Root>) -> Vec<Root> {
        let applied = clusters.iter().flat_map(|graph| &graph.applied);
        let applied: HashSet<FileId> = applied.copied().collect();
        let owners = owners(clusters);
        let mut roots = Vec::new();
        for root in candidates {
            let file = root.object.node.at.file;
            if applied.contains(&file) {
                continue;
            }
            // The innermost folder counts.
            let mut folders = folders_above(self.repository.path(file));
            match folders.find_map(|folder| owners.get(folder).cloned()) {
                Some((cluster, below)) => clusters[cluster].unregistered.push(Unregistered {
                    object: root.object,
                    below,
                }),
                None if self.is_dormant(&root) => {}
                None => roots.push(root),
            }
        }
        roots
    }

    /// The objects of a part of the repository that no Kustomization applies.
    pub(super) fn rest(
        &self,
        part: &Part<'_>,
        applied: &BTreeSet<FileId>,
        taken_in: &BTreeSet<FileId>,
    ) -> Vec<Object> {
        let mut rest = Vec::new();
        for folder in &part.tops {
            if folder.files.is_subset(applied) {
                continue;
            }
            let build = self.builds.folder(&folder.path).unwrap_or_default();
            let objects = build.objects.into_iter();
            rest.extend(objects.filter(|object| !applied.contains(&object.node.at.file)));
        }
        let documents = part.documents.iter();
        let loose = documents
            .filter(|document| !taken_in.contains(&document.file))
            .filter_map(|document| Object::new(document.root.clone()));
        rest.extend(loose);
        rest
    }

    /// The root Kustomizations, and those that one of the roots should apply.
    fn roots(&self, part: &Part<'_>) -> (Vec<Root>, Vec<Root>) {
        let documents = part.documents.iter();
        let all: Vec<_> = documents
            .filter_map(|document| Object::new(document.root.clone()))
            .filter(|object| object.is(KUSTOMIZE_GROUP, "Kustomization"))
            .collect();
        let synced = part.syncs.iter().map(|sync| &sync.object);
        let folders: HashSet<&str> = all.iter().chain(synced).filter_map(folder_of).collect();
        let is_all_synced = part.syncs.iter().any(|sync| sync.home == ".");
        let mut roots = Vec::new();
        let mut below = Vec::new();
        for object in &all {
            let path = self.repository.path(object.node.at.file);
            if let Some(home) = folder_of(object).filter(|home| is_in(path, home)) {
                // Its path may hold its own file by mistake: then a parent applies it, and it begins no cluster.
                let file = object.node.at.file;
                let is_included = self.folders.iter().any(|folder| {
                    folder.files.contains(&file)
                        && folders_above(home).any(|above| above == folder.path)
                });
                if is_included && folders_above(home).any(|above| folders.contains(above)) {
                    continue;
                }
                roots.push(Root {
                    home: home.to_owned(),
                    object: object.clone(),
                    is_bootstrapped: true,
                });
            } else if !self.taken_in.contains(&object.node.at.file) {
                let folder = path.rsplit_once('/').map_or(".", |(folder, _)| folder);
                let is_anothers =
                    is_all_synced || folders_above(path).any(|folder| folders.contains(folder));
                let list = if is_anothers { &mut below } else { &mut roots };
                list.push(Root {
                    home: folder.to_owned(),
                    object: object.clone(),
                    is_bootstrapped: false,
                });
            }
        }
        roots.extend_from_slice(&part.syncs);
        roots.retain(|root| !self.is_dormant(root));
        (roots, below)
    }
}

fn is_kustomization(document: &Node) -> bool {
    document
        .text_of("apiVersion")
        .is_some_and(|version| version.starts_with(KUSTOMIZE_GROUP))
}

/// The Kustomizations of kustomizations that nothing includes.
fn alone(part: &Part<'_>) -> Vec<Root> {
    let roots = part.tops.iter().flat_map(|folder| {
        let kustomizations = folder.kustomizations.iter();
        kustomizations.map(|object| Root {
            home: folder.path.clone(),
            object: object.clone(),
            is_bootstrapped: false,
        })
    });
    roots.collect()
}

impl Graph {
    /// The variables of a Kustomization, from the objects that were built so far and from `by_hand`, parts whose
    /// objects are applied by hand.
    fn variables(&self, object: &Object, by_hand: Option<[&Part<'_>; 2]>) -> Variables {
        let namespace = object.namespace();
        Variables::of(object, &|kind, name| {
            let built = self.find("", kind, namespace, name);
            let built = built.map(|built| &built.node);
            built.or_else(|| {
                let mut parts = by_hand?.into_iter();
                parts.find_map(|part| part.find(kind, namespace, name))
            })
        })
    }
}

/// The Kustomizations by path, each with the number of its cluster.
fn owners(clusters: &[Graph]) -> HashMap<String, (usize, Key)> {
    let mut owners = HashMap::new();
    for (cluster, graph) in clusters.iter().enumerate() {
        let all = graph.kustomizations.iter();
        for (key, known) in all.filter(|(_, known)| known.is_here) {
            if let Some(folder) = folder_of(&known.object) {
                let first = owners.entry(folder.to_owned());
                first.or_insert_with(|| (cluster, key.clone()));
            }
        }
    }
    owners
}

fn build_folders(builds: &Builds<'_>, repository: &Repository) -> Vec<Folder> {
    let folders = kustomize::folders(repository).into_iter();
    folders
        .filter_map(|path| {
            let build = builds.folder(&path)?;
            let is_component = kustomize::is_component(repository, &path);
            let nodes = build.objects.iter().map(|object| &object.node);
            let instances = nodes
                .filter(|node| sync::instance(node).is_some())
                .cloned()
                .collect();
            let mut kustomizations = build.objects;
            kustomizations.retain(|object| object.is(KUSTOMIZE_GROUP, "Kustomization"));
            Some(Folder {
                path,
                files: build.files,
                findings: build.findings,
                kustomizations,
                instances,
                is_component,
            })
        })
        .collect()
}

/// The `sourceRef` of a Kustomization.
pub(super) fn source(object: &Object) -> SourceName {
    let reference = object.node.path(&["spec", "sourceRef"]);
    source_name(object, reference.unwrap_or(&object.node))
}
