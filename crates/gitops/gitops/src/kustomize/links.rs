//! Symbolic links: kustomize follows them, and source-controller leaves them out of its artifacts
//! (fluxcd/flux2#3619).

use std::collections::BTreeSet;

use crate::catalogue::FLX021;
use crate::finding::Finding;
use crate::load::Repository;
use crate::source::{FileId, Location};
use crate::yaml::Node;

use super::referenced_files::named_in;
use super::{KUSTOMIZATION_FILES, generator_sources, join, kustomization_of, split_path};

/// The path at which a file or folder behind a link was loaded.
pub(super) fn followed(repository: &Repository, path: String) -> String {
    let link = repository
        .link_on(&path)
        .filter(|_| repository.sources.find(&path).is_none());
    let target = link.and_then(|link| {
        join(
            repository.links[link].as_ref()?,
            path[link.len()..].trim_start_matches('/'),
        )
    });
    target.unwrap_or(path)
}

/// Reports the links that a build of Flux needs. `root` is the kustomization of `folder`; `files` has the others.
pub(super) fn needed(
    repository: &Repository,
    root: &Node,
    folder: &str,
    files: &BTreeSet<FileId>,
) -> Vec<Finding> {
    if repository.links.is_empty() {
        return Vec::new();
    }
    let mut findings = Vec::new();
    let mut kustomizations = vec![(folder, root.clone())];
    for file in files {
        let path = repository.path(*file);
        let (other, name) = split_path(path);
        if KUSTOMIZATION_FILES.contains(&name) {
            findings.extend(left_out(repository, path, Location::start_of(*file)));
            let root = kustomization_of(repository, other).filter(|_| other != folder);
            kustomizations.extend(root.map(|root| (other, root)));
        }
    }
    for (folder, root) in &kustomizations {
        let named = named_in(root).chain(generator_sources(root));
        findings
            .extend(named.filter_map(|(path, at)| left_out(repository, &join(folder, path)?, at)));
    }
    findings
}

/// Reports a path with a link on its way.
pub(super) fn left_out(repository: &Repository, path: &str, at: Location) -> Option<Finding> {
    let link = repository.link_on(path)?;
    let message = format!("{link} is a symbolic link, and Flux leaves those out");
    Some(
        Finding::new(&FLX021, at, message)
            .consequence("it is not applied, and a kustomization that names it fails with `no such file or directory`")
            .fix("name the target of the link instead"),
    )
}
