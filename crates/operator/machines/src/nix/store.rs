//! Keeps the operator's Nix store from filling its disk.
//!
//! The store may belong to a user's laptop, so by default only paths that the operator added are
//! deleted. Nix itself never deletes a path that has a root: the evaluation cache roots derivations,
//! a workspace roots the system of its attempt, and this module roots deployed and staged systems.
//!
//! - `ledger`: records which paths the operator added
//! - `collect`: deletes those of them that nothing uses
//! - `space`: recognizes a full disk, and when it has room again

mod collect;
mod ledger;
mod space;

#[cfg(test)]
mod tests;

use std::collections::{BTreeSet, HashMap};
use std::fs::{self, File};
use std::io;
use std::path::{Path, PathBuf};
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant, SystemTime};

use nico_api::names::StorePath;
use nico_evaluation::Environment;
use nico_process::{Command, ProgramError, Redactor};
use tokio::sync::{Notify, OnceCell};

use super::local::{Nix, Settings, pass_environment};
use super::setup;
use crate::metrics::configurations::{BuildType, ConfigurationMetrics};
use ledger::Ledger;
pub(super) use space::FullDisk;

/// Interval between updates of the roots.
const TICK: Duration = Duration::from_secs(600);

/// Interval between collections. Each one also deletes build tools, which the next build downloads again.
const INTERVAL: Duration = Duration::from_secs(24 * 3600);

/// Interval between collections while the store has less than [`LOW_SPACE`] bytes free.
const LOW_SPACE_INTERVAL: Duration = Duration::from_secs(3600);
const LOW_SPACE: u64 = 5 << 30;

/// Timeout for each command.
const TIMEOUT: Duration = Duration::from_secs(3600);

/// The unused paths that the operator deletes from its Nix store.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum GarbageCollection {
    /// Only the paths that the operator added.
    #[default]
    Own,
    /// All paths. This suits a store that nothing else uses.
    All,
    /// No paths.
    Disabled,
}

/// The systems that a collection must keep.
#[derive(Debug, Default)]
pub(crate) struct InUse {
    /// The deployed and staged systems.
    pub systems: BTreeSet<StorePath>,
    /// Whether attempts are running, whose systems are not in any status yet.
    pub has_attempts: bool,
}

