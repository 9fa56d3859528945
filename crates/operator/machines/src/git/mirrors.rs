//! The set of mirrors: one for each pair of repository and credentials.

use std::collections::HashMap;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::{Duration, Instant, SystemTime};

use nico_api::names::GitUrl;
use nico_git::Credentials;
use nico_runtime::backoff::Backoff;

use super::error::MirrorError;
use super::mirror::{Mirror, storage};
use crate::hash::FieldHash;
use crate::metrics::configurations::ConfigurationMetrics;

/// Settings of the Git mirrors.
#[derive(Clone, Debug)]
pub(crate) struct Settings {
    /// Directory for mirrors and exports. Only the operator's user may access it.
    pub directory: PathBuf,
    /// Whether `file` URLs may be read.
    pub allow_file_urls: bool,
    /// Time for which a resolved reference is cached.
    pub interval: Duration,
    /// Backoff that determines how long a failed lookup is cached.
    pub backoff: Backoff,
    /// Timeout for one `git ls-remote`.
    pub lookup_timeout: Duration,
    /// Timeout for one fetch or checkout.
    pub fetch_timeout: Duration,
    /// Retention time of unused mirrors and commits.
    pub keep_unused: Duration,
}

/// All mirrors of the operator.
pub(crate) struct Mirrors(Arc<Set>);

/// The shared state of [`Mirrors`]. Each mirror refers to it to find the mirrors of its submodules.
pub(super) struct Set {
    settings: Arc<Settings>,
    metrics: ConfigurationMetrics,
    mirrors: Mutex<HashMap<String, Entry>>,
}

struct Entry {
    mirror: Arc<Mirror>,
    last_used: Instant,
}

impl Mirrors {
    /// Opens the directory, and removes the exports that an earlier process left there.
    ///
    /// # Errors
    /// Returns [`MirrorError::Storage`] if the directory cannot be created or cleaned.
    pub(crate) fn open(
        settings: Settings,
        metrics: ConfigurationMetrics,
    ) -> Result<Self, MirrorError> {
        let exports = settings.directory.join("exports");
        for (path, result) in [
            (&exports, remove_all(&exports)),
            (&exports, std::fs::create_dir_all(&exports)),
            (
                &settings.directory,
                std::fs::create_dir_all(settings.directory.join("mirrors")),
            ),
        ] {
            result.map_err(storage(path))?;
        }
        Ok(Self(Arc::new(Set {
            settings: Arc::new(settings),
            metrics,
            mirrors: Mutex::default(),
        })))
    }

    /// Returns the mirror for a repository and a set of credentials.
    ///
    /// # Errors
    /// [`MirrorError::FileUrlNotAllowed`].
    pub(crate) fn get(
        &self,
        url: &GitUrl,
        credentials: &Credentials,
    ) -> Result<Arc<Mirror>, MirrorError> {
        self.0.get(url, credentials)
    }

    /// Removes the mirrors that neither this process nor an earlier one has used for `keep_unused`.
    ///
    /// # Errors
    /// Returns [`MirrorError::Storage`]. The next call retries the removal.
    pub(crate) fn remove_unused(&self) -> Result<(), MirrorError> {
        self.0.remove_unused()
    }

    /// Removes unused commits from each mirror in turn.
    ///
    /// # Errors
    /// Returns the last [`MirrorError`]. A failure in one mirror does not stop the others.
    pub(crate) async fn compact(&self) -> Result<(), MirrorError> {
        let mirrors: Vec<Arc<Mirror>> = {
            let mirrors = self.0.mirrors.lock();
            let mirrors = mirrors.unwrap_or_else(PoisonError::into_inner);
            let mirrors = mirrors.values().map(|entry| Arc::clone(&entry.mirror));
            mirrors.collect()
        };
        let mut result = Ok(());
        for mirror in mirrors {
            if let Err(error) = mirror.compact().await {
                result = Err(error);
            }
        }
        result
    }
}

