//! The documents of one machine's configuration.
//!
//! [`fields`] reads and sets single values, [`validate`] finds what a Talos would refuse. Patches
//! and comparisons have modules of their own.

mod fields;
mod install;
pub(crate) mod network;
mod validate;

use std::fmt;

use nico_yaml as yaml;
use nico_yaml::{Error, Node, Origin};

use crate::document::{Document, LEGACY};
use crate::path::Path;
use crate::schema;
use crate::secrecy::{self, redact};
use crate::version::Version;

pub use fields::InstallDisk;

/// A machine configuration. Two are equal if their documents and values are, wherever these were
/// written. `Debug` shows the names of the documents alone.
#[derive(Clone)]
pub struct Configuration {
    pub(crate) documents: Vec<Document>,
    /// The labels of what patches have deleted, with the place of each patch.
    pub(crate) deletions: Vec<(String, Origin)>,
    /// Texts that make every value secret that contains one.
    pub(crate) secret_texts: Vec<String>,
    /// The kinds of documents that patches delete, but that only a newer Talos generates.
    pub(crate) skipped_deletions: Vec<String>,
}

impl Configuration {
    pub(crate) fn new(mut documents: Vec<Document>) -> Self {
        documents.sort_by_key(|document| !document.is_legacy());
        Self {
            documents,
            deletions: Vec::new(),
            secret_texts: Vec::new(),
            skipped_deletions: Vec::new(),
        }
    }

    /// Reads a whole configuration. `file` is its name in origins and errors.
    pub fn parse(text: &str, file: &str) -> Result<Self, Error> {
        Self::from_documents(yaml::read(text, file, 1)?, file)
    }

    /// As [`Self::parse`], for documents that have been read.
    pub fn from_documents(roots: Vec<Node>, file: &str) -> Result<Self, Error> {
        let mut documents: Vec<Document> = Vec::new();
        for root in roots {
            if root.any(&|node| node.text_at("$patch") == Some("delete")) {
                return Err(
                    root.error("a document with `$patch: delete` is a patch, not a configuration")
                );
            }
            let document = Document::read(root)?;
            document.check_is_new(documents.iter())?;
            documents.push(document);
        }
        if documents.is_empty() {
            return Err(Error::new(
                Some(&Origin::new(file, 0)),
                "the configuration is empty",
            ));
        }
        Ok(Self::new(documents))
    }

    /// The text that a node takes, with all its secrets.
    pub fn to_yaml(&self) -> String {
        let documents = self
            .documents
            .iter()
            .map(|document| yaml::write(&document.root));
        documents.collect::<Vec<_>>().join("---\n")
    }

    /// The documents, with all their secrets.
    pub fn documents(&self) -> Vec<serde_json::Value> {
        self.documents
            .iter()
            .map(|document| document.root.to_json())
            .collect()
    }

    /// The names of the documents: `v1alpha1`, `HostnameConfig`, `LinkConfig/eth0`.
    pub fn document_names(&self) -> Vec<String> {
        self.documents.iter().map(Document::name).collect()
    }

    /// Keeps a text, such as a decrypted variable, out of differences and errors: every value that
    /// contains it is secret, whichever patch brings it.
    pub fn mark_secret(&mut self, text: &str) {
        // Within a block scalar, the lines of a text may have been indented or folded.
        let lines = text.lines().map(str::trim).filter(|line| !line.is_empty());
        self.secret_texts.extend(lines.map(str::to_owned));
    }

    /// The values of the `v1alpha1` document that a plan hides because of their place, name or source.
    pub fn secret_values(&self) -> Vec<String> {
        let mut values = Vec::new();
        for mut root in self.all(LEGACY).cloned() {
            secrecy::mark(&mut root, &Path::default());
            root.visit(&mut |node| {
                values.extend(node.text().filter(|_| node.is_secret).map(str::to_owned));
            });
        }
        values
    }

    /// The configuration without the documents that only a newer Talos knows, and their names.
    /// These include documents that a patch deletes. A kind that is not known here stays: the node
    /// will judge it. If there is any name, the rest has defaults that nobody asked for, and must
    /// not be sent to a node.
    pub fn known_to(&self, talos: Version) -> (Self, Vec<String>) {
        let is_known = |kind: &str| schema::since(kind).is_none_or(|minor| talos.is_from(minor));
        let newer = self.documents.iter().filter(|it| !is_known(it.kind()));
        let mut newer = Vec::from_iter(newer.map(|it| self.redacted(&it.name())));
        for kind in &self.skipped_deletions {
            if !is_known(kind) && !newer.contains(kind) {
                newer.push(kind.clone());
            }
        }
        let mut known = self.clone();
        known.documents.retain(|it| is_known(it.kind()));
        (known, newer)
    }

    /// The roots of the documents of a kind.
    pub(crate) fn all<'a>(&'a self, kind: &str) -> impl Iterator<Item = &'a Node> {
        let documents = self
            .documents
            .iter()
            .filter(move |document| document.kind() == kind);
        documents.map(|document| &document.root)
    }

    /// The value at a path with dots, which begins with a kind or lies in the `v1alpha1` document.
    pub(crate) fn at(&self, path: &str) -> Option<&Node> {
        let (kind, rest) = split(path);
        let root = self.all(kind).next()?;
        if rest.is_empty() {
            Some(root)
        } else {
            root.at(rest)
        }
    }

    pub(crate) fn text_at(&self, path: &str) -> Option<&str> {
        self.at(path)?.text().filter(|text| !text.is_empty())
    }

    pub(crate) fn root_mut(&mut self, kind: &str) -> Option<&mut Node> {
        let document = self
            .documents
            .iter_mut()
            .find(|document| document.kind() == kind);
        document.map(|document| &mut document.root)
    }

    /// A path or a message without the texts that were marked as secret.
    pub fn redacted(&self, text: &str) -> String {
        redact(text, &self.secret_texts)
    }

    /// True if a value is marked as secret, or has a key or a text with a secret in it.
    pub(crate) fn is_secret(&self, node: &Node) -> bool {
        let has_secret = |text: &str| self.secret_texts.iter().any(|secret| text.contains(secret));
        node.any(&|node| {
            node.is_secret
                || node.text().is_some_and(has_secret)
                || node.fields().iter().any(|(key, _)| has_secret(key))
        })
    }
}

/// The kind of a path with dots, and the path within that document.
fn split(path: &str) -> (&str, &str) {
    if path.starts_with(|sign: char| sign.is_ascii_uppercase()) {
        path.split_once('.').unwrap_or((path, ""))
    } else {
        (LEGACY, path)
    }
}

impl PartialEq for Configuration {
    fn eq(&self, other: &Self) -> bool {
        self.documents == other.documents
    }
}

impl Eq for Configuration {}

impl fmt::Debug for Configuration {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(
            formatter,
            "Configuration({})",
            self.redacted(&self.document_names().join(", "))
        )
    }
}
