//! Resolves `spec.gitRepo` and `spec.ref` to a commit, and caches the result.
//!
//! A branch is polled once per interval, regardless of how many clusters follow it. The
//! `reconcile-at` annotation bypasses the cache. A cluster that a GitSync manages gets its commit from
//! the sync instead, so that it never runs a flake whose manifests were not applied.

use std::collections::HashMap;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::{Duration, Instant};

use k8s_openapi::api::core::v1::Secret;
use kube::{Api, Client, ResourceExt};
use nico_api::git_sync::SyncedCommit;
use nico_api::names::{CommitId, GitUrl};
use nico_api::reason::ClusterReason;
use nico_api::{KubernetesCluster, labels};
use nico_clock as clock;
use nico_cluster_plan::observed::{Problem, Source};
use nico_git::{Credentials, GitError};
use nico_runtime::category::{Categorized, Category};
use nico_runtime::causes::chain;

use crate::settings::Settings;

/// Resolves the Git sources of clusters.
pub struct Sources {
    client: Client,
    default_repository: Option<String>,
    allow_file_urls: bool,
    interval: Duration,
    retry: Duration,
    timeout: Duration,
    cache: Mutex<HashMap<Key, Arc<tokio::sync::Mutex<Option<CacheEntry>>>>>,
}

/// The cache key: all inputs of a resolution.
#[derive(Clone, PartialEq, Eq, Hash)]
struct Key {
    repository: GitUrl,
    reference: Option<String>,
    credentials: Credentials,
    /// The value of the `reconcile-at` annotation.
    request: Option<String>,
}

struct CacheEntry {
    result: Result<CommitId, Problem>,
    expires: Instant,
}

impl Sources {
    /// Creates a resolver that uses `client` to read credentials from Secrets.
    pub fn new(client: Client, settings: &Settings) -> Self {
        Self {
            client,
            default_repository: settings.default_git_repo.clone(),
            allow_file_urls: settings.allow_file_urls,
            interval: settings.source_interval,
            retry: settings.source_retry,
            timeout: settings.source_timeout,
            cache: Mutex::default(),
        }
    }

    /// Resolves the commit that the cluster should run.
    pub async fn resolve(&self, cluster: &KubernetesCluster) -> Source {
        match self.try_resolve(cluster).await {
            Ok((repository, commit)) => Source::Resolved { repository, commit },
            Err(problem) => Source::Unresolved(problem),
        }
    }

    async fn try_resolve(
        &self,
        cluster: &KubernetesCluster,
    ) -> Result<(GitUrl, CommitId), Problem> {
        let repository = self.repository(cluster)?;
        match SyncedCommit::of(&cluster.metadata) {
            Some(SyncedCommit::Known(commit)) => return Ok((repository, commit)),
            Some(SyncedCommit::Pending) => {
                return Err(Problem {
                    reason: ClusterReason::ReferenceNotFound,
                    message: SyncedCommit::PENDING_MESSAGE.to_owned(),
                    needs_change: false,
                });
            }
            None => {}
        }
        let key = Key {
            reference: cluster
                .spec
                .reference
                .clone()
                .filter(|reference| !reference.is_empty()),
            credentials: self.credentials(cluster).await?,
            repository: repository.clone(),
            request: cluster.annotations().get(labels::RECONCILE_AT).cloned(),
        };
        let entry = self.cache_entry(&key);
        // Holding the lock makes concurrent callers wait for this request instead of sending their
        // own.
        let mut entry = entry.lock().await;
        if entry
            .as_ref()
            .is_none_or(|entry| entry.expires <= clock::instant())
        {
            *entry = Some(self.fetch(&key).await);
        }
        match entry.as_ref().map(|entry| entry.result.clone()) {
            Some(result) => result.map(|commit| (repository, commit)),
            None => unreachable!("the entry was just filled"),
        }
    }

    fn repository(&self, cluster: &KubernetesCluster) -> Result<GitUrl, Problem> {
        let text = [&cluster.spec.git_repo, &self.default_repository]
            .into_iter()
            .flatten()
            .find(|text| !text.is_empty())
            .ok_or_else(|| Problem {
                reason: ClusterReason::NoRepository,
                message: "spec.gitRepo is empty and the operator has no NICO_DEFAULT_GIT_REPO; set one of them".to_owned(),
                needs_change: true,
            })?;
        let url: GitUrl = text.parse().map_err(|error| Problem {
            reason: ClusterReason::InvalidSpec,
            message: format!("gitRepo is invalid: {error}"),
            needs_change: true,
        })?;
        if url.is_file() && !self.allow_file_urls {
            return Err(Problem {
                reason: ClusterReason::FileUrlNotAllowed,
                message: format!(
                    "{url} is a file URL, which the operator does not allow; use https or ssh, or start the operator with NIO_ALLOW_FILE_URLS=true"
                ),
                needs_change: true,
            });
        }
        Ok(url)
    }

