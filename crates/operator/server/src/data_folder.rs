//! The data folder: its layout, upgrades, daily backups, and restores.
//!
//! Each change becomes true by a rename, so that a process may be killed between any two writes.

use std::fs::{self, DirBuilder, File, Permissions, TryLockError};
use std::io::{self, ErrorKind};
use std::os::unix::fs::{DirBuilderExt, PermissionsExt};
use std::path::{Path, PathBuf};

use jiff::Timestamp;
use nico_apiserver::storage::{Durable, OpenError, Revision, Storage};
use nico_runtime::files::{PARTIAL, write_private};

use crate::backup::Backup;
use crate::error::Error;

/// 1 is the folder of `nico apiserver --data`, which 2 has below `objects/`.
const FORMAT: u32 = 2;
const VERSION: &str = env!("CARGO_PKG_VERSION");

const DATABASE: &str = "objects.redb";
const AUTHORITY: &str = "certificates/certificates.pem";

/// Restored objects while they are written, and when they are complete.
const RESTORING: &str = "objects.restoring";
const RESTORED: &str = "objects.restored";

/// Changes that watches can catch up on. Few clients watch, and each change holds an old object.
const HISTORY: usize = 2048;

/// Backups that are kept, of the daily ones and of those before upgrades.
const KEPT: usize = 7;

/// Added to the revision at a restore, as by `etcdutl snapshot restore --bump-revision`: clients that saw later
/// revisions must list anew.
const REVISION_BUMP: Revision = 1_000_000_000;

/// A data folder, locked for this process.
#[derive(Debug)]
pub struct DataFolder {
    path: PathBuf,
    _lock: File,
}

impl DataFolder {
    /// Locks a folder, makes it if it is missing, and ends a restore that was cut off.
    ///
    /// # Errors
    /// When it is in use, holds something else, or is of a newer format.
    pub fn open(path: &Path) -> Result<Self, Error> {
        make_folder(path)?;
        let path = path.canonicalize().map_err(Error::file(path))?;
        let lock = File::open(&path).map_err(Error::file(&path))?;
        lock.try_lock().map_err(|error| match error {
            TryLockError::WouldBlock => Error::InUse(path.clone()),
            TryLockError::Error(error) => Error::file(&path)(error),
        })?;
        let folder = Self { path, _lock: lock };
        folder.check_format()?;
        fs::set_permissions(&folder.path, Permissions::from_mode(0o700))
            .map_err(Error::file(&folder.path))?;
        folder.finish_restore()?;
        Ok(folder)
    }

    /// The administrator's kubeconfig.
    pub fn kubeconfig(&self) -> PathBuf {
        self.path.join("admin.kubeconfig")
    }

    /// The folder for Git mirrors and the trees that are evaluated.
    pub fn work(&self) -> PathBuf {
        self.path.join("work")
    }

    /// Whether a server ever ran here.
    pub fn has_objects(&self) -> bool {
        self.locate(DATABASE).exists()
    }

    /// The backup of a server that does not run.
    ///
    /// # Errors
    /// When there are no objects, or they cannot be read.
    pub async fn backup(&self) -> Result<Backup, Error> {
        if !self.has_objects() {
            return Err(Error::Foreign(self.path.clone()));
        }
        self.backup_of(&self.database()?).await
    }

    /// Puts a backup in the place of the objects. Those that were there move to `backups/replaced-<time>`.
    ///
    /// # Errors
    /// When the folder cannot be written; it has all old objects then, or all new ones.
    pub fn restore(&self, backup: &Backup) -> Result<(), Error> {
        // `nico apiserver` locks only the database. A damaged one is what restores are for.
        if self.has_objects()
            && let Err(error @ OpenError::InUse(_)) = self.database()
        {
            return Err(error.into());
        }
        self.migrate()?;
        let restoring = self.path.join(RESTORING);
        if restoring.exists() {
            fs::remove_dir_all(&restoring).map_err(Error::file(&restoring))?;
        }
        Durable::import(
            &restoring,
            backup.header.revision + REVISION_BUMP,
            &backup.entries,
        )?;
        write(
            &restoring.join(AUTHORITY),
            backup.header.certificates.as_bytes(),
        )?;
        sync(&restoring)?;
        rename(&restoring, &self.path.join(RESTORED))?;
        self.finish_restore()
    }

    /// Opens the objects. Those of another version or format get a backup first, and are then migrated.
    pub(crate) async fn upgrade(&self) -> Result<Durable, Error> {
        let version = self.path.join("version");
        if fs::read_to_string(&version).unwrap_or_default().trim() != VERSION {
            if self.has_objects() {
                let now = Timestamp::now().strftime("%Y%m%dT%H%M%SZ").to_string();
                self.keep("before-upgrade-", &now, &self.backup().await?)?;
            }
            self.migrate()?;
            write(&version, format!("{VERSION}\n").as_bytes())?;
        }
        Ok(self.database()?)
    }

