//! kustomize builds, compatible with `kustomize build`, without running it.
//!
//! [`build`] is the entry point. It accumulates resources, generators, components and transformers in kustomize's
//! order; name hashes and name references are resolved at the end, once for the whole build. Unsupported fields get
//! a finding ([`BLD002`](crate::catalogue::BLD002)) and are never ignored silently. Nodes keep their source
//! location, also those from patches.

mod accumulate;
mod builtin_transformers;
mod checkout;
mod configurations;
mod envsubst;
mod field_paths;
mod finish;
mod flux;
mod generate;
mod glob;
mod go_json;
mod hash;
mod identity;
mod images;
mod json_patch;
mod known_kinds;
mod kustomization;
mod labels;
mod limits;
mod linked_labels;
mod links;
mod name_affixes;
mod name_pattern;
mod namespace;
mod object;
mod order;
mod patches;
mod pointer;
mod reference_fields;
mod referenced_files;
mod references;
mod remote;
mod replacements;
mod resource_set;
mod source_ignore;
mod strategic;
mod substitute;
mod transform;
mod vars;
mod yaml_1_1;

use std::collections::BTreeSet;

use crate::finding::Finding;
use crate::load::Repository;
use crate::source::FileId;
use crate::yaml::Node;

pub use accumulate::{Builds, build, join};
pub(crate) use checkout::{depends_on_working_tree, unless_ignored};
pub use flux::build_flux;
pub(crate) use flux::{Unsubstituted, inside_source};
pub(crate) use generate::sources as generator_sources;
pub(crate) use namespace::{is_built_in, is_namespaced};
pub(crate) use object::text_at;
pub use object::{Id, Object};
pub(crate) use referenced_files::{named_in, patch_files, unread_files};
pub(crate) use resource_set::expand as expand_resource_sets;
pub(crate) use substitute::is_switched_off;
pub use substitute::{Undefined, Variables};

/// The result of a build.
#[derive(Debug, Default)]
pub struct Build {
    /// The objects, in kustomize's order.
    pub objects: Vec<Object>,
    /// Findings in the kustomizations of this build.
    pub findings: Vec<Finding>,
    /// The YAML files of this build. Their findings are also those of the build.
    pub files: BTreeSet<FileId>,
    /// Undefined variables.
    pub undefined: Vec<Undefined>,
}

/// Converts objects to YAML documents.
pub fn yaml(objects: &[Object]) -> String {
    let documents = objects.iter().map(|object| {
        let json = object.node.to_json();
        let text = serde_saphyr::to_string(&json).expect("JSON becomes YAML");
        format!("---\n{}\n", text.strip_suffix('\n').unwrap_or(&text))
    });
    documents.collect()
}

/// True for `kind: Component`. A component changes nothing on its own, and is checked with its users.
pub fn is_component(repository: &Repository, folder: &str) -> bool {
    kustomization_of(repository, folder).is_some_and(|root| kustomization::is_component(&root))
}

/// The kustomization of a folder, as kustomize reads it.
pub(crate) fn kustomization_of(repository: &Repository, folder: &str) -> Option<Node> {
    let file = kustomization_file(repository, folder)?;
    Some(kustomization::read(
        &repository.documents_of(file).first()?.root,
    ))
}

/// The folder of a file, and its name. `.` is the root.
pub(crate) fn split_path(path: &str) -> (&str, &str) {
    path.rsplit_once('/').unwrap_or((".", path))
}

/// The kustomization file of a folder.
pub fn kustomization_file(repository: &Repository, folder: &str) -> Option<FileId> {
    kustomization_files(repository, folder).next()
}

/// The kustomization files of a folder. kustomize accepts only one.
fn kustomization_files(repository: &Repository, folder: &str) -> impl Iterator<Item = FileId> {
    let paths = KUSTOMIZATION_FILES
        .iter()
        .filter_map(move |name| accumulate::join(folder, name));
    paths.filter_map(|path| repository.sources.find(&path))
}

/// File names of kustomizations, in kustomize's order.
pub(crate) const KUSTOMIZATION_FILES: [&str; 3] =
    ["kustomization.yaml", "kustomization.yml", "Kustomization"];

