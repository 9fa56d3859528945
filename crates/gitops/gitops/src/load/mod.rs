//! YAML files to documents with locations, in bounded time and memory for any input.
//!
//! [`decode`] turns bytes into text, [`document`] parses text, [`scalar`] resolves plain scalars. Files that cannot
//! be read get a finding; loading never fails. [`disk`](crate::disk) reads a folder.

mod block_scalar;
mod decode;
mod document;
mod scalar;

use std::collections::{BTreeMap, HashMap, HashSet};
use std::sync::Arc;

use encoding_rs::{Encoding, UTF_8};

use crate::finding::Finding;
use crate::parallel;
use crate::source::{FileId, Location, Sources};
use crate::yaml::Node;

pub(crate) use block_scalar::Folded;
pub(crate) use decode::encrypted_with;
pub(crate) use document::{Extent, MAX_DOCUMENT_BYTES, is_duplicate_key};
pub use document::{Ignore, parse};
pub(crate) use scalar::{is_text as is_plain_text, resolve as plain_scalar};

/// Larger files are not read: 32 MiB.
pub(crate) const MAX_FILE_BYTES: u64 = 32 * 1024 * 1024;

/// An unparsed file.
#[derive(Debug)]
pub struct RawFile {
    /// The path from the repository's root, with `/`.
    pub path: String,
    /// Its bytes, or the reason for having none.
    pub content: Result<Vec<u8>, Unread>,
}

/// Reasons for not reading a file.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Unread {
    /// A symbolic link points out of the repository.
    #[error("the symbolic link leads out of the repository")]
    LeadsOutside,
    /// A symbolic link points nowhere, or to itself.
    #[error("the symbolic link leads nowhere: {0}")]
    DanglingLink(String),
    /// The file does not exist.
    #[error("there is no such file")]
    Missing,
    /// The file exceeds [`MAX_FILE_BYTES`].
    #[error("the file has {size} bytes; more than {} are not read", MAX_FILE_BYTES)]
    TooLarge {
        /// Its size in bytes.
        size: u64,
    },
    /// An error of the operating system.
    #[error("the file cannot be read: {0}")]
    Failed(String),
}

/// Files other than YAML, which a generator may put into an object.
pub trait OtherFiles: std::fmt::Debug + Send + Sync {
    /// The bytes of the file at a path from the root.
    fn read(&self, path: &str) -> Result<Vec<u8>, Unread>;
    /// True if a file or folder exists at this path.
    fn exists(&self, path: &str) -> bool;
    /// The paths of all files below a folder.
    fn below(&self, folder: &str) -> Vec<String>;
}

/// One YAML document.
#[derive(Clone, Debug)]
pub struct Document {
    /// The file that contains it.
    pub file: FileId,
    /// Its root node.
    pub root: Node,
}

/// The parsed files of a repository.
#[derive(Debug, Default)]
pub struct Repository {
    /// The texts.
    pub sources: Sources,
    /// The documents of the YAML files, by file and in their order.
    pub documents: Vec<Document>,
    /// Comments that silence a rule.
    pub ignores: Vec<Ignore>,
    /// Findings in the files themselves.
    pub findings: Vec<Finding>,
    /// Access to files other than YAML.
    pub other_files: Option<Arc<dyn OtherFiles>>,
    /// Files with findings.
    broken: HashSet<FileId>,
    /// The bytes of files that differ from their texts, by a byte order mark or an encoding.
    encoded: HashMap<FileId, Vec<u8>>,
    /// Folded scalars that kustomize changes.
    pub(crate) folded: Folded,
    /// Symbolic links by their paths, each with the path of its target if that is in the repository.
    pub(crate) links: BTreeMap<String, Option<String>>,
    /// The paths of `.tgz` files, which may be charts.
    pub(crate) archives: Vec<String>,
}

impl Repository {
    /// Parses the files. Pure.
    pub fn from_files(files: impl IntoIterator<Item = RawFile>) -> Self {
        let mut repository = Self::default();
        repository.add_all(files);
        repository
    }

    /// Copies the repository, with this file in place of the existing one at its path. Only that file is parsed.
    #[must_use]
    pub fn with(&self, file: RawFile) -> Self {
        let mut changed = Self {
            other_files: self.other_files.clone(),
            links: self.links.clone(),
            archives: self.archives.clone(),
            ..Self::default()
        };
        let replaced = self.sources.find(&file.path);
        let mut file = Some(file);
        for (id, known) in self.sources.iter() {
            if let Some(file) = file.take_if(|_| Some(id) == replaced) {
                changed.add(file);
                continue;
            }
            changed.sources.add(known.path.clone(), known.text.clone());
            changed.documents.extend_from_slice(self.documents_of(id));
        }
        let is_same = |file| Some(file) != replaced;
        let ignores = self.ignores.iter().filter(|ignore| is_same(ignore.at.file));
        changed.ignores.extend(ignores.cloned());
        let findings = self.findings.iter();
        let findings = findings.filter(|finding| is_same(finding.location.file));
        changed.findings.extend(findings.cloned());
        let broken = self.broken.iter().copied();
        changed.broken.extend(broken.filter(|file| is_same(*file)));
        let encoded = self.encoded.clone().into_iter();
        changed
            .encoded
            .extend(encoded.filter(|(file, _)| is_same(*file)));
        let folded = self.folded.0.clone().into_iter();
        changed
            .folded
            .0
            .extend(folded.filter(|(at, _)| is_same(at.file)));
        changed
    }

