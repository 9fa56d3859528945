//! Checks that some names are used only where they belong.

use std::fs;
use std::path::Path;

use crate::imports::{crates, source_files};

/// The constants in `labels` that name the annotations of a change.
const RECORD: [&str; 12] = [
    "ACTIVATION_TIMEOUT",
    "CHANGING_SINCE",
    "CORDONED",
    "DRAINING_FOR",
    "DRAINING_SINCE",
    "FAILED_ROLLOUT",
    "HEALTH_CHECK",
    "NONDISRUPTIVE_GENERATION",
    "PERMIT_EXPIRES",
    "PREVIOUS_SPEC",
    "SUPERSEDED_UPDATE",
    "UPDATE_SECONDS",
];

/// The text of a file without its tests; empty if there is no such file.
fn code(file: &Path) -> String {
    let text = fs::read_to_string(file).unwrap_or_default();
    text.split("#[cfg(test)]\nmod tests {")
        .next()
        .unwrap_or_default()
        .to_owned()
}

#[test]
fn only_one_module_names_the_annotations_of_a_change() {
    let module = crates()["api"].join("src/node_change");
    let labels = module.with_file_name("labels.rs");
    let definitions = code(&labels);
    let constants = definitions.lines().filter_map(|it| {
        it.strip_prefix("pub const ")?
            .strip_suffix("\";")?
            .split_once(": &str = \"")
    });
    let constants = Vec::from_iter(constants.filter(|(name, _)| RECORD.contains(name)));
    assert_eq!(constants.len(), RECORD.len());
    let files = crates()
        .into_values()
        .flat_map(|it| source_files(&it.join("src")));
    // These two list all annotations.
    let lists = [labels.clone(), module.with_file_name("stored.rs")];
    for file in files.filter(|it| !it.starts_with(&module) && !lists.contains(it)) {
        let text = code(&file);
        let words = Vec::from_iter(text.split(|it: char| !it.is_alphanumeric() && it != '_'));
        for (name, key) in &constants {
            let is_imported = words.contains(name) && !text.contains(&format!("const {name}:"));
            assert!(
                !is_imported && !text.contains(key),
                "{file:?} names {key}; use NodeChange"
            );
        }
    }
}

/// `./scripts/demo` builds without most features, and CI only with all of them. This catches the usual mistake, and
/// `scripts/check-features` the others.
#[test]
fn a_module_that_uses_an_optional_crate_has_a_feature_gate() {
    let package = &crates()["cli"];
    let (root, manifest) = (package.join("src"), code(&package.join("Cargo.toml")));
    let optional = manifest.lines().filter(|it| it.contains("optional = true"));
    let optional = Vec::from_iter(
        optional.filter_map(|it| Some(it.split_once(' ')?.0.replace('-', "_") + "::")),
    );
    assert!(optional.contains(&"nico_server::".to_owned()));
    let is_gated = |module: &Path| {
        let (Some(parent), Some(name)) = (module.parent(), module.file_stem()) else {
            return false;
        };
        let text = [
            parent.join("lib.rs"),
            parent.join("mod.rs"),
            parent.with_extension("rs"),
        ]
        .map(|it| code(&it))
        .concat();
        let declaration = format!("mod {};", name.display());
        text.lines()
            .zip(text.lines().skip(1))
            .any(|(above, line)| line.ends_with(&declaration) && above.starts_with("#[cfg("))
    };
    for file in source_files(&root)
        .iter()
        .filter(|it| !it.starts_with(root.join("bin")))
    {
        let text = code(file);
        if let Some(used) = optional.iter().find(|it| text.contains(*it)) {
            assert!(
                text.contains("feature = ") || file.ancestors().any(is_gated),
                "{file:?} uses {used}"
            );
        }
    }
}