impl Set {
    pub(super) fn get(
        self: &Arc<Self>,
        url: &GitUrl,
        credentials: &Credentials,
    ) -> Result<Arc<Mirror>, MirrorError> {
        if url.is_file() && !self.settings.allow_file_urls {
            return Err(MirrorError::FileUrlNotAllowed {
                url: url.to_string(),
            });
        }
        let hash = FieldHash::default()
            .field(url.as_str())
            .field(fingerprint(credentials))
            .finish();
        let key = hash["sha256:".len()..][..32].to_owned();
        let mut mirrors = self.mirrors.lock().unwrap_or_else(PoisonError::into_inner);
        let entry = mirrors.entry(key).or_insert_with_key(|key| Entry {
            mirror: Arc::new(Mirror::new(
                key,
                url.clone(),
                credentials.clone(),
                Arc::clone(&self.settings),
                Arc::downgrade(self),
                self.metrics.clone(),
            )),
            last_used: Instant::now(),
        });
        entry.last_used = Instant::now();
        Ok(Arc::clone(&entry.mirror))
    }

    /// Drops unused mirrors while holding the lock, so that they cannot be requested concurrently.
    /// Directories that belong to no known mirror are removed once they are old enough. The last
    /// use of a mirror is stored as its directory's modification time, which survives a restart.
    fn remove_unused(&self) -> Result<(), MirrorError> {
        let directory = self.settings.directory.join("mirrors");
        let mut unused = Vec::new();
        {
            let mut mirrors = self.mirrors.lock().unwrap_or_else(PoisonError::into_inner);
            mirrors.retain(|_, entry| {
                entry.last_used.elapsed() < self.settings.keep_unused
                    || Arc::strong_count(&entry.mirror) > 1
            });
            let entries = std::fs::read_dir(&directory).map_err(storage(&directory))?;
            for path in entries.flatten().map(|entry| entry.path()) {
                let name = path.file_stem().unwrap_or_default().to_string_lossy();
                let is_known = mirrors.contains_key(&*name);
                let is_whole = path.extension().is_some_and(|extension| extension == "git");
                if is_known && is_whole {
                    touch(&path).map_err(storage(&path))?;
                } else if !is_known && is_older(&path, self.settings.keep_unused) {
                    let gone = path.with_extension("unused");
                    std::fs::rename(&path, &gone).map_err(storage(&path))?;
                    unused.push(gone);
                }
            }
        }
        for path in unused {
            tracing::info!(path = %path.display(), "removing an unused Git mirror");
            remove_all(&path).map_err(storage(&path))?;
        }
        Ok(())
    }
}

fn touch(path: &Path) -> std::io::Result<()> {
    std::fs::File::open(path)?.set_modified(SystemTime::now())
}

/// Returns whether `path` is unmodified for at least `age`. Returns false if its time is unknown.
fn is_older(path: &Path, age: Duration) -> bool {
    let changed = path.metadata().and_then(|metadata| metadata.modified());
    let passed = changed.ok().and_then(|changed| changed.elapsed().ok());
    passed.is_some_and(|passed| passed >= age)
}

/// Returns a hash that identifies credentials without revealing them. It is part of a mirror's key.
pub(crate) fn fingerprint(credentials: &Credentials) -> String {
    let hash = FieldHash::default();
    match credentials {
        Credentials::Anonymous => hash,
        Credentials::Token(token) => hash.field("token").field(token),
        Credentials::Password { username, password } => {
            hash.field("password").field(username).field(password)
        }
        Credentials::Key {
            private_key,
            known_hosts,
        } => hash
            .field("key")
            .field(private_key)
            .field(known_hosts.as_deref().unwrap_or_default()),
    }
    .finish()
}

fn remove_all(directory: &Path) -> std::io::Result<()> {
    match std::fs::remove_dir_all(directory) {
        Err(error) if error.kind() == std::io::ErrorKind::NotFound => Ok(()),
        result => result,
    }
}
