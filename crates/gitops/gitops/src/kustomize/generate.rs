//! `configMapGenerator` and `secretGenerator`.

use std::str;

use base64::Engine;
use base64::prelude::BASE64_STANDARD;

use crate::source::Location;
use crate::yaml::{Field, Node, Shared, Value};

use super::accumulate::entries;
use super::object::{Object, text_at};

/// The `behavior` of a generator towards an existing object.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Behavior {
    Create,
    Merge,
    Replace,
}

/// A generated object and its `behavior`.
#[derive(Debug)]
pub(super) struct Generated {
    pub(super) object: Object,
    pub(super) behavior: Behavior,
}

/// The meaning of a file to a generator.
#[derive(Clone, Copy, Debug)]
pub(super) enum Usage {
    /// Each line is a key and its value.
    Variables,
    /// The whole file is one value.
    Value,
}

/// Returns the content of a file.
type Read<'a> = dyn FnMut(&str, Usage) -> Result<Vec<u8>, String> + 'a;

/// Generates the object of an entry of `configMapGenerator` or `secretGenerator`. The error describes an invalid
/// entry.
pub(super) fn generate(
    kind: &str,
    entry: &Node,
    common: Option<&Node>,
    read: &mut Read<'_>,
) -> Result<Generated, String> {
    let name = entry.text_of("name").filter(|name| !name.is_empty());
    let name = name.ok_or("a generator has no name")?;
    let mut object = Object::new(skeleton(kind, name, entry)).ok_or("a generator has no name")?;
    if kind == "Secret" {
        object.node.set(&["data"], empty_mapping(entry.at));
    }
    for (key, content) in content(entry, read)? {
        put(&mut object.node, kind, &key, &content, entry);
    }
    if kind == "Secret" {
        let secret_type = entry.text_of("type").unwrap_or("Opaque");
        object.node.set(&["type"], text_at(secret_type, entry.at));
    }
    let own = entry.get("options");
    for field in ["labels", "annotations"] {
        for options in [common, own].into_iter().flatten() {
            for Field { key, node, .. } in options.get(field).map_or(&[][..], Node::fields) {
                object.node.set(&["metadata", field, key], node.clone());
            }
        }
    }
    // An entry cannot reset an option that `generatorOptions` sets to true.
    let is_true = |key: &str| {
        let mut options = [common, own].into_iter().flatten();
        options.any(|options| {
            options
                .get(key)
                .is_some_and(|node| node.value == Value::Bool(true))
        })
    };
    if is_true("immutable") {
        let value = Value::Bool(true);
        object.node.set(
            &["immutable"],
            Node {
                at: entry.at,
                value,
            },
        );
    }
    object.is_generated = true;
    object.wants_hash = !is_true("disableNameSuffixHash");
    let behavior = match entry.text_of("behavior").unwrap_or_default() {
        "merge" => Behavior::Merge,
        "replace" => Behavior::Replace,
        // kustomize treats an unknown behavior as `create`.
        _ => Behavior::Create,
    };
    Ok(Generated { object, behavior })
}

fn skeleton(kind: &str, name: &str, entry: &Node) -> Node {
    let at = entry.at;
    let mut node = empty_mapping(at);
    node.set(&["apiVersion"], text_at("v1", at));
    node.set(&["kind"], text_at(kind, at));
    let name_at = entry.get("name").map_or(at, |name| name.at);
    node.set(&["metadata", "name"], text_at(name, name_at));
    if let Some(namespace) = entry.get("namespace") {
        node.set(&["metadata", "namespace"], namespace.clone());
    }
    node
}

fn empty_mapping(at: Location) -> Node {
    let value = Value::Mapping(Shared::default());
    Node { at, value }
}

type Content = Vec<(String, Vec<u8>)>;

/// The files that the generators of a kustomization read, each with the location of its path.
pub(crate) fn sources(kustomization: &Node) -> impl Iterator<Item = (&str, Location)> {
    let generators = ["configMapGenerator", "secretGenerator"].into_iter();
    let generators = generators.flat_map(|field| entries(kustomization, field));
    generators.flat_map(|entry| {
        let files = entries(entry, "files").filter_map(|item| {
            let file = item.text()?;
            Some((file.split_once('=').map_or(file, |(_, path)| path), item.at))
        });
        let environments = entries(entry, "envs").chain(entry.get("env"));
        files.chain(environments.filter_map(|item| Some((item.text()?, item.at))))
    })
}

