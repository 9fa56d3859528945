//! Creates a commit on top of a fetched one, and pushes commits to a branch.

use std::path::Path;
use std::time::Duration;

use nico_api::names::{CommitId, GitUrl};

use crate::command::{Git, http_origin};
use crate::commit::{FetchedCommit, TreeEntry};
use crate::credentials::Credentials;
use crate::error::{GitError, last_words};
use crate::resolve::resolve;

/// The reason why a branch was not updated.
#[derive(Debug, thiserror::Error)]
pub enum PushError {
    /// The branch has other commits than the push expects.
    #[error("the branch {branch} of {url} has other commits")]
    Outdated {
        /// The URL, without user information.
        url: String,
        /// The name of the branch.
        branch: String,
    },
    /// The server denies write access, or protects the branch.
    #[error("{url} rejected the push ({answer})")]
    Rejected {
        /// The URL, without user information.
        url: String,
        /// The last words of `git`.
        answer: String,
    },
    /// The URL is for SSH, and the credentials have no key.
    #[error("cannot push to {url} without a deploy key")]
    NoKey {
        /// The URL, without user information.
        url: String,
    },
    /// The server cannot be reached or trusted, or `git` cannot be started.
    #[error(transparent)]
    Git(#[from] GitError),
}

/// A branch of a remote repository.
pub struct Branch {
    url: GitUrl,
    name: String,
    credentials: Credentials,
    timeout: Duration,
}

/// A commit that has not been pushed.
pub struct NewCommit {
    parent: FetchedCommit,
    id: String,
}

impl Branch {
    /// `name` may start with `refs/heads/`. `timeout` applies to each command.
    pub fn new(url: GitUrl, name: &str, credentials: Credentials, timeout: Duration) -> Self {
        Self {
            url,
            name: name.strip_prefix("refs/heads/").unwrap_or(name).to_owned(),
            credentials,
            timeout,
        }
    }

    /// Whether the repository is accessed over HTTP(S), where a token can replace the credentials.
    pub fn accepts_token(&self) -> bool {
        http_origin(&self.url).is_some()
    }

    /// Replaces the token or password. A user name is kept.
    #[must_use]
    pub fn with_token(mut self, token: &str) -> Self {
        match &mut self.credentials {
            Credentials::Password { password, .. } => token.clone_into(password),
            other => *other = Credentials::Token(token.to_owned()),
        }
        self
    }

    /// Fetches the latest commit into a temporary directory.
    ///
    /// # Errors
    /// [`GitError::ReferenceNotFound`] if there is no such branch, even if a tag has its name.
    pub async fn fetch(&self) -> Result<FetchedCommit, GitError> {
        let (url, credentials, timeout) = (&self.url, &self.credentials, self.timeout);
        let id = resolve(url, Some(&self.reference()), credentials, timeout).await?;
        FetchedCommit::fetch(url, &id, credentials, &std::env::temp_dir(), timeout).await
    }

    /// Creates the branch from `HEAD` of the checkout in `directory`.
    ///
    /// # Errors
    /// [`PushError::Outdated`] if the branch exists at another commit.
    pub async fn create(&self, directory: &Path) -> Result<(), PushError> {
        self.push(&directory.join(".git"), "", "HEAD").await
    }

    /// Advances the branch to `commit`.
    ///
    /// # Errors
    /// [`PushError::Outdated`] unless the branch is at the commit's parent.
    pub async fn advance(&self, commit: &NewCommit) -> Result<(), PushError> {
        let NewCommit { parent, id } = commit;
        self.push(parent.directory.path(), parent.id.as_str(), id)
            .await
    }

    fn reference(&self) -> String {
        format!("refs/heads/{}", self.name)
    }

