//! The Git repository in which the command runs. Nothing here writes to it.

use std::collections::BTreeSet;
use std::ffi::OsStr;
use std::fs;
use std::io::ErrorKind;
use std::os::unix::ffi::OsStrExt;
use std::path::{Path, PathBuf};
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use nico_api::names::{CommitId, GitUrl};
use nico_machines::configuration::checkout::Checkout;
use nico_process::{Command, Runner};
use tempfile::TempDir;

use super::{Revision, is_same_repository};
use crate::error::Error;
use crate::report::PreviewedRevision;

/// Selects the files that a filter other than Git LFS converts, such as git-crypt.
const FILTERED: [&str; 4] = [
    ".",
    ":(exclude,attr:!filter)",
    ":(exclude,attr:-filter)",
    ":(exclude,attr:filter=lfs)",
];

pub(super) struct LocalRepository {
    pub(super) root: PathBuf,
}

impl LocalRepository {
    /// Opens the repository that contains `directory`.
    pub(super) async fn open(directory: &Path) -> Result<Self, Error> {
        let inside = Self {
            root: directory.to_owned(),
        };
        let root = inside.git(&["rev-parse", "--show-toplevel"]).await?;
        Ok(Self {
            root: OsStr::from_bytes(root.strip_suffix(b"\n").unwrap_or(&root)).into(),
        })
    }

    pub(super) fn url(&self) -> Option<GitUrl> {
        let path = self.root.to_str()?.replace('%', "%25").replace(' ', "%20");
        format!("file://{path}").parse().ok()
    }

    /// Returns the commit that a name or an expression such as `HEAD~1` refers to.
    pub(super) async fn resolve(&self, reference: &str) -> Option<CommitId> {
        let name = format!("{reference}^{{commit}}");
        let arguments = ["rev-parse", "--verify", "--end-of-options", &name];
        self.text(&arguments).await.ok()?.parse().ok()
    }

    pub(super) async fn has_submodules(&self, commit: &CommitId) -> bool {
        let file = format!("{commit}:.gitmodules");
        self.git(&["cat-file", "-e", &file]).await.is_ok()
    }

    /// Whether this repository has `url` as a remote, or contains one of its `commits`.
    pub(super) async fn is_clone_of(&self, url: &GitUrl, commits: &BTreeSet<String>) -> bool {
        let remotes = self.text(&["remote", "-v"]).await.unwrap_or_default();
        let own = self.root.to_string_lossy();
        let mut urls = remotes.split_whitespace().chain([&*own]);
        if urls.any(|it| is_same_repository(it, url.as_str())) {
            return true;
        }
        for commit in commits {
            if self.resolve(commit).await.is_some() {
                return true;
            }
        }
        false
    }

    /// Copies the tracked files as they are now, which is what a commit of all changes would contain.
    pub(super) async fn copy_working_tree(&self) -> Result<(TempDir, Revision), Error> {
        let head = self.resolve("HEAD").await;
        let sparse = ["config", "--type=bool", "core.sparseCheckout"];
        if self.text(&sparse).await.is_ok_and(|it| it == "true") {
            return Err(Error::Other(format!(
                "cannot preview the working tree in {}: it is a sparse checkout; use --ref HEAD instead",
                self.root.display()
            )));
        }
        let copy = TempDir::with_prefix("nico-").map_err(Error::file(&std::env::temp_dir()))?;
        let mut remarks = self.copy_files(copy.path()).await?;

        let mut report = PreviewedRevision::default();
        let status = ["status", "--porcelain", "-z", "--no-renames", "-uall"];
        for entry in entries(&self.git(&status).await?) {
            match entry.to_string_lossy().split_at_checked(3) {
                Some(("?? ", path)) => report.untracked.push(path.to_owned()),
                Some((_, path)) => report.uncommitted.push(path.to_owned()),
                None => {}
            }
        }
        let filtered = self.filtered().await?;
        let is_filtered = |path: &mut String| filtered.contains(Path::new(path));
        for path in report.uncommitted.extract_if(.., is_filtered) {
            remarks.push(format!(
                "{path} is previewed as it was last added, because Git stores it through a filter"
            ));
        }
        let staged = self.git(&["diff", "--cached", "--quiet"]).await;
        let is_dirty = !report.uncommitted.is_empty() || staged.is_err();

        let number =
            async |arguments: &[&str]| self.text(arguments).await.ok()?.parse::<u64>().ok();
        let count = number(&["rev-list", "--count", "HEAD"]).await;
        let seconds = number(&["log", "-1", "--no-show-signature", "--format=%ct"]).await;
        // A flake can use the hash and the time of its commit, so the commit that is still to be made differs from
        // HEAD in both.
        let (commit, time) = match head.clone().zip(seconds).filter(|_| !is_dirty) {
            Some((head, seconds)) => (head, UNIX_EPOCH + Duration::from_secs(seconds)),
            None => (uncommitted(), SystemTime::now()),
        };
        let root = fs::File::open(copy.path());
        (root.and_then(|it| it.set_modified(time))).map_err(Error::file(copy.path()))?;
        report.commit = head.unwrap_or_else(uncommitted).to_string();
        let revisions = count.unwrap_or_default() + u64::from(is_dirty);
        let revision = Revision {
            checkout: Checkout::of_copy(copy.path(), commit, Some(revisions)).into(),
            report,
            remarks,
        };
        Ok((copy, revision))
    }

