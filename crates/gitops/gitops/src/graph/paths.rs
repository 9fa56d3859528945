//! Paths of files and of Flux Kustomizations.

use crate::kustomize::{self, Object};
use crate::load::Repository;

/// The ancestor folders of a file, innermost first, without the root.
pub(crate) fn folders_above(path: &str) -> impl Iterator<Item = &str> {
    path.rmatch_indices('/').map(|(end, _)| &path[..end])
}

/// True if a file is below a folder. Files at the root are only below the root.
pub(super) fn is_in(path: &str, folder: &str) -> bool {
    if folder == "." {
        return !path.contains('/');
    }
    let rest = path.strip_prefix(folder);
    rest.is_some_and(|rest| rest.starts_with('/'))
}

/// The `path` of a Kustomization; none if it is the root of the repository, which contains everything.
pub(super) fn folder_of(kustomization: &Object) -> Option<&str> {
    let path = kustomization.node.path(&["spec", "path"])?.text()?;
    let path = path.trim_start_matches("./").trim_matches('/');
    (!path.is_empty() && path != ".").then_some(path)
}

/// True if the path of a Kustomization is a folder with files. The root always is, and proves nothing.
pub(super) fn leads_to_files(repository: &Repository, kustomization: &Object) -> bool {
    let path = folder_of(kustomization).and_then(|path| kustomize::join(".", path));
    path.is_some_and(|path| {
        let folder = format!("{path}/");
        repository.sources.below(&folder).next().is_some()
    })
}
