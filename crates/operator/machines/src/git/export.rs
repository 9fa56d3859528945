//! Exports the tree of a commit to the operator's disk, with or without its submodules.

use std::path::{Path, PathBuf};
use std::sync::atomic::Ordering;
use std::sync::{Arc, PoisonError, Weak};
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use nico_api::names::{CommitId, GitUrl};

use super::error::MirrorError;
use super::mirror::{Mirror, remove, storage};
use super::submodules::{self, Submodule};
use crate::tree;

/// A read-only checkout of one commit, shared by all attempts that need it and removed when the
/// last reference is dropped. The directory's modification time is the commit time.
#[derive(Debug)]
pub(crate) struct Export {
    path: PathBuf,
    revisions: Option<u64>,
}

impl Export {
    /// Returns the root directory of the checkout.
    pub(crate) fn path(&self) -> &Path {
        &self.path
    }

    /// Returns the commit's `revCount`, if any Nix file in the commit mentions that attribute.
    #[must_use]
    pub(crate) fn revisions(&self) -> Option<u64> {
        self.revisions
    }
}

impl Drop for Export {
    fn drop(&mut self) {
        if let Err(error) = std::fs::remove_dir_all(&self.path) {
            tracing::warn!(path = %self.path.display(), %error, "cannot remove an exported commit");
        }
    }
}

/// The content of the submodules in an export.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(crate) enum Submodules {
    /// Each submodule is fetched, recursively.
    Fetch,
    /// The directory of each submodule is empty, as it is for Nix.
    Skip,
}

impl Submodules {
    /// Reads `spec.recurseSubmodules`.
    pub(crate) fn of(recurse: Option<bool>) -> Self {
        match recurse {
            None | Some(true) => Self::Fetch,
            Some(false) => Self::Skip,
        }
    }
}

/// A submodule's path in the tree, and its export.
type Part = (String, Arc<Export>);

impl Mirror {
    /// Returns the export of a commit. Fetches the commit if the mirror lacks it. If an export of
    /// the commit is already in use, that export is shared; otherwise the commit is checked out.
    ///
    /// # Errors
    /// [`MirrorError`].
    pub(crate) async fn export(
        &self,
        commit: &CommitId,
        content: Submodules,
    ) -> Result<Arc<Export>, MirrorError> {
        self.record_use(commit);
        if let Some(export) = self.exported(commit, content) {
            return Ok(export);
        }
        let submodules = {
            let _storage = self.storage.lock().await;
            self.fetch(commit).await?;
            match self.submodules(commit, content).await {
                Err(error) if error.may_be_corruption() => {
                    self.recreate(commit, &error).await?;
                    self.submodules(commit, content).await?
                }
                submodules => submodules?,
            }
        };
        // No lock is held here, because a submodule can be another commit of this repository, whose
        // export needs the same lock. The recursion terminates because a commit cannot contain
        // itself.
        let mut parts = Vec::new();
        for submodule in submodules {
            let export = Box::pin(self.export_submodule(&submodule)).await?;
            parts.push((submodule.path, export));
        }
        let _storage = self.storage.lock().await;
        if let Some(export) = self.exported(commit, content) {
            return Ok(export);
        }
        let export = match self.write_tree(commit, &parts).await {
            Err(error) if error.may_be_corruption() => {
                self.recreate(commit, &error).await?;
                self.write_tree(commit, &parts).await?
            }
            written => written?,
        };
        let export = Arc::new(export);
        let mut exports = self.exports.lock().unwrap_or_else(PoisonError::into_inner);
        exports.retain(|_, export| export.strong_count() > 0);
        exports.insert((commit.clone(), content), Arc::downgrade(&export));
        Ok(export)
    }

    fn exported(&self, commit: &CommitId, content: Submodules) -> Option<Arc<Export>> {
        let exports = self.exports.lock().unwrap_or_else(PoisonError::into_inner);
        exports
            .get(&(commit.clone(), content))
            .and_then(Weak::upgrade)
    }

