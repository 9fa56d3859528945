//! The private directory of an attempt, which contains the exported commit and the additional
//! files.
//!
//! Only the operator's user can access a workspace. It is removed when the attempt finishes, or at
//! the next start if the operator was killed. A `nix` process that outlives the operator can
//! recreate a removed workspace when it writes its result link, so every finished attempt also
//! removes orphaned workspaces.

use std::collections::HashSet;
use std::ffi::OsString;
use std::fs::{self, OpenOptions, Permissions};
use std::io::{self, Write};
use std::os::unix::fs::{OpenOptionsExt, PermissionsExt};
use std::path::{Component, Path, PathBuf};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use tempfile::TempDir;

use super::files::File;
use crate::nix::set_time;
use crate::tree;

/// The directory that contains all workspaces.
#[derive(Clone, Debug)]
pub(super) struct Workspaces {
    directory: PathBuf,
    /// The name prefix of the workspaces of this process.
    prefix: String,
    /// The workspaces left by an earlier process.
    left: Arc<HashSet<OsString>>,
    /// The workspaces in use. Locked while a workspace is created or removed.
    in_use: Arc<Mutex<HashSet<OsString>>>,
}

/// The directory of one attempt. Removed on drop.
#[derive(Debug)]
pub(super) struct Workspace {
    directory: PathBuf,
    all: Workspaces,
}

/// An error while creating a workspace.
#[derive(Debug, thiserror::Error)]
pub(super) enum WorkspaceError {
    /// A write to the operator's disk failed.
    #[error("cannot write {}: {source}", path.display())]
    Storage {
        /// The file or directory.
        path: PathBuf,
        /// The I/O error.
        source: io::Error,
    },
    /// An additional file would be outside the tree or would replace a directory.
    #[error("cannot add the additional file {file:?} to the source tree: {} {problem}", at.display())]
    Occupied {
        /// Path of the additional file.
        file: String,
        /// The conflicting path, relative to the tree.
        at: PathBuf,
        /// A description of the conflict.
        problem: &'static str,
    },
    /// The copy task was aborted.
    #[error("copying the source tree was interrupted")]
    Interrupted,
}

impl Workspaces {
    /// Creates the directory for workspaces with mode 0700, and empties it.
    ///
    /// # Errors
    /// Returns any I/O error.
    pub(super) fn open(directory: PathBuf) -> io::Result<Self> {
        fs::create_dir_all(&directory)?;
        fs::set_permissions(&directory, Permissions::from_mode(0o700))?;
        let left: io::Result<_> = fs::read_dir(&directory)?
            .map(|entry| Ok(entry?.file_name()))
            .collect();
        let all = Self {
            directory,
            prefix: format!("{:08x}-", rand::random::<u32>()),
            left: Arc::new(left?),
            in_use: Arc::default(),
        };
        all.sweep(&HashSet::new())?;
        Ok(all)
    }

    /// Creates a workspace with a copy of `export`, and adds `files` under `subdirectory`. The
    /// tree's modification time is set to the commit time, regardless of the added files.
    ///
    /// # Errors
    /// [`WorkspaceError`].
    pub(super) async fn create(
        &self,
        export: &Path,
        subdirectory: &str,
        files: Vec<File>,
    ) -> Result<Workspace, WorkspaceError> {
        let all = self.clone();
        let export = export.to_owned();
        let subdirectory = subdirectory.to_owned();
        let create = move || {
            let workspace = all.add().map_err(storage(&all.directory))?;
            tree::copy(&export, &workspace.tree())
                .map_err(|error| storage(&error.path)(error.source))?;
            for file in &files {
                workspace.add(&subdirectory, file)?;
            }
            let tree = workspace.tree();
            fs::metadata(&export)
                .and_then(|export| export.modified())
                .and_then(|time| set_time(&tree, time))
                .map_err(storage(&tree))?;
            Ok(workspace)
        };
        tokio::task::spawn_blocking(create)
            .await
            .unwrap_or(Err(WorkspaceError::Interrupted))
    }

