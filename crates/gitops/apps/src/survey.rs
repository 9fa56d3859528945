//! The apps of a repository, as examples for a new one.

use std::collections::HashMap;

use nico_gitops::graph::{Clusters, Graph, HELM_GROUP, KUSTOMIZE_GROUP, Kustomization};
use nico_gitops::kustomize::{self, Object};
use nico_gitops::yaml::Node;
use nico_gitops::{Repository, Settings};

use crate::document::{Document, Style};
use crate::error::Error;
use crate::majority::most_frequent;
use crate::paths;
use crate::request::{AppName, Request};

/// The namespace of Flux itself.
pub(crate) const FLUX_SYSTEM: &str = "flux-system";

/// A repository, looked at for one new app.
pub struct Survey<'a> {
    pub(crate) repository: &'a Repository,
    pub(crate) clusters: &'a Clusters,
    /// The cluster that gets the app.
    pub(crate) graph: &'a Graph,
    pub(crate) settings: &'a Settings,
    pub(crate) request: &'a Request,
    pub(crate) examples: Vec<Example<'a>>,
    /// For each path, the folders whose kustomizations have it among their resources.
    listed_in: HashMap<String, Vec<String>>,
}

/// An app that the repository has.
pub(crate) struct Example<'a> {
    pub(crate) app: AppName,
    /// The Flux Kustomization that applies it.
    pub(crate) applier: &'a Kustomization,
    /// True if that applies this app alone.
    pub(crate) has_own_applier: bool,
    pub(crate) release: Option<&'a Object>,
    /// The file of its release, or else its folder.
    pub(crate) home: String,
}

impl Example<'_> {
    /// One of its paths, with placeholders for its names.
    pub(crate) fn pattern(&self, path: &str) -> String {
        paths::pattern(path, &self.app, &self.home)
    }
}

impl<'a> Survey<'a> {
    /// Finds the apps of the cluster that the request is for.
    pub fn new(
        repository: &'a Repository,
        clusters: &'a Clusters,
        settings: &'a Settings,
        request: &'a Request,
    ) -> Result<Self, Error> {
        let graph = cluster(clusters, request.cluster.as_deref())?;
        let appliers = graph.kustomizations.values().filter(|it| it.is_here);
        let mut examples: Vec<_> = appliers.flat_map(|it| apps_of(repository, it)).collect();
        // Where apps are kept apart from infrastructure, a new one belongs to the apps.
        let is_app = |example: &Example<'_>| paths::mentions(&example.home, "apps");
        if examples.iter().any(is_app) || applier_of_apps(graph).is_some() {
            examples.retain(|it| is_app(it) || it.app.namespace == request.app.namespace);
        }
        let mut survey = Self {
            repository,
            clusters,
            graph,
            settings,
            request,
            examples,
            listed_in: HashMap::new(),
        };
        for folder in kustomize::folders(repository) {
            let folder = paths::join("", &folder);
            let root = survey.kustomization(&folder);
            let entries = root.map_or(&[][..], |root| root.items_of("resources"));
            for entry in entries.iter().filter_map(Node::text) {
                let listers = survey.listed_in.entry(paths::join(&folder, entry));
                listers.or_default().push(folder.clone());
            }
        }
        Ok(survey)
    }

    /// The votes of the apps in the new app's namespace; if there are none, those of the others.
    pub(crate) fn votes<T>(&self, vote: &dyn Fn(&Example<'a>) -> Option<T>) -> Vec<T> {
        // The apps of Flux come last: nothing tells whether their `flux-system` means their own namespace.
        let rank = |example: &Example<'_>| match &example.app.namespace {
            namespace if *namespace == self.request.app.namespace => 0,
            namespace if namespace != FLUX_SYSTEM => 1,
            _ => 2,
        };
        let of_rank = |wanted| {
            let examples = self.examples.iter().filter(|it| rank(it) == wanted);
            examples.filter_map(vote).collect::<Vec<_>>()
        };
        let votes = (0..3).map(of_rank).find(|votes| !votes.is_empty());
        votes.unwrap_or_default()
    }

