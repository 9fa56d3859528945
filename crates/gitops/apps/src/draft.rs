//! New files and their entries in kustomizations, in memory.

use std::collections::BTreeMap;

use nico_gitops::Repository;
use nico_gitops::load::RawFile;
use serde::{Deserialize, Serialize};
use serde_json::Value;

use crate::document::{self, Document, Style};
use crate::error::Error;
use crate::fields::{push, retain, set};
use crate::layout::Place;
use crate::listing;
use crate::majority::in_most;
use crate::paths::{self, NAME, NAMESPACE};
use crate::survey::Survey;

const KUSTOMIZATION: &str = "{apiVersion: kustomize.config.k8s.io/v1beta1, kind: Kustomization}";

/// A new file, or an edit.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Change {
    /// The path from the repository's root.
    pub path: String,
    /// The bytes that the file has; none for a new one.
    pub before: Option<Vec<u8>>,
    /// The bytes that it gets.
    pub after: Vec<u8>,
}

impl Change {
    /// The text that the file gets.
    pub fn text(&self) -> String {
        nico_yaml::decode(&self.after).unwrap_or_default()
    }
}

/// A copy of a repository with the changes.
pub(crate) fn changed(repository: &Repository, changes: &[Change]) -> Repository {
    let file = |path: &str, bytes: &[u8]| RawFile {
        path: path.to_owned(),
        content: Ok(bytes.to_vec()),
    };
    // `with` replaces only files that are there: without one, it copies.
    let mut copy = repository.with(file("", &[]));
    for change in changes {
        if copy.sources.find(&change.path).is_none() {
            copy.sources.add(change.path.clone(), String::new());
        }
        copy = copy.with(file(&change.path, &change.after));
    }
    copy
}

/// The files of an app, while they are put together.
pub(crate) struct Draft<'a> {
    survey: &'a Survey<'a>,
    pub(crate) style: Style,
    documents: BTreeMap<String, Vec<Document>>,
    /// Files whose bytes are final.
    changes: BTreeMap<String, Change>,
}

impl<'a> Draft<'a> {
    pub(crate) fn new(survey: &'a Survey<'a>) -> Self {
        Self {
            survey,
            style: survey.style(),
            documents: BTreeMap::new(),
            changes: BTreeMap::new(),
        }
    }

    pub(crate) fn path(&self, pattern: &str) -> String {
        paths::fill(pattern, &self.survey.request.app)
    }

    /// Adds a document to a new file, and lists that.
    pub(crate) fn put(&mut self, place: &Place, document: Document) -> Result<(), Error> {
        let path = self.path(&place.file);
        self.documents.entry(path).or_default().push(document);
        self.register(place)
    }

    /// The same for a whole file.
    pub(crate) fn put_text(&mut self, place: &Place, text: String) -> Result<(), Error> {
        let path = self.path(&place.file);
        let change = Change {
            path: path.clone(),
            before: None,
            after: text.into_bytes(),
        };
        self.changes.insert(path, change);
        self.register(place)
    }

    /// The body of the new kustomization in a folder.
    pub(crate) fn kustomization(&mut self, folder: &str) -> Option<&mut Value> {
        let path = paths::join(&self.path(folder), "kustomization.yaml");
        Some(&mut self.documents.get_mut(&path)?.first_mut()?.body)
    }

    /// Lists a file, and makes the kustomizations that are missing on its way to Flux.
    pub(crate) fn register(&mut self, place: &Place) -> Result<(), Error> {
        let mut path = self.path(&place.file);
        for pattern in &place.listers {
            let folder = self.path(pattern);
            if let Some(file) = self.survey.kustomization_file(&folder) {
                if pattern.contains(NAME) {
                    return Err(Error::Exists(file.to_owned()));
                }
                return self.list(pattern, "resources", &path);
            }
            // A new kustomization would hide the files that Flux finds there by itself.
            let (sources, applied) = (
                &self.survey.repository.sources,
                &self.survey.clusters.applied,
            );
            let is_found = |(it, file)| paths::is_within(it, &folder) && applied.contains(&file);
            if sources.below(&folder).any(is_found) {
                continue;
            }
            let file = paths::join(&folder, "kustomization.yaml");
            if !self.documents.contains_key(&file) {
                self.documents.insert(file, vec![self.model(pattern)]);
            }
            self.list(pattern, "resources", &path)?;
            path = folder;
        }
        Ok(())
    }

    /// Adds a path to a list in the kustomization of a folder, whether that is new or not.
    pub(crate) fn list(&mut self, pattern: &str, list: &str, path: &str) -> Result<(), Error> {
        let folder = self.path(pattern);
        let entry = paths::relative(&folder, path);
        let Some(file) = self.survey.kustomization_file(&folder) else {
            let entry = listing::entry(&entry, self.style.has_dot_slash);
            if let Some(body) = self.kustomization(pattern) {
                push(body, &[list], entry.into());
            }
            return Ok(());
        };
        let failed = |why| Error::Listing {
            path: file.to_owned(),
            list: list.to_owned(),
            entry: entry.clone(),
            why,
        };
        let before = self.survey.repository.bytes(file);
        let before = before.map_err(|_| failed("the file cannot be read"))?;
        let change = self.changes.entry(file.to_owned()).or_insert(Change {
            path: file.to_owned(),
            before: Some(before.clone()),
            after: before,
        });
        change.after = listing::add(&change.after, list, &entry, self.style).map_err(failed)?;
        Ok(())
    }

    /// A kustomization like those in the same folder of the examples, without their own resources.
    fn model(&self, pattern: &str) -> Document {
        let survey = self.survey;
        let is_of_app = pattern.contains(NAME);
        let mut found = survey.votes(&|example| {
            let folder = paths::fill(pattern, &example.app);
            let root = survey.kustomization(&folder)?;
            Some((
                folder,
                Document::read(survey.repository, root, &example.app),
            ))
        });
        found.sort_by(|a, b| a.0.cmp(&b.0));
        found.dedup_by(|a, b| a.0 == b.0);
        let examples: Vec<_> = found.iter().map(|(_, document)| document).collect();
        let mut model = Document::common(&examples, KUSTOMIZATION);
        for list in ["components", "resources"] {
            let shared = |example: &&Document| {
                let entries = example.body[list].as_array().into_iter().flatten();
                let is_shared = |it: &&Value| it.as_str().is_some_and(|it| it.starts_with("../"));
                Vec::from_iter(entries.filter(|it| is_shared(it) && !is_of_app).cloned())
            };
            let entries = in_most(examples.iter().map(shared).collect());
            set(&mut model.body, &[list], entries.into());
        }
        retain(&mut model.body, &[], &|key, value| match key {
            "apiVersion" | "kind" | "resources" => true,
            "namespace" => value == NAMESPACE,
            "components" => !value[0].is_null(),
            _ => false,
        });
        model.fill(&survey.request.app);
        model
    }

    /// The changes, the new files first.
    pub(crate) fn finish(self) -> Result<Vec<Change>, Error> {
        let new = self.documents.into_iter().map(|(path, documents)| Change {
            path,
            before: None,
            after: document::write(&documents, self.style).into_bytes(),
        });
        let mut changes: Vec<_> = new.chain(self.changes.into_values()).collect();
        changes.retain(|change| change.before.as_ref() != Some(&change.after));
        changes.sort_by_key(|change| (change.before.is_some(), change.path.clone()));
        let repository = self.survey.repository;
        let mut new = changes.iter().filter(|change| change.before.is_none());
        match new.find(|change| repository.exists(&change.path)) {
            Some(change) => Err(Error::Exists(change.path.clone())),
            None => Ok(changes),
        }
    }
}
