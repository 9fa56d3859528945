//! The plan for all files, and its writing.

use std::fmt;
use std::path::{Path, PathBuf};

use nico_sops::{Keys, Rules};

use super::compare::{self, Comparison, Item, RULES};
use super::record::{self, Entry, Record};
use super::status::Status;
use crate::error::Error;
use crate::folder::Folder;
use crate::generation::AGE_KEY;
use crate::render::{self, Rendering};
use crate::secrets::Secrets;
use crate::survey::{self, State};

/// A file that the template renders, or rendered last time.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct File {
    /// Its path from the root.
    pub path: PathBuf,
    /// Its relation to the template's output.
    pub status: Status,
    /// For a new, outdated or edited file, a unified diff from the file to the output; else empty.
    ///
    /// No secret shows in it: of an encrypted file it names only the keys that differ.
    pub diff: String,
}

/// The output of the template, held against the repository. `Debug` shows no content.
pub struct Plan {
    /// By their paths. There are none where the template is put away.
    pub files: Vec<File>,
    folder: Folder,
    items: Vec<Item>,
    secrets: Secrets,
    record: Record,
}

impl fmt::Debug for Plan {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.debug_list().entries(&self.files).finish()
    }
}

/// Validates the inputs, renders in memory, and compares. It writes nothing.
///
/// Encrypted files are opened with `keys` and the repository's `age.key`. Fails with [`Error::Mistakes`] for the
/// inputs and the templates, and for an encrypted file that cannot be compared.
pub fn plan(root: &Path, keys: &Keys) -> Result<Plan, Error> {
    let folder = Folder::new(root);
    let mut plan = Plan {
        files: Vec::new(),
        folder: folder.clone(),
        items: Vec::new(),
        secrets: Secrets::default(),
        record: Record::new(),
    };
    let Some(settings) = survey::template(&folder)? else {
        return match survey::survey(root)? {
            State::PutAway => Ok(plan),
            _ => Err(Error::Refused(
                "there is no template yet; run `nico bootstrap --until init`".to_owned(),
            )),
        };
    };
    let Rendering { mut files, secrets } = render::render(&folder, &settings)?;
    plan.secrets = secrets.clone();
    plan.record = record::parse(&folder.text(record::FILE)?.unwrap_or_default());
    let age_key = folder
        .text(AGE_KEY)?
        .and_then(|text| render::private_age_key(&text));
    let mut comparison = Comparison {
        keys: &keys.clone().with_folder(root),
        secrets: &secrets,
        age_key: age_key.as_deref(),
        rules: None,
        replaces: settings.replaces,
    };
    // The rules come first: the other files are encrypted by them.
    if let Some((name, output)) = files.remove_entry(RULES) {
        plan.add(&comparison, name, output)?;
    }
    let rules = plan.rules(true)?;
    comparison.rules = rules.as_ref();
    for (name, output) in files {
        plan.add(&comparison, name, output)?;
    }
    for name in plan.record.keys().filter(|name| folder.has(name)) {
        if !plan.items.iter().any(|item| item.name == *name) {
            let (path, status) = (name.into(), Status::NoLongerRendered);
            plan.files.push(File {
                path,
                status,
                diff: String::new(),
            });
        }
    }
    plan.files.sort_by(|one, other| one.path.cmp(&other.path));
    Ok(plan)
}

impl Plan {
    /// The files of one status.
    pub fn with(&self, status: Status) -> impl Iterator<Item = &File> {
        self.files.iter().filter(move |file| file.status == status)
    }

    /// True if no file is new, outdated or edited. [`Self::write`] may still have the record to bring up to date.
    pub fn is_done(&self) -> bool {
        !self.items.iter().any(|item| is_written(item, true))
    }

    /// Writes the new and outdated files, and gives the paths of all that it wrote but the record.
    ///
    /// Edited files are replaced if `overwrite_edited`. If not, they stay, and are [`Status::Kept`] until their
    /// output changes again: so pass `false` only as somebody's answer.
    ///
    /// Each file is written whole, and after a kill the next plan goes on. It fails before the first write if a
    /// file has changed since the plan was made, or lies behind a symbolic link.
    pub fn write(&self, overwrite_edited: bool) -> Result<Vec<PathBuf>, Error> {
        if self.files.is_empty() {
            return Ok(Vec::new());
        }
        let rules = self.rules(overwrite_edited)?;
        let (mut during, mut after, mut writes) = (self.record.clone(), Record::new(), Vec::new());
        for item in &self.items {
            let mut written = item.entry.written.clone();
            if is_written(item, overwrite_edited) {
                let content = item.content(rules.as_ref(), &self.secrets)?;
                written = item.written(&content).into_iter().collect();
                // Wherever a kill comes, the file is one that the record knows.
                during
                    .entry(item.name.clone())
                    .or_default()
                    .written
                    .extend(written.clone());
                writes.push((item, content));
            } else if let (Status::Same, Some(found)) = (item.status, &item.found) {
                written = item.written(found).into_iter().collect();
            }
            after.insert(
                item.name.clone(),
                Entry {
                    output: item.digest.clone(),
                    written,
                },
            );
        }
        if writes.is_empty() && record::to_text(&after) == record::to_text(&self.record) {
            return Ok(Vec::new());
        }
        let writer = self.folder.lock()?;
        for (item, _) in &writes {
            self.folder.refuse_links(&item.name)?;
            if self.folder.bytes(&item.name)? != item.found {
                let message = format!(
                    "{} was modified in the meantime, so nothing was written; run the command \
                     again",
                    item.name
                );
                return Err(Error::Refused(message));
            }
        }
        if !writes.is_empty() {
            writer.write(record::FILE, record::to_text(&during).as_bytes(), None)?;
        }
        for (item, content) in &writes {
            writer.write(&item.name, content, item.output.mode)?;
        }
        writer.write(record::FILE, record::to_text(&after).as_bytes(), None)?;
        Ok(writes
            .iter()
            .map(|(item, _)| item.name.as_str().into())
            .collect())
    }

    fn add(
        &mut self,
        comparison: &Comparison<'_>,
        name: String,
        output: render::Output,
    ) -> Result<(), Error> {
        let (found, entry) = (self.folder.bytes(&name)?, self.record.get(&name).cloned());
        let item = comparison.item(name, output, found, entry.unwrap_or_default())?;
        self.files.push(File {
            path: item.name.as_str().into(),
            status: item.status,
            diff: item.diff.clone(),
        });
        self.items.push(item);
        Ok(())
    }

    /// The rules of SOPS as they will be after writing.
    fn rules(&self, overwrite_edited: bool) -> Result<Option<Rules>, Error> {
        let item = self.items.iter().find(|item| item.name == RULES);
        let text = match item.filter(|item| is_written(item, overwrite_edited)) {
            Some(item) => Some(String::from_utf8_lossy(&item.output.content).into_owned()),
            None => self.folder.text(RULES)?,
        };
        let rules = text
            .map(|text| Rules::parse(&text, self.folder.path("")))
            .transpose();
        rules.map_err(|error| compare::refused(&error, &self.secrets))
    }
}

fn is_written(item: &Item, overwrite_edited: bool) -> bool {
    matches!(item.status, Status::New | Status::Outdated)
        || (overwrite_edited && item.status == Status::Edited)
}
