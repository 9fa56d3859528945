//! The data directory: its layout, upgrades, daily backups and restores.
//!
//! Every change is committed by a rename, so the process can safely be killed between any two
//! writes.

use std::fs::{self, DirBuilder, File, Permissions, TryLockError};
use std::io::{self, ErrorKind};
use std::os::unix::fs::{DirBuilderExt, PermissionsExt};
use std::path::{Path, PathBuf};

use jiff::Timestamp;
use nico_apiserver::storage::{Durable, OpenError, Revision, Storage};
use nico_runtime::files::{PARTIAL, write_private};

use crate::backup::Backup;
use crate::error::Error;

/// The current layout version. Format 1 is the directory of `nico apiserver --data`; format 2 moves
/// those files into `objects/`.
const FORMAT: u32 = 2;
const VERSION: &str = env!("CARGO_PKG_VERSION");

const DATABASE: &str = "objects.redb";
const CA_FILE: &str = "certificates/certificates.pem";

/// A restore writes its objects to the directory `RESTORING`, and renames that directory to `RESTORED`
/// once all objects are written.
const RESTORING: &str = "objects.restoring";
const RESTORED: &str = "objects.restored";

/// Number of changes that are kept for watches to catch up on. It is small because few clients
/// watch, and each change retains an old version of an object.
const HISTORY: usize = 2048;

/// Number of backups to keep of each kind: daily, and before an upgrade.
const BACKUPS_TO_KEEP: usize = 7;

/// Added to the revision on restore, like `etcdutl snapshot restore --bump-revision`. This forces
/// clients that saw later revisions to relist.
const REVISION_BUMP: Revision = 1_000_000_000;

/// A data directory that this process has locked.
#[derive(Debug)]
pub struct DataDirectory {
    path: PathBuf,
    _lock: File,
}

impl DataDirectory {
    /// Locks a data directory, creating it if necessary, and completes an interrupted restore.
    ///
    /// # Errors
    /// Fails if the directory is in use, contains unrelated files, or has a newer format.
    pub fn open(path: &Path) -> Result<Self, Error> {
        create_directory(path)?;
        let path = path.canonicalize().map_err(Error::file(path))?;
        let lock = File::open(&path).map_err(Error::file(&path))?;
        lock.try_lock().map_err(|error| match error {
            TryLockError::WouldBlock => Error::InUse(path.clone()),
            TryLockError::Error(error) => Error::file(&path)(error),
        })?;
        let directory = Self { path, _lock: lock };
        directory.check_format()?;
        fs::set_permissions(&directory.path, Permissions::from_mode(0o700))
            .map_err(Error::file(&directory.path))?;
        directory.finish_restore()?;
        Ok(directory)
    }

    /// Returns the path of the admin kubeconfig.
    pub fn kubeconfig(&self) -> PathBuf {
        self.path.join("admin.kubeconfig")
    }

    /// Returns the directory for Git mirrors and for the source trees that are evaluated.
    pub fn work(&self) -> PathBuf {
        self.path.join("work")
    }

    /// Whether a server has ever run in this directory.
    pub fn has_objects(&self) -> bool {
        self.locate(DATABASE).exists()
    }

    /// Creates a backup while the server is stopped.
    ///
    /// # Errors
    /// Fails if there is no database, or it cannot be read.
    pub async fn backup(&self) -> Result<Backup, Error> {
        if !self.has_objects() {
            return Err(Error::Foreign(self.path.clone()));
        }
        self.backup_of(&self.database()?).await
    }

    /// Replaces all objects with those of a backup. The previous objects are moved to
    /// `backups/replaced-<time>`.
    ///
    /// # Errors
    /// Fails if the directory cannot be written. It then contains either all old objects or all new
    /// ones.
    pub fn restore(&self, backup: &Backup) -> Result<(), Error> {
        // `nico apiserver` locks only the database and not the directory, so check the database's lock too.
        // Other errors from opening the database are ignored, because a restore must be able to replace a
        // corrupt one.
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
            &restoring.join(CA_FILE),
            backup.header.certificates.as_bytes(),
        )?;
        sync(&restoring)?;
        rename(&restoring, &self.path.join(RESTORED))?;
        self.finish_restore()
    }

    /// Opens the database. Data from another version or format is first backed up and then
    /// migrated.
    pub(crate) async fn upgrade(&self) -> Result<Durable, Error> {
        let version = self.path.join("version");
        if fs::read_to_string(&version).unwrap_or_default().trim() != VERSION {
            if self.has_objects() {
                let now = Timestamp::now().strftime("%Y%m%dT%H%M%SZ").to_string();
                self.save_backup("before-upgrade-", &now, &self.backup().await?)?;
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
        let ca_file = self.locate(CA_FILE);
        let certificates = fs::read_to_string(&ca_file).map_err(Error::file(&ca_file))?;
        let objects = storage.list("", None, None, None).await?;
        Ok(Backup::new(objects, certificates, Timestamp::now()))
    }

    /// Writes a backup to `backups/<kind><time>.jsonl` unless that file exists, and prunes the
    /// oldest backups of this kind.
    pub(crate) fn save_backup(&self, kind: &str, time: &str, backup: &Backup) -> Result<(), Error> {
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
            .skip(BACKUPS_TO_KEEP);
        for name in old.chain(names.iter().filter(|name| name.starts_with(PARTIAL))) {
            fs::remove_file(backups.join(name)).map_err(Error::file(&backups))?;
        }
        Ok(())
    }

    fn database(&self) -> Result<Durable, OpenError> {
        Durable::open_with_history(&self.locate(DATABASE).with_file_name(""), HISTORY)
    }

    /// Returns the path of one of the API server's files, whether or not it has been migrated yet.
    fn locate(&self, file: &str) -> PathBuf {
        let format_1_path = Some(self.path.join(file)).filter(|path| path.exists());
        format_1_path.unwrap_or_else(|| self.path.join("objects").join(file))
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
                let is_ignorable =
                    |name: &String| name == "lost+found" || name.starts_with(PARTIAL);
                self.has_objects() || names(&self.path)?.iter().all(is_ignorable)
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

/// Returns the sorted names of a directory's entries.
fn names(directory: &Path) -> Result<Vec<String>, Error> {
    let name =
        |entry: io::Result<fs::DirEntry>| Ok(entry?.file_name().to_string_lossy().into_owned());
    let names = fs::read_dir(directory).and_then(|entries| entries.map(name).collect());
    let mut names: Vec<String> = names.map_err(Error::file(directory))?;
    names.sort();
    Ok(names)
}

fn create_directory(path: &Path) -> Result<(), Error> {
    DirBuilder::new()
        .recursive(true)
        .mode(0o700)
        .create(path)
        .map_err(Error::file(path))
}

fn write(file: &Path, content: &[u8]) -> Result<(), Error> {
    create_directory(&file.with_file_name(""))?;
    write_private(file, content).map_err(Error::file(file))
}

fn rename(from: &Path, to: &Path) -> Result<(), Error> {
    let directory = to.with_file_name("");
    create_directory(&directory)?;
    fs::rename(from, to).map_err(Error::file(to))?;
    sync(&directory)
}

fn sync(directory: &Path) -> Result<(), Error> {
    File::open(directory)
        .and_then(|directory| directory.sync_all())
        .map_err(Error::file(directory))
}