    /// The path of a file from the root.
    pub fn path(&self, file: FileId) -> &str {
        &self.sources.get(file).path
    }

    /// The first symbolic link on the way to a path.
    pub(crate) fn link_on<'a>(&self, path: &'a str) -> Option<&'a str> {
        let folders = path.match_indices('/').map(|(end, _)| &path[..end]);
        folders
            .chain([path])
            .find(|way| self.links.contains_key(*way))
    }

    /// The documents of a file, in their order.
    pub fn documents_of(&self, file: FileId) -> &[Document] {
        let first = self
            .documents
            .partition_point(|document| document.file < file);
        let end = self
            .documents
            .partition_point(|document| document.file <= file);
        &self.documents[first..end]
    }

    /// True if the text of a file has findings.
    pub fn is_broken(&self, file: FileId) -> bool {
        self.broken.contains(&file)
    }

    /// The bytes of a file, loaded or not, by its path from the root.
    pub fn bytes(&self, path: &str) -> Result<Vec<u8>, Unread> {
        if let Some(file) = self.sources.find(path) {
            let text = || self.sources.get(file).text.clone().into_bytes();
            return Ok(self.encoded.get(&file).cloned().unwrap_or_else(text));
        }
        let missing = || Err(Unread::Missing);
        let files = self.other_files.as_ref();
        files.map_or_else(missing, |files| files.read(path))
    }

    /// True if a file or folder exists at this path from the root.
    pub fn exists(&self, path: &str) -> bool {
        let files = self.other_files.as_ref();
        self.sources.find(path).is_some() || files.is_some_and(|files| files.exists(path))
    }

    /// The paths of all files below a folder, loaded or not.
    pub fn files_below(&self, folder: &str) -> Vec<String> {
        let files = self.other_files.as_ref();
        files.map_or_else(Vec::new, |files| files.below(folder))
    }

    pub(crate) fn add(&mut self, file: RawFile) {
        self.add_all([file]);
    }

    /// Adds files, and parses them on all cores.
    pub(crate) fn add_all(&mut self, files: impl IntoIterator<Item = RawFile>) {
        let texts: Vec<_> = files
            .into_iter()
            .filter_map(|file| self.add_text(file))
            .collect();
        let parsed = parallel::map_for(texts.len(), &texts, |id| {
            parse(*id, &self.sources.get(*id).text)
        });
        for (id, mut parsed) in texts.into_iter().zip(parsed) {
            let is_utf_16 = self
                .encoded
                .get(&id)
                .and_then(|bytes| Encoding::for_bom(bytes))
                .is_some_and(|(encoding, _)| encoding != UTF_8);
            if let Some(second) = parsed.documents.get(1).filter(|_| is_utf_16) {
                parsed.findings.push(decode::lost_document(second.at));
            }
            self.folded.0.extend(parsed.folded.0);
            if !parsed.findings.is_empty() {
                self.broken.insert(id);
            }
            let documents = parsed.documents.into_iter();
            self.documents
                .extend(documents.map(|root| Document { file: id, root }));
            self.ignores.extend(parsed.ignores);
            self.findings.extend(parsed.findings);
        }
    }

    /// Adds the text of a file. None if it has none, which is a finding.
    fn add_text(&mut self, file: RawFile) -> Option<FileId> {
        let bytes = match file.content {
            Ok(bytes) => bytes,
            Err(unread) => {
                let id = self.sources.add(file.path, String::new());
                self.findings.push(decode::unread(id, &unread));
                self.broken.insert(id);
                return None;
            }
        };
        match nico_yaml::decode(&bytes) {
            Ok(text) => {
                let id = self.sources.add(file.path, text);
                if Encoding::for_bom(&bytes).is_some() {
                    self.encoded.insert(id, bytes);
                }
                Some(id)
            }
            Err(nico_yaml::NotText { offset, .. }) => {
                // The header of an encrypted file may start with NUL.
                let mut readable = UTF_8.decode(&bytes).0.into_owned();
                let malformed = readable[offset..].find(char::REPLACEMENT_CHARACTER);
                readable.truncate(malformed.map_or(readable.len(), |it| offset + it));
                let id = self.sources.add(file.path, readable);
                self.findings
                    .push(decode::not_text(Location::new(id, offset, offset)));
                self.broken.insert(id);
                None
            }
        }
    }
}
