//! Enforces module layers within crates: outside tests, a module imports only from lower layers.

use std::fs;
use std::path::Path;

use crate::imports::{crates, imports, source_files};

/// Modules of a crate root, lowest layer first.
type Layers = [&'static [&'static str]];

const GITOPS: &Layers = &[
    &[
        "api_groups",
        "catalogue",
        "duration",
        "git",
        "markdown",
        "parallel",
        "pattern",
        "source",
        "words",
    ],
    &["certainty", "yaml"],
    &["finding"],
    &["load", "secrecy"],
    &["kustomize"],
    &["disk", "graph"],
    &["settings"],
    &["schema"],
    &["rules"],
    &["config", "render"],
    &["baseline", "diff", "presets"],
    &["report"],
    &["check", "fuzzing"],
];

const APISERVER: &Layers = &[
    &["clock", "identity", "json_path", "types"],
    &["status"],
    &["registry"],
    &["objects", "request"],
    &["access", "codec", "forms", "managed_fields"],
    &["feeds", "table"],
    &["response"],
    &["discovery", "metrics", "openapi"],
    &["state"],
    &["verbs"],
    &["bootstrap", "controllers", "router"],
    &["faults", "workloads"],
    &["transport"],
    &["server"],
    &["fuzzing"],
];

#[test]
fn modules_import_only_from_lower_layers() {
    let mut wrong = Vec::new();
    for (name, layers) in [("apiserver", APISERVER), ("gitops", GITOPS)] {
        let root = crates()[name].join("src");
        let files = source_files(&root);
        assert!(!files.is_empty(), "there are no files in {root:?}");
        for file in files {
            let text = fs::read_to_string(&file).expect("the file is readable");
            let path = file.strip_prefix(&root).expect("it is below the root");
            wrong.extend(upward_imports(layers, path, &text));
        }
    }
    assert!(wrong.is_empty(), "{}", wrong.join("\n"));
}

#[test]
fn the_directories_of_the_planner_import_one_way() {
    const PLANNER: &Layers = &[
        &["known"],
        &["desired"],
        &["permitted"],
        &["steps"],
        &["queries"],
        &["reported"],
        &["exports"],
    ];
    let root = crates()["cluster-plan"].join("src/plan");
    let mut wrong = Vec::new();
    for file in source_files(&root) {
        let text = fs::read_to_string(&file).expect("the file is readable");
        // The planner is treated as a crate of its own.
        let text = text
            .replace("crate::", "outside::")
            .replace("outside::plan::", "crate::");
        let path = file.strip_prefix(&root).expect("it is below the root");
        wrong.extend(upward_imports(PLANNER, path, &text));
    }
    assert!(wrong.is_empty(), "{}", wrong.join("\n"));
}

#[test]
fn an_import_from_a_higher_layer_is_detected_in_any_syntax() {
    for (path, text, expected) in [
        ("load/mod.rs", "use crate::rules::Rule;", Some("rules")),
        ("load/mod.rs", "use super::rules::Rule;", Some("rules")),
        ("load/scalar.rs", "use super::super::rules;", Some("rules")),
        (
            "load/scalar.rs",
            "fn a() { crate::rules::all() }",
            Some("rules"),
        ),
        (
            "load/mod.rs",
            "use crate::{\n    yaml::{self, Node},\n    rules,\n};",
            Some("rules"),
        ),
        ("graph/mod.rs", "use crate::disk;", Some("disk")),
        ("load/mod.rs", "use crate::Repository;", Some("Repository")),
        ("load/scalar.rs", "use super::document;", None),
        ("load/scalar.rs", "use crate::yaml::Node;", None),
        ("load/mod.rs", "// See crate::rules.", None),
        (
            "load/mod.rs",
            "#[cfg(test)]\nmod tests {\n    use crate::rules;\n}",
            None,
        ),
    ] {
        let found = upward_imports(GITOPS, Path::new(path), text);
        assert_eq!(
            found.len(),
            usize::from(expected.is_some()),
            "{text}: {found:?}"
        );
        let names_it = |module| found[0].contains(&format!("`{module}`"));
        assert!(expected.is_none_or(names_it), "{text}: {found:?}");
    }
}

/// Returns a message for each module that a file imports from although that module is in the same
/// layer or a higher one. `path` is relative to `src`.
fn upward_imports(layers: &Layers, path: &Path, text: &str) -> Vec<String> {
    let (own, imported) = imports(path, text);
    assert!(layer(layers, &own) < layers.len(), "`{own}` has no layer");
    let upward = imported
        .iter()
        .filter(|module| layer(layers, module) >= layer(layers, &own));
    upward
        .map(|module| format!("{} imports from `{module}`", path.display()))
        .collect()
}

/// Returns the index of a module's layer. Names that are re-exported at the crate root rank above
/// all layers.
fn layer(layers: &Layers, module: &str) -> usize {
    let layer = layers.iter().position(|layer| layer.contains(&module));
    layer.unwrap_or(layers.len())
}
