//! The data directory: its layout, upgrades, daily backups and restores.
//!
//! Every change is committed by a rename, so the process can safely be killed between any two
//! writes.

mod encrypt;
mod files;
mod heartbeats;
mod moves;

use std::fs::{self, File, OpenOptions, Permissions, TryLockError};
use std::io::{self, ErrorKind, Write};
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use jiff::Timestamp;
use nico_apiserver_storage::{Cipher, Durable, OpenError, Revision, Storage, Stored};
use nico_files::PARTIAL;
use nico_runtime::server_status::MOVED_FILE;

use crate::backup::Backup;
use crate::encryption::{AgeKeys, DataKey};
use crate::error::Error;
use crate::kubeconfigs::Registry;
use crate::moving::{ARRIVAL_FILE, RECOVERY_KEY_FILE};
use files::{create_directory, discard, names, read, rename, sync, write};

/// The layout version of an unencrypted directory. Format 1 is the directory of `nico apiserver
/// --data`; format 2 moves those files into `objects/`.
const FORMAT: u32 = 2;
/// The same layout with encryption. The number makes earlier releases refuse the directory.
const ENCRYPTED_FORMAT: u32 = 3;
const VERSION: &str = env!("CARGO_PKG_VERSION");

const DATABASE: &str = "objects.redb";
const CA_FILE: &str = "certificates/certificates.pem";
const SERVER_FILE: &str = "certificates/server.pem";
/// The list of kubeconfigs.
const ACCESS_FILE: &str = "access.json";
/// The data key, encrypted with age. The directory is encrypted if this file exists.
const KEY_FILE: &str = "key.age";

/// What may be in a directory in which no server has run: a move and a recovery write their files first.
const BEFORE_FIRST_START: [&str; 6] = [
    "lost+found",
    "admin.kubeconfig",
    "etcd-backups",
    ARRIVAL_FILE,
    MOVED_FILE,
    RECOVERY_KEY_FILE,
];

/// The prefix of the directories in `backups/` with the objects that a restore replaced.
const REPLACED: &str = "replaced-";

/// A restore writes its objects to the directory `RESTORING`, and renames that directory to `RESTORED`
/// once all objects are written.
const RESTORING: &str = "objects.restoring";
const RESTORED: &str = "objects.restored";

/// Number of changes that are kept for watches to catch up on. It is small because few clients
/// watch, and each change retains an old version of an object.
const HISTORY: usize = 1024;

/// Number of backups to keep of each kind: daily, after a change, and before an upgrade.
const BACKUPS_TO_KEEP: usize = 7;

/// Added to the revision on restore, like `etcdutl snapshot restore --bump-revision`. This forces
/// clients that saw later revisions to relist.
const REVISION_BUMP: Revision = 1_000_000_000;

/// A data directory that this process has locked.
#[derive(Debug)]
pub struct DataDirectory {
    path: PathBuf,
    keys: AgeKeys,
    _lock: File,
}

