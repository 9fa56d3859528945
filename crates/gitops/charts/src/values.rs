//! Our values for a HelmRelease: `valuesFrom` and `values` merged as helm-controller does, and the line of each key.
//!
//! Secrets are not read. One with a `targetPath` gives a value that is unknown; any other makes the values incomplete.

use std::collections::BTreeMap;

use nico_chart_registry::merge;
use nico_gitops::Repository;
use nico_gitops::graph::Graph;
use nico_gitops::kustomize::{Object, join};
use nico_gitops::load;
use nico_gitops::source::{Location, Sources};
use nico_gitops::yaml::Node;
use serde_json::Value;

use crate::cluster;
use crate::finding::Place;
use crate::tree::{self, Path};

/// Stands for a value that only the cluster has, as a variable of an encrypted Secret does.
const UNKNOWN: &str = "${UNKNOWN}";

/// The values of a release.
#[derive(Debug)]
pub(crate) struct Values {
    /// All of them, merged.
    pub(crate) tree: Value,
    /// The sources that could not be read, each with the reason.
    pub(crate) unread: Vec<String>,
    places: BTreeMap<Path, Place>,
}

impl Values {
    pub(crate) fn of(repository: &Repository, graph: &Graph, release: &Object) -> Self {
        let mut values = Self {
            tree: tree::empty(),
            unread: Vec::new(),
            places: BTreeMap::new(),
        };
        let sources = &repository.sources;
        let mut targeted = Vec::new();
        for entry in release.spec(&["valuesFrom"]).map_or(&[][..], Node::items) {
            let text = |key| entry.text_of(key).unwrap_or_default();
            let (kind, name) = (text("kind"), text("name"));
            let key = entry.text_of("valuesKey").unwrap_or("values.yaml");
            let object = cluster::find(graph, ("", kind), release.namespace(), name);
            let data = object
                .filter(|_| kind == "ConfigMap")
                .and_then(|object| object.node.path(&["data", key]));
            let path = target_path(text("targetPath"));
            let read = match (data, path) {
                (_, Some(path)) if !path.is_empty() => {
                    let value = data
                        .and_then(Node::scalar_text)
                        .map_or(UNKNOWN.into(), typed);
                    targeted.push((path, value, entry.at));
                    Ok(())
                }
                (_, None) => Err("its `targetPath` points into a list".to_owned()),
                (Some(data), _) => values.add_text(repository, key, data),
                _ if kind == "Secret" => Err("Secrets are not read".to_owned()),
                _ => Err("it is not in the repository".to_owned()),
            };
            if let Err(why) = read {
                values.unread.push(format!("{kind} {name} ({why})"));
            }
        }
        if let Some(inline) = release.spec(&["values"]).filter(|node| !node.is_null()) {
            merge(&mut values.tree, &inline.to_json());
            values.remember(inline, &[], &|at| Place::of(sources, at));
        }
        for (path, value, at) in targeted {
            merge(&mut values.tree, &tree::nested(&path, value));
            for length in 1..path.len() {
                let above = values.places.entry(path[..length].to_vec());
                above.or_insert_with(|| Place::of(sources, at));
            }
            values.places.insert(path, Place::of(sources, at));
        }
        values
    }

    /// The line of a key, or of the nearest one above it that we set.
    pub(crate) fn place(&self, path: &[String]) -> Option<Place> {
        let mut paths = (1..=path.len()).rev().map(|length| &path[..length]);
        paths.find_map(|path| self.places.get(path).cloned())
    }

    /// Adds the values in the text of a ConfigMap.
    fn add_text(&mut self, repository: &Repository, key: &str, data: &Node) -> Result<(), String> {
        let text = data.text().unwrap_or_default();
        let values = nico_chart_registry::values(text.as_bytes())?;
        merge(&mut self.tree, &values);
        let (start, has_lines) = start_of(repository, key, data);
        let mut own = Sources::default();
        let text = nico_yaml::decode(text.as_bytes()).map_err(|it| it.to_string())?;
        let file = own.add(String::new(), text);
        let place = |at| Place {
            line: start.line + (own.position(at).line - 1) * usize::from(has_lines),
            ..start.clone()
        };
        for document in load::parse(file, &own.get(file).text).documents {
            self.remember(&document, &[], &place);
        }
        Ok(())
    }

    fn remember(&mut self, node: &Node, path: &[String], place: &dyn Fn(Location) -> Place) {
        let fields = node.fields().iter();
        let fields = fields.map(|field| (field.key.to_string(), field.key_at, &field.node));
        let items = node.items().iter().enumerate();
        let items = items.map(|(index, item)| (index.to_string(), item.at, item));
        for (key, at, node) in fields.chain(items) {
            let path = tree::child(path, &key);
            self.remember(node, &path, place);
            self.places.insert(path, place(at));
        }
    }
}

/// True if a value has a part that only the cluster knows.
pub(crate) fn has_unknown(value: &Value) -> bool {
    match value {
        Value::String(text) => text.contains("${") || text.starts_with("ENC["),
        Value::Array(items) => items.iter().any(has_unknown),
        Value::Object(fields) => fields.values().any(has_unknown),
        _ => false,
    }
}

/// The first line of the text in a ConfigMap, and whether its other lines follow there.
fn start_of(repository: &Repository, key: &str, data: &Node) -> (Place, bool) {
    if let Some(file) = generated_from(repository, key, data.at) {
        return (Place { file, line: 1 }, true);
    }
    let mut start = Place::of(&repository.sources, data.at);
    let file = &repository.sources.get(data.at.file).text;
    let (before, written) = file
        .split_at_checked(data.at.start as usize)
        .unwrap_or_default();
    let is_header = written.starts_with('|');
    start.line += usize::from(is_header);
    let is_block = is_header
        || before
            .rsplit('\n')
            .next()
            .is_some_and(|line| line.trim().is_empty());
    (start, is_block)
}

/// The file that the `configMapGenerator` at a location reads for a key.
fn generated_from(repository: &Repository, key: &str, at: Location) -> Option<String> {
    let file = at.file;
    let kustomization = &repository.documents_of(file).first()?.root;
    let mut generators = kustomization.items_of("configMapGenerator").iter();
    let generator = generators.find(|generator| generator.at == at)?;
    let path = generator.items_of("files").iter().find_map(|entry| {
        let entry = entry.text()?;
        let (name, path) = entry
            .split_once('=')
            .unwrap_or((entry.rsplit('/').next()?, entry));
        (name == key).then_some(path)
    })?;
    let folder = repository.path(file).rsplit_once('/');
    join(folder.map_or(".", |(folder, _)| folder), path)
}

/// The keys of a `targetPath`, in which `\.` is a dot; none if it has an index.
fn target_path(text: &str) -> Option<Path> {
    let keys = tree::split(&text.replace("\\.", "\0")).into_iter();
    (!text.contains('[')).then(|| keys.map(|key| key.replace('\0', ".")).collect())
}

/// A value for a `targetPath`, typed as by `helm --set`. Quotes make it a string.
fn typed(text: &str) -> Value {
    let is_quoted = ['"', '\''].map(|quote| text.starts_with(quote) && text.ends_with(quote));
    let number = text.parse::<i64>().ok();
    match text.to_lowercase().as_str() {
        _ if is_quoted.contains(&true) => text.trim_matches(['"', '\'']).into(),
        "true" => true.into(),
        "false" => false.into(),
        "null" => Value::Null,
        _ => number
            .filter(|_| text == "0" || !text.starts_with('0'))
            .map_or(text.into(), Value::from),
    }
}
