//! Computes `self.revCount`, the number of commits in a commit's history.
//!
//! Mirrors are shallow because histories can be long. The history is fetched only if a Nix file in
//! the commit mentions `revCount`.

use nico_api::names::CommitId;
use nico_git::Git;
use nico_process::ProgramError;

use super::error::MirrorError;
use super::mirror::{Mirror, marker};

const TASK: &str = "count the commits of";

/// The `git fetch` option that fetches the whole history. Unlike `--unshallow`, it does not fail on
/// a mirror that is already complete.
const ALL_HISTORY: &str = "--depth=2147483647";

impl Mirror {
    /// Returns the number of commits up to and including `commit`, if its flake uses `revCount`.
    pub(super) async fn revisions(&self, commit: &CommitId) -> Result<Option<u64>, MirrorError> {
        if !self.uses_rev_count(commit).await? {
            return Ok(None);
        }
        if self.is_shallow(commit).await? {
            let git = Git::new(&self.url, &self.credentials).await?;
            let one = format!("+{commit}:{}", marker(commit));
            self.fetch_refs(&git, &self.path(), &[ALL_HISTORY], &[&one])
                .await?;
        }
        let count = self.read(&["rev-list", "--count", commit.as_str()]).await?;
        Ok(count.trim().parse().ok())
    }

    async fn uses_rev_count(&self, commit: &CommitId) -> Result<bool, MirrorError> {
        let search = ["grep", "--quiet", "--fixed-strings", "revCount"];
        let found = self
            .read(&[&search[..], &[commit.as_str(), "--", "*.nix"]].concat())
            .await;
        match found {
            Ok(_) => Ok(true),
            // As with grep, exit code 1 means no match, and any other code is a failure.
            Err(MirrorError::Mirror {
                source: ProgramError::Failed { status, .. },
                ..
            }) if status.code() == Some(1) => Ok(false),
            Err(error) => Err(error),
        }
    }

    /// Returns whether the commit's history is truncated because the mirror is shallow.
    async fn is_shallow(&self, commit: &CommitId) -> Result<bool, MirrorError> {
        let ends = ["rev-list", "--max-parents=0", commit.as_str()];
        let ends = self.read(&ends).await?;
        // A complete mirror has no `shallow` file.
        let cuts = tokio::fs::read_to_string(self.path().join("shallow")).await;
        let cuts = cuts.unwrap_or_default();
        Ok(ends.lines().any(|end| cuts.lines().any(|cut| cut == end)))
    }

    pub(super) async fn read(&self, arguments: &[&str]) -> Result<String, MirrorError> {
        let mut command = self.git_in(&self.path());
        command.args(arguments);
        let output = self.run(TASK, command).await?;
        Ok(String::from_utf8_lossy(&output).into_owned())
    }
}

#[cfg(test)]
mod tests {
    use nico_git::Credentials;
    use tempfile::TempDir;

    use super::super::tests::{Origin, git_is_missing, open, settings};

    #[tokio::test]
    async fn commits_are_counted_only_if_the_flake_uses_rev_count() {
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
            let export = mirror
                .export(commit, crate::git::Submodules::Fetch)
                .await
                .unwrap();
            assert_eq!(export.revisions(), expected, "{commit}");
        }
    }
}
