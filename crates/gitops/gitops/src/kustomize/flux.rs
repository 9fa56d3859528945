//! Builds of Flux Kustomizations: `patches`, `images`, `components`, `targetNamespace` and `postBuild`.

use std::collections::BTreeSet;

use crate::catalogue::{BLD002, FLX014};
use crate::finding::Finding;
use crate::load::Repository;
use crate::source::{FileId, Location};
use crate::yaml::{Field, Node, Shared, Value};

use super::accumulate::join;
use super::object::{Object, text_at};
use super::{
    Build, Builds, KUSTOMIZATION_FILES, Variables, checkout, kustomization, kustomization_file,
    kustomization_of, links,
};

/// Builds a Flux Kustomization from its path in this repository: see [`Builds::flux`].
pub fn build_flux(repository: &Repository, object: &Object, variables: &Variables) -> Build {
    Builds::new(repository).flux(object, variables)
}

impl Builds<'_> {
    /// Builds a Flux Kustomization from its path in this repository.
    ///
    /// As in kustomize-controller, its patches, images, components and target namespace are merged into the
    /// kustomization; a folder without one gets a generated one with all YAML files below it. Then variables are
    /// substituted.
    pub fn flux(&self, object: &Object, variables: &Variables) -> Build {
        self.before_variables(object).with(object, variables)
    }

    /// The first step of [`flux`](Self::flux), which depends on no other Kustomization.
    pub(crate) fn before_variables(&self, object: &Object) -> Unsubstituted {
        Unsubstituted(kustomize(self, object))
    }
}

/// The build of a Flux Kustomization before its variables are substituted, or the finding for its path.
pub(crate) struct Unsubstituted(Result<Build, Box<Finding>>);

impl Unsubstituted {
    /// Completes the build of this Kustomization with `postBuild` and `commonMetadata`.
    pub(crate) fn with(self, object: &Object, variables: &Variables) -> Build {
        let mut build = match self.0 {
            Ok(build) => build,
            Err(finding) => {
                return Build {
                    findings: vec![*finding],
                    ..Build::default()
                };
            }
        };
        // Flux skips a kustomization that has another file name and was taken for an object.
        build
            .objects
            .retain(|it| !it.is("kustomize.config.k8s.io", "Kustomization"));
        let Some(spec) = object.node.get("spec") else {
            return build;
        };
        if let Some(post_build) = spec.field("postBuild") {
            let (undefined, findings) = variables.put_into(&mut build.objects);
            build.undefined = undefined;
            build.findings.extend(findings);
            let unread = unread_variables(&build.objects, object, post_build.key_at);
            build.findings.extend(unread);
        }
        for object in &mut build.objects {
            for field in ["labels", "annotations"] {
                let pairs = spec.path(&["commonMetadata", field]);
                for Field { key, node, .. } in pairs.map_or(&[][..], Node::fields) {
                    object.node.set(&["metadata", field, key], node.clone());
                }
            }
        }
        build
    }
}

/// The `path` of a Kustomization without the leading `/`, `.` and `..`: Flux never leaves the root of a source.
pub(crate) fn inside_source(mut path: &str) -> &str {
    loop {
        let (first, rest) = path.split_once('/').unwrap_or((path, ""));
        if path.is_empty() || !["", ".", ".."].contains(&first) {
            return path;
        }
        path = rest;
    }
}

fn kustomize(builds: &Builds<'_>, object: &Object) -> Result<Build, Box<Finding>> {
    let Some(spec) = object.node.get("spec") else {
        return Ok(Build::default());
    };
    let written = spec.get("path").filter(|path| path.text().is_some());
    let at = written.map_or(spec.at, |path| path.at);
    let path = written.and_then(Node::text).unwrap_or(".");
    let folder = join(".", inside_source(path));
    let repository = builds.repository;
    let built = folder.as_ref().and_then(|folder| {
        let root = changed(builds, object, folder, at)?;
        let mut build = if kustomization_of(repository, folder).as_ref() == Some(&root) {
            builds.folder(folder)?
        } else {
            builds.folder_as(&root, folder)
        };
        build
            .findings
            .extend(links::needed(repository, &root, folder, &build.files));
        checkout::prove(object, &mut build.findings);
        Some(build)
    });
    built.ok_or_else(|| {
        let link = folder.and_then(|folder| links::left_out(repository, &folder, at));
        let finding = link.unwrap_or_else(|| {
            if path.contains("${") {
                return Finding::new(
                    &BLD002,
                    at,
                    "the path has a variable whose value is not in this repository",
                )
                .consequence("its objects are not checked or compared")
                .fix("define the variable in a file, or list the directories that the path can name under `clusters` in .nico.yaml");
            }
            Finding::new(
                &FLX014,
                at,
                format!("there is nothing in {path} that could be applied"),
            )
        });
        Box::new(finding.about(object))
    })
}