impl DataDirectory {
    /// Locks a data directory, creating it if necessary, and completes an interrupted restore or
    /// encryption.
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
        let directory = Self {
            path,
            keys: AgeKeys::default(),
            _lock: lock,
        };
        directory.check_format()?;
        fs::set_permissions(&directory.path, Permissions::from_mode(0o700))
            .map_err(Error::file(&directory.path))?;
        directory.finish_restore()?;
        directory.finish_encryption()?;
        // While the server runs, a partial file may be that of a backup in progress.
        files::sweep(&directory.backups())?;
        Ok(directory)
    }

    /// Sets the keys. With a key, starting a server or restoring a backup encrypts the directory.
    #[must_use]
    pub fn with_keys(self, keys: AgeKeys) -> Self {
        Self { keys, ..self }
    }

    /// Returns the absolute path of the directory.
    pub fn path(&self) -> &Path {
        &self.path
    }

    /// Whether the objects are encrypted.
    pub fn is_encrypted(&self) -> bool {
        self.locate(KEY_FILE).exists()
    }

    /// Returns the path of the admin kubeconfig.
    pub fn kubeconfig(&self) -> PathBuf {
        self.path.join("admin.kubeconfig")
    }

    /// Returns the directory for Git mirrors and for the source trees that are evaluated.
    pub fn work(&self) -> PathBuf {
        self.path.join("work")
    }

    /// Returns the directory for the etcd backups of the clusters.
    pub fn etcd_backups(&self) -> PathBuf {
        self.path.join("etcd-backups")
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
    /// `backups/replaced-<time>`. Kubeconfigs that were revoked in this directory stay revoked.
    ///
    /// # Errors
    /// Fails if the directory cannot be written. It then contains either all old objects or all new
    /// ones.
    pub fn restore(&self, backup: &Backup) -> Result<(), Error> {
        self.cipher()?;
        // `nico apiserver` locks only the database and not the directory, so check the database's lock too.
        // Other errors from opening the database are ignored, because a restore must be able to replace a
        // corrupt one.
        if self.has_objects()
            && let Err(error @ Error::Open(OpenError::InUse(_))) = self.database()
        {
            return Err(error);
        }
        self.migrate()?;
        let staged = self.stage(
            backup.header.revision + REVISION_BUMP,
            &backup.entries,
            &[(CA_FILE, backup.header.certificates.clone())],
            &self.registry_after_restore(backup),
        )?;
        rename(&staged, &self.path.join(RESTORED))?;
        self.finish_restore()
    }

    /// Whether this directory has served with the CA of `backup`, and so knows what was revoked after it.
    pub fn knows_revocations_of(&self, backup: &Backup) -> bool {
        let ca = self.read_certificates(CA_FILE);
        ca.is_ok_and(|it| it.as_ref() == Some(&backup.header.certificates))
            && self.registry().is_ok()
    }

    fn registry_after_restore(&self, backup: &Backup) -> Registry {
        // An unreadable CA counts as the same one, which at worst lists kubeconfigs that do not work.
        let ca = self.read_certificates(CA_FILE);
        let is_same_ca = ca.map_or(true, |it| it.as_ref() == Some(&backup.header.certificates));
        let earlier = || Registry::of_earlier_release(Timestamp::now());
        let restored = backup.header.access.clone();
        match self.registry() {
            Ok(mut current) if is_same_ca => {
                current.merge(restored.unwrap_or_default());
                current
            }
            current => {
                // The CA may have been replaced because a kubeconfig was stolen, so revocations still hold.
                let mut revoked = current.unwrap_or_default();
                revoked.kubeconfigs.retain(|it| it.revoked.is_some());
                let mut restored = restored.unwrap_or_else(earlier);
                restored.merge(revoked);
                restored
            }
        }
    }

    /// Writes a replacement for `objects/`, encrypted with a new data key if there is an age key,
    /// and returns its path.
    fn stage(
        &self,
        revision: Revision,
        entries: &[Stored],
        certificates: &[(&str, String)],
        registry: &Registry,
    ) -> Result<PathBuf, Error> {
        let staged = self.path.join(RESTORING);
        discard(&staged)?;
        let (key, key_file) = self.keys.current().map(DataKey::generate).unzip();
        let cipher = key.map(|key| Arc::new(key) as Arc<dyn Cipher>);
        Durable::import(&staged, revision, entries, cipher.clone())?;
        for (file, text) in certificates {
            let content = match &cipher {
                Some(cipher) => cipher.encrypt(file_name(file), text.as_bytes()),
                None => text.clone().into_bytes(),
            };
            write(&staged.join(file), &content)?;
        }
        write(&staged.join(ACCESS_FILE), &encode(registry))?;
        if let Some(key_file) = key_file {
            write(&staged.join(KEY_FILE), key_file.as_bytes())?;
            self.set_format(ENCRYPTED_FORMAT)?;
            // This kubeconfig may work from any host, and the source trees that a killed server has
            // left can contain Secrets.
            discard(&self.kubeconfig())?;
            discard(&self.work().join("attempts"))?;
        }
        sync(&staged)?;
        Ok(staged)
    }

    /// Backs up and migrates data from another version or format.
    pub(crate) async fn upgrade(&self) -> Result<(), Error> {
        self.cipher()?;
        let version = self.path.join("version");
        if fs::read_to_string(&version).unwrap_or_default().trim() != VERSION {
            if self.has_objects() {
                let now = Timestamp::now().strftime("%Y%m%dT%H%M%SZ").to_string();
                self.save_backup("before-upgrade-", &now, &self.backup().await?)?;
            }
            self.migrate()?;
            write(&version, format!("{VERSION}\n").as_bytes())?;
        }
        Ok(())
    }

    pub(crate) fn keys(&self) -> &AgeKeys {
        &self.keys
    }

    pub(crate) fn certificates(&self) -> PathBuf {
        self.path.join("objects/certificates")
    }

    pub(crate) fn server_certificate(&self) -> PathBuf {
        self.path.join("objects").join(SERVER_FILE)
    }

    /// Returns the data key of an encrypted directory.
    pub(crate) fn cipher(&self) -> Result<Option<Arc<dyn Cipher>>, Error> {
        let Some(file) = read(&self.locate(KEY_FILE))? else {
            return Ok(None);
        };
        let what = format!("the data directory {}", self.path.display());
        let key = DataKey::new(&self.keys.decrypt(&file, &what)?);
        Ok(Some(Arc::new(key.ok_or(Error::WrongKey(what))?)))
    }

    /// Reads the list of kubeconfigs.
    pub(crate) fn registry(&self) -> Result<Registry, Error> {
        let file = self.locate(ACCESS_FILE);
        match read(&file)? {
            Some(json) => serde_json::from_slice(&json).map_err(|it| Error::file(&file)(it.into())),
            None if self.locate(CA_FILE).exists() => {
                Ok(Registry::of_earlier_release(Timestamp::now()))
            }
            None => Ok(Registry::default()),
        }
    }

    pub(crate) fn save_registry(&self, registry: &Registry) -> Result<(), Error> {
        write(&self.locate(ACCESS_FILE), &encode(registry))
    }

    pub(crate) fn save_kubeconfig(&self, text: &str) -> Result<(), Error> {
        let file = self.kubeconfig();
        // Overwriting needs no free space, so the owner keeps access on a full disk.
        let overwrite = || {
            let mut file = OpenOptions::new().write(true).open(&file)?;
            file.write_all(text.as_bytes())?;
            file.set_len(text.len() as u64)
        };
        write(&file, text.as_bytes()).or_else(|error| overwrite().map_err(|_| error))
    }

    pub(crate) async fn backup_of(&self, storage: &dyn Storage) -> Result<Backup, Error> {
        let missing = || Error::file(&self.locate(CA_FILE))(ErrorKind::NotFound.into());
        let certificates = self.read_certificates(CA_FILE)?.ok_or_else(missing)?;
        let objects = storage.list("", None, None, None).await?;
        let mut backup = Backup::new(objects, certificates, Timestamp::now());
        backup.header.access = Some(self.registry()?);
        Ok(backup)
    }

    /// Writes a backup to `backups/<kind><time>.jsonl`, or `.jsonl.age` if there is a key, unless
    /// that file exists. Prunes the oldest backups of this kind. Those with a later time, from a wrong clock, go first.
    pub(crate) fn save_backup(&self, kind: &str, time: &str, backup: &Backup) -> Result<(), Error> {
        let backups = self.backups();
        let extension = self.keys.current().map_or("jsonl", |_| "jsonl.age");
        let own = format!("{kind}{time}.{extension}");
        let file = backups.join(&own);
        if !file.exists() {
            write(&file, &backup.encode_with(&self.keys))?;
            tracing::info!(file = %file.display(), "backup written");
        }
        let mut names = names(&backups)?;
        names.retain(|name| name.starts_with(kind));
        let (earlier, later) = names.split_at(names.partition_point(|name| *name <= own));
        if let Some(name) = later.last().filter(|it| !it.starts_with(&own)) {
            tracing::warn!(name, "a backup is dated in the future; check the clock");
        }
        let newest_first = earlier.iter().rev().chain(later.iter().rev());
        for name in newest_first.skip(BACKUPS_TO_KEEP) {
            fs::remove_file(backups.join(name)).map_err(Error::file(&backups))?;
        }
        Ok(())
    }

    /// Opens the database with exactly its stored revisions.
    fn database(&self) -> Result<Durable, Error> {
        let directory = self.locate(DATABASE).with_file_name("");
        Ok(Durable::open_with(
            &directory,
            HISTORY,
            self.cipher()?,
            None,
        )?)
    }

    pub(crate) fn database_for_serving(&self) -> Result<Durable, Error> {
        let directory = self.locate(DATABASE).with_file_name("");
        Ok(Durable::open_with(
            &directory,
            HISTORY,
            self.cipher()?,
            Some(heartbeats::is_heartbeat),
        )?)
    }

    fn backups(&self) -> PathBuf {
        self.path.join("backups")
    }

    /// Reads and decrypts a file with certificates, if it exists.
    fn read_certificates(&self, name: &str) -> Result<Option<String>, Error> {
        let file = self.locate(name);
        let Some(mut content) = read(&file)? else {
            return Ok(None);
        };
        if let Some(cipher) = self.cipher()? {
            let decrypted = cipher.decrypt(file_name(name), &content);
            content = decrypted.map_err(Error::file(&file))?;
        }
        let text = String::from_utf8(content).map_err(io::Error::other);
        text.map(Some).map_err(Error::file(&file))
    }

    /// Returns the path of one of the API server's files, whether or not it has been migrated yet.
    fn locate(&self, file: &str) -> PathBuf {
        let format_1_path = Some(self.path.join(file)).filter(|path| path.exists());
        format_1_path.unwrap_or_else(|| self.path.join("objects").join(file))
    }

    fn check_format(&self) -> Result<(), Error> {
        let file = self.path.join("format");
        let is_ours = match fs::read_to_string(&file).map(|text| text.trim().parse()) {
            Ok(Ok(found)) if found > ENCRYPTED_FORMAT => {
                return Err(Error::Newer {
                    what: self.path.display().to_string(),
                    found,
                    known: ENCRYPTED_FORMAT,
                });
            }
            Ok(number) => number.is_ok(),
            Err(error) if error.kind() == ErrorKind::NotFound => {
                let is_ignorable = |name: &String| {
                    BEFORE_FIRST_START.contains(&&**name) || name.starts_with(PARTIAL)
                };
                self.has_objects() || names(&self.path)?.iter().all(is_ignorable)
            }
            Err(error) => return Err(Error::file(&file)(error)),
        };
        is_ours
            .then_some(())
            .ok_or_else(|| Error::Foreign(self.path.clone()))
    }

    fn migrate(&self) -> Result<(), Error> {
        for name in [DATABASE, "certificates", ACCESS_FILE, KEY_FILE] {
            if self.path.join(name).exists() {
                rename(&self.path.join(name), &self.path.join("objects").join(name))?;
            }
        }
        self.set_format(match self.is_encrypted() {
            true => ENCRYPTED_FORMAT,
            false => FORMAT,
        })
    }

    fn set_format(&self, format: u32) -> Result<(), Error> {
        write(&self.path.join("format"), format!("{format}\n").as_bytes())
    }

    fn finish_restore(&self) -> Result<(), Error> {
        let (restored, objects) = (self.path.join(RESTORED), self.path.join("objects"));
        if !restored.exists() {
            return Ok(());
        }
        discard(&self.path.join(MOVED_FILE))?;
        if objects.exists() {
            let now = Timestamp::now().strftime("%Y%m%dT%H%M%S%.3fZ");
            rename(&objects, &self.backups().join(format!("{REPLACED}{now}")))?;
        }
        rename(&restored, &objects)
    }
}

/// Returns the name under which the API server encrypts one of its files.
fn file_name(path: &str) -> &str {
    path.rsplit('/').next().unwrap_or(path)
}

fn encode(registry: &Registry) -> Vec<u8> {
    serde_json::to_vec_pretty(registry).expect("the registry is serializable")
}
