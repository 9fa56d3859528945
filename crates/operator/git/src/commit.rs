//! One commit, fetched into a temporary repository so that its files and signature can be read.

use std::path::Path;
use std::process::Output;
use std::time::Duration;

use nico_api::names::{CommitId, GitUrl};
use nico_process::{Command, Runner};
use tempfile::TempDir;

use crate::command::{Git, plain_environment};
use crate::credentials::Credentials;
use crate::error::GitError;

/// A fetched commit. Its repository is deleted when this value is dropped.
pub struct FetchedCommit {
    pub(crate) directory: TempDir,
    pub(crate) id: CommitId,
    url: String,
    deadline: Duration,
}

/// An entry of a commit's tree, other than a directory.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TreeEntry {
    /// Path from the root of the repository.
    pub path: String,
    /// Size in bytes of a regular file. `None` for a symbolic link or a submodule.
    pub size: Option<usize>,
    pub(crate) mode: String,
    object: String,
}

impl FetchedCommit {
    /// Fetches `id` without its history into a new directory under `parent`. `deadline` applies to each command.
    ///
    /// # Errors
    /// If the repository cannot be reached or does not have the commit.
    pub async fn fetch(
        url: &GitUrl,
        id: &CommitId,
        credentials: &Credentials,
        parent: &Path,
        deadline: Duration,
    ) -> Result<Self, GitError> {
        let git = Git::new(url, credentials).await?;
        let directory = tempfile::tempdir_in(parent).map_err(|error| GitError::Failed {
            url: git.url().to_owned(),
            answer: format!("cannot create a directory in {}: {error}", parent.display()),
        })?;
        let commit = Self {
            directory,
            id: id.clone(),
            url: git.url().to_owned(),
            deadline,
        };
        let mut init = vec!["init", "--quiet", "--bare", "--template="];
        init.extend((id.as_str().len() == 64).then_some("--object-format=sha256"));
        commit.run(&init, b"").await?;
        let fetch = [
            "--git-dir=.",
            "-c",
            "maintenance.auto=false",
            "fetch",
            "--quiet",
            "--no-tags",
        ];
        let one = [&fetch[..], &["--depth=1", "--", url.as_str(), id.as_str()]].concat();
        let directory = Some(commit.directory.path());
        match git.run(&one, directory, deadline).await {
            // Old servers cannot send a commit by its hash.
            Err(GitError::Failed { .. }) => {
                let refs = [
                    "--",
                    url.as_str(),
                    "refs/heads/*:refs/heads/*",
                    "refs/tags/*:refs/tags/*",
                ];
                git.run(&[&fetch[..], &refs].concat(), directory, deadline)
                    .await?;
            }
            result => drop(result?),
        }
        Ok(commit)
    }

    /// Returns the hash.
    pub fn id(&self) -> &CommitId {
        &self.id
    }

    /// Returns the first line of the commit message.
    ///
    /// # Errors
    /// If `git` fails.
    pub async fn subject(&self) -> Result<String, GitError> {
        let arguments = ["log", "-1", "--format=%s", self.id.as_str(), "--"];
        let subject = self.run(&arguments, b"").await?;
        Ok(String::from_utf8_lossy(&subject).trim().to_owned())
    }

    /// Lists the entries under `path` recursively, or all entries if `path` is empty.
    ///
    /// # Errors
    /// If `git` fails. A path that does not exist has no entries.
    pub async fn entries(&self, path: &str) -> Result<Vec<TreeEntry>, GitError> {
        let mut arguments = vec![
            "--literal-pathspecs",
            "ls-tree",
            "-r",
            "-l",
            "-z",
            self.id.as_str(),
            "--",
        ];
        arguments.extend((!path.is_empty()).then_some(path));
        let listing = self.run(&arguments, b"").await?;
        let entry = |line: &str| {
            let (columns, path) = line.split_once('\t')?;
            let [mode, _, object, size] = Vec::from_iter(columns.split_whitespace())[..] else {
                return None;
            };
            Some(TreeEntry {
                path: path.to_owned(),
                size: size.parse().ok().filter(|_| mode.starts_with("100")),
                mode: mode.to_owned(),
                object: object.to_owned(),
            })
        };
        Ok(String::from_utf8_lossy(&listing)
            .split('\0')
            .filter_map(entry)
            .collect())
    }

    /// Returns the contents of regular files, in the order of `entries`.
    ///
    /// # Errors
    /// If `git` fails.
    pub async fn contents(&self, entries: &[TreeEntry]) -> Result<Vec<Vec<u8>>, GitError> {
        let objects: String = entries.iter().map(|it| it.object.clone() + "\n").collect();
        let output = self
            .run(&["cat-file", "--batch"], objects.as_bytes())
            .await?;
        // Each object is a header line, the content, and a line break.
        let mut rest = output.as_slice();
        let content = |entry: &TreeEntry| {
            let start = rest.iter().position(|byte| *byte == b'\n')? + 1;
            let content = rest.get(start..start + entry.size?)?;
            rest = rest.get(start + content.len() + 1..)?;
            Some(content.to_vec())
        };
        let contents: Option<_> = entries.iter().map(content).collect();
        contents.ok_or_else(|| self.failed("git cat-file returned incomplete output"))
    }

    /// Returns a command that runs in the repository, without the user's configuration.
    pub(crate) fn command(&self, program: &str) -> Command {
        let mut command = Command::new(program);
        command.env_clear().envs(plain_environment());
        command
            .env("GIT_DIR", ".")
            .current_dir(self.directory.path());
        command
    }

    pub(crate) async fn output(
        &self,
        command: &mut Command,
        input: &[u8],
    ) -> std::io::Result<Output> {
        let runner = Runner::background().timeout(self.deadline);
        runner.input(input).output(command).await
    }

    pub(crate) async fn run(&self, arguments: &[&str], input: &[u8]) -> Result<Vec<u8>, GitError> {
        let output = self
            .output(self.command("git").args(arguments), input)
            .await;
        let output = output.map_err(GitError::Start)?;
        match output.status.success() {
            true => Ok(output.stdout),
            false => Err(self.failed(String::from_utf8_lossy(&output.stderr).trim())),
        }
    }

    fn failed(&self, answer: &str) -> GitError {
        GitError::Failed {
            url: self.url.clone(),
            answer: answer.to_owned(),
        }
    }
}