    async fn credentials(&self, cluster: &KubernetesCluster) -> Result<Credentials, Problem> {
        let Some(reference) = &cluster.spec.credentials_ref else {
            return Ok(Credentials::Anonymous);
        };
        let namespace = cluster.namespace().unwrap_or_default();
        let secrets: Api<Secret> = Api::namespaced(self.client.clone(), &namespace);
        let problem = |message: String, needs_change| Problem {
            reason: ClusterReason::SecretNotFound,
            message,
            needs_change,
        };
        let secret = secrets
            .get_opt(&reference.name)
            .await
            .map_err(|error| {
                let name = &reference.name;
                problem(format!("cannot read Secret {namespace}/{name} from credentialsRef: {error}"), false)
            })?
            .ok_or_else(|| {
                let name = &reference.name;
                problem(format!("Secret {namespace}/{name} from credentialsRef does not exist; create it or fix \
                 credentialsRef"), true)
            })?;
        Credentials::from_secret(&secret).map_err(|error| problem(error.to_string(), true))
    }

    fn cache_entry(&self, key: &Key) -> Arc<tokio::sync::Mutex<Option<CacheEntry>>> {
        let mut cache = self.cache.lock().unwrap_or_else(PoisonError::into_inner);
        // Evict expired entries that no caller is using.
        cache.retain(|cached_key, entry| {
            cached_key == key
                || Arc::strong_count(entry) > 1
                || entry.try_lock().is_ok_and(|entry| {
                    entry
                        .as_ref()
                        .is_some_and(|entry| entry.expires > clock::instant())
                })
        });
        cache.entry(key.clone()).or_default().clone()
    }

    async fn fetch(&self, key: &Key) -> CacheEntry {
        let resolved = nico_git::resolve(
            &key.repository,
            key.reference.as_deref(),
            &key.credentials,
            self.timeout,
        )
        .await;
        let ttl = match resolved {
            Ok(_) => self.interval,
            Err(_) => self.retry,
        };
        CacheEntry {
            expires: clock::instant() + ttl.mul_f64(0.9 + 0.2 * rand::random::<f64>()),
            result: resolved.map_err(|error| problem(&error)),
        }
    }
}

fn problem(error: &GitError) -> Problem {
    let reason = match error {
        GitError::RepositoryNotFound { .. } => ClusterReason::RepositoryNotFound,
        GitError::ReferenceNotFound { .. } | GitError::Empty { .. } => {
            ClusterReason::ReferenceNotFound
        }
        GitError::AuthenticationFailed { .. }
        | GitError::UnusableCredentials { .. }
        | GitError::PasswordInUrl { .. }
        | GitError::Login(_)
        | GitError::PrivateKey { .. } => ClusterReason::GitAuthenticationFailed,
        GitError::Unreachable { .. } | GitError::TimedOut { .. } => ClusterReason::GitUnreachable,
        GitError::HostKeyRejected { .. }
        | GitError::CertificateRejected { .. }
        | GitError::Failed { .. }
        | GitError::Agent(_)
        | GitError::Start(_)
        | GitError::KnownHosts(_) => ClusterReason::GitFailed,
    };
    Problem {
        reason,
        message: chain(error),
        needs_change: error.category() == Category::InvalidInput,
    }
}

#[cfg(test)]
mod tests {
    use std::path::Path;
    use std::process::Command;

    use kube::Config;

    use super::*;
    use crate::fixtures;

    fn commit(repository: &Path, message: &str) -> String {
        let git = |arguments: &[&str]| {
            let output = Command::new("git")
                .args(["-c", "user.name=me", "-c", "user.email=me@example.org"])
                .args(arguments)
                .current_dir(repository)
                .output()
                .unwrap();
            assert!(output.status.success(), "{output:?}");
            String::from_utf8(output.stdout).unwrap().trim().to_owned()
        };
        git(&["commit", "--allow-empty", "--quiet", "--message", message]);
        git(&["rev-parse", "HEAD"])
    }

    #[tokio::test]
    async fn a_branch_is_cached_until_a_reconcile_is_requested_and_yields_to_a_synced_commit() {
        let repository = tempfile::tempdir().unwrap();
        let initialized = Command::new("git")
            .args(["init", "--quiet"])
            .arg(repository.path())
            .status();
        assert!(initialized.unwrap().success());
        let settings = Settings {
            allow_file_urls: true,
            source_interval: Duration::from_secs(3600),
            ..Settings::default()
        };
        let unused = Config::new("http://127.0.0.1:1".parse().unwrap());
        let sources = Sources::new(Client::try_from(unused).unwrap(), &settings);
        let mut cluster = fixtures::cluster("home");
        cluster.spec.git_repo = Some(format!("file://{}", repository.path().display()));
        cluster.spec.reference = None;

        let first = commit(repository.path(), "one");
        assert_eq!(resolved(&sources, &cluster).await, first);
        let second = commit(repository.path(), "two");
        assert_eq!(resolved(&sources, &cluster).await, first);
        cluster
            .annotations_mut()
            .insert(labels::RECONCILE_AT.to_owned(), "now".to_owned());
        assert_eq!(resolved(&sources, &cluster).await, second);

        let annotations = cluster.annotations_mut();
        annotations.insert(labels::SYNCED_COMMIT.to_owned(), first.clone());
        assert_eq!(resolved(&sources, &cluster).await, first);
        let annotations = cluster.annotations_mut();
        annotations.insert(labels::SYNCED_COMMIT.to_owned(), "pending".to_owned());
        assert!(matches!(
            sources.resolve(&cluster).await,
            Source::Unresolved(_)
        ));
    }

    async fn resolved(sources: &Sources, cluster: &KubernetesCluster) -> String {
        match sources.resolve(cluster).await {
            Source::Resolved { commit, .. } => commit.to_string(),
            Source::Unresolved(problem) => panic!("{problem:?}"),
        }
    }
}
