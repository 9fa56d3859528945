//! Variables of talhelper, from `talenv.yaml` and `talenv.sops.yaml`.

use std::sync::LazyLock;

use regex::{Captures, Regex};

use crate::kustomize;
use crate::load::Repository;
use crate::pattern::regex;
use crate::source::Location;
use crate::yaml::{Node, Value};

const FILES: [&str; 4] = [
    "talenv.yaml",
    "talenv.sops.yaml",
    "talenv.yml",
    "talenv.sops.yml",
];

/// Longer values are no names, addresses or paths, and are not put in.
const MAX_VALUE_BYTES: usize = 256;

/// `${NAME}`, or an escaped `$`.
static VARIABLE: LazyLock<Regex> = LazyLock::new(|| regex(r"\$\$|\$\{([A-Za-z0-9_]+)\}"));

/// A configuration with the known values put in, and its undefined variables. Encrypted ones stay as they are.
pub(super) fn substituted(
    repository: &Repository,
    folder: &str,
    root: &Node,
) -> (Node, Vec<(Location, String)>) {
    let files = FILES
        .iter()
        .filter_map(|name| repository.sources.find(&kustomize::join(folder, name)?));
    let documents = files.flat_map(|file| repository.documents_of(file));
    let environments: Vec<&Node> = documents.map(|document| &document.root).collect();
    let (mut root, mut undefined) = (root.clone(), Vec::new());
    visit(&mut root, &environments, &mut undefined);
    // Without such a file, the variables come from elsewhere.
    undefined.retain(|_| !environments.is_empty());
    (root, undefined)
}

fn visit(node: &mut Node, environments: &[&Node], undefined: &mut Vec<(Location, String)>) {
    node.for_each_child(&mut |child| visit(child, environments, undefined));
    let Some(text) = node.text() else {
        return;
    };
    let text = VARIABLE.replace_all(text, |found: &Captures<'_>| {
        let value = found.get(1).and_then(|name| {
            let value = environments
                .iter()
                .rev()
                .find_map(|all| all.get(name.as_str()));
            if value.is_none() {
                undefined.push((node.at, name.as_str().to_owned()));
            }
            value.filter(|value| !value.is_unknown())?.scalar_text()
        });
        value
            .filter(|value| value.len() <= MAX_VALUE_BYTES)
            .unwrap_or(&found[0])
            .to_owned()
    });
    node.value = Value::Text(text.into());
}