    pub(crate) fn certificates(&self) -> PathBuf {
        self.path.join("objects/certificates")
    }

    pub(crate) async fn backup_of(&self, storage: &dyn Storage) -> Result<Backup, Error> {
        let authority = self.locate(AUTHORITY);
        let certificates = fs::read_to_string(&authority).map_err(Error::file(&authority))?;
        let objects = storage.list("", None, None, None).await?;
        Ok(Backup::new(objects, certificates, Timestamp::now()))
    }

    /// Writes a backup as `backups/<kind><time>.jsonl`, unless that exists, and removes the oldest of its kind.
    pub(crate) fn keep(&self, kind: &str, time: &str, backup: &Backup) -> Result<(), Error> {
        let backups = self.path.join("backups");
        let file = backups.join(format!("{kind}{time}.jsonl"));
        if !file.exists() {
            write(&file, &backup.encode())?;
            tracing::info!(file = %file.display(), "backup written");
        }
        let names = names(&backups)?;
        let old = names
            .iter()
            .rev()
            .filter(|name| name.starts_with(kind))
            .skip(KEPT);
        for name in old.chain(names.iter().filter(|name| name.starts_with(PARTIAL))) {
            fs::remove_file(backups.join(name)).map_err(Error::file(&backups))?;
        }
        Ok(())
    }

    fn database(&self) -> Result<Durable, OpenError> {
        Durable::open_with_history(&self.locate(DATABASE).with_file_name(""), HISTORY)
    }

    /// Where a file of the API server is, before, during and after the migration.
    fn locate(&self, file: &str) -> PathBuf {
        let of_format_1 = Some(self.path.join(file)).filter(|path| path.exists());
        of_format_1.unwrap_or_else(|| self.path.join("objects").join(file))
    }

    fn check_format(&self) -> Result<(), Error> {
        let file = self.path.join("format");
        let is_ours = match fs::read_to_string(&file).map(|text| text.trim().parse()) {
            Ok(Ok(found)) if found > FORMAT => {
                return Err(Error::Newer {
                    what: self.path.display().to_string(),
                    found,
                    known: FORMAT,
                });
            }
            Ok(number) => number.is_ok(),
            Err(error) if error.kind() == ErrorKind::NotFound => {
                let is_nothing = |name: &String| name == "lost+found" || name.starts_with(PARTIAL);
                self.has_objects() || names(&self.path)?.iter().all(is_nothing)
            }
            Err(error) => return Err(Error::file(&file)(error)),
        };
        is_ours
            .then_some(())
            .ok_or_else(|| Error::Foreign(self.path.clone()))
    }

    fn migrate(&self) -> Result<(), Error> {
        for name in [DATABASE, "certificates"] {
            if self.path.join(name).exists() {
                rename(&self.path.join(name), &self.path.join("objects").join(name))?;
            }
        }
        write(&self.path.join("format"), format!("{FORMAT}\n").as_bytes())
    }

    fn finish_restore(&self) -> Result<(), Error> {
        let (restored, objects) = (self.path.join(RESTORED), self.path.join("objects"));
        if !restored.exists() {
            return Ok(());
        }
        if objects.exists() {
            let now = Timestamp::now().strftime("%Y%m%dT%H%M%S%.3fZ");
            rename(&objects, &self.path.join(format!("backups/replaced-{now}")))?;
        }
        rename(&restored, &objects)
    }
}

/// The names in a folder, sorted.
fn names(folder: &Path) -> Result<Vec<String>, Error> {
    let name =
        |entry: io::Result<fs::DirEntry>| Ok(entry?.file_name().to_string_lossy().into_owned());
    let names = fs::read_dir(folder).and_then(|entries| entries.map(name).collect());
    let mut names: Vec<String> = names.map_err(Error::file(folder))?;
    names.sort();
    Ok(names)
}

fn make_folder(path: &Path) -> Result<(), Error> {
    DirBuilder::new()
        .recursive(true)
        .mode(0o700)
        .create(path)
        .map_err(Error::file(path))
}

fn write(file: &Path, content: &[u8]) -> Result<(), Error> {
    make_folder(&file.with_file_name(""))?;
    write_private(file, content).map_err(Error::file(file))
}

fn rename(from: &Path, to: &Path) -> Result<(), Error> {
    let folder = to.with_file_name("");
    make_folder(&folder)?;
    fs::rename(from, to).map_err(Error::file(to))?;
    sync(&folder)
}

fn sync(folder: &Path) -> Result<(), Error> {
    File::open(folder)
        .and_then(|folder| folder.sync_all())
        .map_err(Error::file(folder))
}
