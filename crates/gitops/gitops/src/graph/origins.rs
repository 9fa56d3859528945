//! Sources that are this repository, and the Kustomization paths that Flux reads from its root.

use std::collections::{BTreeSet, HashSet};

use crate::kustomize::{self, Object};
use crate::load::Repository;
use crate::yaml::{Node, Value};

use super::artifacts::{self, Copied};
use super::discover::source;
use super::paths::{folder_of, is_in, leads_to_files};
use super::{KUSTOMIZE_GROUP, SOURCE_GROUP, SourceName, sync};

/// Kind and name of a source. The namespace is left out, for it may be wrong by mistake.
type Name = (String, String);

/// The name that Flux's installers give to the source of the repository.
const USUAL: &str = "flux-system";

/// The sources of a repository.
#[derive(Debug, Default)]
pub(super) struct Origins {
    /// Sources that are this repository.
    own: HashSet<Name>,
    /// Sources that are defined in it.
    written: HashSet<Name>,
    /// ArtifactGenerators whose artifact names contain path segments.
    generators: Vec<Object>,
    /// Folders that are copied into sources of their own.
    copied: Vec<Copied>,
}

impl Origins {
    /// Determines the sources that are this repository: the source of a Kustomization that applies its own file,
    /// the `sync` of a `FluxInstance`, and the usual name; if there is none, each source whose Kustomizations have
    /// existing paths.
    pub(super) fn of(repository: &Repository) -> Self {
        let mut origins = Self::default();
        let mut likely = HashSet::new();
        let mut places = Vec::new();
        for document in &repository.documents {
            let synced = sync::kustomization(&document.root);
            origins
                .own
                .extend(synced.map(|object| name_of(&source(&object))));
            let Some(object) = Object::new(document.root.clone()) else {
                continue;
            };
            if object.group() == SOURCE_GROUP {
                let name = (object.kind().to_owned(), object.name().to_owned());
                places.extend(place(&object).map(|place| (name.clone(), place)));
                origins.written.insert(name);
            } else if object.is(artifacts::GENERATOR.0, artifacts::GENERATOR.1) {
                let names = artifacts::names(&object);
                let names = names.map(|name| (artifacts::KIND.into(), name.into()));
                origins.written.extend(names);
                origins.copied.extend(Copied::by(&object, repository));
                if artifacts::path_pattern(&object).is_some() {
                    origins.generators.push(object);
                }
            } else if object.is(KUSTOMIZE_GROUP, "Kustomization") {
                let path = &repository.sources.get(document.file).path;
                let applies_itself = folder_of(&object).is_some_and(|home| is_in(path, home));
                let name = name_of(&source(&object));
                if applies_itself || name.1 == USUAL {
                    origins.own.insert(name);
                } else if leads_to_files(repository, &object) {
                    likely.insert(name);
                }
            }
        }
        if origins.own.is_empty() {
            origins.own = likely;
        }
        // One repository may have several sources.
        let own = places.iter().filter(|(name, _)| origins.own.contains(name));
        let own: HashSet<_> = own.map(|(_, place)| place.clone()).collect();
        let same = places.into_iter().filter(|(_, place)| own.contains(place));
        origins.own.extend(same.map(|(name, _)| name));
        origins
    }

    /// The Kustomization with its path in this repository; none if it comes from another one.
    pub(super) fn find_here(
        &self,
        repository: &Repository,
        kustomization: &Object,
    ) -> Option<Object> {
        if self.is_here(repository, kustomization) {
            return Some(kustomization.clone());
        }
        let source = source(kustomization);
        let path = kustomization.spec(&["path"])?;
        let copied = self.copied.iter().filter(|copied| {
            let is_asked_for = source.kind == artifacts::KIND && source.name == copied.artifact;
            is_asked_for && self.own.contains(&name_of(&copied.source))
        });
        let mut origins = copied.filter_map(|copied| {
            let origin = copied.origin_of(path.text()?)?;
            let mut moved = kustomization.clone();
            let value = Value::Text(origin.into());
            moved
                .node
                .set(&["spec", "path"], Node { at: path.at, value });
            Some(moved)
        });
        origins.find(|moved| leads_to_files(repository, moved))
    }

    /// True if the path of a Kustomization is in this repository. The name of an undefined source may be misspelt:
    /// then the path decides.
    fn is_here(&self, repository: &Repository, kustomization: &Object) -> bool {
        let name = name_of(&source(kustomization));
        let is_unclear = !self.is_written(&name);
        let may_be_own = || self.own.is_empty() || leads_to_files(repository, kustomization);
        self.own.contains(&name) || is_unclear && may_be_own()
    }

    /// True if a source exists although no Kustomization applies it: it is created together with Flux, or by hand
    /// from a file.
    pub(super) fn is_made_by_hand(&self, source: &SourceName) -> bool {
        let name = name_of(source);
        self.own.is_empty() || self.own.contains(&name) || self.is_written(&name)
    }

