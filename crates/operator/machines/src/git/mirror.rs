//! A bare mirror of one repository: resolves references and fetches commits.

use std::collections::HashMap;
use std::path::{Path, PathBuf};
use std::sync::atomic::AtomicU64;
use std::sync::{Arc, Mutex, PoisonError, Weak};
use std::time::{Duration, Instant};

use nico_api::names::{CommitId, GitUrl};
use nico_git::{Credentials, Git, GitError};
use nico_process::{ProgramError, Redactor};
use tokio::process::Command;

use super::error::MirrorError;
use super::export::{Export, Submodules};
use super::large_files;
use super::mirrors::{Set, Settings};
use crate::metrics::configurations::ConfigurationMetrics;

/// The maximum age of a cached lookup result.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Freshness {
    /// A result from within the cache interval is acceptable.
    Shared,
    /// The result must be newer than this request.
    Now,
}

/// A failed lookup. It is returned to all callers until its backoff expires.
#[derive(Clone, Debug)]
pub(crate) struct LookupFailure {
    /// The error.
    pub error: Arc<MirrorError>,
    /// The time until the lookup is retried.
    pub retry_in: Duration,
}

/// The mirror of one repository, accessed with one set of credentials.
pub(crate) struct Mirror {
    pub(super) key: String,
    pub(super) url: GitUrl,
    pub(super) credentials: Credentials,
    pub(super) settings: Arc<Settings>,
    /// The set of all mirrors, which provides the mirrors of submodules.
    pub(super) siblings: Weak<Set>,
    metrics: ConfigurationMetrics,
    lookups: Mutex<HashMap<String, Arc<tokio::sync::Mutex<Option<Lookup>>>>>,
    /// Locked while the mirror on disk is modified.
    pub(super) storage: tokio::sync::Mutex<()>,
    pub(super) exports: Mutex<HashMap<(CommitId, Submodules), Weak<Export>>>,
    pub(super) exported_before: AtomicU64,
    /// The time of the last use of each commit.
    used: Mutex<HashMap<CommitId, Instant>>,
    opened: Instant,
}

struct Lookup {
    requested_at: Instant,
    valid_for: Duration,
    failures: u32,
    outcome: Result<CommitId, LookupFailure>,
}

impl Mirror {
    pub(super) fn new(
        key: &str,
        url: GitUrl,
        credentials: Credentials,
        settings: Arc<Settings>,
        siblings: Weak<Set>,
        metrics: ConfigurationMetrics,
    ) -> Self {
        Self {
            key: key.to_owned(),
            url,
            credentials,
            settings,
            siblings,
            metrics,
            lookups: Mutex::default(),
            storage: tokio::sync::Mutex::default(),
            exports: Mutex::default(),
            exported_before: AtomicU64::default(),
            used: Mutex::default(),
            opened: Instant::now(),
        }
    }

    /// Resolves a branch or tag to a commit. A full commit hash is returned without a request.
    ///
    /// All lookups of the same reference within the cache interval share one `git ls-remote`.
    /// Failures are cached too, with exponential backoff.
    ///
    /// # Errors
    /// [`LookupFailure`].
    pub(crate) async fn resolve(
        &self,
        reference: &str,
        freshness: Freshness,
    ) -> Result<CommitId, LookupFailure> {
        let commit = self.look_up(reference, freshness).await?;
        self.record_use(&commit);
        Ok(commit)
    }

    async fn look_up(
        &self,
        reference: &str,
        freshness: Freshness,
    ) -> Result<CommitId, LookupFailure> {
        if let Ok(commit) = reference.parse() {
            return Ok(commit);
        }
        let requested_at = Instant::now();
        let slot = {
            let mut lookups = self.lookups.lock().unwrap_or_else(PoisonError::into_inner);
            Arc::clone(lookups.entry(reference.to_owned()).or_default())
        };
        let mut slot = slot.lock().await;
        if let Some(lookup) = &*slot {
            let is_fresh = match freshness {
                Freshness::Shared => lookup.requested_at.elapsed() < lookup.valid_for,
                Freshness::Now => lookup.requested_at >= requested_at,
            };
            if is_fresh {
                return lookup.result();
            }
        }
        let earlier = slot.as_ref().map_or(0, |lookup| lookup.failures);
        let lookup = match self.resolve_remote(reference).await {
            Ok(commit) => Lookup {
                requested_at: Instant::now(),
                valid_for: self.settings.interval,
                failures: 0,
                outcome: Ok(commit),
            },
            Err(error) => self.failed(error, earlier.saturating_add(1)),
        };
        let resolved = lookup.result();
        *slot = Some(lookup);
        resolved
    }

    fn failed(&self, error: MirrorError, failures: u32) -> Lookup {
        let retry_in = self.settings.backoff.delay(failures, rand::random());
        Lookup {
            requested_at: Instant::now(),
            valid_for: retry_in,
            failures,
            outcome: Err(LookupFailure {
                error: Arc::new(error),
                retry_in,
            }),
        }
    }

