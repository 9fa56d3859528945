//! Finds `nixos-anywhere`, or gets it through Nix.

use std::path::{Path, PathBuf};

use nico_git::Memory;
use nico_process::{Command, Redactor};

use super::Payload;
use crate::nix::{Nix, NixError};

pub(super) const INHERITED_KEY: &str = "/proc/self/fd/9";

impl Nix {
    /// Returns the path of `nixos-anywhere`. If it is not installed, Nix gets its package first.
    ///
    /// # Errors
    /// [`NixError::InstallerUnavailable`].
    pub(crate) async fn installer(&self) -> Result<PathBuf, NixError> {
        if let Some(installed) = nico_process::find(&self.settings.installer) {
            return Ok(installed);
        }
        let package = self
            .installer_package
            .get_or_try_init(|| self.fetch_installer());
        Ok(package.await?.join("bin/nixos-anywhere"))
    }

    /// Returns the store path of the package, which a link in the work directory keeps from being collected.
    async fn fetch_installer(&self) -> Result<PathBuf, NixError> {
        let package = &self.settings.installer_package;
        tracing::info!(package, "getting nixos-anywhere through Nix");
        let root = self.settings.work.join("nixos-anywhere");
        let mut command = self.nix(&["build", "--out-link"]);
        command.arg(&root).args(["--", package]);
        let unavailable = |source| NixError::InstallerUnavailable {
            package: package.clone(),
            source,
        };
        let (timeout, redactor) = (self.settings.build_timeout, Redactor::default());
        nico_process::run(command, timeout, &redactor)
            .await
            .map_err(unavailable)?;
        let built = tokio::fs::read_link(&root)
            .await
            .map_err(|source| NixError::Storage {
                path: root.display().to_string(),
                source,
            })?;
        // Once an installation has started, a binary that cannot run would look like a disk that may be erased.
        let mut trial = self.nix(&["shell"]);
        trial
            .arg(&built)
            .arg("--command")
            .arg(built.join("bin/nixos-anywhere"))
            .arg("--help");
        nico_process::run(trial, timeout, &redactor)
            .await
            .map_err(unavailable)?;
        Ok(built)
    }

    /// Returns a command that runs `nixos-anywhere`, which requires its store paths to exist in the
    /// file system. If the operator's store has another root directory, `nix shell` mounts the store
    /// at `/nix/store` for this command.
    ///
    /// The command finds `key` at [`INHERITED_KEY`]. The user namespace of that mount could not open a file of the operator's process.
    pub(super) async fn installer_command(
        &self,
        payload: &Payload<'_>,
        home: &Path,
        key: Option<&Memory>,
    ) -> Result<Command, NixError> {
        let installer = self.installer().await?;
        let system = payload.is_built.then(|| Path::new(payload.system.as_str()));
        let package = self.installer_package.get().map(PathBuf::as_path);
        let start = |program: &Path| {
            let Some(key) = key else {
                return nico_process::command(program, home);
            };
            let mut shell = nico_process::command("/bin/sh", home);
            shell
                .args(["-c", r#"exec "$@" 9<"$0""#, &key.path()])
                .arg(program);
            shell
        };
        let Some(hidden) = system.into_iter().chain(package).find(|it| !it.exists()) else {
            return Ok(start(&installer));
        };
        let mut command = start(Path::new("nix"));
        command.args(["--extra-experimental-features", "nix-command", "shell"]);
        command.arg(hidden).arg("--command").arg(installer);
        Ok(command)
    }
}