/// Lists of a Flux Kustomization that are appended to those of the kustomization.
const LISTS: [&str; 3] = ["patches", "images", "components"];

/// String fields of a Flux Kustomization, and the fields of the kustomization that they set.
const TEXTS: [(&str, &str); 3] = [
    ("targetNamespace", "namespace"),
    ("namePrefix", "namePrefix"),
    ("nameSuffix", "nameSuffix"),
];

/// The kustomization of a folder, with the changes of the Flux Kustomization.
fn changed(builds: &Builds<'_>, object: &Object, folder: &str, at: Location) -> Option<Node> {
    let mut root = kustomization(builds, object, folder, at)?;
    let mut spec = object.node.get("spec")?.clone();
    if spec.is_set("ignoreMissingComponents")
        && let Some(Value::Sequence(components)) =
            spec.get_mut("components").map(|list| &mut list.value)
    {
        let is_there =
            |path| join(folder, path).is_some_and(|path| builds.repository.exists(&path));
        let existing = components
            .iter()
            .filter(|entry| entry.text().is_some_and(is_there));
        *components = existing.cloned().collect::<Vec<_>>().into();
    }
    // Flux builds what kustomize refuses as empty (fluxcd/pkg#718, #757).
    if matches!(root.value, Value::Mapping(_)) && kustomization::is_empty(&root) {
        let value = Value::Sequence(Shared::default());
        root.set(&["resources"], Node { at, value });
    }
    for field in LISTS {
        extend(&mut root, field, spec.get(field));
    }
    for (field, written_into) in TEXTS {
        if let Some(text) = spec.get(field) {
            root.set(&[written_into], text.clone());
        }
    }
    Some(root)
}

/// The kustomization of a folder, or the one that Flux generates.
fn kustomization(builds: &Builds<'_>, object: &Object, folder: &str, at: Location) -> Option<Node> {
    let repository = builds.repository;
    if let Some(own) = kustomization_of(repository, folder) {
        return Some(own);
    }
    if let Some(file) = kustomization_file(repository, folder) {
        let value = Value::Mapping(Shared::default());
        return Some(Node {
            at: Location::start_of(file),
            value,
        });
    }
    let paths = everything_below(builds, object, folder);
    let items = paths
        .into_iter()
        .map(|path| text_at(path, at))
        .collect::<Vec<_>>();
    let is_folder =
        || repository.link_on(folder).is_none() && !repository.files_below(folder).is_empty();
    if items.is_empty() && !is_folder() {
        return None;
    }
    let mut root = Node {
        at,
        value: Value::Mapping(Shared::default()),
    };
    let value = Value::Sequence(items.into());
    root.set(&["resources"], Node { at, value });
    Some(root)
}

