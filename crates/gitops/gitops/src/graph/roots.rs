//! Root Kustomizations: those that no other one applies.
//!
//! A root is known if the repository declares it: it applies its own file, as `flux bootstrap` writes it; or the
//! [`sync`] of a FluxInstance or the [`layout`](super::layout) names its folder. It is also known if it is in a
//! folder of `clusters/`, or if the repository declares nothing and has no other candidate. All others are guesses.

use std::collections::HashSet;

use crate::certainty::{Certainty, Doubt};
use crate::kustomize::{self, Object, split_path};
use crate::source::FileId;
use crate::yaml::Node;

use super::discover::{Folder, Part, Survey, source};
use super::dormant::is_archived;
use super::origins::USUAL;
use super::paths::{fits, folders_above, folders_from, has_files, is_in, with_path};
use super::{KUSTOMIZE_GROUP, sync};

/// A candidate for a root Kustomization.
#[derive(Clone)]
pub(super) struct Root {
    /// The entry folder of the cluster.
    pub(super) home: String,
    pub(super) object: Object,
    /// The file that another Kustomization would include to apply this one.
    pub(super) file: FileId,
    /// True if it applies itself.
    pub(super) is_bootstrapped: bool,
}

/// The candidates in a part of the repository, in the order in which they are followed.
#[derive(Default)]
pub(super) struct Candidates {
    /// Created by `flux bootstrap` or the Flux Operator.
    pub(super) installed: Vec<Root>,
    /// In files outside of all kustomizations and of the paths of all Kustomizations.
    pub(super) loose: Vec<Root>,
    /// Others that apply themselves and further Kustomizations, outermost first.
    pub(super) own: Vec<Root>,
    /// In files below the path of a Kustomization, which should apply them.
    pub(super) below: Vec<Root>,
    /// In kustomizations that nothing includes.
    pub(super) alone: Vec<Root>,
}

/// Usual names of entry folders.
const ENTRIES: [&str; 4] = ["bootstrap", "cluster", "flux", "flux-system"];

