//! Discovery of the Flux Kustomizations of a cluster.
//!
//! The [`roots`](super::roots) are followed in the order of their certainty. A Kustomization in a file below the path
//! of another one must be applied by that one; otherwise it is never applied.

use std::collections::{BTreeSet, HashMap, HashSet};
use std::slice;

use crate::catalogue::FLX028;
use crate::certainty::{Certainty, Doubt};
use crate::finding::{Finding, Severity};
use crate::kustomize::{self, Builds, Object};
use crate::load::{Document, Repository};
use crate::parallel;
use crate::source::FileId;
use crate::yaml::Node;

use super::dormant::{CommentedOut, is_archived};
use super::layout::Layout;
use super::origins::Origins;
use super::paths::{folder_of, folders_above, has_files};
use super::roots::{Candidates, Root, is_kustomization, is_of_clusters};
use super::{Graph, KUSTOMIZE_GROUP, Key, SourceName, Unregistered, source_name, sync};

/// A folder with a kustomization, built on its own.
pub(super) struct Folder {
    pub(super) path: String,
    /// Its kustomization.
    pub(super) file: FileId,
    pub(super) files: BTreeSet<FileId>,
    findings: Vec<Finding>,
    pub(super) kustomizations: Vec<Object>,
    /// Objects with a FluxInstance.
    pub(super) instances: Vec<Node>,
    is_component: bool,
}

/// The kinds that `substituteFrom` can name.
pub(super) const BRINGS_VARIABLES: [&str; 2] = ["ConfigMap", "Secret"];

/// The input of discovery that all clusters of a repository share.
pub(super) struct Survey<'a> {
    pub(super) repository: &'a Repository,
    pub(super) builds: Builds<'a>,
    pub(super) origins: Origins,
    pub(super) layout: Layout,
    /// In the order of their kustomization files.
    pub(super) folders: Vec<Folder>,
    /// Folders that no other kustomization includes.
    pub(super) tops: Vec<usize>,
    /// Files that a kustomization names as patches. They look like objects, and are none.
    pub(super) patches: HashSet<FileId>,
    /// Files that are part of the build of any folder on its own.
    pub(super) taken_in: BTreeSet<FileId>,
    pub(super) commented_out: CommentedOut,
    /// The Kustomizations of FluxInstances.
    syncs: Vec<Root>,
    /// True if any Flux Kustomization is outside of archives: those inside are no roots then.
    pub(super) has_live: bool,
    /// The entry folders that FluxInstances and the layout name. They may have variables.
    pub(super) entries: Vec<String>,
    /// True if the repository says where any cluster starts.
    pub(super) has_declared: bool,
}

/// A part of the repository that is searched for one cluster.
#[derive(Default)]
pub(super) struct Part<'a> {
    pub(super) documents: Vec<&'a Document>,
    pub(super) tops: Vec<&'a Folder>,
    pub(super) syncs: Vec<Root>,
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

    /// The object that `substituteFrom` names, applied or not; none if several different ones may be meant.
    pub(super) fn find(&self, kind: &str, namespace: &str, name: &str) -> Option<&'a Node> {
        let named = self.variables.get(name)?.iter().copied();
        let mut meant = named.filter(|node| {
            let written = node.path(&["metadata", "namespace"]).and_then(Node::text);
            let written = written.unwrap_or_default();
            node.text_of("kind") == Some(kind) && (written.is_empty() || written == namespace)
        });
        meant
            .next()
            .filter(|first| meant.all(|other| other == *first))
    }
}

