//! Finds the previewed revision, and fetches the commits that the machines run.

mod local;

use std::collections::{BTreeSet, HashMap};
use std::path::{Path, PathBuf};
use std::rc::Rc;
use std::time::Duration;

use k8s_openapi::api::core::v1::Secret;
use kube::Api;
use nico_api::names::{CommitId, GitUrl};
use nico_api::references::LocalReference;
use nico_git::Credentials;
use nico_machines::configuration::checkout::{Checkout, CheckoutError, Checkouts};
use nico_runtime::causes::chain;
use tempfile::TempDir;

use crate::error::Error;
use crate::report::PreviewedRevision;
use local::LocalRepository;
pub(crate) use local::uncommitted;

const LOOKUP_TIMEOUT: Duration = Duration::from_secs(30);

/// The files to preview.
#[derive(Clone, Debug)]
pub enum Target {
    /// A branch, tag or commit of the cluster's repository.
    Reference(String),
    /// The tracked files of the Git repository that contains this directory, with their uncommitted changes.
    WorkingTree(PathBuf),
}

/// The repository of a cluster or of a Git sync.
pub(crate) struct Repository {
    pub(crate) url: GitUrl,
    credentials: Credentials,
    /// The commits of the repository that the operator has deployed.
    deployed: BTreeSet<String>,
    /// The value of `spec.recurseSubmodules`.
    pub(crate) recurse_submodules: Option<bool>,
}

/// The previewed files.
#[derive(Clone)]
pub(crate) struct Revision {
    pub(crate) checkout: Rc<Checkout>,
    pub(crate) report: PreviewedRevision,
    pub(crate) remarks: Vec<String>,
}

/// Fetches each commit once.
pub(crate) struct Sources {
    target: Target,
    allow_file_urls: bool,
    local: Option<LocalRepository>,
    working_tree: Option<(TempDir, Revision)>,
    fetched: HashMap<(CommitId, Option<bool>), Rc<Checkout>>,
    /// Reads only from servers, so that a submodule cannot name a directory on this host.
    pub(crate) checkouts: Checkouts,
    local_checkouts: Checkouts,
}

impl Repository {
    /// Uses the credentials in a Secret if the user can read it.
    pub(crate) async fn new(
        secrets: &Api<Secret>,
        url: &str,
        credentials: Option<&LocalReference>,
        deployed: BTreeSet<String>,
    ) -> Result<Self, Error> {
        let secret = match credentials {
            Some(reference) => secrets.get(&reference.name).await.ok(),
            None => None,
        };
        let credentials = secret.and_then(|it| Credentials::from_secret(&it).ok());
        let url = url.parse();
        Ok(Self {
            url: url.map_err(|error| Error::Other(format!("gitRepo is invalid: {error}")))?,
            credentials: credentials.unwrap_or(Credentials::Anonymous),
            deployed,
            recurse_submodules: None,
        })
    }
}

impl Sources {
    pub(crate) async fn new(target: Target, allow_file_urls: bool) -> Result<Self, Error> {
        let (local, working_tree) = match &target {
            Target::Reference(_) => (LocalRepository::open(Path::new(".")).await.ok(), None),
            Target::WorkingTree(directory) => {
                let local = LocalRepository::open(directory).await?;
                let copy = local.copy_working_tree().await?;
                (Some(local), Some(copy))
            }
        };
        let unusable = |error: CheckoutError| Error::Other(error.to_string());
        Ok(Self {
            fetched: HashMap::new(),
            target,
            allow_file_urls,
            local,
            working_tree,
            checkouts: Checkouts::new(false).map_err(unusable)?,
            local_checkouts: Checkouts::new(true).map_err(unusable)?,
        })
    }

    /// Returns the local repository if it is a clone of `repository`.
    async fn clone_of(&self, repository: &Repository) -> Option<&LocalRepository> {
        let local = self.local.as_ref()?;
        let is_clone = local.is_clone_of(&repository.url, &repository.deployed);
        is_clone.await.then_some(local)
    }

    /// Whether the target is a working tree that does not belong to `repository`.
    pub(crate) async fn is_unrelated(&self, repository: &Repository) -> bool {
        self.working_tree.is_some() && self.clone_of(repository).await.is_none()
    }