    async fn resolve_remote(&self, reference: &str) -> Result<CommitId, MirrorError> {
        let reference = Some(reference).filter(|name| *name != "HEAD");
        let timeout = self.settings.lookup_timeout;
        let resolved = nico_git::resolve(&self.url, reference, &self.credentials, timeout).await;
        self.metrics.looked_up(resolved.is_ok());
        Ok(resolved?)
    }

    /// Records a use of a commit, which keeps it in the mirror.
    pub(super) fn record_use(&self, commit: &CommitId) {
        let mut used = self.used.lock().unwrap_or_else(PoisonError::into_inner);
        used.insert(commit.clone(), Instant::now());
    }

    /// Removes the commits that have been unused for `keep_unused`, and runs `git gc`. A removed
    /// commit is fetched again when it is needed.
    pub(super) async fn compact(&self) -> Result<(), MirrorError> {
        const TASK: &str = "clean up";
        let _storage = self.storage.lock().await;
        let mirror = self.path();
        if !mirror.join("HEAD").exists() {
            return Ok(());
        }
        let mut list = self.git_in(&mirror);
        list.args(["for-each-ref", "--format=%(refname:lstrip=3)"]);
        list.arg(MARKERS);
        let listed = self.run(TASK, list).await?;
        let listed = String::from_utf8_lossy(&listed);
        let unused: Vec<CommitId> = listed
            .lines()
            .filter_map(|line| line.parse().ok())
            .filter(|commit| self.is_unused(commit))
            .collect();
        for commit in &unused {
            let mut delete = self.git_in(&mirror);
            delete.args(["update-ref", "-d", &marker(commit)]);
            self.run(TASK, delete).await?;
        }
        let mut collect = self.git_in(&mirror);
        collect.args(["-c", "gc.autoDetach=false", "gc", "--quiet"]);
        collect.arg(if unused.is_empty() {
            "--auto"
        } else {
            "--prune=now"
        });
        self.run(TASK, collect).await?;
        let (directory, age) = (self.large_files(), self.settings.keep_unused);
        let removed = {
            let directory = directory.clone();
            tokio::task::spawn_blocking(move || large_files::remove_unused(&directory, age)).await
        };
        removed
            .map_err(|_| MirrorError::ShuttingDown)?
            .map_err(storage(&directory))
    }

    /// Returns whether a commit has been unused for `keep_unused`. Uses by earlier processes are
    /// unknown, so a commit with no recorded use counts as last used when this mirror was opened.
    fn is_unused(&self, commit: &CommitId) -> bool {
        let used = self.used.lock().unwrap_or_else(PoisonError::into_inner);
        let last = used.get(commit).copied().unwrap_or(self.opened);
        last.elapsed() >= self.settings.keep_unused
    }

    /// Fetches a commit unless the mirror already has it.
    ///
    /// If the fetch fails, a crash may have corrupted the mirror, so the fetch is retried in a new
    /// mirror. The new mirror replaces the old one only once it has the commit, so a server outage
    /// never discards fetched commits.
    pub(super) async fn fetch(&self, commit: &CommitId) -> Result<(), MirrorError> {
        // Even an incomplete mirror counts as existing and may need to be recreated, because a
        // killed `git init` leaves lock files behind.
        let is_old = self.path().exists();
        if is_old && self.has(&self.path(), &marker(commit)).await? {
            return Ok(());
        }
        let started = Instant::now();
        let fetched = match self.fetch_into(&self.path(), commit).await {
            Err(error) if is_old && error.may_be_corruption() => {
                self.recreate(commit, &error).await
            }
            fetched => fetched,
        };
        self.metrics.fetched(fetched.is_ok(), started.elapsed());
        fetched
    }

    /// Fetches a commit into a new mirror, which then replaces the existing one.
    pub(super) async fn recreate(
        &self,
        commit: &CommitId,
        error: &MirrorError,
    ) -> Result<(), MirrorError> {
        let url = self.display_url();
        tracing::warn!(url, key = self.key, %error, "the Git mirror may be corrupt; recreating it");
        let (new, old) = (self.path_with("new"), self.path_with("old"));
        remove(&new).await?;
        remove(&old).await?;
        if let Err(error) = self.fetch_into(&new, commit).await {
            remove(&new).await?;
            return Err(error);
        }
        let path = self.path();
        if path.exists() {
            let moved = tokio::fs::rename(&path, &old).await;
            moved.map_err(storage(&path))?;
        }
        let moved = tokio::fs::rename(&new, &path).await;
        moved.map_err(storage(&path))?;
        remove(&old).await
    }

