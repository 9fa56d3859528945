//! Paths of files and of Flux Kustomizations.

use crate::kustomize::{self, Object, text_at};
use crate::load::Repository;
use crate::yaml::Node;

/// The ancestor folders of a file, innermost first, without the root.
pub(crate) fn folders_above(path: &str) -> impl Iterator<Item = &str> {
    path.rmatch_indices('/').map(|(end, _)| &path[..end])
}

/// A folder and its ancestors, innermost first, without the root.
pub(super) fn folders_from(folder: &str) -> impl Iterator<Item = &str> {
    std::iter::once(folder).chain(folders_above(folder))
}

/// True if a path is a folder, or below it. `.` is the root.
pub(super) fn is_in(path: &str, folder: &str) -> bool {
    let rest = path.strip_prefix(folder);
    folder == "." || rest.is_some_and(|rest| rest.is_empty() || rest.starts_with('/'))
}

/// The `path` of a Kustomization; none if it is the root of the repository, which contains everything.
pub(super) fn folder_of(kustomization: &Object) -> Option<&str> {
    let path = kustomization.node.path(&["spec", "path"])?.text()?;
    let path = kustomize::inside_source(path).trim_end_matches('/');
    (!path.is_empty()).then_some(path)
}

/// The same Kustomization with another `path`.
pub(super) fn with_path(kustomization: &Object, path: &str) -> Object {
    let written = kustomization.spec(&["path"]);
    let at = written.map_or(kustomization.spec_at(), |path| path.at);
    let mut moved = kustomization.clone();
    if written.and_then(Node::text) != Some(path) {
        moved.node.set(&["spec", "path"], text_at(path, at));
    }
    moved
}

/// True if there are YAML files below a folder.
pub(super) fn has_files(repository: &Repository, folder: &str) -> bool {
    let prefix = format!("{folder}/");
    folder == "." || repository.sources.below(&prefix).next().is_some()
}

/// True if the path of a Kustomization is a folder with files. The root always is, and proves nothing.
pub(super) fn leads_to_files(repository: &Repository, kustomization: &Object) -> bool {
    let path = folder_of(kustomization).and_then(|path| kustomize::join(".", path));
    path.is_some_and(|path| path != "." && has_files(repository, &path))
}

/// True if a folder is this path, in which a segment with a variable stands for any name.
pub(super) fn fits(folder: &str, path: &str) -> bool {
    if !path.contains("${") {
        return folder == path;
    }
    let mut pairs = folder.split('/').zip(path.split('/'));
    folder.split('/').count() == path.split('/').count()
        && pairs.all(|(name, segment)| match segment.split_once("${") {
            Some((start, _)) => name.starts_with(start),
            None => name == segment,
        })
}
