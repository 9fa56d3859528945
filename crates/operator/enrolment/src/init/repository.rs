//! The Git repository that `nico init` writes to.

use std::path::{Path, PathBuf};

use super::manifests::DIRECTORY;
use crate::error::Error;
use crate::programs::{AUTHOR, git, nix};

/// The branch of a new repository.
const MAIN: &str = "main";

/// The paths whose uncommitted changes keep the next push from deploying the result of `nico init`.
const DEPLOYED: [&str; 6] = [
    "authorized_keys",
    "flake.lock",
    "flake.nix",
    "hosts",
    DIRECTORY,
    "modules",
];

/// A directory that is or becomes a Git repository.
pub(super) struct Repository {
    directory: PathBuf,
    has_commits: bool,
}

/// The state of the repository, from which the user's next steps follow.
pub struct RepositoryState {
    /// Whether the flake and the manifests have no uncommitted changes.
    pub is_committed: bool,
    /// Whether a remote is known to have manifests already.
    pub has_pushed_manifests: bool,
    /// Whether `git push` needs no arguments.
    pub has_upstream: bool,
    /// The name of a remote.
    pub remote: Option<String>,
}

impl Repository {
    /// Inspects `directory` without changing it.
    pub(super) async fn open(directory: &Path) -> Self {
        let head = ["rev-parse", "--verify", "HEAD"];
        let tracked = ["ls-files", "--error-unmatch", "flake.nix"];
        // A repository further up, such as one for a home directory, counts only if it has the flake.
        let exists = directory.join(".git").exists() || git(directory, &tracked).await.is_ok();
        Self {
            directory: directory.to_owned(),
            has_commits: exists && git(directory, &head).await.is_ok(),
        }
    }

    /// Whether the directory is below the top of the repository.
    pub(super) fn is_subdirectory(&self) -> bool {
        self.has_commits && !self.directory.join(".git").exists()
    }

    pub(super) fn has_commits(&self) -> bool {
        self.has_commits
    }

    /// Returns the branch that a new cluster follows: `main`, or the current one if the repository has no `main`.
    pub(super) async fn branch(&self) -> String {
        let find = ["for-each-ref", "refs/heads/main", "refs/remotes/*/main"];
        if !self.has_commits || !self.lines(&find).await.is_empty() {
            return MAIN.to_owned();
        }
        let current = self.lines(&["symbolic-ref", "--short", "HEAD"]).await;
        current.into_iter().next().unwrap_or(MAIN.to_owned())
    }

    /// Returns whether any of `paths` has uncommitted changes.
    pub(super) async fn has_changes(&self, paths: &[&str]) -> bool {
        let status = [
            &["status", "--porcelain", "--untracked-files=all", "--"],
            paths,
        ]
        .concat();
        self.has_commits && !paths.is_empty() && !self.lines(&status).await.is_empty()
    }

    pub(super) async fn state(&self) -> RepositoryState {
        let pushed = ["rev-list", "--max-count=1", "--remotes", "--", DIRECTORY];
        let branch = self.lines(&["symbolic-ref", "--short", "HEAD"]).await;
        let upstream = format!("branch.{}.merge", branch.concat());
        RepositoryState {
            is_committed: !self.has_changes(&DEPLOYED).await,
            has_pushed_manifests: !self.lines(&pushed).await.is_empty(),
            has_upstream: !self.lines(&["config", &upstream]).await.is_empty(),
            remote: self.remote().await,
        }
    }

    /// Lets Git track `paths`, and locks the inputs of a new flake. Commits if the repository has no commits yet, or
    /// if there is a `message`. `url` becomes the remote of a new repository. Returns notes for the user.
    pub(super) async fn record(
        &mut self,
        paths: &[&str],
        url: &str,
        message: Option<&str>,
    ) -> Result<Vec<String>, Error> {
        let (is_first, mut paths, mut notes) = (!self.has_commits, paths.to_vec(), Vec::new());
        if is_first {
            self.create(url).await?;
            paths.extend(["hosts", DIRECTORY]);
        }
        if paths.is_empty() {
            return Ok(notes);
        }
        // Nix sees only what Git tracks. A file that the user ignores on purpose stays untracked.
        let tracked = self
            .git(&[&["add", "--intent-to-add", "--"], &paths[..]].concat())
            .await;
        if paths.contains(&"flake.nix") {
            notes.extend(self.lock_inputs().await);
            paths.extend(
                self.directory
                    .join("flake.lock")
                    .exists()
                    .then_some("flake.lock"),
            );
        }
        let Some(message) = is_first.then_some("Describe the first cluster").or(message) else {
            return Ok(notes);
        };
        tracked?;
        self.git(&[&["add", "--"], &paths[..]].concat()).await?;
        let identity = self.git(&["var", "GIT_COMMITTER_IDENT"]).await;
        let author = identity.map_or(&AUTHOR[..], |_| &[]);
        // A later commit leaves out whatever else the user has staged.
        let only = if is_first { &[] } else { &paths[..] };
        self.git(&[author, &["commit", "--message", message, "--"], only].concat())
            .await?;
        self.has_commits = true;
        notes.push(match is_first {
            true => format!("created the first commit in {}", self.directory.display()),
            false => format!("created the commit \"{message}\""),
        });
        Ok(notes)
    }

    async fn create(&self, url: &str) -> Result<(), Error> {
        if !self.directory.join(".git").exists() {
            self.git(&["init", "--initial-branch=main"]).await?;
        }
        // A clone of an empty repository may be on a branch other than `main`, which the generated cluster follows.
        self.git(&["symbolic-ref", "HEAD", "refs/heads/main"])
            .await?;
        let remote = self.remote().await;
        if remote.is_none() {
            self.git(&["remote", "add", "--", "origin", url]).await?;
        }
        let remote = remote.as_deref().unwrap_or("origin");
        self.git(&["config", "branch.main.remote", remote]).await?;
        self.git(&["config", "branch.main.merge", "refs/heads/main"])
            .await?;
        Ok(())
    }

    async fn remote(&self) -> Option<String> {
        let remotes = self.lines(&["remote"]).await.into_iter();
        remotes.min_by_key(|it| it != "origin")
    }

    async fn lock_inputs(&self) -> Option<String> {
        if self.directory.join("flake.lock").exists() {
            return None;
        }
        let lock = "flake lock --option connect-timeout 10 --option download-attempts 1";
        let error = nix(&self.directory, &Vec::from_iter(lock.split(' ')))
            .await
            .err()?;
        Some(format!(
            "TO DO: run `nix flake lock` and commit flake.lock, because {error}"
        ))
    }

    async fn git(&self, arguments: &[&str]) -> Result<String, Error> {
        git(&self.directory, arguments).await
    }

    /// Returns the output of a query, or nothing if it fails.
    async fn lines(&self, arguments: &[&str]) -> Vec<String> {
        let output = self.git(arguments).await.unwrap_or_default();
        output.lines().map(str::to_owned).collect()
    }
}