    /// The file of an object.
    pub(crate) fn file(&self, object: &Object) -> &'a str {
        self.repository.path(object.node.at.file)
    }

    /// An object as it is written, before any patch; none if it stands in no file by itself.
    pub(crate) fn written(&self, object: &Object, app: &AppName) -> Option<Document> {
        let documents = self.repository.documents_of(object.node.at.file).iter();
        let root = documents.map(|it| &it.root).find(|root| {
            root.at.start == object.node.at.start && root.text_of("kind") == Some(object.kind())
        })?;
        Some(Document::read(self.repository, root, app))
    }

    /// The kustomization of a folder.
    pub(crate) fn kustomization(&self, folder: &str) -> Option<&'a Node> {
        let file = self
            .repository
            .sources
            .find(self.kustomization_file(folder)?)?;
        Some(&self.repository.documents_of(file).first()?.root)
    }

    /// The path of that.
    pub(crate) fn kustomization_file(&self, folder: &str) -> Option<&'a str> {
        let folder = if folder.is_empty() { "." } else { folder };
        let file = kustomize::kustomization_file(self.repository, folder)?;
        Some(self.repository.path(file))
    }

    /// The Flux Kustomization that applies an object.
    pub(crate) fn applier(&self, object: &Object) -> Option<&'a Kustomization> {
        let mut objects = self.graph.objects();
        let is_it = |it: &Object| it.node.at == object.node.at && it.id() == object.id();
        Some(objects.find(|(_, it)| is_it(it))?.0)
    }

    /// The folders whose kustomizations bring the file of an object to Flux, the innermost first. Empty where Flux
    /// generates the list; none for the file of a component.
    pub(crate) fn listers(&self, object: &Object) -> Option<Vec<String>> {
        self.way_up(self.file(object), &folder_of(self.applier(object)?), 8)
    }

    fn way_up(&self, path: &str, top: &str, steps: usize) -> Option<Vec<String>> {
        if path == top {
            return Some(Vec::new());
        }
        let listers = self.listed_in.get(path).filter(|_| steps > 0);
        for lister in listers.into_iter().flatten() {
            if let Some(mut way) = self.way_up(lister, top, steps - 1) {
                way.insert(0, lister.clone());
                return Some(way);
            }
        }
        let is_generated = self.kustomization_file(top).is_none() && paths::is_within(path, top);
        is_generated.then(Vec::new)
    }

    /// The form of most files of the examples, or of the Flux Kustomizations.
    pub(crate) fn style(&self) -> Style {
        let mut objects = self.votes(&|example| example.release);
        if objects.is_empty() {
            objects.extend(self.graph.kustomizations.values().map(|it| &it.object));
        }
        let sources = &self.repository.sources;
        let texts = || objects.iter().map(|it| &sources.get(it.node.at.file).text);
        let has_dashes = |text: &String| {
            let mut lines = text.lines().filter(|line| !line.starts_with('#'));
            lines.next() == Some("---")
        };
        let steps = objects.iter().filter_map(|object| {
            let metadata = object.node.field("metadata")?;
            let outer = sources.position(metadata.key_at);
            let inner = sources.position(metadata.node.field("name")?.key_at);
            let step = inner.column.checked_sub(outer.column)?;
            (inner.line > outer.line && (1..=8).contains(&step)).then_some(step)
        });
        let folders = kustomize::folders(self.repository);
        let entries = || {
            folders.iter().filter_map(|folder| {
                let list = self.kustomization(folder)?.field("resources")?;
                Some((list.key_at, list.node.items().last()?))
            })
        };
        let indents = entries().filter_map(|(key, entry)| {
            let (key, entry) = (sources.position(key), sources.position(entry.at));
            (entry.line > key.line).then_some(entry.column > key.column + 2)
        });
        let dots = entries().filter_map(|(_, entry)| entry.text());
        let dots = dots.filter(|it| !it.starts_with(".."));
        Style {
            has_dashes: most_frequent(texts().map(has_dashes)).unwrap_or(true),
            has_crlf: most_frequent(texts().map(|it| it.contains("\r\n"))).unwrap_or(false),
            indentation: most_frequent(steps).unwrap_or(2),
            indents_lists: most_frequent(indents).unwrap_or(true),
            has_dot_slash: most_frequent(dots.map(|it| it.starts_with("./"))).unwrap_or(true),
        }
    }
}

