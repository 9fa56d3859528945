//! Finds out which files have changed between two commits, and in which commit.

use nico_api::comparison::ChangedFiles;
use nico_api::names::CommitId;
use nico_git::Git;

use super::error::MirrorError;
use super::mirror::{Mirror, marker};

const NIX_FILES: [&str; 2] = ["*.nix", "*flake.lock"];

/// The most commits among which the origin of a change is sought.
const DEPTH: &str = "--depth=100";

impl Mirror {
    /// Classifies the files in which two commits differ.
    pub(crate) async fn changed_files(
        &self,
        from: &CommitId,
        to: &CommitId,
        ignored: &[String],
    ) -> Result<ChangedFiles, MirrorError> {
        let _storage = self.storage.lock().await;
        for commit in [from, to] {
            self.record_use(commit);
            self.fetch(commit).await?;
        }
        let diff = [
            "diff-tree",
            "-r",
            "--name-only",
            "--ignore-submodules=none",
            from.as_str(),
            to.as_str(),
        ];
        for (kind, paths) in [
            (ChangedFiles::Nix, &NIX_FILES[..]),
            (ChangedFiles::Other, &[]),
        ] {
            if !self.read_paths(&diff, paths, ignored).await?.is_empty() {
                return Ok(kind);
            }
        }
        Ok(ChangedFiles::Ignored)
    }

    /// Returns the last commit after `from` that changes a Nix file, or else any file that is not ignored.
    ///
    /// An evaluation of the commits in between would be exact, but nobody has verified their signatures.
    pub(crate) async fn origin(
        &self,
        from: &CommitId,
        to: &CommitId,
        ignored: &[String],
    ) -> Result<CommitId, MirrorError> {
        let _storage = self.storage.lock().await;
        let object = self.read(&["cat-file", "commit", to.as_str()]).await?;
        if object.lines().nth(1) == Some(&format!("parent {from}")) {
            return Ok(to.clone());
        }
        let git = Git::new(&self.url, &self.credentials).await?;
        self.fetch_refs(
            &git,
            &self.path(),
            &[DEPTH],
            &[&format!("+{to}:{}", marker(to))],
        )
        .await?;
        // The commit at which a shallow history ends has no parent, and would seem to add every file.
        let range = format!("{from}..{to}");
        let search = [
            "rev-list",
            "--max-count=1",
            "--first-parent",
            "--ancestry-path",
            "--min-parents=1",
            &range,
        ];
        for paths in [&NIX_FILES[..], &[]] {
            if let Ok(commit) = self
                .read_paths(&search, paths, ignored)
                .await?
                .trim()
                .parse()
            {
                return Ok(commit);
            }
        }
        Ok(to.clone())
    }

    /// Runs a command for `paths`, or for all files if there are none, except the ignored ones.
    async fn read_paths(
        &self,
        command: &[&str],
        paths: &[&str],
        ignored: &[String],
    ) -> Result<String, MirrorError> {
        let excluded = Vec::from_iter(ignored.iter().filter_map(|path| {
            let parts =
                Vec::from_iter(path.trim().split('/').filter(|it| !matches!(*it, "" | ".")));
            (!parts.is_empty()).then(|| format!(":(top,exclude){}", parts.join("/")))
        }));
        let mut arguments = [command, &["--"], paths].concat();
        arguments.extend(excluded.iter().map(String::as_str));
        self.read(&arguments).await
    }
}

#[cfg(test)]
mod tests {
    use nico_git::Credentials;

    use super::*;
    use crate::git::tests::{Origin, git_is_missing, open, settings};

    #[tokio::test]
    async fn a_change_is_found_among_the_commits_to_ignored_paths() {
        if git_is_missing() {
            return;
        }
        let (origin, directory) = (Origin::new(), tempfile::tempdir().unwrap());
        let commits = [
            "flake.nix",
            "apps/web.yaml",
            "apps/shell.nix",
            "docs/a b.md",
            "apps.txt",
            "apps/db.yaml",
            "nix/flake.lock",
            "keys",
            "apps/new.yaml",
        ]
        .map(|file| {
            let path = origin.0.path().join(file);
            std::fs::create_dir_all(path.parent().unwrap()).unwrap();
            std::fs::write(path, file).unwrap();
            origin.git(&["add", "--all"]);
            origin.git(&["commit", "--message", file]);
            origin
                .git(&["rev-parse", "HEAD"])
                .parse::<CommitId>()
                .unwrap()
        });
        let mirrors = open(settings(directory.path()));
        let mirror = mirrors.get(&origin.url(), &Credentials::Anonymous).unwrap();
        for apps in ["apps", "/apps/", "./apps", "apps/**"] {
            let ignored = [apps, "*.md", ".", "../x", "--all"].map(str::to_owned);
            for (to, files, first) in [
                (3, ChangedFiles::Ignored, 3),
                (5, ChangedFiles::Other, 4),
                (8, ChangedFiles::Nix, 6),
            ] {
                let (from, to) = (&commits[0], &commits[to]);
                assert_eq!(
                    mirror.changed_files(from, to, &ignored).await.unwrap(),
                    files,
                    "{apps}"
                );
                assert_eq!(
                    mirror.origin(from, to, &ignored).await.unwrap(),
                    commits[first],
                    "{apps}"
                );
            }
        }
    }
}