impl Survey<'_> {
    /// The Kustomizations of all FluxInstances with a `sync`. Overlays may change their paths.
    fn synced(&self) -> impl Iterator<Item = (&Node, Object)> {
        let tops = self.tops.iter();
        let built = tops.flat_map(|top| &self.folders[*top].instances);
        let documents = self.repository.documents.iter();
        let loose = documents.filter(|document| !self.taken_in.contains(&document.file));
        let all = built.chain(loose.map(|document| &document.root));
        all.filter_map(|document| Some((document, sync::patched(&self.builds, document)?)))
    }

    /// One root for each folder that a FluxInstance syncs, and the paths of all of them, which may have variables.
    pub(super) fn find_syncs(&self) -> (Vec<Root>, Vec<String>) {
        let repository = self.repository;
        let (mut syncs, mut paths): (Vec<Root>, _) = (Vec::new(), Vec::new());
        for (document, object) in self.synced() {
            let Some(home) = self.origins.folder(repository, &object) else {
                continue;
            };
            let is_here = if home == "." {
                let path = object.spec(&["path"]).and_then(Node::text);
                path != Some("") && source(&object).kind == "GitRepository"
            } else {
                has_files(repository, &home)
            };
            // A values file may be unused, and a folder of nothing but Kustomizations is followed anyway.
            let prefix = format!("{home}/");
            let files = repository.sources.below(&prefix);
            let mut below = files.flat_map(|(_, file)| repository.documents_of(file));
            let is_needed = document.get("kind").is_some()
                || below.any(|document| !is_kustomization(&document.root));
            if is_here || home.contains("${") {
                paths.push(home.clone());
            }
            if is_here && is_needed && syncs.iter().all(|known| known.home != home) {
                syncs.push(Root {
                    home,
                    file: object.node.at.file,
                    object,
                    is_bootstrapped: true,
                });
            }
        }
        (syncs, paths)
    }

    /// Sorts the Kustomizations of a part of the repository by the way in which they may be roots.
    pub(super) fn candidates(&self, part: &Part<'_>) -> Candidates {
        let repository = self.repository;
        let mut found = Candidates::default();
        let written = part.documents.iter();
        let written: Vec<_> = written
            .filter(|document| is_kustomization(&document.root))
            .filter(|document| !self.patches.contains(&document.file))
            .filter_map(|document| Object::new(document.root.clone()))
            .map(|object| (self.origins.folder(repository, &object), object))
            .collect();
        let paths = written.iter().filter_map(|(folder, _)| folder.as_deref());
        let synced = part.syncs.iter().map(|sync| &*sync.home);
        let paths: HashSet<&str> = paths.chain(synced).collect();
        let is_below_a_path = |path: &str| folders_above(path).any(|above| paths.contains(above));
        let mut others = Vec::new();
        for (folder, object) in &written {
            let file = object.node.at.file;
            let path = repository.path(file);
            let home = folder.as_deref().and_then(|folder| match folder {
                // A Kustomization whose path was forgotten begins no cluster.
                "." => (object.name() == USUAL || !is_below_a_path(path)).then_some("."),
                _ => folders_above(path).find(|above| fits(above, folder)),
            });
            // The files of an earlier bootstrap are left over if another Kustomization has taken its folder.
            let is_taken = |home: &str| {
                let mut all = written.iter();
                all.any(|(folder, it)| folder.as_deref() == Some(home) && it.name() != USUAL)
            };
            let home = home.filter(|home| match object.name() {
                USUAL => self.includes(home, file) || !is_taken(home),
                _ => self.includes(home, file) && self.has_more(home, object),
            });
            match home {
                Some(home) => found.add_own(self.applying_itself(object, home, file)),
                None if self.taken_in.contains(&file) => {}
                None => others.push(Root {
                    home: split_path(path).0.to_owned(),
                    object: object.clone(),
                    file,
                    is_bootstrapped: false,
                }),
            }
        }
        for folder in &part.tops {
            self.add_built(folder, &mut found);
        }
        found.installed.extend_from_slice(&part.syncs);
        for list in [&mut found.installed, &mut found.own] {
            list.retain(|root| self.can_be_root(root));
        }
        found.own.sort_by_key(|root| root.home.len());
        let mut declared = found.installed.iter().chain(&found.own);
        let is_all_applied = declared.any(|root| root.home == ".");
        (found.below, found.loose) = others
            .into_iter()
            .partition(|root| is_all_applied || is_below_a_path(repository.path(root.file)));
        found
    }

    /// Adds the Kustomizations of an overlay. One whose path is the overlay applies itself, wherever its file is.
    fn add_built(&self, folder: &Folder, found: &mut Candidates) {
        for object in &folder.kustomizations {
            let path = self.origins.folder(self.repository, object);
            let home = path.and_then(|path| {
                let reach = if object.name() == USUAL {
                    usize::MAX
                } else {
                    1
                };
                let mut around = folders_from(&folder.path).take(reach);
                around.find(|home| fits(home, &path))
            });
            let is_entry = object.name() == USUAL || folder.kustomizations.len() > 1;
            match home.filter(|_| is_entry) {
                Some(home) => found.add_own(self.applying_itself(object, home, folder.file)),
                None => found.alone.push(Root {
                    home: folder.path.clone(),
                    object: object.clone(),
                    file: object.node.at.file,
                    is_bootstrapped: false,
                }),
            }
        }
    }

    /// A root whose path is its own folder, which tells the values of the variables in that path.
    fn applying_itself(&self, object: &Object, home: &str, file: FileId) -> Root {
        let path = object.spec(&["path"]).and_then(Node::text);
        let object = if path.is_some_and(|path| path.contains("${")) {
            with_path(object, self.origins.path_in_source(object, home))
        } else {
            object.clone()
        };
        Root {
            home: home.to_owned(),
            object,
            file,
            is_bootstrapped: true,
        }
    }

    /// True if Flux' build of a folder includes a file below it: the outermost kustomization on the way decides.
    fn includes(&self, folder: &str, file: FileId) -> bool {
        let way = folders_above(self.repository.path(file)).chain(["."]);
        let way = way.take_while(|above| is_in(above, folder));
        let outermost = way.filter_map(|above| self.folder(above)).last();
        outermost.is_none_or(|outermost| outermost.files.contains(&file))
    }

    /// True if a folder has what the entry folder of a cluster has beside its root: Kustomizations, or its source.
    fn has_more(&self, folder: &str, root: &Object) -> bool {
        let prefix = if folder == "." {
            String::new()
        } else {
            format!("{folder}/")
        };
        let files = self.repository.sources.below(&prefix);
        let mut documents = files.flat_map(|(_, file)| self.repository.documents_of(file));
        let source = source(root);
        documents.any(|document| {
            let node = &document.root;
            let name = node.path(&["metadata", "name"]).and_then(Node::text);
            is_kustomization(node) && node.at != root.node.at
                || node.text_of("kind") == Some(&source.kind) && name == Some(&source.name)
        })
    }

    /// False for a Kustomization that is archived, commented out, or only a fragment.
    pub(super) fn can_be_root(&self, root: &Root) -> bool {
        let path = self.repository.path(root.object.node.at.file);
        let is_dormant = self.has_live && is_archived(path)
            || !root.is_bootstrapped && self.commented_out.has(path);
        let is_fragment = self.origins.has_references && root.object.spec(&["sourceRef"]).is_none();
        !is_dormant && !is_fragment
    }

    /// Tells known roots from guesses. `has_known` is true if their cluster has a known root already.
    pub(super) fn weigh(&self, roots: Vec<Root>, has_known: bool) -> Vec<(Root, Certainty)> {
        let is_sole = !self.has_declared
            && !has_known
            && roots.windows(2).all(|pair| pair[0].home == pair[1].home);
        let has_start =
            self.has_declared || has_known || roots.iter().any(|root| root.is_bootstrapped);
        let certainty = |root: &Root| {
            let name = split_path(&root.home).1;
            let is_usual = is_of_clusters(&root.home) || !has_start && ENTRIES.contains(&name);
            let required = ["interval", "prune", "sourceRef"];
            let is_whole = required
                .iter()
                .all(|key| root.object.spec(&[key]).is_some());
            if root.is_bootstrapped || self.is_named(root) || is_sole || is_usual && is_whole {
                Certainty::Proven
            } else {
                Certainty::Unproven(Doubt::GuessedRoot)
            }
        };
        let weighed = roots.into_iter().map(|root| {
            let certainty = certainty(&root);
            (root, certainty)
        });
        weighed.collect()
    }

    /// True if a FluxInstance or the layout names a folder around a root.
    pub(super) fn is_named(&self, root: &Root) -> bool {
        let mut around = folders_from(&root.home).chain(["."]);
        around.any(|home| self.entries.iter().any(|entry| fits(home, entry)))
    }

    /// The build of a folder on its own.
    fn folder(&self, path: &str) -> Option<&Folder> {
        let file = kustomize::kustomization_file(self.repository, path)?;
        let index = self.folders.binary_search_by_key(&file, |known| known.file);
        self.folders.get(index.ok()?)
    }
}

impl Candidates {
    fn add_own(&mut self, root: Root) {
        let list = if root.object.name() == USUAL {
            &mut self.installed
        } else {
            &mut self.own
        };
        list.push(root);
    }
}

/// True for a direct subdirectory of `clusters`.
pub(super) fn is_of_clusters(folder: &str) -> bool {
    split_path(split_path(folder).0).1 == "clusters"
}

/// True if a document is a Flux Kustomization.
pub(super) fn is_kustomization(document: &Node) -> bool {
    let version = document.text_of("apiVersion");
    document.text_of("kind") == Some("Kustomization")
        && version.is_some_and(|version| version.starts_with(KUSTOMIZE_GROUP))
}
