//! Encrypts a data directory, or changes its key.
//!
//! The objects are copied to a new database, because the free pages of the old one still contain
//! deleted Secrets. The old files are overwritten only after their replacements are on disk.

use std::fs::File;
use std::path::Path;

use nico_apiserver_storage::{Page, Storage};
use nico_runtime::causes::chain;
use nico_sops::Identity;

use super::files::{discard, names, read, rename, sweep, write};
use super::{CA_FILE, DataDirectory, KEY_FILE, REPLACED, RESTORING, SERVER_FILE};
use crate::error::Error;

/// A complete, newly encrypted copy of `objects/` that is about to replace it.
const ENCRYPTED: &str = "objects.encrypted";

impl DataDirectory {
    /// Encrypts everything that is not yet encrypted to the current key, if there is one. Returns a
    /// warning for each backup that cannot be converted.
    pub(crate) async fn encrypt(&self) -> Result<Vec<String>, Error> {
        let Some(key) = self.keys.current() else {
            return Ok(Vec::new());
        };
        if !is_encrypted_to(key, &self.locate(KEY_FILE)) {
            self.encrypt_objects().await?;
            tracing::info!(
                recipient = nico_sops::Recipient::shorten(key.recipient()),
                "encrypted the data directory"
            );
        }
        discard(&self.path.join(RESTORING))?;
        let (backups, mut warnings) = (self.backups(), Vec::new());
        sweep(&backups)?;
        for name in names(&backups)? {
            if let Err(error) = self.encrypt_backup(key, &name).await {
                let warning = format!(
                    "{} is not encrypted with the current age key; move or delete it, and restart the server ({})",
                    backups.join(name).display(),
                    chain(&error)
                );
                tracing::warn!("{warning}");
                warnings.push(warning);
            }
        }
        Ok(warnings)
    }

    async fn encrypt_objects(&self) -> Result<(), Error> {
        let objects = match self.has_objects() {
            true => self.database()?.list("", None, None, None).await?,
            false => Page {
                entries: Vec::new(),
                revision: 1,
                remaining: 0,
            },
        };
        let mut certificates = Vec::new();
        for file in [CA_FILE, SERVER_FILE] {
            certificates.extend(self.read_certificates(file)?.map(|text| (file, text)));
        }
        let staged = self.stage(
            objects.revision,
            &objects.entries,
            &certificates,
            &self.registry()?,
        )?;
        rename(&staged, &self.path.join(ENCRYPTED))?;
        self.finish_encryption()
    }

    /// Completes the replacement of `objects/`, and deletes what an interrupted step has left.
    pub(super) fn finish_encryption(&self) -> Result<(), Error> {
        let (encrypted, objects) = (self.path.join(ENCRYPTED), self.path.join("objects"));
        if encrypted.exists() {
            discard(&objects)?;
            rename(&encrypted, &objects)?;
        }
        sweep(&self.path)?;
        sweep(&self.work())
    }

    async fn encrypt_backup(&self, key: &Identity, name: &str) -> Result<(), Error> {
        let path = self.backups().join(name);
        let content = || Ok::<_, Error>(read(&path)?.unwrap_or_default());
        let (name, plaintext) = if name.ends_with(".jsonl") {
            (format!("{name}.age"), content()?)
        } else if name.ends_with(".jsonl.age") && !is_encrypted_to(key, &path) {
            let plaintext = self.keys.decrypt(&content()?, "the backup")?;
            return write(&path, key.encrypt(&plaintext).as_bytes());
        } else if name.starts_with(REPLACED) && path.is_dir() {
            let replaced = Self::open(&path)?.with_keys(self.keys.clone());
            (
                format!("{name}.jsonl.age"),
                replaced.backup().await?.encode(),
            )
        } else {
            return Ok(());
        };
        write(
            &self.backups().join(name),
            key.encrypt(&plaintext).as_bytes(),
        )?;
        discard(&path)
    }
}

fn is_encrypted_to(key: &Identity, file: &Path) -> bool {
    File::open(file).is_ok_and(|file| key.is_recipient_of(file))
}