    /// Creates a workspace without a source tree.
    pub(super) fn empty(&self) -> Result<Workspace, WorkspaceError> {
        self.add().map_err(storage(&self.directory))
    }

    fn add(&self) -> io::Result<Workspace> {
        let mut in_use = self.in_use();
        let directory = TempDir::with_prefix_in(&self.prefix, &self.directory)?.keep();
        in_use.extend(directory.file_name().map(OsString::from));
        Ok(Workspace {
            directory,
            all: self.clone(),
        })
    }

    fn in_use(&self) -> MutexGuard<'_, HashSet<OsString>> {
        self.in_use.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Removes the workspaces of finished attempts. If an orphaned process is still writing to one,
    /// a later sweep removes it.
    fn sweep(&self, in_use: &HashSet<OsString>) -> io::Result<()> {
        for entry in fs::read_dir(&self.directory)? {
            let entry = entry?;
            let name = entry.file_name();
            let is_own = name.to_string_lossy().starts_with(&self.prefix);
            let has_ended = self.left.contains(&name) || is_own && !in_use.contains(&name);
            if has_ended && let Err(error) = fs::remove_dir_all(entry.path()) {
                tracing::debug!(?name, %error, "cannot remove the directory of an attempt");
            }
        }
        Ok(())
    }
}

impl Drop for Workspace {
    fn drop(&mut self) {
        let mut in_use = self.all.in_use();
        if let Some(name) = self.directory.file_name() {
            in_use.remove(name);
        }
        if let Err(error) = self.all.sweep(&in_use) {
            tracing::warn!(%error, "cannot clean up the directories of finished attempts");
        }
    }
}

impl Workspace {
    /// Returns the workspace directory, for files that are not part of the source tree.
    pub(super) fn path(&self) -> &Path {
        &self.directory
    }

    /// Returns the root of the source tree.
    pub(super) fn tree(&self) -> PathBuf {
        self.path().join("tree")
    }

    /// Writes a file into the tree, replacing any file with the same name. Symbolic links in the
    /// repository are never followed, because they could point outside the tree.
    fn add(&self, subdirectory: &str, file: &File) -> Result<(), WorkspaceError> {
        let relative = Path::new(subdirectory).join(&file.path);
        let occupied = |at: &Path, problem| WorkspaceError::Occupied {
            file: file.path.clone(),
            at: at.to_owned(),
            problem,
        };
        let parts: Vec<Component<'_>> = relative
            .components()
            .filter(|part| !matches!(part, Component::CurDir))
            .collect();
        let mut at = PathBuf::new();
        for (index, part) in parts.iter().enumerate() {
            let Component::Normal(name) = part else {
                return Err(occupied(&relative, "is not a relative path"));
            };
            at.push(name);
            let path = self.tree().join(&at);
            let is_last = index + 1 == parts.len();
            match fs::symlink_metadata(&path) {
                Ok(there) if is_last && there.is_dir() => {
                    return Err(occupied(&at, "is a directory"));
                }
                // Unlink first: the file may be a hard link into the shared export.
                Ok(_) if is_last => fs::remove_file(&path).map_err(storage(&path))?,
                Ok(there) if there.is_symlink() => {
                    return Err(occupied(&at, "is a symbolic link"));
                }
                Ok(there) if !there.is_dir() => return Err(occupied(&at, "is a file")),
                Ok(_) => {}
                Err(_) if is_last => {}
                Err(_) => fs::create_dir(&path).map_err(storage(&path))?,
            }
        }
        let path = self.tree().join(&at);
        OpenOptions::new()
            .write(true)
            .create_new(true)
            .mode(0o600)
            .open(&path)
            .and_then(|mut new| new.write_all(&file.content))
            .map_err(storage(&path))
    }
}

fn storage(path: &Path) -> impl FnOnce(io::Error) -> WorkspaceError + '_ {
    move |source| WorkspaceError::Storage {
        path: path.to_owned(),
        source,
    }
}

#[cfg(test)]
mod flake_tests;

