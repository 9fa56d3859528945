//! Transformer configurations: the field specs that `configurations` adds to the built-in ones.

use std::collections::BTreeMap;

use crate::catalogue::{BLD001, BLD002};
use crate::finding::Finding;
use crate::source::Location;
use crate::yaml::Node;

use super::accumulate::{Builder, Found, entries};
use super::field_paths::{at_path, split};
use super::labels;
use super::object::Object;
use super::reference_fields::{KindPattern, Reference};

/// The transformers that can be configured.
const SUPPORTED: [&str; 6] = [
    "commonAnnotations",
    "commonLabels",
    "images",
    "nameReference",
    "namespace",
    "varReference",
];

/// The entries of all configurations of a build, by transformer. A base that is included twice adds them once.
#[derive(Clone, Debug, Default)]
pub(super) struct Configurations(BTreeMap<(&'static str, Location), Node>);

impl Configurations {
    pub(super) fn extend(&mut self, others: &Self) {
        self.0.extend(others.0.clone());
    }

    /// The entries for a transformer.
    pub(super) fn of(&self, transformer: &str) -> Vec<&Node> {
        let entries = self
            .0
            .iter()
            .filter(|((known, _), _)| *known == transformer);
        entries.map(|(_, entry)| entry).collect()
    }

    pub(super) fn references(&self) -> Vec<Reference> {
        let mut references = Vec::new();
        for entry in self.of("nameReference") {
            references.extend(entries(entry, "fieldSpecs").map(|spec| Reference {
                to: KindPattern::of(entry),
                from: KindPattern::of(spec),
                path: split(spec.text_of("path").unwrap_or_default()),
            }));
        }
        references
    }
}

/// The paths of the field specs for the kind of an object, each with its `create`.
pub(super) fn paths<'a>(specs: &[&'a Node], object: &Object) -> Vec<(&'a str, bool)> {
    let specs = specs
        .iter()
        .filter(|spec| KindPattern::of(spec).fits(&object.identity()));
    specs
        .filter_map(|spec| Some((spec.text_of("path")?, spec.is_set("create"))))
        .collect()
}

/// Changes the fields of an object that field specs name.
pub(super) fn change(object: &mut Object, specs: &[&Node], change: &mut dyn FnMut(&mut Node)) {
    let at = object.node.at;
    for (path, create) in paths(specs, object) {
        at_path(&mut object.node, &split(path), create.then_some(at), change);
    }
}

impl Builder<'_> {
    pub(super) fn read_configurations(&mut self, root: &Node, folder: &str) {
        for entry in entries(root, "configurations") {
            let found = entry
                .text()
                .and_then(|path| self.resolve(path, folder, entry.at));
            let Some(Found::File(file)) = found else {
                continue;
            };
            for field in self.documents_of(file).flat_map(Node::fields) {
                let key = &field.key;
                let Some(transformer) = SUPPORTED
                    .into_iter()
                    .find(|name| name.eq_ignore_ascii_case(key))
                else {
                    let message =
                        format!("the transformer configuration `{key}` is not supported here");
                    self.report(Finding::new(&BLD002, field.key_at, message));
                    continue;
                };
                for spec in self.valid_specs(field.node.items()) {
                    self.configurations
                        .0
                        .insert((transformer, spec.at), spec.clone());
                }
            }
        }
    }

    /// Reports the field specs with invalid paths, and returns the others.
    pub(super) fn valid_specs<'a>(&mut self, specs: &'a [Node]) -> Vec<&'a Node> {
        let mut valid = Vec::new();
        for spec in specs {
            match labels::check_field(spec) {
                Ok(()) => valid.push(spec),
                Err(message) => self.report(Finding::new(&BLD001, spec.at, message)),
            }
        }
        valid
    }
}
