//! Files that kustomizations reference without a YAML extension: objects and patches may be JSON.

use std::collections::HashSet;

use crate::load::Repository;
use crate::source::{FileId, Location};
use crate::yaml::Node;

use super::accumulate::{entries, join};
use super::{folders, kustomization_of};

/// The paths of files that kustomizations read as YAML, and that are not loaded yet. Some may be folders, or not
/// exist.
pub(crate) fn unread_files(repository: &Repository) -> Vec<String> {
    let mut paths = Vec::new();
    for folder in folders(repository) {
        let root = kustomization_of(repository, &folder);
        let named = root.iter().flat_map(named_in).map(|(path, _)| path);
        paths.extend(named.filter_map(|path| join(&folder, path)));
    }
    paths.retain(|path| repository.sources.find(path).is_none());
    paths.sort();
    paths.dedup();
    paths
}

/// The files that kustomizations name as patches.
pub(crate) fn patch_files(repository: &Repository) -> HashSet<FileId> {
    let mut files = HashSet::new();
    for folder in folders(repository) {
        let Some(root) = kustomization_of(repository, &folder) else {
            continue;
        };
        let paths = entries(&root, "patches").filter_map(|entry| entry.get("path"));
        let paths = paths.chain(entries(&root, "patchesStrategicMerge"));
        files.extend(
            paths.filter_map(|path| repository.sources.find(&join(&folder, path.text()?)?)),
        );
    }
    files
}

/// The paths of the files and folders that a kustomization reads as YAML, with their locations.
pub(crate) fn named_in(root: &Node) -> impl Iterator<Item = (&str, Location)> {
    let entry = [
        "resources",
        "bases",
        "components",
        "patchesStrategicMerge",
        "configurations",
        "transformers",
    ];
    let entry = entry.into_iter().flat_map(|list| entries(root, list));
    let path = ["patches", "patchesJson6902", "replacements"];
    let path = path.into_iter().flat_map(|list| entries(root, list));
    let path = path.filter_map(|entry| entry.get("path"));
    entry
        .chain(path)
        .filter_map(|node| Some((node.text()?, node.at)))
}