    fn is_written(&self, name: &Name) -> bool {
        let mut generators = self.generators.iter();
        let mut is_made = || generators.any(|generator| artifacts::makes(generator, &name.1));
        self.written.contains(name) || name.0 == artifacts::KIND && is_made()
    }
}

/// The paths of all Flux Kustomizations in a repository, without those that are its root.
pub fn flux_paths(repository: &Repository) -> BTreeSet<String> {
    let documents = repository.documents.iter();
    let objects = documents.filter_map(|document| {
        sync::kustomization(&document.root).or_else(|| Object::new(document.root.clone()))
    });
    let kustomizations = objects.filter(|object| object.is(KUSTOMIZE_GROUP, "Kustomization"));
    let paths = kustomizations.filter_map(|object| kustomize::join(".", folder_of(&object)?));
    paths.collect()
}

/// Identity of a GitRepository's content: host and path of its URL, whatever the protocol, and its `ref`.
fn place(source: &Object) -> Option<(String, String)> {
    let url = source.spec(&["url"])?.text()?;
    let rest = url.split_once("://").map_or(url, |(_, rest)| rest);
    let rest = rest.split_once('@').map_or(rest, |(_, rest)| rest);
    let path = rest.trim_end_matches('/').trim_end_matches(".git");
    let reference = source.spec(&["ref"]).map(Node::to_json);
    let is_git = source.kind() == "GitRepository";
    is_git.then(|| {
        (
            path.to_lowercase(),
            reference.unwrap_or_default().to_string(),
        )
    })
}

fn name_of(source: &SourceName) -> Name {
    (source.kind.clone(), source.name.clone())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::load::RawFile;

    const SOURCE: &str =
        "apiVersion: source.toolkit.fluxcd.io/v1\nkind: GitRepository\nmetadata: {name: written}\n";
    const INSTANCE: &str = "apiVersion: fluxcd.controlplane.io/v1\nkind: FluxInstance\nmetadata: {name: flux, namespace: fleet}\nspec: {sync: {kind: GitRepository}}\n";

    fn kustomization(path: &str, source: &str) -> String {
        format!(
            "apiVersion: kustomize.toolkit.fluxcd.io/v1\nkind: Kustomization\nmetadata: {{name: a}}\nspec:\n  path: {path}\n  sourceRef: {{kind: GitRepository, name: {source}}}\n"
        )
    }

    fn repository(files: &[(&str, &str)]) -> Repository {
        Repository::from_files(files.iter().map(|(path, text)| RawFile {
            path: (*path).to_owned(),
            content: Ok(text.as_bytes().to_vec()),
        }))
    }

    #[test]
    fn a_repository_is_known_by_its_url() {
        let source = |name: &str, url: &str, branch: &str| {
            format!(
                "apiVersion: source.toolkit.fluxcd.io/v1\nkind: GitRepository\nmetadata: {{name: {name}}}\nspec: {{url: '{url}', ref: {{branch: {branch}}}}}\n"
            )
        };
        let usual = kustomization("apps", "flux-system");
        let own = source("flux-system", "https://git.example/me/fleet.git", "main");
        for (url, branch, expected) in [
            ("ssh://git@git.example/me/fleet", "main", true),
            ("https://git.example/me/Fleet/", "main", true),
            ("https://git.example/me/fleet", "other", false),
            ("https://git.example/me/other", "main", false),
        ] {
            let other = source("other", url, branch);
            let files = [
                ("ks.yaml", &*usual),
                ("own.yaml", &own),
                ("other.yaml", &other),
            ];
            let origins = Origins::of(&repository(&files));
            let name = ("GitRepository".to_owned(), "other".to_owned());
            assert_eq!(origins.own.contains(&name), expected, "{url} {branch}");
        }
    }

    #[test]
    fn a_kustomization_is_here_where_its_source_is_this_repository() {
        let usual = kustomization("apps", "flux-system");
        let own = kustomization("cluster", "home");
        let written = ("source.yaml", SOURCE);
        for (others, path, source, expected) in [
            (&[][..], "nowhere", "home", true),
            (&[written], "nowhere", "written", false),
            (&[written], "apps", "written", true),
            (&[written, ("ks.yaml", &usual)], "apps", "written", false),
            (&[("ks.yaml", &usual)], "apps", "flux-sytem", true),
            (&[("ks.yaml", &usual)], "nowhere", "other", false),
            (&[("cluster/ks.yaml", &own)], "nowhere", "home", true),
            (&[("flux.yaml", INSTANCE)], "nowhere", "fleet", true),
            (
                &[("flux.yaml", INSTANCE), written],
                "apps",
                "written",
                false,
            ),
        ] {
            let text = kustomization(path, source);
            let files = [("apps/a.yaml", ""), ("it.yaml", &text)];
            let repository = repository(&[&files[..], others].concat());
            let it = repository.sources.find("it.yaml").unwrap();
            let it = Object::new(repository.documents_of(it)[0].root.clone()).unwrap();
            let is_here = Origins::of(&repository).is_here(&repository, &it);
            assert_eq!(is_here, expected, "{path} {source} {others:?}");
        }
    }
}