    async fn push(&self, repository: &Path, from: &str, to: &str) -> Result<(), PushError> {
        let git = Git::new(&self.url, &self.credentials).await?;
        let (git, reference) = (git.without_default_keys(), self.reference());
        let url = git.url().to_owned();
        // `ssh` would otherwise use the keys of the user who runs NICO.
        let is_ssh = !self.accepts_token() && !self.url.is_file();
        if is_ssh && !matches!(self.credentials, Credentials::Key { .. }) {
            return Err(PushError::NoKey { url });
        }
        // `to` always descends from `from`. A plain push would also succeed after the branch was reset to an older
        // commit, and bring the dropped commits back.
        let lease = format!("--force-with-lease={reference}:{from}");
        let update = format!("{to}:{reference}");
        let push = ["--git-dir=.", "push", "--quiet", "--no-verify", &lease];
        let arguments = [&push[..], &["--", self.url.as_str(), &update]].concat();
        let output = git.output(&arguments, Some(repository), self.timeout);
        let output = output.await?;
        match output.status.success() {
            true => Ok(()),
            false => Err(self.failure(url, &String::from_utf8_lossy(&output.stderr))),
        }
    }

    fn failure(&self, url: String, standard_error: &str) -> PushError {
        if standard_error.contains("(stale info)") {
            let branch = self.name.clone();
            return PushError::Outdated { url, branch };
        }
        match GitError::from_answer(&url, standard_error) {
            GitError::AuthenticationFailed { .. }
            | GitError::RepositoryNotFound { .. }
            | GitError::Failed { .. } => {}
            other => return other.into(),
        }
        // The server's own explanation is clearer than Git's summary of it.
        let lines = standard_error.lines();
        let mut cause = Vec::from_iter(lines.clone().filter_map(|it| it.strip_prefix("remote:")));
        if cause.is_empty() {
            let noise = ["To ", "hint:", "error: failed to push"];
            cause.extend(lines.filter(|line| !noise.iter().any(|it| line.starts_with(it))));
        }
        let answer = match standard_error.contains("could not read Username") {
            true => "it requires a login".to_owned(),
            false => last_words(&cause.join("\n")),
        };
        PushError::Rejected { url, answer }
    }
}

impl NewCommit {
    /// Commits new contents for files of `parent`. A file without content is deleted.
    ///
    /// # Errors
    /// If `git` fails.
    pub async fn create(
        parent: FetchedCommit,
        changes: &[(TreeEntry, Option<Vec<u8>>)],
        message: &str,
    ) -> Result<Self, GitError> {
        let object = async |arguments: &[&str], input: &[u8]| {
            let output = parent.run(arguments, input).await?;
            Ok::<_, GitError>(String::from_utf8_lossy(&output).trim().to_owned())
        };
        let (base, mut index) = (parent.id.as_str(), String::new());
        for (entry, content) in changes {
            let (mode, blob) = match content {
                Some(content) => {
                    let blob = object(&["hash-object", "-w", "--stdin"], content).await?;
                    (entry.mode.as_str(), blob)
                }
                None => ("0", "0".repeat(base.len())),
            };
            index += &format!("{mode} {blob}\t{}\0", entry.path);
        }
        parent.run(&["read-tree", base], b"").await?;
        let update = ["update-index", "-z", "--index-info"];
        parent.run(&update, index.as_bytes()).await?;
        let tree = object(&["write-tree"], b"").await?;
        let author = ["-c", "user.name=nico", "-c", "user.email=nico@localhost"];
        let commit = [&author[..], &["commit-tree", &tree, "-p", base]].concat();
        let id = object(&commit, message.as_bytes()).await?;
        Ok(Self { parent, id })
    }

    /// Returns the commit on which this one is based.
    pub fn parent(&self) -> &CommitId {
        &self.parent.id
    }

    /// Returns the changes as a unified diff.
    ///
    /// # Errors
    /// If `git` fails.
    pub async fn diff(&self) -> Result<String, GitError> {
        let arguments = ["diff", self.parent.id.as_str(), &self.id, "--"];
        let diff = self.parent.run(&arguments, b"").await?;
        Ok(String::from_utf8_lossy(&diff).into_owned())
    }
}

#[cfg(test)]
mod tests;