/// An error that ends a collection.
#[derive(Debug, thiserror::Error)]
pub(crate) enum CollectError {
    #[error(transparent)]
    Nix(#[from] ProgramError),
    #[error("cannot update the records in the work directory: {0}")]
    Records(#[from] io::Error),
}

pub(super) struct Store {
    home: PathBuf,
    work: PathBuf,
    collection: GarbageCollection,
    metrics: ConfigurationMetrics,
    ledger: Ledger,
    /// The directory below which `/nix/store` is.
    root: OnceCell<PathBuf>,
    recently_built: Mutex<HashMap<StorePath, Instant>>,
    /// The work that failed for lack of space.
    blocked: Mutex<HashMap<String, space::Blocked>>,
    disk_is_full: Notify,
}

impl Environment for Store {
    fn command(&self, program: &str) -> Command {
        let mut command = nico_process::command(program, &self.home);
        pass_environment(&mut command);
        command
    }

    fn evaluated(&self, succeeded: bool, took: Duration) {
        self.metrics.built(BuildType::Evaluate, succeeded, took);
    }

    fn wrote(&self, since: SystemTime, paths: &[String]) {
        if self.collection == GarbageCollection::Own {
            self.ledger.record(since, SystemTime::now(), paths);
        }
    }
}

impl Nix {
    /// Waits until [`maintain_store`](Self::maintain_store) is due, and returns whether it should
    /// collect garbage.
    pub(crate) async fn next_store_maintenance(&self) -> bool {
        let store = &self.store;
        let is_full = tokio::time::timeout(TICK, store.disk_is_full.notified());
        if is_full.await.is_ok() {
            return true;
        }
        let Ok(last) = fs::metadata(store.stamp()).and_then(|it| it.modified()) else {
            return true;
        };
        let free = space::measure(&store.real("/nix/store").await).map(|it| it.free);
        let interval = match free {
            Some(free) if free < LOW_SPACE => LOW_SPACE_INTERVAL,
            _ => INTERVAL,
        };
        !last.elapsed().is_ok_and(|age| age < interval)
    }

    /// Roots the systems that are in use and no others. If `collects` is set, then deletes garbage.
    ///
    /// # Errors
    /// [`CollectError`].
    pub(crate) async fn maintain_store(
        &self,
        collects: bool,
        in_use: impl FnOnce() -> InUse,
    ) -> Result<(), CollectError> {
        let store = &self.store;
        if !collects {
            return store.update_roots(in_use()).await;
        }
        let _paused = self.evaluator.pause_and_prune().await;
        let rooted = store.update_roots(in_use()).await;
        // Deleting paths is the only way out if the roots cannot be written because the disk is full.
        let is_full = space::measure(&store.work).is_some_and(|it| it.free < 1 << 20);
        if !is_full {
            rooted?;
        }
        let collected = match store.collection {
            GarbageCollection::Own => store.collect_own().await,
            GarbageCollection::All => store.collect_all().await,
            GarbageCollection::Disabled => Ok(()),
        };
        File::create(store.stamp())?.set_modified(SystemTime::now())?;
        collected
    }
}

impl Store {
    pub(super) fn new(settings: &Settings, metrics: ConfigurationMetrics) -> Self {
        Self {
            home: settings.home.clone(),
            work: settings.work.clone(),
            collection: settings.garbage_collection,
            metrics,
            ledger: Ledger::new(settings.work.join("store-ledger")),
            root: OnceCell::new(),
            recently_built: Mutex::default(),
            blocked: Mutex::default(),
            disk_is_full: Notify::new(),
        }
    }

    /// Keeps a system rooted while attempts are running, because no status names it yet.
    pub(super) fn built(&self, system: &StorePath) {
        lock(&self.recently_built).insert(system.clone(), Instant::now());
    }

    /// Returns the file whose modification time is that of the last collection.
    fn stamp(&self) -> PathBuf {
        self.work.join("store-collected")
    }

    async fn update_roots(&self, mut in_use: InUse) -> Result<(), CollectError> {
        {
            let mut built = lock(&self.recently_built);
            built.retain(|_, at| in_use.has_attempts && at.elapsed() < INTERVAL);
            in_use.systems.extend(built.keys().cloned());
        }
        let directory = self.work.join("roots");
        fs::create_dir_all(&directory)?;
        for link in fs::read_dir(&directory)? {
            let link = link?.path();
            let target = fs::read_link(&link).ok();
            let system = target.and_then(|it| it.to_str()?.parse::<StorePath>().ok());
            if !system.is_some_and(|it| in_use.systems.remove(&it)) {
                fs::remove_file(link)?;
            }
        }
        for system in &in_use.systems {
            // A system that was built on its host is not in this store.
            if self.real(system.as_str()).await.exists() {
                let mut command = self.command("nix-store");
                command.args(["--option", "substitute", "false", "--realise"]);
                command.args([system.as_str(), "--indirect", "--add-root"]);
                command.arg(directory.join(system.as_str().trim_start_matches("/nix/store/")));
                run(command).await?;
            }
        }
        Ok(())
    }

    /// Returns the location of a store path in the file system.
    pub(super) async fn real(&self, path: &str) -> PathBuf {
        let find = async || {
            let mut command = self.command("nix");
            command.args(setup::SHOW_CONFIG);
            let config = run(command).await?;
            Ok::<_, ProgramError>(match setup::setting(&config, "store") {
                // Without /nix, Nix creates a store in the home directory of a user other than root.
                "auto" if !Path::new("/nix").exists() && !rustix::process::getuid().is_root() => {
                    self.home.join(".local/share/nix/root")
                }
                store => root_of(store).to_owned(),
            })
        };
        let root = self.root.get_or_try_init(find).await;
        let root = root.map_or(Path::new("/"), PathBuf::as_path);
        root.join(path.trim_start_matches('/'))
    }
}

/// Returns the root directory of the store that the Nix setting `store` names.
fn root_of(store: &str) -> &Path {
    let (location, parameters) = store.split_once('?').unwrap_or((store, ""));
    let parameter = parameters
        .split('&')
        .find_map(|it| it.strip_prefix("root="));
    let location = location.strip_prefix("local://").unwrap_or(location);
    let directory = Some(location).filter(|it| it.starts_with('/'));
    Path::new(parameter.or(directory).unwrap_or("/"))
}

async fn run(command: Command) -> Result<String, ProgramError> {
    let stdout = nico_process::run(command, TIMEOUT, &Redactor::default()).await?;
    Ok(String::from_utf8_lossy(&stdout).into_owned())
}

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}