/// Resources of a generated kustomization: non-empty files, and folders with a kustomization of their own, relative
/// to `folder`.
fn everything_below(builds: &Builds<'_>, object: &Object, folder: &str) -> Vec<String> {
    let repository = builds.repository;
    let prefix = if folder == "." {
        String::new()
    } else {
        format!("{folder}/")
    };
    let below = || {
        let files = repository.sources.below(&prefix);
        files.map(|(path, file)| (&path[prefix.len()..], file))
    };
    let own: BTreeSet<&str> = below()
        .filter_map(|(path, _)| {
            let (folder, name) = path.rsplit_once('/')?;
            KUSTOMIZATION_FILES.contains(&name).then_some(folder)
        })
        .collect();
    // In nested folders with kustomizations, the outer one decides.
    let is_inside = |path: &str| {
        let slashes = path.match_indices('/');
        { slashes }.any(|(slash, _)| own.contains(&path[..slash]))
    };
    let folders = own.iter().copied().filter(|path| !is_inside(path));
    let is_left_out = |path: &str| {
        let path = format!("{prefix}{path}");
        let folder = path.rsplit_once('/').map_or(".", |(folder, _)| folder);
        builds.ignored.of(repository, folder, object).has(&path)
    };
    let is_applied = |path: &str| !is_inside(path) && !is_left_out(path);
    let files = below()
        .filter(|(path, file)| is_applied(path) && says_something(repository, *file))
        .map(|(path, _)| path);
    folders.chain(files).map(str::to_owned).collect()
}

fn says_something(repository: &Repository, file: FileId) -> bool {
    !repository.documents_of(file).is_empty() || repository.is_broken(file)
}

fn extend(root: &mut Node, field: &str, more: Option<&Node>) {
    let Some(more) = more.filter(|more| !more.items().is_empty()) else {
        return;
    };
    let mut items = root
        .get(field)
        .map_or(Vec::new(), |known| known.items().to_vec());
    items.extend(more.items().iter().cloned());
    let value = Value::Sequence(items.into());
    root.set(&[field], Node { at: more.at, value });
}

/// Reports Kustomizations and namespaces whose names contain variables with unknown values: references to these
/// names cannot be resolved.
fn unread_variables(objects: &[Object], parent: &Object, at: Location) -> Option<Finding> {
    let is_unread = |object: &Object| {
        let is_referred_to = matches!(object.kind(), "Kustomization" | "Namespace");
        object.namespace().contains("${") || is_referred_to && object.name().contains("${")
    };
    let message = "names of Kustomizations or namespaces are made of variables whose values are not in this repository";
    let has_variables = objects.iter().any(is_unread);
    has_variables.then(|| Finding::new(&BLD002, at, message).about(parent))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::load::RawFile;

    /// Builds `object` as part of a Kustomization with variables.
    fn built(object: &str) -> Build {
        let flux = "apiVersion: kustomize.toolkit.fluxcd.io/v1\nkind: Kustomization\nmetadata: {name: a}\nspec:\n  path: app\n  postBuild:\n    substitute: {X: x}\n    substituteFrom: [{kind: Secret, name: elsewhere}]\n";
        let files = [("ks.yaml", flux), ("app/object.yaml", object)];
        let repository = Repository::from_files(files.map(|(path, text)| RawFile {
            path: path.to_owned(),
            content: Ok(text.as_bytes().to_vec()),
        }));
        let flux = repository.documents_of(repository.sources.find("ks.yaml").unwrap());
        let flux = Object::new(flux[0].root.clone()).unwrap();
        let variables = Variables::of(&flux, &|_, _| None);
        build_flux(&repository, &flux, &variables)
    }

    #[test]
    fn variables_are_put_in_after_the_build() {
        let built = built("apiVersion: v1\nkind: Namespace\nmetadata: {name: 'n-${X}'}");
        assert_eq!(built.objects[0].name(), "n-x");
        assert!(built.findings.is_empty(), "{:?}", built.findings);
    }

    #[test]
    fn a_variable_is_reported_where_others_refer_to_the_name() {
        for (object, expected) in [
            (
                "apiVersion: v1\nkind: Namespace\nmetadata: {name: '${Y}'}",
                &["BLD002"][..],
            ),
            (
                "apiVersion: v1\nkind: ConfigMap\nmetadata: {name: a, namespace: '${Y}'}",
                &["BLD002"],
            ),
            (
                "apiVersion: v1\nkind: ConfigMap\nmetadata: {name: '${Y}'}",
                &[],
            ),
        ] {
            let built = built(object);
            assert_eq!(built.objects.len(), 1);
            let broken: Vec<_> = built
                .findings
                .iter()
                .map(|finding| finding.rule.id)
                .collect();
            assert_eq!(broken, expected, "{object}");
        }
    }
}
