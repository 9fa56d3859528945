//! The installation of a repository in the layout of the cluster template.
//!
//! [`decrypted`] opens its Secrets; [`adoption`] gives each release the name and values of its HelmRelease.

mod adoption;
mod decrypted;
#[cfg(test)]
mod tests;

use std::collections::BTreeSet;
use std::path::Path;

use nico_gitops::graph::{Clusters, Graph, HELM_GROUP, KUSTOMIZE_GROUP, key_of};
use nico_gitops::kustomize::{Object, join};
use nico_gitops::load::Repository;
use nico_gitops::yaml::Node;
use nico_health::issue::ObjectRef;
use nico_runtime::causes;
use nico_sops::Keys;
use serde_json::Value;

use crate::error::Error;
use crate::helmfile;
use crate::installation::{Crds, Declared, FLUX_SYSTEM, Followed, Installation, Task};
use crate::manifest::Manifest;
use decrypted::Decrypted;

impl Installation {
    /// Reads the helmfiles, Secrets and Kustomizations of the repository at `root`. Touches no cluster.
    ///
    /// # Errors
    /// [`Error::NoHelmfile`]; or a mistake in the files, or a Secret that the keys do not open.
    pub fn of_repository(root: &Path, keys: &Keys) -> Result<Self, Error> {
        let invalid =
            |error: &(dyn std::error::Error + 'static)| Error::Invalid(causes::chain(error));
        let repository = nico_gitops::disk::load(root).map_err(|error| invalid(&error))?;
        let root = root.canonicalize().map_err(|error| invalid(&error))?;
        let paths = helmfile::paths(&repository);
        if paths.is_empty() {
            return Err(Error::NoHelmfile);
        }
        read(&root, &Decrypted::of(repository, keys), &paths).map_err(Error::Invalid)
    }
}

fn read(root: &Path, files: &Decrypted, paths: &[String]) -> Result<Installation, String> {
    let repository = &files.repository;
    let entries = helmfile::entries(root, repository, paths)?;
    let secrets = files.secrets()?;
    let clusters = Clusters::of(repository);
    let graph = match (clusters.owner(&paths[0]), &clusters[..]) {
        (Some(number), all) => &all[number],
        (None, [only]) => only,
        (None, _) => {
            return Err(format!(
                "the repository has several clusters, and {} belongs to none of them",
                paths[0]
            ));
        }
    };
    let urls = helmfile::crd_urls(repository)?.into_iter();
    let mut installation = Installation {
        root: Some(root.to_owned()),
        tasks: urls.map(|url| Task::Crds(Crds::Url(url))).collect(),
        hidden: secrets.iter().flat_map(Manifest::confidential).collect(),
        ..Installation::default()
    };
    let mut namespaces = app_folders(repository);
    namespaces.extend(
        secrets
            .iter()
            .filter_map(Manifest::namespace)
            .map(str::to_owned),
    );
    for entry in entries {
        let release = adoption::release(files, graph, &entry, &mut installation.notes)?;
        let used = files.values.iter().flat_map(|value| parts(value));
        installation
            .hidden
            .extend(used.filter(|part| holds(&release.values, part)));
        installation.tasks.extend(entry.before);
        if entry.is_for_crds {
            installation
                .tasks
                .push(Task::Crds(Crds::Chart(Box::new(release))));
        } else {
            namespaces.insert(release.namespace.clone());
            installation.followed = installation.followed.or(Followed::of(&release));
            installation.tasks.push(Task::Release(release));
        }
        installation.tasks.extend(entry.after);
    }
    if !installation
        .tasks
        .iter()
        .any(|task| matches!(task, Task::Release(_)))
    {
        return Err(format!(
            "there is no release to install in {}",
            paths.join(", ")
        ));
    }
    if let Some(Followed {
        pull_secret: Some(name),
        source,
        ..
    }) = &installation.followed
    {
        let name = format!("{}/{name}", source.namespace);
        if !secrets.iter().any(|secret| secret.full_name() == name) {
            let note = format!(
                "Flux reads the repository with the Secret {name}, which is not in any \
                 bootstrap/*.sops.yaml"
            );
            installation.notes.push(note);
        }
    }
    let namespaces = namespaces.iter().map(|name| {
        let metadata = graph
            .find("", "Namespace", "", name)
            .and_then(|it| it.node.get("metadata"));
        Manifest::namespace_of(name, &metadata.map_or_default(Node::to_json))
    });
    installation.manifests = namespaces.chain(secrets).collect();
    installation.declared = declared(repository, graph, installation.followed.as_ref());
    Ok(installation)
}

/// An encrypted value, and if it is a file of values, the texts in that.
fn parts(value: &str) -> Vec<String> {
    let mut parts = vec![value.to_owned()];
    let mut open = Vec::from_iter(crate::values::parse(value));
    while let Some(value) = open.pop() {
        match value {
            Value::Array(items) => open.extend(items),
            Value::Object(fields) => open.extend(fields.into_values()),
            Value::String(text) => parts.push(text),
            _ => {}
        }
    }
    parts
}

/// True if a text in the values has this part.
fn holds(values: &Value, part: &str) -> bool {
    match values {
        Value::Array(items) => items.iter().any(|it| holds(it, part)),
        Value::Object(fields) => fields.values().any(|it| holds(it, part)),
        Value::String(text) => text.contains(part),
        other => part == other.to_string().as_str(),
    }
}

/// The folders of `kubernetes/apps` that can be namespaces, and Flux' own.
fn app_folders(repository: &Repository) -> BTreeSet<String> {
    let is_name = |name: &&str| {
        name.chars()
            .all(|it| it.is_ascii_lowercase() || it.is_ascii_digit() || it == '-')
    };
    let paths = repository
        .sources
        .iter()
        .map(|(_, file)| file.path.as_str());
    let folders =
        paths.filter_map(|path| Some(path.strip_prefix("kubernetes/apps/")?.split_once('/')?.0));
    folders
        .filter(is_name)
        .chain([FLUX_SYSTEM])
        .map(str::to_owned)
        .collect()
}

/// The Kustomizations and HelmReleases that Flux reaches from its first Kustomization.
fn declared(repository: &Repository, graph: &Graph, followed: Option<&Followed>) -> Vec<Declared> {
    let reference =
        |object: &Object| ObjectRef::new(object.kind(), object.namespace(), object.name());
    let mut declared = followed.map_or_default(Followed::declared);
    // The graph lacks the first Kustomization if that applies nothing but others. These are its roots then.
    let parent = followed.map(Followed::root);
    let applied: BTreeSet<_> = graph.objects().map(|(_, it)| reference(it)).collect();
    let folder = followed
        .and_then(|it| join(".", &it.path))
        .filter(|it| it != ".");
    let folder = folder.map_or_default(|folder| folder + "/");
    if graph
        .kustomizations
        .values()
        .all(|it| Some(reference(&it.object)) != parent)
    {
        let all = graph.kustomizations.values().map(|it| &it.object);
        let below = all.filter(|it| {
            repository.path(it.node.at.file).starts_with(&folder) && !it.namespace().is_empty()
        });
        let roots = below.map(reference).filter(|it| !applied.contains(it));
        declared.extend(roots.map(|object| Declared {
            object,
            parent: parent.clone(),
        }));
    }
    let mut next = 0;
    while let Some(parent) = declared.get(next).map(|it| it.object.clone()) {
        next += 1;
        let found = graph
            .kustomizations
            .get(&(parent.namespace.clone(), parent.name.clone()));
        // One with a kubeconfig applies its objects to another cluster.
        let found =
            found.filter(|it| parent.kind == "Kustomization" && it.spec("kubeConfig").is_none());
        for object in found.map_or(&[][..], |it| &it.objects) {
            let (namespace, name) = key_of(object);
            let is_known = !namespace.is_empty() && !format!("{namespace}{name}").contains('$');
            let is_awaited =
                object.is(KUSTOMIZE_GROUP, "Kustomization") || object.is(HELM_GROUP, "HelmRelease");
            let object = reference(object);
            if is_known && is_awaited && declared.iter().all(|it| it.object != object) {
                let parent = Some(parent.clone());
                declared.push(Declared { object, parent });
            }
        }
    }
    declared
}
