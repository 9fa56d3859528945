//! Exports commits and adds files to them exactly as the controller does, for commands that evaluate a flake
//! without applying it.

use std::fs;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use nico_api::NixosConfigurationSpec;
use nico_api::names::{CommitId, GitUrl};
use nico_git::Credentials;
use nico_runtime::causes::chain;
use prometheus_client::registry::Registry;
use tempfile::TempDir;

use super::files::File;
use super::workspace::{Workspace, Workspaces};
use super::{Settings, desired};
use crate::git::{Export, Mirrors, Submodules};
use crate::metrics::configurations::ConfigurationMetrics;
use crate::nix::{self, Provenance, Tree};

/// The reason why a commit cannot be exported or completed.
#[derive(Debug, thiserror::Error)]
#[error("{0}")]
pub struct CheckoutError(String);

fn failed(error: impl std::error::Error + 'static) -> CheckoutError {
    CheckoutError(chain(&error))
}

/// A temporary directory with Git mirrors and source trees. Removed on drop.
pub struct Checkouts {
    mirrors: Mirrors,
    workspaces: Workspaces,
    _directory: TempDir,
}

/// The files of a commit.
pub struct Checkout {
    /// The root directory, whose modification time is the commit time.
    pub path: PathBuf,
    /// The flake's `self.rev`.
    pub commit: CommitId,
    revisions: Option<u64>,
    _export: Option<Arc<Export>>,
}

/// A flake that includes the additional files. Removed on drop.
pub struct AssembledFlake {
    /// The flake reference.
    pub url: String,
    _workspace: Workspace,
}

impl Checkout {
    /// Treats a directory as a commit with `revisions` ancestors, itself included. The directory must be a private
    /// copy, because [`Checkouts::assemble`] resets the times of its files.
    pub fn of_copy(path: &Path, commit: CommitId, revisions: Option<u64>) -> Self {
        Self {
            path: path.to_owned(),
            commit,
            revisions,
            _export: None,
        }
    }
}

impl Checkouts {
    /// Creates the directory.
    ///
    /// # Errors
    /// If the directory for temporary files is not writable.
    pub fn new(allow_file_urls: bool) -> Result<Self, CheckoutError> {
        let unwritable =
            |error| CheckoutError(format!("cannot create a temporary directory: {error}"));
        let directory = TempDir::with_prefix("nico-").map_err(unwritable)?;
        // Nix refuses a path that leads through a symbolic link, as that of temporary files does on macOS.
        let base_path = fs::canonicalize(directory.path()).map_err(unwritable)?;
        let workspaces = Workspaces::open(base_path.join("trees")).map_err(unwritable)?;
        let settings = Settings {
            base_path,
            allow_file_urls,
            ..Settings::default()
        };
        let metrics = ConfigurationMetrics::register(&mut Registry::default());
        Ok(Self {
            mirrors: Mirrors::open(settings.git(), metrics).map_err(failed)?,
            workspaces,
            _directory: directory,
        })
    }

    /// Fetches and exports a commit, with its submodules and large files.
    ///
    /// # Errors
    /// If the repository cannot be read or lacks the commit.
    pub async fn export(
        &self,
        repository: &GitUrl,
        credentials: &Credentials,
        commit: &CommitId,
    ) -> Result<Checkout, CheckoutError> {
        self.export_with(repository, credentials, commit, None)
            .await
    }

    /// Like [`export`](Self::export), for this value of `spec.recurseSubmodules`.
    ///
    /// # Errors
    /// If the repository cannot be read or lacks the commit.
    pub async fn export_with(
        &self,
        repository: &GitUrl,
        credentials: &Credentials,
        commit: &CommitId,
        recurse_submodules: Option<bool>,
    ) -> Result<Checkout, CheckoutError> {
        let mirror = self.mirrors.get(repository, credentials).map_err(failed)?;
        let export = mirror
            .export(commit, Submodules::of(recurse_submodules))
            .await
            .map_err(failed)?;
        Ok(Checkout {
            path: export.path().to_owned(),
            commit: commit.clone(),
            revisions: export.revisions(),
            _export: Some(export),
        })
    }

    /// Adds `files`, each a path and its content, to the flake in the directory that `spec` names.
    ///
    /// # Errors
    /// If there is no flake, or a file cannot be added.
    pub async fn assemble(
        &self,
        checkout: &Checkout,
        spec: &NixosConfigurationSpec,
        files: &[(String, String)],
    ) -> Result<AssembledFlake, CheckoutError> {
        let directory = spec.configuration_subdir.as_deref().unwrap_or_default();
        let directory = desired::directory("spec.configurationSubdir", directory)
            .map_err(|blocker| CheckoutError(blocker.message))?;
        let flake = Path::new(&directory).join("flake.nix");
        if !checkout.path.join(&flake).exists() {
            return Err(CheckoutError(format!(
                "Git tracks no {}; add it, or correct spec.configurationSubdir",
                flake.display()
            )));
        }
        let files = files.iter().map(|(path, content)| File {
            path: path.clone(),
            content: content.clone().into_bytes(),
        });
        let workspace = (self.workspaces).create(&checkout.path, &directory, files.collect());
        let workspace = workspace.await.map_err(failed)?;
        let repository = spec.git_repo.as_deref().unwrap_or_default();
        let tree = Tree {
            root: &workspace.tree(),
            directory: &directory,
            entry: &workspace.path().join("entry"),
            provenance: &Provenance {
                digest: String::new(),
                commit: checkout.commit.clone(),
                revisions: checkout.revisions,
                repository: repository.parse::<GitUrl>().map_err(failed)?,
                credentials: Credentials::Anonymous,
            },
        };
        Ok(AssembledFlake {
            url: tree.flake_url().await.map_err(failed)?,
            _workspace: workspace,
        })
    }
}

/// Finds the Kubernetes version that the controller reports for a closure, which has one store path per line.
pub fn kubernetes_version(closure: &str) -> Option<String> {
    nix::version_in(closure)
}