#[cfg(test)]
mod tests {
    use super::*;

    struct Fixture {
        directory: TempDir,
        all: Workspaces,
    }

    impl Fixture {
        fn new() -> Self {
            let directory = TempDir::new().unwrap();
            let export = directory.path().join("export");
            fs::create_dir_all(export.join("sub")).unwrap();
            fs::write(export.join("sub/flake.nix"), "{ }").unwrap();
            let all = Workspaces::open(directory.path().join("attempts")).unwrap();
            Self { directory, all }
        }

        fn export(&self) -> PathBuf {
            self.directory.path().join("export")
        }

        async fn workspace(&self, path: &str) -> Result<Workspace, WorkspaceError> {
            let file = File {
                path: path.to_owned(),
                content: b"injected".to_vec(),
            };
            self.all.create(&self.export(), "sub", vec![file]).await
        }
    }

    #[tokio::test]
    async fn files_are_added_below_the_subdirectory() {
        let fixture = Fixture::new();
        let workspace = fixture.workspace("deep/er/file").await.unwrap();
        let tree = workspace.tree();
        let added = fs::read_to_string(tree.join("sub/deep/er/file")).unwrap();
        assert_eq!(added, "injected");
        assert_eq!(
            fs::read_to_string(tree.join("sub/flake.nix")).unwrap(),
            "{ }"
        );
        let path = workspace.path().to_owned();
        drop(workspace);
        assert!(!path.exists());
    }

    #[tokio::test]
    async fn replacing_a_file_leaves_the_shared_export_alone() {
        let fixture = Fixture::new();
        let workspace = fixture.workspace("flake.nix").await.unwrap();
        let replaced = fs::read_to_string(workspace.tree().join("sub/flake.nix")).unwrap();
        assert_eq!(replaced, "injected");
        let shared = fs::read_to_string(fixture.export().join("sub/flake.nix")).unwrap();
        assert_eq!(shared, "{ }");
    }

    #[tokio::test]
    async fn symbolic_links_in_the_repository_are_not_followed() {
        let fixture = Fixture::new();
        let outside = fixture.directory.path().join("outside");
        fs::create_dir(&outside).unwrap();
        std::os::unix::fs::symlink(&outside, fixture.export().join("sub/out")).unwrap();
        let error = fixture.workspace("out/file").await.unwrap_err();
        assert!(matches!(error, WorkspaceError::Occupied { .. }), "{error}");
        assert_eq!(fs::read_dir(&outside).unwrap().count(), 0);
    }

    #[tokio::test]
    async fn nothing_is_written_outside_the_tree() {
        let fixture = Fixture::new();
        for path in ["../../escaped", "/escaped", "a/../../../escaped"] {
            let error = fixture.workspace(path).await.unwrap_err();
            assert!(
                matches!(error, WorkspaceError::Occupied { .. }),
                "{path}: {error}"
            );
        }
    }

    #[tokio::test]
    async fn a_recreated_workspace_is_swept_and_others_are_kept() {
        let fixture = Fixture::new();
        let ended = fixture.workspace("file").await.unwrap();
        let path = ended.path().to_owned();
        drop(ended);
        fs::create_dir(&path).unwrap();
        let running = fixture.workspace("file").await.unwrap();
        let of_another = fixture.all.directory.join("another");
        fs::create_dir(&of_another).unwrap();
        drop(fixture.workspace("file").await.unwrap());
        assert!(!path.exists());
        assert!(running.tree().join("sub/file").exists());
        assert!(of_another.exists());
    }

    #[test]
    fn workspaces_of_a_killed_process_are_removed() {
        let directory = TempDir::new().unwrap();
        let attempts = directory.path().join("attempts");
        fs::create_dir_all(attempts.join("stale")).unwrap();
        Workspaces::open(attempts.clone()).unwrap();
        assert_eq!(fs::read_dir(&attempts).unwrap().count(), 0);
        let mode = fs::metadata(&attempts).unwrap().permissions().mode();
        assert_eq!(mode & 0o777, 0o700);
    }
}
