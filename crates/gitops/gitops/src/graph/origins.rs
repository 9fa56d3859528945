//! Sources that are this repository, and the Kustomization paths that Flux reads from its root.

use std::collections::{BTreeMap, BTreeSet, HashMap, HashSet};

use crate::kustomize::{self, Object};
use crate::load::Repository;
use crate::source::FileId;
use crate::yaml::Node;

use super::artifacts::{self, Artifact};
use super::discover::source;
use super::layout::Layout;
use super::paths::{folder_of, folders_above, has_files, leads_to_files, with_path};
use super::{KUSTOMIZE_GROUP, SOURCE_GROUP, SourceName, sync};

/// Kind and name of a source. The namespace is left out, for it may be wrong by mistake.
type Name = (String, String);

/// URL and `ref` of a Git source.
type Place = (String, String);

/// The name that Flux's installers give to the source of the repository, and to its root Kustomization.
pub(super) const USUAL: &str = "flux-system";

/// The sources of a repository.
#[derive(Debug, Default)]
pub(super) struct Origins {
    /// Sources that are this repository.
    own: HashSet<Name>,
    /// Sources that are defined in it.
    written: HashSet<Name>,
    /// Sources with the URL of another repository.
    foreign: HashSet<Name>,
    /// Sources whose root is a folder of the repository, as after `flux push artifact --path`.
    bases: HashMap<Name, String>,
    /// ArtifactGenerators whose artifact names contain path segments.
    generators: Vec<Object>,
    /// The artifacts of all ArtifactGenerators, by name. Clusters may have different ones of the same name.
    artifacts: HashMap<String, Vec<Artifact>>,
    /// True if any Kustomization has a `sourceRef`.
    pub(super) has_references: bool,
}

/// The place of the files that a Kustomization applies.
pub(super) enum Located {
    /// In this repository. The Kustomization has its path from the root.
    Here(Object),
    /// In an artifact that is assembled from several places, so that relative paths may differ from those here.
    Rearranged(Object),
    /// Perhaps in this repository. The text says why that is not certain.
    Unclear(&'static str),
    /// In another repository.
    Elsewhere,
}

impl Located {
    pub(super) const ASSEMBLED: &str =
        "its artifact is assembled in a way that matches no directory of this repository";
    const OTHER_SOURCE: &str =
        "its path exists here, but its source is not known to be this repository";
}

impl Origins {
    /// Determines the sources that are this repository: those of the layout, the source of a Kustomization that
    /// applies its own file, the `sync` of a `FluxInstance`, and the usual name; if there is none, each source whose
    /// Kustomizations have existing paths.
    pub(super) fn of(repository: &Repository, layout: &Layout, patches: &HashSet<FileId>) -> Self {
        let mut origins = Self::default();
        let (mut places, mut users, mut generators) = (Vec::new(), Vec::new(), Vec::new());
        for document in &repository.documents {
            if let Some(object) = sync::kustomization(&document.root) {
                let name = name_of(&source(&object));
                let sync = sync::instance(&document.root).and_then(|spec| spec.get("sync"));
                places.extend(sync.and_then(place).map(|place| (name.clone(), place)));
                origins.own.insert(name);
                users.push(object);
            }
            let Some(object) = Object::new(document.root.clone()) else {
                continue;
            };
            if object.group() == SOURCE_GROUP {
                let name = (object.kind().to_owned(), object.name().to_owned());
                let spec = object
                    .spec(&[])
                    .filter(|_| object.kind() == "GitRepository");
                places.extend(spec.and_then(place).map(|place| (name.clone(), place)));
                origins.written.insert(name);
            } else if object.is(artifacts::GENERATOR.0, artifacts::GENERATOR.1) {
                let names = artifacts::names(&object);
                let names = names.map(|name| (artifacts::KIND.into(), name.into()));
                origins.written.extend(names);
                generators.push(object);
            } else if object.is(KUSTOMIZE_GROUP, "Kustomization")
                && !patches.contains(&document.file)
            {
                origins.has_references |= object.spec(&["sourceRef"]).is_some();
                users.push(object);
            }
        }
        users.retain(|object| {
            let is_fragment = origins.has_references && object.spec(&["sourceRef"]).is_none();
            !is_fragment && source(object).kind != artifacts::KIND
        });
        origins.bases = bases(repository, &users);
        for (name, folder, _) in &layout.sources {
            origins.own.insert(name.clone());
            origins.bases.insert(name.clone(), folder.clone());
        }
        origins.add_own(repository, &users, &places);
        // One repository may have several sources.
        let own = places.iter().filter(|(name, _)| origins.own.contains(name));
        let own: HashSet<_> = own.map(|(_, place)| place.clone()).collect();
        let same = places.into_iter().filter(|(_, place)| own.contains(place));
        origins.own.extend(same.map(|(name, _)| name));
        for generator in generators {
            origins.add_generator(repository, generator);
        }
        origins
    }

