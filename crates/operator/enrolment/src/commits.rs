//! Reads the commits of a cluster's repository, which its status names only by their hashes.

use std::time::Duration;

use k8s_openapi::api::core::v1::Secret;
use kube::{Api, Client, ResourceExt};
use nico_api::KubernetesCluster;
use nico_api::names::{CommitId, GitUrl};
use nico_git::{Credentials, Git, GitError};
use nico_runtime::causes::chain;
use nico_terminal::text::abridge;
use tempfile::TempDir;

use crate::Error;

/// Maximum length in bytes of an author's name and of a subject.
const MAX_LINE_BYTES: usize = 200;

/// Maximum length in bytes of the rest of a commit's message.
const MAX_BODY_BYTES: usize = 1000;

/// The author and the message of a commit.
#[derive(Clone)]
pub struct Commit {
    /// The name of the author.
    pub author: String,
    /// The first line of the message.
    pub subject: String,
    /// The rest of the message.
    pub body: String,
}

/// A temporary repository with some commits of a cluster.
pub struct Repository {
    git: Git,
    directory: TempDir,
    timeout: Duration,
}

fn refused(error: impl std::error::Error + 'static) -> Error {
    Error::Refused(chain(&error))
}

impl Repository {
    /// Fetches commits with the cluster's credentials. Commits that the remote no longer has are left out.
    ///
    /// # Errors
    /// If the credentials or the repository cannot be read.
    pub async fn fetch(
        client: &Client,
        url: &GitUrl,
        timeout: Duration,
        cluster: &KubernetesCluster,
        commits: &[CommitId],
    ) -> Result<Self, Error> {
        let secrets: Api<Secret> =
            Api::namespaced(client.clone(), &cluster.namespace().unwrap_or_default());
        let credentials = match &cluster.spec.credentials_ref {
            Some(it) => Credentials::from_secret(&secrets.get(&it.name).await?).map_err(refused)?,
            None => Credentials::Anonymous,
        };
        let repository = Self {
            git: Git::new(url, &credentials).await.map_err(refused)?,
            directory: TempDir::new().map_err(refused)?,
            timeout,
        };
        let ids = Vec::from_iter(commits.iter().map(CommitId::as_str));
        let mut init = vec!["init", "--quiet", "--bare", "--template="];
        init.extend(
            ids.iter()
                .any(|it| it.len() == 64)
                .then_some("--object-format=sha256"),
        );
        repository.run(&init).await.map_err(refused)?;
        let fetch = [
            "-c",
            "maintenance.auto=false",
            "fetch",
            "--quiet",
            "--no-tags",
        ];
        let by_hash = [&fetch[..], &["--depth=1", "--", url.as_str()], &ids].concat();
        let by_branch = [
            &fetch[..],
            &[
                "--depth=200",
                "--",
                url.as_str(),
                "refs/heads/*:refs/heads/*",
            ],
        ]
        .concat();
        // One lost commit fails the whole request, and old servers cannot send any commit by its hash.
        if repository.run(&by_hash).await.is_err() {
            repository.run(&by_branch).await.map_err(refused)?;
        }
        Ok(repository)
    }

    /// Returns a commit, if it was fetched.
    pub async fn commit(&self, id: &CommitId) -> Option<Commit> {
        let log = self
            .run(&["log", "-1", "--format=%an%n%s%n%b", id.as_str(), "--"])
            .await
            .ok()?;
        let mut parts = log.splitn(3, '\n').map(|it| it.trim().to_owned());
        Some(Commit {
            author: abridge(parts.next()?, MAX_LINE_BYTES),
            subject: abridge(parts.next()?, MAX_LINE_BYTES),
            body: abridge(parts.next().unwrap_or_default(), MAX_BODY_BYTES),
        })
    }

    /// Returns the changes between two commits as a unified diff.
    ///
    /// # Errors
    /// If a commit is missing.
    pub async fn diff(&self, from: &CommitId, to: &CommitId) -> Result<String, Error> {
        let diff = [
            "diff",
            "--no-ext-diff",
            "--no-textconv",
            from.as_str(),
            to.as_str(),
            "--",
        ];
        self.run(&diff).await.map_err(refused)
    }

    async fn run(&self, arguments: &[&str]) -> Result<String, GitError> {
        let arguments = [&["--git-dir=."], arguments].concat();
        let output = self
            .git
            .run(&arguments, Some(self.directory.path()), self.timeout);
        Ok(String::from_utf8_lossy(&output.await?).into_owned())
    }
}
