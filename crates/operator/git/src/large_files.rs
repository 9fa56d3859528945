//! The content of files in Git LFS, of which a commit has only pointers.

use std::path::Path;
use std::time::Duration;

use nico_api::names::{CommitId, GitUrl};
use nico_runtime::category::{Categorized, Category};

use crate::command::Git;
use crate::error::GitError;

/// Why the content of files in Git LFS could not be fetched.
#[derive(Debug, thiserror::Error)]
pub enum LargeFileError {
    /// `git` has no command for it.
    #[error("git-lfs is not in the operator's PATH; install it (on Debian, the package git-lfs)")]
    ProgramMissing,
    /// It was never uploaded, or was removed.
    #[error(
        "the file is missing on the Git LFS server; run `git lfs push --all <remote>` in a clone that has it"
    )]
    ContentMissing,
    /// The server, or the way to it.
    #[error(transparent)]
    Remote(#[from] GitError),
}

impl Categorized for LargeFileError {
    fn category(&self) -> Category {
        match self {
            Self::ProgramMissing | Self::ContentMissing => Category::Waiting,
            Self::Remote(error) => error.category(),
        }
    }
}

impl Git {
    /// Fetches what the pointers of a commit point to into the directory `lfs` of a bare mirror.
    /// `server` is that of Git LFS, where `git lfs` shall not find it from the repository's URL.
    ///
    /// It reads no settings of the repository: they could name another server.
    pub async fn fetch_large_files(
        &self,
        mirror: &Path,
        commit: &CommitId,
        repository: &GitUrl,
        server: Option<&GitUrl>,
        deadline: Duration,
    ) -> Result<(), LargeFileError> {
        let mirror = mirror.to_string_lossy();
        let mut settings = vec![format!("remote.origin.url={repository}")];
        settings.extend(server.map(|server| format!("lfs.url={server}")));
        let mut arguments = vec!["--git-dir", &*mirror];
        for setting in &settings {
            arguments.extend(["-c", setting]);
        }
        arguments.extend(["lfs", "fetch", "--include=", "--exclude=", "origin"]);
        arguments.push(commit.as_str());
        let output = self.output(&arguments, None, deadline).await?;
        if output.status.success() {
            return Ok(());
        }
        let answer = String::from_utf8_lossy(&output.stderr);
        Err(from_answer(self.url(), &answer))
    }
}

/// Tells what went wrong from what `git lfs` wrote to its standard error output.
fn from_answer(url: &str, answer: &str) -> LargeFileError {
    // The status that the server gives for one object, in the words of `git lfs`.
    let is_missing = [": [404] ", ": [410] "]
        .iter()
        .any(|it| answer.contains(it));
    if answer.contains("'lfs' is not a git command") {
        LargeFileError::ProgramMissing
    } else if is_missing {
        LargeFileError::ContentMissing
    } else {
        GitError::from_answer(url, answer).into()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_git_lfs_says_becomes_what_is_wrong() {
        let kind = |answer: &str| match from_answer("https://git.example/x", answer) {
            LargeFileError::ProgramMissing => "program",
            LargeFileError::ContentMissing => "content",
            LargeFileError::Remote(GitError::AuthenticationFailed { .. }) => "authentication",
            LargeFileError::Remote(GitError::CertificateRejected { .. }) => "certificate",
            LargeFileError::Remote(GitError::Unreachable { .. }) => "unreachable",
            other => panic!("{other:?}"),
        };
        // As git 2.47 and git-lfs 3.3 say it.
        for (answer, expected) in [
            (
                "git: 'lfs' is not a git command. See 'git --help'.",
                "program",
            ),
            (
                "fetch: Fetching reference 10bdd7f\n[8b730e7] Object does not exist: [404] Object does not exist\nerror: failed to fetch some objects from 'https://git.example/x/info/lfs'",
                "content",
            ),
            (
                "fatal: could not read Username for 'https://git.example': terminal prompts disabled\nbatch response: Git credentials for https://git.example/x not found.",
                "authentication",
            ),
            (
                "batch response: Post \"https://git.example/x/info/lfs/objects/batch\": dial tcp 192.0.2.1:443: connect: connection refused",
                "unreachable",
            ),
            (
                "batch response: Post \"https://git.example/x/info/lfs/objects/batch\": x509: certificate signed by unknown authority",
                "certificate",
            ),
        ] {
            assert_eq!(kind(answer), expected, "{answer}");
        }
    }
}
