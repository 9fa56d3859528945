//! Reading of a repository's files: their names, their encoding, their decryption.

use std::fs;
use std::path::{Component, Path, PathBuf};

use nico_sops::{Decrypted, Keys};
use nico_yaml::Origin;

use crate::error::Error;
use crate::search;
use crate::yaml::{self, Yaml};

/// The files of a repository, and the warnings about them.
pub(crate) struct Files {
    pub(crate) root: PathBuf,
    /// The folder that paths in the files are relative to.
    pub(crate) folder: PathBuf,
    pub(crate) warnings: Vec<String>,
    pub(crate) keys: Keys,
}

/// The content of a file.
pub(crate) enum Content {
    Plain(String),
    Decrypted(Decrypted),
}

impl Files {
    pub(crate) fn new(root: &Path, folder: &Path, keys: &Keys) -> Self {
        Self {
            root: root.to_owned(),
            folder: folder.to_owned(),
            warnings: Vec::new(),
            keys: search::upwards(folder, root).fold(keys.clone(), Keys::with_folder),
        }
    }

    /// The name of a file in messages.
    pub(crate) fn name(&self, path: &Path) -> String {
        let mut short = PathBuf::new();
        for part in path.components() {
            if part != Component::ParentDir || !short.pop() {
                short.push(part);
            }
        }
        let relative = short.strip_prefix(&self.root).unwrap_or(&short);
        relative.display().to_string()
    }

    /// Adds a warning, unless it is there.
    pub(crate) fn warn(&mut self, warning: String) {
        if !self.warnings.contains(&warning) {
            self.warnings.push(warning);
        }
    }

    /// The text of a file, with the line ends that it has.
    pub(crate) fn text(&self, path: &Path) -> Result<String, Error> {
        let file = self.name(path);
        match fs::read(path) {
            Ok(bytes) => nico_yaml::decode(&bytes).map_err(|it| {
                Error::invalid(&Origin::new(&file, it.line), it.in_file(&file).message())
            }),
            Err(reason) => Err(Error::Unreadable { file, reason }),
        }
    }

    /// The content of a file, decrypted if SOPS encrypted it.
    pub(crate) fn content(&self, path: &Path) -> Result<Content, Error> {
        let text = self.text(path)?;
        Ok(
            match nico_sops::open(&text, &self.name(path), &self.keys)? {
                Some(mut decrypted) => {
                    yaml::point_at_blocks(&mut decrypted.documents);
                    Content::Decrypted(decrypted)
                }
                None => Content::Plain(text),
            },
        )
    }

    /// The documents of a file, and the values in them that were encrypted.
    pub(crate) fn documents(&self, path: &Path) -> Result<(Vec<Yaml>, Vec<String>), Error> {
        match self.content(path)? {
            Content::Plain(text) => Ok((yaml::parse(&text, &self.name(path))?, Vec::new())),
            Content::Decrypted(decrypted) => Ok((decrypted.documents, decrypted.secrets)),
        }
    }

    /// The entries of a folder, by name.
    pub(crate) fn list(&self, folder: &Path) -> Result<Vec<PathBuf>, Error> {
        let entries = fs::read_dir(folder)
            .and_then(|entries| entries.map(|entry| Ok(entry?.path())).collect());
        let mut paths: Vec<PathBuf> = entries.map_err(|reason| Error::Unreadable {
            file: folder.display().to_string(),
            reason,
        })?;
        paths.sort();
        Ok(paths)
    }
}