    fn add_own(
        &mut self,
        repository: &Repository,
        kustomizations: &[Object],
        places: &[(Name, Place)],
    ) {
        let installed = kustomizations.iter().map(|it| (it, source(it)));
        let installed = installed.filter(|(it, source)| it.name() == USUAL || source.name == USUAL);
        self.own
            .extend(installed.map(|(_, source)| name_of(&source)));
        let (own, others): (Vec<_>, Vec<_>) =
            places.iter().partition(|(name, _)| self.own.contains(name));
        // Mirrors and SSH aliases have other hosts, so only the name of the repository counts.
        let title = |(url, _): &Place| url.rsplit('/').next().unwrap_or_default().to_owned();
        let titles: HashSet<_> = own.iter().map(|(_, place)| title(place)).collect();
        let is_other = |place: &Place| {
            !titles.is_empty() && !place.0.contains("${") && !titles.contains(&title(place))
        };
        self.foreign = others
            .iter()
            .filter(|(_, place)| is_other(place))
            .map(|(name, _)| name.clone())
            .collect();
        let has_installed = !self.own.is_empty();
        let mut likely = HashSet::new();
        for object in kustomizations {
            let name = name_of(&source(object));
            // A private twin of this repository has the same directories.
            if self.foreign.contains(&name) {
                continue;
            }
            let moved = self.in_base(object);
            // Another repository may have a folder of the same name, such as `kubernetes`. The root of a cluster is
            // near the top of its path.
            let depth = if has_installed { 2 } else { usize::MAX };
            let mut above = folders_above(repository.path(object.node.at.file)).take(depth);
            if folder_of(&moved).is_some_and(|home| above.any(|folder| folder == home)) {
                self.own.insert(name);
            } else if leads_to_files(repository, &moved) {
                likely.insert(name);
            }
        }
        if self.own.is_empty() {
            self.own = likely;
        }
    }

    fn add_generator(&mut self, repository: &Repository, generator: Object) {
        // The source that Flux is installed with is often in no file.
        let base = |source: &SourceName| {
            let name = name_of(source);
            let is_own = self.own.contains(&name) || name.1 == USUAL || !self.is_written(&name);
            is_own.then(|| self.bases.get(&name).map_or(".", |base| base).to_owned())
        };
        for artifact in Artifact::all_of(&generator, repository, &base) {
            let known = self.artifacts.entry(artifact.name.clone());
            known.or_default().push(artifact);
        }
        if artifacts::path_pattern(&generator).is_some() {
            self.generators.push(generator);
        }
    }

    /// The Kustomization with its path from the root of the repository, if its source is a folder.
    fn in_base(&self, kustomization: &Object) -> Object {
        let base = self.bases.get(&name_of(&source(kustomization)));
        let path =
            base.and_then(|base| kustomize::join(base, folder_of(kustomization).unwrap_or(".")));
        path.map_or_else(
            || kustomization.clone(),
            |path| with_path(kustomization, &path),
        )
    }

