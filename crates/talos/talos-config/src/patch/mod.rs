//! Patches, applied as Talos' `configpatcher` applies them.
//!
//! A strategic merge patch is [`delete`] and then [`merge`] for each of its documents; a JSON patch
//! is [`operations`], and [`advice`] where Talos takes none.

mod advice;
mod delete;
mod merge;
mod operations;

use std::fmt;

use crate::configuration::Configuration;
use crate::document::Document;
use crate::schema::{self, Shape};
use delete::Deletion;
use nico_yaml as yaml;
use nico_yaml::{Error, Node, Origin, Value};
use operations::Operation;

/// A strategic merge patch or a JSON patch (RFC 6902). `Debug` shows its origin alone.
#[derive(Clone)]
pub struct Patch {
    origin: Origin,
    steps: Vec<Step>,
    operations: Vec<Operation>,
}

/// One document of a strategic merge patch.
#[derive(Clone)]
struct Step {
    deletions: Vec<Deletion>,
    /// What is left of it without the deletions.
    document: Document,
}

impl Patch {
    /// Reads a patch that begins at `first_line` of `file`, counted from 1. An empty one changes nothing.
    pub fn parse(text: &str, file: &str, first_line: usize) -> Result<Self, Error> {
        Self::read(
            yaml::read(text, file, first_line)?,
            Origin::new(file, first_line),
        )
    }

    /// The patch that these documents are. Each value keeps its origin.
    pub fn from_documents(documents: Vec<Node>) -> Result<Self, Error> {
        let first = documents.first().and_then(|first| first.origin.clone());
        Self::read(documents, first.unwrap_or_else(|| Origin::new("", 0)))
    }

    /// A patch whose values all have one origin: an object is a document, an array either the
    /// operations of a JSON patch or several documents.
    pub fn from_value(value: &serde_json::Value, origin: Origin) -> Result<Self, Error> {
        let root = Node::from_json(value, Some(&origin));
        let documents = match root.value {
            Value::Null => Vec::new(),
            Value::List(items) if items.iter().all(|item| item.get("op").is_none()) => items,
            _ => vec![root],
        };
        Self::read(documents, origin)
    }

    /// Marks all values as secret, because they were encrypted. Keys, and the names of documents
    /// and of items, are still shown.
    #[must_use]
    pub fn secret(mut self) -> Self {
        let documents = self.steps.iter_mut().map(|step| &mut step.document.root);
        for root in documents.chain(
            self.operations
                .iter_mut()
                .map(|operation| &mut operation.value),
        ) {
            root.visit(&mut |node| node.is_secret = true);
        }
        self
    }

    /// True if it has neither a document nor an operation.
    pub fn is_empty(&self) -> bool {
        self.steps.is_empty() && self.operations.is_empty()
    }

    fn read(mut roots: Vec<Node>, origin: Origin) -> Result<Self, Error> {
        roots.retain(|root| root.text().is_some() || !root.is_empty());
        let mut patch = Self {
            origin,
            steps: Vec::new(),
            operations: Vec::new(),
        };
        if let [list] = &roots[..]
            && list.is_list()
        {
            patch.operations = list
                .items()
                .iter()
                .map(Operation::read)
                .collect::<Result<_, _>>()?;
            return Ok(patch);
        }
        for mut root in roots {
            let deletions = delete::extract(&mut root)?;
            let step = Step {
                deletions,
                document: Document::read(root)?,
            };
            if step.has_values() {
                let earlier = patch.steps.iter().filter(|step| step.has_values());
                step.document
                    .check_is_new(earlier.map(|step| &step.document))?;
            }
            patch.steps.push(step);
        }
        Ok(patch)
    }
}

impl Step {
    /// False if it only deletes.
    fn has_values(&self) -> bool {
        let mut keys = self
            .document
            .root
            .fields()
            .iter()
            .map(|(key, _)| key.as_str());
        self.deletions.is_empty()
            || keys.any(|key| !["version", "apiVersion", "kind", "name"].contains(&key))
    }

    fn apply(&self, configuration: &mut Configuration) -> Result<(), Error> {
        let name = self.document.name();
        let find = |documents: &[Document]| {
            documents
                .iter()
                .position(|document| document.name() == name)
        };
        for deletion in &self.deletions {
            match find(&configuration.documents) {
                Some(index) if deletion.is_of_document() => {
                    drop(configuration.documents.remove(index));
                }
                Some(index) => deletion.apply(&mut configuration.documents[index])?,
                // A patch for Talos 1.14 finds none of its documents while the node runs an older one.
                None if is_older_form(configuration, self.document.kind()) => {
                    configuration
                        .skipped_deletions
                        .push(self.document.kind().to_owned());
                }
                None => {
                    return Err(self
                        .document
                        .root
                        .error(format!("there is no document {name} to delete from")));
                }
            }
            configuration
                .deletions
                .extend(deletion.record(&self.document));
        }
        if let Some(index) = find(&configuration.documents) {
            for field in merge::overwritten(self.document.kind()) {
                if configuration.documents[index].root.take(field).is_some() {
                    let place = self.document.root.origin.clone();
                    configuration
                        .deletions
                        .extend(place.map(|place| (format!("{name}.{field}"), place)));
                }
            }
        }
        if !self.has_values() {
            return Ok(());
        }
        match find(&configuration.documents) {
            Some(index) => {
                let left = &mut configuration.documents[index].root;
                merge::fields(
                    left,
                    &self.document.root,
                    &self.document.path(),
                    Shape::Fields,
                )?;
            }
            None if self.document.is_legacy() => {
                configuration.documents.insert(0, self.document.clone());
            }
            None => configuration.documents.push(self.document.clone()),
        }
        Ok(())
    }
}

fn is_older_form(configuration: &Configuration, kind: &str) -> bool {
    schema::since(kind).is_some_and(|minor| minor >= 14)
        && configuration.at("cluster.controlPlane").is_some()
}

impl Configuration {
    /// Applies a patch. After an error nothing has changed.
    pub fn patch(&mut self, patch: &Patch) -> Result<(), Error> {
        let mut patched = self.clone();
        let mut result = patch
            .steps
            .iter()
            .try_for_each(|step| step.apply(&mut patched));
        if !patch.operations.is_empty() {
            result = match &mut patched.documents[..] {
                [document] => operations::apply(&patch.operations, document, false),
                _ => Err(advice::refusal(self, &patch.operations, &patch.origin)),
            };
        }
        result.map_err(|error| Error::new(error.origin(), self.redacted(error.message())))?;
        *self = patched;
        Ok(())
    }
}

impl fmt::Debug for Patch {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "Patch({})", self.origin)
    }
}