    async fn fetch_into(&self, mirror: &Path, commit: &CommitId) -> Result<(), MirrorError> {
        let mut command = self.git();
        command.args(["init", "--quiet", "--bare"]).arg(mirror);
        self.run("create", command).await?;

        let git = Git::new(&self.url, &self.credentials).await?;
        let one = format!("+{commit}:{}", marker(commit));
        match self.fetch_refs(&git, mirror, &["--depth=1"], &[&one]).await {
            Err(MirrorError::Remote(GitError::Failed { .. })) => {}
            decided => return decided,
        }
        // Old servers cannot send a commit by its hash, so fetch all branches and tags and look for
        // the commit in their history.
        let all = [
            "+refs/heads/*:refs/nio/heads/*",
            "+refs/tags/*:refs/nio/tags/*",
        ];
        // A commit that was fetched without its history hides its ancestors from any later fetch.
        let deepen = mirror.join("shallow").exists().then_some("--unshallow");
        self.fetch_refs(&git, mirror, deepen.as_slice(), &all)
            .await?;
        if !self.has(mirror, &format!("{commit}^{{commit}}")).await? {
            return Err(MirrorError::CommitNotFound {
                url: git.url().to_owned(),
                commit: commit.to_string(),
            });
        }
        let mut command = self.git_in(mirror);
        command.args(["update-ref", &marker(commit), commit.as_str()]);
        self.run("mark a commit in", command).await?;
        Ok(())
    }

    pub(super) async fn fetch_refs(
        &self,
        git: &Git,
        mirror: &Path,
        options: &[&str],
        refs: &[&str],
    ) -> Result<(), MirrorError> {
        let mirror = mirror.to_string_lossy();
        let mut arguments = vec!["--git-dir", &*mirror, "-c", "gc.autoDetach=false"];
        arguments.extend(["fetch", "--quiet", "--no-tags", "--no-write-fetch-head"]);
        arguments.extend(options);
        arguments.extend(["--", self.url.as_str()]);
        arguments.extend(refs);
        git.run(&arguments, None, self.settings.fetch_timeout)
            .await?;
        Ok(())
    }

    /// Returns whether the mirror contains an object.
    async fn has(&self, mirror: &Path, object: &str) -> Result<bool, MirrorError> {
        let mut command = self.git_in(mirror);
        command.args(["cat-file", "-e", object]);
        match nico_process::run(command, self.settings.fetch_timeout, &Redactor::default()).await {
            Ok(_) => Ok(true),
            Err(ProgramError::Failed { .. }) => Ok(false),
            Err(source) => Err(self.failure("search", source)),
        }
    }

    /// Runs a local `git` command and returns its standard output.
    pub(super) async fn run(
        &self,
        task: &'static str,
        command: Command,
    ) -> Result<Vec<u8>, MirrorError> {
        nico_process::run(command, self.settings.fetch_timeout, &Redactor::default())
            .await
            .map_err(|source| self.failure(task, source))
    }

    /// Creates a `git` command for local operations, without user configuration or hooks.
    fn git(&self) -> Command {
        let mut command = nico_process::command("git", &self.settings.directory);
        command
            .env("GIT_CONFIG_NOSYSTEM", "1")
            .env("GIT_CONFIG_GLOBAL", "/dev/null")
            .args(["-c", "core.hooksPath=/dev/null"]);
        command
    }

    /// Creates a local `git` command for the repository at `mirror`.
    pub(super) fn git_in(&self, mirror: &Path) -> Command {
        let mut command = self.git();
        command.env("GIT_DIR", mirror);
        command
    }

    /// Returns the directory of the mirror.
    pub(super) fn path(&self) -> PathBuf {
        self.path_with("git")
    }

    fn path_with(&self, extension: &str) -> PathBuf {
        let mirrors = self.settings.directory.join("mirrors");
        mirrors.join(format!("{}.{extension}", self.key))
    }

    fn failure(&self, task: &'static str, source: ProgramError) -> MirrorError {
        MirrorError::Mirror {
            task,
            url: self.display_url(),
            source,
        }
    }

    /// Returns the URL without any user name or password, for messages.
    pub(super) fn display_url(&self) -> String {
        nico_git::without_user_information(self.url.as_str())
    }
}

impl Lookup {
    fn result(&self) -> Result<CommitId, LookupFailure> {
        let passed = self.requested_at.elapsed();
        self.outcome.clone().map_err(|failure| LookupFailure {
            retry_in: failure.retry_in.saturating_sub(passed),
            ..failure
        })
    }
}

/// The prefix of all [`marker`] references.
const MARKERS: &str = "refs/nio/commits/";

/// Returns the reference that keeps a commit in the mirror and marks it as completely fetched.
pub(super) fn marker(commit: &CommitId) -> String {
    format!("{MARKERS}{commit}")
}

pub(super) async fn remove(directory: &Path) -> Result<(), MirrorError> {
    match tokio::fs::remove_dir_all(directory).await {
        Err(error) if error.kind() != std::io::ErrorKind::NotFound => {
            Err(storage(directory)(error))
        }
        _ => Ok(()),
    }
}

pub(super) fn storage(path: &Path) -> impl FnOnce(std::io::Error) -> MirrorError + '_ {
    move |source| MirrorError::Storage {
        path: path.to_owned(),
        source,
    }
}