/// The folders with a kustomization, in the order of their paths. `.` is the root.
pub fn folders(repository: &Repository) -> Vec<String> {
    let files = repository.sources.iter();
    let mut folders: Vec<String> = files
        .filter_map(|(_, file)| {
            let (folder, name) = split_path(&file.path);
            KUSTOMIZATION_FILES
                .contains(&name)
                .then(|| folder.to_owned())
        })
        .collect();
    folders.dedup();
    folders
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::load::RawFile;

    fn repository(files: &[(&str, &str)]) -> Repository {
        Repository::from_files(files.iter().map(|(path, text)| RawFile {
            path: (*path).to_owned(),
            content: Ok(text.as_bytes().to_vec()),
        }))
    }

    /// `RULE file:line message`, one for each finding.
    fn messages(repository: &Repository, findings: &[Finding]) -> Vec<String> {
        let line = |finding: &Finding| {
            let line = repository.sources.position(finding.location).line;
            let path = &repository.sources.get(finding.location.file).path;
            format!("{} {path}:{line} {}", finding.rule.id, finding.message)
        };
        findings.iter().map(line).collect()
    }

    const CONFIG_MAP: &str =
        "apiVersion: v1\nkind: ConfigMap\nmetadata:\n  name: a\ndata:\n  k: v\n";

    #[test]
    fn a_patched_field_stands_where_the_patch_stands() {
        let repository = repository(&[
            (
                "kustomization.yaml",
                "namespace: media\nresources: [a.yaml]\npatches:\n  - path: patch.yaml\n",
            ),
            ("a.yaml", CONFIG_MAP),
            (
                "patch.yaml",
                "apiVersion: v1\nkind: ConfigMap\nmetadata:\n  name: a\ndata:\n  more: x\n",
            ),
        ]);
        let built = build(&repository, ".").unwrap();
        assert!(built.findings.is_empty(), "{:?}", built.findings);
        let place = |path: &[&str]| {
            let location = built.objects[0].node.path(path).unwrap().at;
            let file = &repository.sources.get(location.file).path;
            format!("{file}:{}", repository.sources.position(location).line)
        };
        assert_eq!(place(&["data", "k"]), "a.yaml:6");
        assert_eq!(place(&["data", "more"]), "patch.yaml:6");
        assert_eq!(place(&["metadata", "namespace"]), "kustomization.yaml:1");
    }

    #[test]
    fn a_mistake_is_found_where_it_is_and_once() {
        for (kustomization, expected) in [
            (
                "resources: [a.yaml, ../../etc/passwd]",
                "FLX021 app/kustomization.yaml:1 ../../etc/passwd leads out of the repository",
            ),
            (
                "resources:\n- a.yaml\n- https://x.example/main/install.yaml",
                "FLX022 app/kustomization.yaml:3 https://x.example/main/install.yaml is fetched",
            ),
            (
                "resources: [a.yaml]\nhelmCharts: []",
                "BLD002 app/kustomization.yaml:2 `helmCharts`",
            ),
            (
                "resources: [a.yaml]\nressources: []",
                "BLD001 app/kustomization.yaml:2 a kustomization has no field `ressources`",
            ),
            (
                "resources: a.yaml",
                "BLD001 app/kustomization.yaml:1 `resources` is a list, and this is none",
            ),
            (
                "resources: [a.yaml, .]",
                "BLD001 app/kustomization.yaml:1 the kustomization in app takes in itself",
            ),
            (
                "resources: [a.yaml, ./a.yaml]",
                "BLD001 app/kustomization.yaml:1 ConfigMap a is taken in twice",
            ),
            (
                "resources: [a.yaml]\npatches:\n- patch: '- {op: add, path: /data/x}'\n  target: {kind: ConfigMap}",
                "BLD001 app/kustomization.yaml:3 the operation add /data/x has no value",
            ),
            (
                "resources: [a.yaml]\nreplacements:\n- source: {kind: Secret}\n  targets: [{select: {kind: ConfigMap}}]",
                "BLD001 app/kustomization.yaml:3 no object of this build is the source",
            ),
            (
                "resources: [a.yaml]\nconfigMapGenerator:\n- name: b\n  behavior: merge",
                "BLD001 app/kustomization.yaml:3 there is no ConfigMap b",
            ),
        ] {
            let repository = repository(&[
                ("app/a.yaml", CONFIG_MAP),
                ("app/kustomization.yaml", kustomization),
                ("user/kustomization.yaml", "resources: [../app]\n"),
            ]);
            assert!(repository.findings.is_empty());
            let clusters = crate::graph::Clusters::of(&repository);
            let mut found = messages(&repository, &clusters.findings);
            // Once for the folder, once for its user.
            assert_eq!(found.len(), 2, "{kustomization}: {found:?}");
            found.dedup();
            assert_eq!(found.len(), 1, "{kustomization}: {found:?}");
            assert!(found[0].starts_with(expected), "{kustomization}: {found:?}");
        }
    }

    #[test]
    fn bases_that_multiply_end_at_a_limit() {
        let mut files = vec![(
            "0/kustomization.yaml".to_owned(),
            "namePrefix: x-\n".to_owned(),
        )];
        for level in 1..40 {
            let below = level - 1;
            let text = format!("resources: [../{below}, ../{below}]\n");
            files.push((format!("{level}/kustomization.yaml"), text));
        }
        let files: Vec<_> = files
            .iter()
            .map(|(path, text)| (&**path, &**text))
            .collect();
        let repository = repository(&files);
        let found = messages(&repository, &build(&repository, "39").unwrap().findings);
        assert_eq!(found.len(), 1, "{found:?}");
        assert!(found[0].starts_with("LOD002"), "{found:?}");
    }
}