    /// The path by which a Kustomization names a folder of the repository.
    pub(super) fn path_in_source<'a>(&self, kustomization: &Object, folder: &'a str) -> &'a str {
        let base = self.bases.get(&name_of(&source(kustomization)));
        let rest = base.and_then(|base| folder.strip_prefix(&format!("{base}/")));
        rest.unwrap_or(folder)
    }

    /// Finds the files of a Kustomization.
    pub(super) fn locate(&self, repository: &Repository, kustomization: &Object) -> Located {
        let source = source(kustomization);
        let is_declared = self.own.contains(&name_of(&source));
        if let Some(artifacts) = self.artifacts.get(&source.name)
            && source.kind == artifacts::KIND
            && !is_declared
        {
            return artifacts::locate(artifacts, repository, kustomization);
        }
        let moved = self.in_base(kustomization);
        if self.is_here(repository, &moved) {
            Located::Here(moved)
        } else if leads_to_files(repository, kustomization)
            && !self.foreign.contains(&name_of(&source))
        {
            Located::Unclear(Located::OTHER_SOURCE)
        } else {
            Located::Elsewhere
        }
    }

    /// The folder of this repository that a Kustomization applies; `.` is the root.
    pub(super) fn folder(&self, repository: &Repository, kustomization: &Object) -> Option<String> {
        match self.locate(repository, kustomization) {
            Located::Here(object) | Located::Rearranged(object) => {
                Some(folder_of(&object).unwrap_or(".").to_owned())
            }
            Located::Unclear(_) | Located::Elsewhere => None,
        }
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

/// The sources none of whose paths exist from the root of the repository, each with the folder around their
/// Kustomizations from which most paths do.
fn bases(repository: &Repository, kustomizations: &[Object]) -> HashMap<Name, String> {
    let mut at_root = HashSet::new();
    let mut votes: HashMap<Name, BTreeMap<&str, BTreeSet<&str>>> = HashMap::new();
    for object in kustomizations {
        let name = name_of(&source(object));
        if leads_to_files(repository, object) {
            at_root.insert(name);
        } else if let Some(path) = folder_of(object) {
            let around = folders_above(repository.path(object.node.at.file));
            let leads_somewhere = |base: &&str| {
                kustomize::join(base, path).is_some_and(|path| has_files(repository, &path))
            };
            let votes = votes.entry(name).or_default();
            for base in around.filter(leads_somewhere) {
                votes.entry(base).or_default().insert(path);
            }
        }
    }
    let moved = votes
        .into_iter()
        .filter(|(name, _)| !at_root.contains(name));
    let bases = moved.filter_map(|(name, votes)| {
        let (base, paths) = votes
            .into_iter()
            .rev()
            .max_by_key(|(_, paths)| paths.len())?;
        // A Git source has the whole repository, so a single path is more likely a mistake.
        (name.0 != "GitRepository" || paths.len() > 1).then(|| (name, base.to_owned()))
    });
    bases.collect()
}

/// Identity of the content of a Git source or a `sync`: host and path of its URL, whatever the protocol, and its `ref`.
fn place(spec: &Node) -> Option<Place> {
    let url = spec.text_of("url")?;
    let rest = url.split_once("://").map_or(url, |(_, rest)| rest);
    let rest = rest.split_once('@').map_or(rest, |(_, rest)| rest);
    let path = rest.trim_end_matches('/').trim_end_matches(".git");
    let reference = spec.get("ref").map(|reference| match reference.fields() {
        [] => reference.text().unwrap_or_default().to_owned(),
        [only] if ["branch", "name"].contains(&&*only.key) => {
            only.node.scalar_text().unwrap_or_default().to_owned()
        }
        _ => reference.to_json().to_string(),
    });
    let reference = reference.unwrap_or_default();
    let branch = reference.trim_start_matches("refs/heads/");
    Some((path.to_lowercase(), branch.to_owned()))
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

    fn origins_of(repository: &Repository) -> Origins {
        Origins::of(repository, &Layout::default(), &HashSet::new())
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
            let origins = origins_of(&repository(&files));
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
            let is_here = origins_of(&repository).is_here(&repository, &it);
            assert_eq!(is_here, expected, "{path} {source} {others:?}");
        }
    }
}