fn content(entry: &Node, read: &mut Read<'_>) -> Result<Content, String> {
    let texts = |key: &str| {
        let items = entry.get(key).map_or(&[][..], Node::items).iter();
        items
            .filter_map(|item| item.scalar_text().map(str::to_owned))
            .collect::<Vec<_>>()
    };
    let mut content = Vec::new();
    let mut environments = texts("envs");
    environments.extend(entry.text_of("env").map(str::to_owned));
    for path in environments {
        let bytes = read(&path, Usage::Variables)?;
        let (text, false) = encoding_rs::UTF_8.decode_with_bom_removal(&bytes) else {
            return Err(format!("{path} is not UTF-8"));
        };
        for line in text.split('\n') {
            let line = line.strip_suffix('\r').unwrap_or(line).trim_start();
            if line.is_empty() || line.starts_with('#') {
                continue;
            }
            // Older versions of kustomize read a missing value from the environment.
            let (key, value) = line.split_once('=').unwrap_or((line, ""));
            content.push((key.to_owned(), value.as_bytes().to_vec()));
        }
    }
    for literal in texts("literals") {
        let pair = literal.split_once('=').filter(|(key, _)| !key.is_empty());
        let (key, value) =
            pair.ok_or_else(|| format!("the literal {literal:?} is no key=value"))?;
        content.push((key.to_owned(), unquoted(value).as_bytes().to_vec()));
    }
    for file in texts("files") {
        let (key, path) = match file.split_once('=') {
            Some((key, path)) if key.is_empty() || path.is_empty() || path.contains('=') => {
                return Err(format!("the file {file:?} is neither a path nor key=path"));
            }
            Some((key, path)) => (key, path),
            None => (file.rsplit('/').next().unwrap_or(&file), &*file),
        };
        content.push((key.to_owned(), read(path, Usage::Value)?));
    }
    let mut keys: Vec<&str> = content.iter().map(|(key, _)| key.as_str()).collect();
    keys.sort_unstable();
    match keys.windows(2).find(|pair| pair[0] == pair[1]) {
        Some(pair) => Err(format!("the key {:?} is given twice", pair[0])),
        None => Ok(content),
    }
}

fn unquoted(value: &str) -> &str {
    for quote in ['"', '\''] {
        if let Some(inner) = value
            .strip_prefix(quote)
            .and_then(|rest| rest.strip_suffix(quote))
        {
            return inner;
        }
    }
    value
}

fn put(node: &mut Node, kind: &str, key: &str, content: &[u8], entry: &Node) {
    let text = str::from_utf8(content).ok();
    let (field, value) = match (kind, text) {
        ("ConfigMap", Some(text)) => ("data", text.to_owned()),
        ("ConfigMap", None) => ("binaryData", encoded(content)),
        _ => ("data", encoded(content)),
    };
    node.set(&[field, key], text_at(value, entry.at));
}

/// Base64 as kustomize writes it: long values in lines of 70 characters. The line breaks count for the hash.
fn encoded(content: &[u8]) -> String {
    const LINE: usize = 70;
    let text = BASE64_STANDARD.encode(content);
    if text.len() < LINE {
        return text;
    }
    let lines = text.as_bytes().chunks(LINE);
    let lines = lines.map(|line| str::from_utf8(line).expect("base64 is ASCII"));
    lines.flat_map(|line| [line, "\n"]).collect()
}

/// Replaces or merges an existing object with a generated one. The existing object gives its name, and the labels
/// and annotations that the generated one does not have; with `merge`, also its data.
pub(super) fn merge_into(known: &mut Object, generated: Object, behavior: Behavior) {
    let mut node = generated.node;
    let mut fill = |path: &[&str]| {
        let mut merged = empty_mapping(node.at);
        for side in [&known.node, &node] {
            for Field { key, node, .. } in side.path(path).map_or(&[][..], Node::fields) {
                let text = node.scalar_text().unwrap_or_default();
                merged.set(&[&**key], text_at(text, node.at));
            }
        }
        if merged.fields().is_empty() {
            node.remove_at(path);
        } else {
            node.set(path, merged);
        }
    };
    fill(&["metadata", "labels"]);
    fill(&["metadata", "annotations"]);
    if behavior == Behavior::Merge {
        fill(&["data"]);
        fill(&["binaryData"]);
    }
    for path in [["metadata", "name"], ["metadata", "namespace"]] {
        match known.node.path(&path) {
            Some(kept) => node.set(&path, kept.clone()),
            None => drop(node.remove_at(&path)),
        }
    }
    known.node = node;
    known.linked_values = Shared::default();
    // An object that was not generated has a name without a hash, and keeps it.
    known.wants_hash &= generated.wants_hash;
}