impl<'a> Survey<'a> {
    pub(super) fn new(repository: &'a Repository) -> Self {
        let paths = kustomize::folders(repository);
        let mut builds = Builds::new(repository);
        let build = |path: &String| Folder::of(&builds, repository, path);
        let mut folders = parallel::map_for(paths.len(), &paths, build);
        if builds.depend_on_order() && parallel::is_used_for(paths.len()) {
            builds = Builds::new(repository);
            folders = paths
                .iter()
                .map(|path| Folder::of(&builds, repository, path))
                .collect();
        }
        let mut folders: Vec<_> = folders.into_iter().flatten().collect();
        folders.sort_by_key(|folder| folder.file);
        let used: HashSet<_> = folders
            .iter()
            .flat_map(|folder| folder.files.iter().filter(|file| **file != folder.file))
            .collect();
        let tops = folders.iter().enumerate();
        let tops = tops.filter(|(_, folder)| !folder.is_component && !used.contains(&folder.file));
        let tops = tops.map(|(index, _)| index).collect();
        let taken_in = folders.iter().flat_map(|folder| &folder.files);
        let mut live = repository.documents.iter();
        let layout = Layout::of(repository);
        let patches = kustomize::patch_files(repository);
        let mut survey = Self {
            repository,
            commented_out: CommentedOut::of(repository),
            syncs: Vec::new(),
            entries: Vec::new(),
            has_declared: false,
            has_live: live.any(|document| {
                is_kustomization(&document.root) && !is_archived(repository.path(document.file))
            }),
            taken_in: taken_in.copied().collect(),
            builds,
            origins: Origins::of(repository, &layout, &patches),
            layout,
            patches,
            folders,
            tops,
        };
        (survey.syncs, survey.entries) = survey.find_syncs();
        let named = survey.layout.clusters.iter();
        survey
            .entries
            .extend(named.map(|(folder, _)| folder.clone()));
        let all = survey.candidates(&survey.split(0, |_| None).1);
        survey.has_declared = !survey.entries.is_empty() || !all.installed.is_empty();
        survey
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
        let folders = self.folders.iter();
        let folders =
            folders.filter(|folder| !folder.is_component && !applied.contains(&folder.file));
        let findings = folders.flat_map(|folder| &folder.findings).cloned();
        let named = self.layout.folders();
        let empty = named.filter(|(folder, _)| !has_files(self.repository, folder));
        let empty = empty.map(|(folder, at)| {
            Finding::new(&FLX028, at, format!("there are no YAML files in {folder}"))
                .severity(Severity::Warning)
                .consequence("what it should contain is not checked")
                .fix("name a directory, relative to the root of the repository")
        });
        findings.chain(empty).collect()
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

    /// Follows all Kustomizations of a part of the repository, from the roots on. `shared` may define variables for
    /// them.
    pub(super) fn discover(&self, part: &Part<'_>, shared: &Part<'_>) -> Graph {
        let mut graph = Graph::default();
        let parts = [part, shared];
        let Candidates {
            mut installed,
            loose,
            own,
            below,
            alone,
        } = self.candidates(part);
        let has_own = !installed.is_empty() || !own.is_empty();
        installed.extend(loose.into_iter().filter(|root| self.can_be_root(root)));
        let weighed = self.weigh(installed, has_own).into_iter();
        let (known, guessed): (Vec<_>, Vec<_>) =
            weighed.partition(|(_, certainty)| *certainty == Certainty::Proven);
        self.follow(&mut graph, known, parts);
        // Rival Kustomizations hide their objects, which look unapplied until the clusters are told apart.
        for root in own {
            if graph.rivals.is_empty() && !graph.applied.contains(&root.file) {
                self.follow(&mut graph, vec![(root, Certainty::Proven)], parts);
            }
        }
        let guessed = guessed.into_iter().map(|(root, _)| root).collect();
        for candidates in [guessed, below, alone] {
            let rivals = graph.rivals.clone();
            let roots = self.left_over(slice::from_mut(&mut graph), candidates);
            let roots = self.weigh(roots, graph.has_known_root || !graph.guessed.is_empty());
            self.follow(&mut graph, roots, parts);
            if !rivals.is_empty() {
                graph.rivals = rivals;
            }
        }
        graph
    }

    /// The entry folders outside of all clusters whose roots apply themselves: each is one more cluster.
    pub(super) fn further_homes(&self, clusters: &[Graph], shared: &Part<'_>) -> Vec<String> {
        let Candidates { installed, own, .. } = self.candidates(shared);
        let is_applied = |file| clusters.iter().any(|graph| graph.applied.contains(&file));
        let roots = installed.into_iter().chain(own);
        let roots = roots.filter(|root| !is_applied(root.file));
        roots.map(|root| root.home).collect()
    }

    /// Follows the Kustomizations outside of all clusters that none has applied: each cluster has them as roots.
    pub(super) fn discover_shared(
        &self,
        clusters: &mut [Graph],
        parts: &[Part<'_>],
        shared: &Part<'_>,
    ) {
        let found = self.candidates(shared);
        let written = [found.installed, found.own, found.loose, found.below].concat();
        for candidates in [written, found.alone] {
            let mut roots = self.weigh(self.left_over(clusters, candidates), true);
            // Another directory of `clusters` is no part of these clusters.
            for (root, certainty) in &mut roots {
                if is_of_clusters(&root.home) && !self.is_named(root) {
                    *certainty = Certainty::Unproven(Doubt::GuessedRoot);
                }
            }
            for (cluster, part) in clusters.iter_mut().zip(parts) {
                self.follow(cluster, roots.clone(), [part, shared]);
            }
        }
    }

    /// Turns unapplied Kustomizations into roots, unless they are below the path of another Kustomization: then
    /// that one should apply them, and they are never applied.
    fn left_over(&self, clusters: &mut [Graph], candidates: Vec<Root>) -> Vec<Root> {
        let applied = clusters.iter().flat_map(|graph| &graph.applied);
        let applied: HashSet<FileId> = applied.copied().collect();
        let owners = owners(self.repository, clusters);
        let mut roots = Vec::new();
        for root in candidates {
            let file = root.file;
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
                None if self.can_be_root(&root) => roots.push(root),
                None => {}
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
}

/// The Kustomizations by path, each with the number of its cluster.
fn owners(repository: &Repository, clusters: &[Graph]) -> HashMap<String, (usize, Key)> {
    let mut owners = HashMap::new();
    for (cluster, graph) in clusters.iter().enumerate() {
        let all = graph.kustomizations.iter();
        for (key, known) in all.filter(|(_, known)| known.is_here) {
            // An empty kustomization that only carries the `components` of a Kustomization owns no files.
            let is_carrier = |folder: &&str| {
                let root = kustomize::kustomization_of(repository, folder);
                known.spec("components").is_some()
                    && root.is_some_and(|root| root.items_of("resources").is_empty())
            };
            if let Some(folder) = folder_of(&known.object).filter(|folder| !is_carrier(folder)) {
                let first = owners.entry(folder.to_owned());
                first.or_insert_with(|| (cluster, key.clone()));
            }
        }
    }
    owners
}

impl Folder {
    fn of(builds: &Builds<'_>, repository: &Repository, path: &str) -> Option<Self> {
        let build = builds.folder(path)?;
        let nodes = build.objects.iter().map(|object| &object.node);
        let instances = nodes.filter(|node| sync::instance(node).is_some());
        let instances = instances.cloned().collect();
        let mut kustomizations = build.objects;
        kustomizations.retain(|object| object.is(KUSTOMIZE_GROUP, "Kustomization"));
        Some(Self {
            path: path.to_owned(),
            file: kustomize::kustomization_file(repository, path)?,
            files: build.files,
            findings: build.findings,
            kustomizations,
            instances,
            is_component: kustomize::is_component(repository, path),
        })
    }
}

/// The `sourceRef` of a Kustomization.
pub(super) fn source(object: &Object) -> SourceName {
    let reference = object.node.path(&["spec", "sourceRef"]);
    source_name(object, reference.unwrap_or(&object.node))
}