fn cluster<'a>(clusters: &'a Clusters, wanted: Option<&str>) -> Result<&'a Graph, Error> {
    let wanted = wanted.map(|folder| paths::join("", folder));
    let fits = |graph: &&Graph| {
        let mut homes = graph.kustomizations.values().map(|it| &it.home);
        let is_meant = |home: &String| {
            let wanted = wanted.as_deref();
            wanted.is_none_or(|it| paths::is_within(home, it) || paths::mentions(home, it))
        };
        homes.any(is_meant)
    };
    let fitting: Vec<_> = clusters.iter().filter(fits).collect();
    let homes: Vec<_> = clusters
        .iter()
        .filter_map(|it| it.home.as_deref())
        .collect();
    let why = match (&fitting[..], &wanted) {
        ([graph], _) => return Ok(graph),
        ([], None) => {
            "the repository has no Flux Kustomization, so an app would not be applied; run this \
             command in the root of a repository that Flux reads"
                .to_owned()
        }
        _ if homes.is_empty() => "the repository has only one cluster; omit --cluster".to_owned(),
        _ => format!("choose a cluster with --cluster: {}", homes.join(", ")),
    };
    Err(Error::Request(why))
}

/// The folder that a Flux Kustomization builds.
pub(crate) fn folder_of(applier: &Kustomization) -> String {
    paths::join("", applier.spec("path").and_then(Node::text).unwrap_or(""))
}

/// The outermost Flux Kustomization of a folder `apps`.
pub(crate) fn applier_of_apps(graph: &Graph) -> Option<&Kustomization> {
    let all = graph.kustomizations.values();
    let is_for_apps = |it: &Kustomization| {
        let folder = folder_of(it);
        paths::split(&folder).1 == "apps"
            || paths::mentions(&folder, "apps") && it.object.name().contains("apps")
    };
    all.filter(|it| it.is_here && is_for_apps(it))
        .min_by_key(|it| folder_of(it).len())
}

/// The app that a HelmRelease is, by the namespace into which it installs.
pub(crate) fn app_of(release: &Object) -> AppName {
    let target = release.spec(&["targetNamespace"]).and_then(Node::text);
    AppName {
        namespace: target.unwrap_or(release.namespace()).to_owned(),
        name: release.name().to_owned(),
    }
}

fn apps_of<'a>(repository: &Repository, applier: &'a Kustomization) -> Vec<Example<'a>> {
    let of_kind = |group, kind| applier.objects.iter().filter(move |it| it.is(group, kind));
    let releases: Vec<_> = of_kind(HELM_GROUP, "HelmRelease").collect();
    let is_leaf = of_kind(KUSTOMIZE_GROUP, "Kustomization").next().is_none();
    let (folder, own_name) = (folder_of(applier), applier.object.name());
    let target = applier.spec("targetNamespace").and_then(Node::text);
    let target = target.or_else(|| applier.objects.iter().map(Object::namespace).max());
    if let Some(namespace) = target.filter(|_| releases.is_empty() && is_leaf) {
        let is_app = paths::mentions(&folder, own_name) && paths::mentions(&folder, namespace);
        return Vec::from_iter(is_app.then(|| Example {
            app: AppName {
                namespace: namespace.to_owned(),
                name: own_name.to_owned(),
            },
            applier,
            has_own_applier: true,
            release: None,
            home: folder,
        }));
    }
    let example = |release: &&'a Object| {
        let home = repository.path(release.node.at.file).to_owned();
        let mut app = app_of(release);
        let mut has_own_applier = is_leaf && releases.len() == 1;
        if paths::pattern(&home, &app, &home).contains(paths::NAME) {
            has_own_applier &= paths::mentions(&folder, &app.name);
        } else if has_own_applier && own_name != "apps" {
            app.name = own_name.to_owned();
        } else {
            has_own_applier = false;
        }
        Example {
            app,
            applier,
            has_own_applier,
            release: Some(release),
            home,
        }
    };
    releases.iter().map(example).collect()
}