    async fn submodules(
        &self,
        commit: &CommitId,
        content: Submodules,
    ) -> Result<Vec<Submodule>, MirrorError> {
        const TASK: &str = "list a commit of";
        let mut command = self.git_in(&self.path());
        command.args(["ls-tree", "-r", "-z", commit.as_str()]);
        let entries = self.run(TASK, command).await?;
        let entries = String::from_utf8_lossy(&entries);
        if content == Submodules::Skip || !entries.contains("160000 commit ") {
            return Ok(Vec::new());
        }
        let is_named = entries.contains("\t.gitmodules\0");
        let settings = if is_named {
            let blob = format!("{commit}:.gitmodules");
            let mut command = self.git_in(&self.path());
            command.args(["config", "--blob", &blob, "-z", "--get-regexp"]);
            command.arg(r"^submodule\..*\.(path|url)$");
            self.run(TASK, command).await?
        } else {
            Vec::new()
        };
        let settings = String::from_utf8_lossy(&settings);
        submodules::read(&entries, &settings).map_err(|path| MirrorError::SubmoduleNotNamed {
            url: self.display_url(),
            commit: commit.to_string(),
            path,
        })
    }

    async fn export_submodule(&self, submodule: &Submodule) -> Result<Arc<Export>, MirrorError> {
        let failed = |source: MirrorError| MirrorError::Submodule {
            url: self.display_url(),
            path: submodule.path.clone(),
            source: Box::new(source),
        };
        let url = submodules::absolute(&self.url, &submodule.url);
        let url: GitUrl = url.parse().map_err(|error| MirrorError::SubmoduleUrl {
            url: self.display_url(),
            path: submodule.path.clone(),
            source: error,
        })?;
        let credentials = submodules::credentials(&self.url, &url, &self.credentials);
        // The set of mirrors is dropped only at shutdown.
        let siblings = self.siblings.upgrade().ok_or(MirrorError::ShuttingDown)?;
        let mirror = siblings.get(&url, &credentials).map_err(failed)?;
        mirror
            .export(&submodule.commit, Submodules::Fetch)
            .await
            .map_err(failed)
    }

    /// Writes the tree to a temporary directory and renames it, so that an export is never partial.
    async fn write_tree(&self, commit: &CommitId, parts: &[Part]) -> Result<Export, MirrorError> {
        let revisions = self.revisions(commit).await?;
        let exports = self.settings.directory.join("exports");
        // Use a unique name: an earlier export of this commit may be in the middle of its removal.
        let number = self.exported_before.fetch_add(1, Ordering::Relaxed);
        let name = format!("{}-{}-{number}", self.key, commit.short());
        let path = exports.join(&name);
        let partial = exports.join(format!("{name}.partial"));
        let index = exports.join(format!("{name}.index"));
        tokio::fs::create_dir(&partial)
            .await
            .map_err(storage(&partial))?;
        let written = self.fill(commit, &partial, &index, parts).await;
        let _ = tokio::fs::remove_file(&index).await;
        if let Err(error) = written {
            remove(&partial).await?;
            return Err(error);
        }
        tokio::fs::rename(&partial, &path)
            .await
            .map_err(storage(&path))?;
        Ok(Export { path, revisions })
    }

    async fn fill(
        &self,
        commit: &CommitId,
        directory: &Path,
        index: &Path,
        parts: &[Part],
    ) -> Result<(), MirrorError> {
        for arguments in [
            &["read-tree", commit.as_str()][..],
            &["checkout-index", "--all", "--quiet"][..],
        ] {
            let mut command = self.git_in(&self.path());
            command
                .env("GIT_INDEX_FILE", index)
                .env("GIT_WORK_TREE", directory)
                .current_dir(directory)
                .args(arguments);
            self.run("export a commit from", command).await?;
        }
        self.fetch_large_files(commit, directory, index).await?;
        for (path, export) in parts {
            let (from, to) = (export.path().to_owned(), directory.join(path));
            let copied = tokio::task::spawn_blocking(move || tree::copy(&from, &to)).await;
            match copied {
                Ok(copied) => copied.map_err(|error| storage(&error.path)(error.source))?,
                Err(_) => return Err(MirrorError::ShuttingDown),
            }
        }
        let time = self.commit_time(commit).await?;
        std::fs::File::open(directory)
            .and_then(|directory| directory.set_modified(time))
            .map_err(storage(directory))
    }

    /// Returns the commit time, which Nix passes to a flake as `lastModified`.
    async fn commit_time(&self, commit: &CommitId) -> Result<SystemTime, MirrorError> {
        let mut command = self.git_in(&self.path());
        command.args(["log", "-1", "--no-show-signature", "--format=%ct"]);
        command.arg(commit.as_str());
        let seconds = self.run("read a commit of", command).await?;
        let seconds = String::from_utf8_lossy(&seconds).trim().parse();
        Ok(UNIX_EPOCH + Duration::from_secs(seconds.unwrap_or_default()))
    }
}
