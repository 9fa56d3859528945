//! The database file of [`Durable`](crate::Durable).

use std::collections::HashMap;
use std::fs::{DirBuilder, OpenOptions, Permissions};
use std::io;
use std::os::unix::fs::{DirBuilderExt, OpenOptionsExt, PermissionsExt};
use std::path::{Path, PathBuf};
use std::sync::Arc;

use bytes::Bytes;
use redb::backends::FileBackend;
use redb::{DatabaseError, ReadableDatabase, ReadableTable, TableDefinition};

use super::{Cipher, Revision, Stored};

/// The database in the directory.
const FILE: &str = "objects.redb";
/// The arrangement of the tables below.
const FORMAT: u64 = 1;
/// The same arrangement with encrypted values.
const ENCRYPTED_FORMAT: u64 = 2;
/// Values, and the revisions of their last writes.
const OBJECTS: TableDefinition<'_, &str, (Revision, &[u8])> = TableDefinition::new("objects");
/// Numbers about the whole.
const NUMBERS: TableDefinition<'_, &str, u64> = TableDefinition::new("numbers");
/// The database is only written to: reads are those of [`Memory`](crate::Memory).
const CACHE_BYTES: usize = 1024 * 1024;

/// A directory cannot be used.
#[derive(Debug, thiserror::Error)]
pub enum OpenError {
    /// The system refuses.
    #[error("cannot use the data directory {}", directory.display())]
    Directory {
        /// The directory.
        directory: PathBuf,
        /// Why.
        source: io::Error,
    },
    /// The directory holds something else.
    #[error(
        "{} is neither empty nor the data directory of an API server; choose another one",
        .0.display()
    )]
    Foreign(PathBuf),
    /// Another process has it open.
    #[error(
        "the data directory {} is in use by another API server; stop that one, or choose another \
         directory",
        .0.display()
    )]
    InUse(PathBuf),
    /// Another version made it.
    #[error(
        "the data directory {} has format {found}, but this version supports format \
         {FORMAT}; use the version that created it, or another directory",
        directory.display()
    )]
    Format {
        /// The directory.
        directory: PathBuf,
        /// Its format.
        found: u64,
    },
    /// The database is damaged, or no database.
    #[error(
        "cannot read the database {}; restore it from a backup, or use another directory",
        file.display()
    )]
    Database {
        /// The file.
        file: PathBuf,
        /// Why.
        source: Box<redb::Error>,
    },
}

/// An open, locked database.
#[derive(Debug)]
pub(super) struct Database {
    redb: redb::Database,
    cipher: Option<Arc<dyn Cipher>>,
}

/// The content of a database.
pub(super) struct Content {
    /// The newest revision, if there was ever a write.
    pub(super) revision: Option<Revision>,
    pub(super) entries: Vec<Stored>,
}

impl Database {
    /// Opens or creates the database in a directory, and reads it.
    pub(super) fn open(
        directory: &Path,
        cipher: Option<Arc<dyn Cipher>>,
    ) -> Result<(Self, Content), OpenError> {
        let file = directory.join(FILE);
        let failed = |source| OpenError::Directory {
            directory: directory.to_owned(),
            source,
        };
        let unreadable = |source| match source {
            redb::Error::Io(source) if is_out_of_space(&source) => failed(source),
            source => OpenError::Database {
                file: file.clone(),
                source: Box::new(source),
            },
        };
        DirBuilder::new()
            .recursive(true)
            .mode(0o700)
            .create(directory)
            .map_err(failed)?;
        let is_empty = directory.read_dir().map_err(failed)?.next().is_none();
        if !is_empty && !file.is_file() {
            return Err(OpenError::Foreign(directory.to_owned()));
        }
        std::fs::set_permissions(directory, Permissions::from_mode(0o700)).map_err(failed)?;
        let opened = OpenOptions::new()
            .read(true)
            .write(true)
            .create(true)
            .truncate(false)
            .mode(0o600)
            .open(&file)
            .map_err(failed)?;
        let redb = redb::Database::builder()
            .set_cache_size(CACHE_BYTES)
            .create_with_backend(FileBackend::new(opened));
        let redb = redb.map_err(|error| match error {
            DatabaseError::DatabaseAlreadyOpen => OpenError::InUse(directory.to_owned()),
            other => unreadable(other.into()),
        })?;
        let expected = cipher.as_ref().map_or(FORMAT, |_| ENCRYPTED_FORMAT);
        let database = Self { redb, cipher };
        let found = database.format(expected).map_err(unreadable)?;
        if found != expected {
            let directory = directory.to_owned();
            return Err(OpenError::Format { directory, found });
        }
        let content = database.read().map_err(unreadable)?;
        Ok((database, content))
    }

    /// Returns the format. A new database gets the format `initial`.
    fn format(&self, initial: u64) -> Result<u64, redb::Error> {
        let transaction = self.redb.begin_write()?;
        {
            let mut numbers = transaction.open_table(NUMBERS)?;
            if let Some(found) = numbers.get("format")? {
                return Ok(found.value());
            }
            numbers.insert("format", initial)?;
            transaction.open_table(OBJECTS)?;
        }
        transaction.commit()?;
        Ok(initial)
    }

    fn read(&self) -> Result<Content, redb::Error> {
        let transaction = self.redb.begin_read()?;
        let numbers = transaction.open_table(NUMBERS)?;
        let revision = numbers.get("revision")?.map(|number| number.value());
        let mut entries = Vec::new();
        for entry in transaction.open_table(OBJECTS)?.iter()? {
            let (key, value) = entry?;
            let (key, (revision, value)) = (key.value(), value.value());
            let value = match &self.cipher {
                Some(cipher) => cipher.decrypt(key, value)?.into(),
                None => Bytes::copy_from_slice(value),
            };
            entries.push(Stored {
                key: key.into(),
                value,
                revision,
            });
        }
        Ok(Content { revision, entries })
    }

    /// Writes values with their revisions in one transaction, and removes keys that have none.
    pub(super) fn store<'a>(
        &self,
        newest: Revision,
        values: impl Iterator<Item = (&'a str, Revision, Option<&'a [u8]>)>,
    ) -> Result<(), redb::Error> {
        let transaction = self.redb.begin_write()?;
        {
            let mut objects = transaction.open_table(OBJECTS)?;
            for (key, revision, value) in values {
                match (value, &self.cipher) {
                    (Some(value), Some(cipher)) => {
                        objects.insert(key, (revision, &*cipher.encrypt(key, value)))?
                    }
                    (Some(value), None) => objects.insert(key, (revision, value))?,
                    (None, _) => objects.remove(key)?,
                };
            }
            transaction
                .open_table(NUMBERS)?
                .insert("revision", newest)?;
        }
        transaction.commit()?;
        Ok(())
    }

    /// Changes the database from the entries `found` to the entries `desired`.
    pub(super) fn replace(
        &self,
        newest: Revision,
        found: &[Stored],
        desired: &[Stored],
    ) -> Result<(), redb::Error> {
        let mut surplus: HashMap<&str, Revision> =
            found.iter().map(|it| (&*it.key, it.revision)).collect();
        let mut changes: Vec<_> = desired
            .iter()
            .filter(|it| surplus.remove(&*it.key) != Some(it.revision))
            .map(|it| (&*it.key, it.revision, Some(&*it.value)))
            .collect();
        changes.extend(surplus.into_keys().map(|key| (key, newest, None)));
        self.store(newest, changes.into_iter())
    }
}

fn is_out_of_space(error: &io::Error) -> bool {
    matches!(
        error.kind(),
        io::ErrorKind::StorageFull | io::ErrorKind::QuotaExceeded
    )
}