    /// Returns the previewed files. A reference is looked up in `repository`, and otherwise in a local clone of it.
    pub(crate) async fn target(&mut self, repository: &Repository) -> Result<Revision, Error> {
        let reference = match (&self.target, &self.working_tree) {
            (Target::Reference(reference), _) => reference.clone(),
            (_, Some((_, revision))) => return Ok(revision.clone()),
            (Target::WorkingTree(_), None) => {
                unreachable!("the working tree is copied at the start")
            }
        };
        let mut local = None;
        if let Some(clone) = self.clone_of(repository).await {
            local = match clone.resolve(&reference).await {
                None => clone.resolve(&format!("origin/{reference}")).await,
                found => found,
            };
        }
        let remote = match &local {
            // On the server, HEAD is the default branch.
            Some(commit) if reference.starts_with("HEAD") => Ok(commit.clone()),
            _ => self.resolve(repository, Some(&reference)).await,
        };
        let (commit, remark) = match (remote, local) {
            (Ok(remote), Some(local)) if remote != local => {
                let remark = format!(
                    "this is {reference} as it was pushed; in your clone it is {}, which --ref {0} previews",
                    local.short()
                );
                (remote, Some(remark))
            }
            (Ok(commit), _) => (commit, None),
            (Err(_), Some(local)) if local.as_str().starts_with(&reference) => (local, None),
            (Err(error), Some(local)) => {
                let remark = format!("{reference} is taken from your clone: {error}");
                (local, Some(remark))
            }
            (Err(error), None) => {
                return Err(Error::Other(format!(
                    "cannot preview {reference}: {error}; to preview a local branch, run this command in its clone"
                )));
            }
        };
        Ok(Revision {
            checkout: self.fetch(repository, &commit).await?,
            report: PreviewedRevision {
                reference: Some(reference),
                commit: commit.to_string(),
                ..PreviewedRevision::default()
            },
            remarks: Vec::from_iter(remark),
        })
    }

    /// Looks up a reference, or the default branch, on the server.
    pub(crate) async fn resolve(
        &self,
        repository: &Repository,
        reference: Option<&str>,
    ) -> Result<CommitId, Error> {
        self.checkouts_for(repository)?;
        let Repository {
            url, credentials, ..
        } = repository;
        let commit = nico_git::resolve(url, reference, credentials, LOOKUP_TIMEOUT).await;
        commit.map_err(|error| Error::Other(chain(&error)))
    }

    /// Exports a commit from the local repository if possible, and otherwise from `repository`.
    pub(crate) async fn fetch(
        &mut self,
        repository: &Repository,
        commit: &CommitId,
    ) -> Result<Rc<Checkout>, Error> {
        let key = (commit.clone(), repository.recurse_submodules);
        let copy = self.working_tree.as_ref().map(|(_, it)| &it.checkout);
        if let Some(known) = copy
            .filter(|it| it.commit == *commit)
            .or(self.fetched.get(&key))
        {
            return Ok(Rc::clone(known));
        }
        let checkout = match self.export_locally(commit).await {
            Some(checkout) => checkout,
            None => {
                let checkouts = self.checkouts_for(repository)?;
                let export =
                    checkouts.export_with(&repository.url, &repository.credentials, commit, key.1);
                export.await.map_err(|error| {
                    Error::Other(format!(
                        "cannot fetch commit {}: {error}; run this command in a clone that has the commit \
                         (`git fetch origin {commit}`)",
                        commit.short()
                    ))
                })?
            }
        };
        let entry = self.fetched.entry(key);
        Ok(Rc::clone(entry.or_insert(checkout.into())))
    }

    async fn export_locally(&self, commit: &CommitId) -> Option<Checkout> {
        let local = self.local.as_ref()?;
        local.resolve(commit.as_str()).await?;
        // The URLs of submodules can be relative to the server.
        if local.has_submodules(commit).await {
            return None;
        }
        let url = local.url()?;
        let export = (self.local_checkouts).export(&url, &Credentials::Anonymous, commit);
        export.await.ok()
    }

    /// A `file` URL is allowed if the user says so, or if the operator has evidently allowed it.
    fn checkouts_for(&self, repository: &Repository) -> Result<&Checkouts, Error> {
        let url = &repository.url;
        match url.is_file() {
            false if !self.allow_file_urls => Ok(&self.checkouts),
            true if !self.allow_file_urls && repository.deployed.is_empty() => Err(Error::Other(
                format!("{url} is a file URL, which needs --allow-file-urls true"),
            )),
            _ => Ok(&self.local_checkouts),
        }
    }
}

/// Whether two URLs have the same host and path, regardless of the protocol, the user and the port.
pub(crate) fn is_same_repository(one: &str, other: &str) -> bool {
    let location = |url: &str| {
        let url = nico_api::names::git_location(url)?;
        let path = url.path().trim_end_matches('/').trim_end_matches(".git");
        Some(format!("{}{path}", url.host_str().unwrap_or_default()).to_lowercase())
    };
    one == other || location(one).is_some_and(|it| Some(it) == location(other))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_repository_is_recognized_by_its_host_and_path() {
        for (url, is_same) in [
            ("git@git.example:team/Clusters.git", true),
            ("ssh://git@git.example:2222/team/clusters/", true),
            ("https://git.example/team/clusters-old", false),
            ("https://other.example/team/clusters", false),
        ] {
            let found = is_same_repository(url, "https://git.example/team/clusters");
            assert_eq!(found, is_same, "{url}");
        }
        assert!(is_same_repository("/srv/a.git", "file:///srv/a.git"));
    }
}
