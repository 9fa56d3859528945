//! Reads the manifest files of commits, and caches them in memory.

use std::collections::HashMap;
use std::path::PathBuf;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use nico_api::names::{CommitId, GitUrl};
use nico_api::reason::SyncReason;
use nico_git::{Credentials, FetchedCommit, GitError, SignatureError, SigningKey};
use nico_runtime::causes::chain;

use crate::manifests::{self, File};

/// Timeout of a request that resolves a reference.
pub(crate) const LOOKUP_TIMEOUT: Duration = Duration::from_secs(30);

const FETCH_TIMEOUT: Duration = Duration::from_secs(300);

/// The reason why a commit is not applied.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct Failure {
    pub(crate) reason: SyncReason,
    pub(crate) message: String,
    /// Errors in manifests, each as `file:line: message`.
    pub(crate) errors: Vec<String>,
}

/// A directory in a repository, and the keys that must have signed its commits.
#[derive(Clone, PartialEq)]
pub(crate) struct Source {
    pub(crate) url: GitUrl,
    pub(crate) path: String,
    pub(crate) signers: Option<Vec<SigningKey>>,
}

/// The part of a commit that a sync needs.
pub(crate) struct Snapshot {
    pub(crate) subject: String,
    pub(crate) files: Vec<File>,
}

/// The content of a commit, or the reason why that commit can never be applied.
type Verdict = Result<Arc<Snapshot>, Failure>;

type Entries = Vec<(Source, CommitId, Verdict)>;

/// A cache of the commits that each GitSync has used last, by the UID of the GitSync.
pub(crate) struct Snapshots {
    directory: PathBuf,
    cache: Mutex<HashMap<String, Entries>>,
}

impl Snapshots {
    /// Creates a cache that fetches commits into temporary subdirectories of `directory`.
    pub(crate) fn new(directory: PathBuf) -> Self {
        Self {
            directory,
            cache: Mutex::default(),
        }
    }

    /// Returns the files of a commit whose signature has been verified.
    pub(crate) async fn get(
        &self,
        uid: &str,
        source: &Source,
        commit: &CommitId,
        credentials: &Credentials,
    ) -> Verdict {
        let cached = self.with(uid, |entries| {
            let entry = entries.iter().find(|it| it.0 == *source && it.1 == *commit);
            entry.map(|it| it.2.clone())
        });
        if let Some(verdict) = cached {
            return verdict;
        }
        let verdict = self.fetch(source, commit, credentials).await?;
        self.with(uid, |entries| {
            entries.push((source.clone(), commit.clone(), verdict.clone()));
        });
        verdict
    }

    /// Drops the entries of a GitSync, except those of `source` for `commits`.
    pub(crate) fn retain(&self, uid: &str, source: &Source, commits: &[&CommitId]) {
        self.with(uid, |entries| {
            entries.retain(|it| it.0 == *source && commits.contains(&&it.1));
        });
    }

    pub(crate) fn forget(&self, uid: &str) {
        self.cache
            .lock()
            .unwrap_or_else(PoisonError::into_inner)
            .remove(uid);
    }

    fn with<T>(&self, uid: &str, access: impl FnOnce(&mut Entries) -> T) -> T {
        let mut cache = self.cache.lock().unwrap_or_else(PoisonError::into_inner);
        access(cache.entry(uid.to_owned()).or_default())
    }

    /// The outer error may be temporary, so it is not cached.
    async fn fetch(
        &self,
        source: &Source,
        id: &CommitId,
        credentials: &Credentials,
    ) -> Result<Verdict, Failure> {
        let commit =
            FetchedCommit::fetch(&source.url, id, credentials, &self.directory, FETCH_TIMEOUT)
                .await?;
        if let Some(keys) = &source.signers
            && let Err(error) = commit.verify(keys).await
        {
            let message = format!("cannot verify commit {}: {}", id.short(), chain(&error));
            let failure = Failure::new(SyncReason::VerificationFailed, message);
            return match error {
                SignatureError::Unsigned | SignatureError::Untrusted(_) => Ok(Err(failure)),
                _ => Err(failure),
            };
        }
        let (mut entries, mut errors) = (Vec::new(), Vec::new());
        for entry in commit.entries(&source.path).await? {
            if entry.size.is_none() {
                errors.extend(manifests::link_error(&entry.path, &source.path));
            } else if manifests::is_manifest_in(&source.path, &entry.path) {
                entries.push(entry);
            }
        }
        if entries.iter().filter_map(|it| it.size).sum::<usize>() > manifests::MAX_BYTES {
            let (path, limit) = (&source.path, manifests::MAX_BYTES >> 20);
            errors.push(format!(
                "{path}: the manifests exceed {limit} MiB; move other YAML and JSON files elsewhere"
            ));
        }
        if !errors.is_empty() {
            return Ok(Err(Failure::invalid(id, errors)));
        }
        let contents = commit.contents(&entries).await?;
        let files = entries
            .into_iter()
            .zip(contents)
            .map(|(entry, content)| File {
                path: entry.path,
                content,
            });
        Ok(Ok(Arc::new(Snapshot {
            subject: commit.subject().await?,
            files: files.collect(),
        })))
    }
}

impl Failure {
    pub(crate) fn new(reason: SyncReason, message: impl Into<String>) -> Self {
        Self {
            reason,
            message: message.into(),
            errors: Vec::new(),
        }
    }

    pub(crate) fn invalid(commit: &CommitId, errors: Vec<String>) -> Self {
        let count = match errors.len() {
            1 => "an error".to_owned(),
            count => format!("{count} errors"),
        };
        let message = format!(
            "commit {} was not applied because its manifests have {count}",
            commit.short()
        );
        Self {
            reason: SyncReason::InvalidManifests,
            message,
            errors,
        }
    }
}

impl From<GitError> for Failure {
    fn from(error: GitError) -> Self {
        let reason = match error {
            GitError::RepositoryNotFound { .. } => SyncReason::RepositoryNotFound,
            GitError::ReferenceNotFound { .. } | GitError::Empty { .. } => {
                SyncReason::ReferenceNotFound
            }
            GitError::AuthenticationFailed { .. }
            | GitError::UnusableCredentials { .. }
            | GitError::PasswordInUrl { .. }
            | GitError::Login(_)
            | GitError::PrivateKey { .. } => SyncReason::GitAuthenticationFailed,
            GitError::Unreachable { .. } | GitError::TimedOut { .. } => SyncReason::GitUnreachable,
            _ => SyncReason::GitFailed,
        };
        Self::new(reason, chain(&error))
    }
}
