//! The Git repository of a sandbox: a flake that needs no nixpkgs, so that a system is
//! evaluated, built and copied in well under a second.
//!
//! Its nodes run a stand-in for k3s, or [another distribution](crate::distribution). What it makes of the description of a cluster is what a careful user
//! would write for NixOS.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use crate::command::{self, CommandError};
use crate::state::{StateError, file_error};

const FILES: &[(&str, &str)] = &[
    ("activate.sh", include_str!("activate.sh")),
    ("distribution.nix", include_str!("distribution.nix")),
    ("flake.nix", include_str!("flake.nix")),
    ("from-modules.nix", include_str!("from-modules.nix")),
    ("k3s-flags.nix", include_str!("k3s-flags.nix")),
    ("k3s-killall.sh", include_str!("k3s-killall.sh")),
    ("k3s.nix", include_str!("k3s.nix")),
    (
        "kubernetes-version.nix",
        include_str!("kubernetes-version.nix"),
    ),
    ("package.nix", include_str!("package.nix")),
    (
        "switch-to-configuration.sh",
        include_str!("switch-to-configuration.sh"),
    ),
    ("system.nix", include_str!("system.nix")),
];

/// The files from which any flake of a sandbox builds its systems.
const SYSTEM_FILES: [&str; 4] = [
    "activate.sh",
    "platform.nix",
    "switch-to-configuration.sh",
    "system.nix",
];

/// Where the flake is in the repository.
pub const SUBDIRECTORY: &str = "clusters/home";

/// Why the repository cannot be made or changed.
#[derive(Debug, thiserror::Error)]
pub enum RepositoryError {
    /// A file cannot be written.
    #[error(transparent)]
    State(#[from] StateError),
    /// `git` failed.
    #[error("cannot commit to the sandbox repository")]
    Git(#[from] CommandError),
}

/// A Git repository with the flake, on branch `main`.
#[derive(Clone, Debug)]
pub struct Repository {
    directory: PathBuf,
}

impl Repository {
    /// Makes the repository in a directory that does not exist yet.
    ///
    /// # Errors
    /// When a file cannot be written or `git` fails.
    pub fn create(directory: &Path) -> Result<Self, RepositoryError> {
        let flake = directory.join(SUBDIRECTORY);
        fs::create_dir_all(&flake).map_err(file_error("create", &flake))?;
        let repository = Self {
            directory: directory.to_owned(),
        };
        repository.git(&["init", "--quiet", "--initial-branch", "main"])?;
        // Whoever plays with a sandbox clones the repository and pushes to it.
        repository.git(&["config", "receive.denyCurrentBranch", "updateInstead"])?;
        let platform = format!("\"{}-linux\"\n", std::env::consts::ARCH);
        repository.write("platform.nix", &platform)?;
        for (path, content) in FILES {
            repository.write(path, content)?;
        }
        repository.commit("Add the clusters of the sandbox")?;
        Ok(repository)
    }

    /// Commits another flake, given as names and contents. Of the old one, only `system.nix` and the
    /// files that it needs remain.
    ///
    /// # Errors
    /// When a file cannot be written or `git` fails.
    pub(crate) fn replace_flake(
        &self,
        files: &[(&str, &str)],
        message: &str,
    ) -> Result<String, RepositoryError> {
        self.git(&["rm", "-r", "--quiet", SUBDIRECTORY])?;
        for path in SYSTEM_FILES {
            self.restore(path)?;
        }
        for (path, content) in files {
            self.write(path, content)?;
        }
        self.commit(message)
    }

    /// The URL that goes into `gitRepo`; the operator must allow file URLs.
    pub fn url(&self) -> String {
        format!("file://{}", self.directory.display())
    }

    /// Writes a file beside `flake.nix` in the working tree, which nobody sees before [`Repository::commit`].
    ///
    /// # Errors
    /// When the file cannot be written.
    pub fn write(&self, path: &str, content: &str) -> Result<(), RepositoryError> {
        let path = self.directory.join(SUBDIRECTORY).join(path);
        if let Some(parent) = path.parent() {
            fs::create_dir_all(parent).map_err(file_error("create", parent))?;
        }
        Ok(fs::write(&path, content).map_err(file_error("write", &path))?)
    }

    /// Reads a file beside `flake.nix` in the working tree.
    ///
    /// # Errors
    /// When the file cannot be read.
    pub fn read(&self, path: &str) -> Result<String, RepositoryError> {
        let path = self.directory.join(SUBDIRECTORY).join(path);
        Ok(fs::read_to_string(&path).map_err(file_error("read", &path))?)
    }

    /// Gives a file beside `flake.nix` the content that it had at first.
    ///
    /// # Errors
    /// When `git` fails, also because there was no such file.
    pub fn restore(&self, path: &str) -> Result<(), RepositoryError> {
        let first = self.git(&["rev-list", "--max-parents=0", "HEAD"])?;
        let path = format!("{SUBDIRECTORY}/{path}");
        self.git(&["checkout", "--quiet", first.trim(), "--", &path])?;
        Ok(())
    }

    /// Commits everything in the working tree and gives the new commit.
    ///
    /// # Errors
    /// When `git` fails, also because nothing changed.
    pub fn commit(&self, message: &str) -> Result<String, RepositoryError> {
        self.git(&["add", "--all"])?;
        self.git(&["commit", "--quiet", "--message", message])?;
        Ok(self.git(&["rev-parse", "HEAD"])?.trim().to_owned())
    }

    /// Deletes a file of the flake's directory.
    pub(crate) fn remove(&self, path: &str) -> Result<(), RepositoryError> {
        self.git(&["rm", "--quiet", &format!("{SUBDIRECTORY}/{path}")])?;
        Ok(())
    }

    fn git(&self, arguments: &[&str]) -> Result<String, CommandError> {
        let mut command = Command::new("git");
        command
            .args(arguments)
            .current_dir(&self.directory)
            // The settings of whoever runs this are not those of the sandbox.
            .env("GIT_CONFIG_GLOBAL", "/dev/null")
            .env("GIT_CONFIG_SYSTEM", "/dev/null")
            .env("GIT_AUTHOR_NAME", "NICO sandbox")
            .env("GIT_AUTHOR_EMAIL", "sandbox@localhost")
            .env("GIT_COMMITTER_NAME", "NICO sandbox")
            .env("GIT_COMMITTER_EMAIL", "sandbox@localhost");
        command::output(&mut command, &[])
    }
}