    /// Copies the tracked files, and returns remarks about those that are missing.
    async fn copy_files(&self, to: &Path) -> Result<Vec<String>, Error> {
        let (filtered, mut remarks) = (self.filtered().await?, Vec::new());
        let listed = self
            .git(&["ls-files", "-z", "--recurse-submodules"])
            .await?;
        for path in entries(&listed) {
            let (from, to) = (self.root.join(&path), to.join(&path));
            let kind = match fs::symlink_metadata(&from) {
                Err(error)
                    if matches!(error.kind(), ErrorKind::NotFound | ErrorKind::NotADirectory) =>
                {
                    continue;
                }
                metadata => metadata.map_err(Error::file(&from))?.file_type(),
            };
            let parent = to.parent().unwrap_or(&to);
            fs::create_dir_all(parent).map_err(Error::file(parent))?;
            if kind.is_symlink() {
                let target = fs::read_link(&from).map_err(Error::file(&from))?;
                std::os::unix::fs::symlink(target, &to).map_err(Error::file(&to))?;
            } else if kind.is_file() {
                fs::copy(&from, &to).map_err(Error::file(&from))?;
                if filtered.contains(&path) {
                    // The working tree may have the decrypted content, which must stay out of the Nix store.
                    let name = format!(":./{}", path.to_string_lossy());
                    let stored = self.git(&["cat-file", "blob", &name]).await?;
                    fs::write(&to, stored).map_err(Error::file(&to))?;
                }
            } else if fs::read_dir(&from).is_ok_and(|mut it| it.next().is_none()) {
                remarks.push(format!(
                    "the submodule {} is not checked out; run `git submodule update --init --recursive`",
                    path.display()
                ));
            }
        }
        Ok(remarks)
    }

    async fn filtered(&self) -> Result<BTreeSet<PathBuf>, Error> {
        let arguments = [&["ls-files", "-z", "--"][..], &FILTERED].concat();
        Ok(entries(&self.git(&arguments).await?))
    }

    async fn text(&self, arguments: &[&str]) -> Result<String, Error> {
        let output = self.git(arguments).await?;
        Ok(String::from_utf8_lossy(&output).trim().to_owned())
    }

    async fn git(&self, arguments: &[&str]) -> Result<Vec<u8>, Error> {
        let mut command = Command::new("git");
        command.arg("--no-optional-locks").arg("-C").arg(&self.root);
        let cause = match Runner::foreground().output(command.args(arguments)).await {
            Ok(output) if output.status.success() => return Ok(output.stdout),
            Ok(output) => String::from_utf8_lossy(&output.stderr).trim().to_owned(),
            Err(error) => format!("cannot start git: {error}; is it installed and in PATH?"),
        };
        Err(Error::Other(format!(
            "cannot read the Git repository in {}: {cause}",
            self.root.display()
        )))
    }
}

/// The placeholder for the commit that would contain the uncommitted changes.
pub(crate) fn uncommitted() -> CommitId {
    let zeros = "0".repeat(40).parse();
    zeros.expect("forty hexadecimal digits are a commit")
}

fn entries(output: &[u8]) -> BTreeSet<PathBuf> {
    let entries = output.split(|byte| *byte == 0).filter(|it| !it.is_empty());
    entries.map(|it| OsStr::from_bytes(it).into()).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn the_copy_has_what_a_commit_of_all_tracked_files_would_have() {
        let directory = TempDir::new().unwrap();
        let repository = LocalRepository {
            root: directory.path().to_owned(),
        };
        let write = |path: &str, text: &str| fs::write(repository.root.join(path), text).unwrap();
        let git = async |command: &str| {
            let arguments = Vec::from_iter(command.split('|'));
            repository.git(&arguments).await.unwrap();
        };
        git("init").await;
        git("config|filter.crypt.clean|tr a-z A-Z").await;
        write(".gitattributes", "secret filter=crypt");
        for path in ["edited", "deleted", "secret", "with space"] {
            write(path, "one");
        }
        git("add|.").await;
        git("-c|user.name=t|-c|user.email=t@localhost|commit|--no-gpg-sign|--no-verify|-m|one")
            .await;
        write("untracked", "two");
        let (_, clean) = repository.copy_working_tree().await.unwrap();
        assert_eq!(clean.checkout.commit.as_str(), clean.report.commit);

        write("edited", "two");
        write("added", "two");
        git("add|--intent-to-add|added").await;
        fs::remove_file(repository.root.join("deleted")).unwrap();
        let (copy, dirty) = repository.copy_working_tree().await.unwrap();
        assert_eq!(dirty.checkout.commit, uncommitted());
        let mut changed = dirty.report.uncommitted;
        changed.sort();
        assert_eq!(changed, ["added", "deleted", "edited"]);
        assert_eq!(dirty.report.untracked, ["untracked"]);
        let paths = [
            "edited",
            "added",
            "with space",
            "secret",
            "deleted",
            "untracked",
        ];
        let found = paths.map(|it| fs::read_to_string(copy.path().join(it)).unwrap_or_default());
        assert_eq!(found, ["two", "two", "one", "ONE", "", ""]);
    }
}
