//! `self.revCount`: how many commits lead to one, for the flakes that ask for it.
//!
//! A mirror has commits without their history, which may be long. It is fetched when a Nix file of
//! the commit names the attribute.

use nico_api::names::CommitId;
use nico_git::Git;

use super::error::MirrorError;
use super::mirror::{Mirror, marker};
use crate::program::ProgramError;

const TASK: &str = "count the commits of";

/// What `git fetch --unshallow` stands for, which refuses a mirror that is complete.
const ALL_HISTORY: &str = "--depth=2147483647";

impl Mirror {
    /// The number of commits up to this one, itself included, if its flake wants to know.
    pub(super) async fn revisions(&self, commit: &CommitId) -> Result<Option<u64>, MirrorError> {
        if !self.names_rev_count(commit).await? {
            return Ok(None);
        }
        if self.is_cut_off(commit).await? {
            let git = Git::new(&self.url, &self.credentials).await?;
            let one = format!("+{commit}:{}", marker(commit));
            self.fetch_refs(&git, &self.path(), &[ALL_HISTORY], &[&one])
                .await?;
        }
        let count = self.read(&["rev-list", "--count", commit.as_str()]).await?;
        Ok(count.trim().parse().ok())
    }

    async fn names_rev_count(&self, commit: &CommitId) -> Result<bool, MirrorError> {
        let search = ["grep", "--quiet", "--fixed-strings", "revCount"];
        let found = self
            .read(&[&search[..], &[commit.as_str(), "--", "*.nix"]].concat())
            .await;
        match found {
            Ok(_) => Ok(true),
            // As grep: 1 is "nowhere", all else a failure.
            Err(MirrorError::Mirror {
                source: ProgramError::Failed { status, .. },
                ..
            }) if status.code() == Some(1) => Ok(false),
            Err(error) => Err(error),
        }
    }

    /// Whether the history of a commit ends where the mirror's does, and not at its beginning.
    async fn is_cut_off(&self, commit: &CommitId) -> Result<bool, MirrorError> {
        let ends = ["rev-list", "--max-parents=0", commit.as_str()];
        let ends = self.read(&ends).await?;
        // Not there in a complete mirror.
        let cuts = tokio::fs::read_to_string(self.path().join("shallow")).await;
        let cuts = cuts.unwrap_or_default();
        Ok(ends.lines().any(|end| cuts.lines().any(|cut| cut == end)))
    }

    async fn read(&self, arguments: &[&str]) -> Result<String, MirrorError> {
        let mut command = self.git_in(&self.path());
        command.args(arguments);
        let answer = self.run(TASK, command).await?;
        Ok(String::from_utf8_lossy(&answer).into_owned())
    }
}

#[cfg(test)]
mod tests {
    use nico_git::Credentials;
    use tempfile::TempDir;

    use super::super::tests::{Origin, git_is_missing, open, settings};

    #[tokio::test]
    async fn commits_are_counted_for_a_flake_that_asks_and_for_no_other() {
        if git_is_missing() {
            return;
        }
        let (directory, origin) = (TempDir::new().unwrap(), Origin::new());
        let mirrors = open(settings(directory.path()));
        let mirror = mirrors.get(&origin.url(), &Credentials::Anonymous).unwrap();
        let silent = origin.commit("two");
        std::fs::write(origin.0.path().join("dir/version.nix"), "it: it.revCount").unwrap();
        let third = origin.commit("three");
        let fourth = origin.commit("four");
        for (commit, expected) in [
            (&silent, None),
            (&fourth, Some(4)),
            (&third, Some(3)),
            (&origin.commit("five"), Some(5)),
        ] {
            let export = mirror.export(commit).await.unwrap();
            assert_eq!(export.revisions(), expected, "{commit}");
        }
    }
}
