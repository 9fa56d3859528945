//! Runs Nix on the operator's machine: sets up its commands and builds derivations.

use std::ops::ControlFlow;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::{Duration, Instant};

use nico_api::names::StorePath;
use nico_process::{ProgramError, Redactor};
use tokio::process::Command;
use tokio::sync::{Semaphore, watch};

use super::build_log::BuildLog;
use super::error::NixError;
use super::evaluate::Evaluations;
use super::kubernetes;
use crate::metrics::configurations::{BuildType, ConfigurationMetrics};

/// Publishes the progress message of a long-running step.
pub type ProgressSender = watch::Sender<Option<String>>;

/// Settings for running Nix.
#[derive(Clone, Debug)]
pub struct Settings {
    /// Home directory of the Nix commands, which contains their caches.
    pub home: PathBuf,
    /// Maximum number of concurrent evaluations.
    pub evaluations: usize,
    /// Maximum number of concurrent builds. Each uses the number of cores set in `nix.conf`.
    pub builds: usize,
    /// Maximum number of concurrent closure copies.
    pub copies: usize,
    /// Memory limit of one evaluation, in bytes.
    pub evaluate_memory: u64,
    /// Timeout for an evaluation, excluding its time in the queue.
    pub evaluate_timeout: Duration,
    /// Timeout for a build.
    pub build_timeout: Duration,
    /// Timeout for a copy.
    pub copy_timeout: Duration,
    /// The binary that performs full installations. A bare name is looked up in `PATH`.
    pub installer: PathBuf,
    /// Timeout for a full installation.
    pub install_timeout: Duration,
    /// Whether hosts download store paths from their own substituters when possible.
    pub substitute_on_destination: bool,
}

/// Runs Nix commands with concurrency limits. Cheap to clone; all clones share the limits.
#[derive(Clone)]
pub struct Nix {
    pub(super) settings: Arc<Settings>,
    pub(super) metrics: ConfigurationMetrics,
    pub(super) copies: Arc<Semaphore>,
    pub(super) evaluations: Arc<Evaluations>,
    pub(super) evaluating: Arc<Semaphore>,
    builds: Arc<Semaphore>,
}

impl Nix {
    /// Creates a runner with the given settings.
    pub fn new(settings: Settings, metrics: ConfigurationMetrics) -> Self {
        let permits = |number: usize| Arc::new(Semaphore::new(number.max(1)));
        Self {
            copies: permits(settings.copies),
            evaluations: Arc::default(),
            evaluating: permits(settings.evaluations),
            builds: permits(settings.builds),
            settings: Arc::new(settings),
            metrics,
        }
    }

    /// Builds a derivation and protects the result from the garbage collector for as long as
    /// the link `root` exists.
    ///
    /// Uses `nix-store --realise`, because the `nix build` syntax for building a derivation by its
    /// path differs between Nix releases.
    ///
    /// # Errors
    /// [`NixError::Build`].
    pub async fn build(
        &self,
        derivation: &StorePath,
        root: &Path,
        redactor: &Redactor,
        progress_sender: &ProgressSender,
    ) -> Result<StorePath, NixError> {
        let _permit = acquire(&self.builds).await;
        let started = Instant::now();
        let mut command = self.command("nix-store");
        command
            .args(["--realise", derivation.as_str(), "--indirect", "--add-root"])
            .arg(root);
        let mut log = BuildLog::default();
        let on_output = |line: &str| {
            tracing::debug!(line, "nix-store output");
            if let Some(progress) = log.read(line) {
                progress_sender.send_replace(Some(progress));
            }
            ControlFlow::Continue(())
        };
        let result =
            nico_process::follow(command, self.settings.build_timeout, redactor, on_output).await;
        self.metrics
            .built(BuildType::Build, result.is_ok(), started.elapsed());
        result.map_err(|mut source| {
            if let ProgramError::Failed { tail, .. } = &mut source {
                *tail = log.error();
            }
            self.evaluations.forget(derivation);
            NixError::Build {
                derivation: derivation.to_string(),
                source,
            }
        })?;
        let built = tokio::fs::read_link(root)
            .await
            .map_err(|source| NixError::Storage {
                path: root.display().to_string(),
                source,
            })?;
        store_path("build", built.to_string_lossy().as_bytes())
    }

    /// Returns the Kubernetes version in a system's closure. Returns `None` if the system has no
    /// Kubernetes, or is not in the local store because it was built on its host.
    pub async fn kubernetes_version(
        &self,
        system: &StorePath,
        redactor: &Redactor,
    ) -> Option<String> {
        let mut command = self.command("nix-store");
        command.args(["--query", "--requisites", system.as_str()]);
        let stdout = nico_process::run(command, self.settings.evaluate_timeout, redactor).await;
        kubernetes::version_in(&String::from_utf8_lossy(&stdout.ok()?))
    }

    pub(super) fn nix(&self, arguments: &[&str]) -> Command {
        let mut command = self.command("nix");
        command
            .args(["--extra-experimental-features", "nix-command flakes"])
            .args(arguments);
        command
    }

    pub(super) fn command(&self, name: &str) -> Command {
        let mut command = nico_process::command(name, &self.settings.home);
        pass_environment(&mut command);
        command
    }
}

/// Passes on the variables that configure Nix (store, daemon, substituters) and the CA bundle for
/// the `git` that Nix runs.
pub(super) fn pass_environment(command: &mut Command) {
    for (name, value) in std::env::vars_os() {
        if name.to_string_lossy().starts_with("NIX_") || name == "GIT_SSL_CAINFO" {
            command.env(name, value);
        }
    }
}

/// Waits for a permit. The semaphores are never closed, so the result is always `Some`.
pub(super) async fn acquire(semaphore: &Semaphore) -> Option<tokio::sync::SemaphorePermit<'_>> {
    semaphore.acquire().await.ok()
}

pub(super) fn store_path(task: &'static str, stdout: &[u8]) -> Result<StorePath, NixError> {
    std::str::from_utf8(stdout)
        .ok()
        .and_then(|text| text.trim().parse().ok())
        .ok_or_else(|| unexpected(task, stdout, "a path in /nix/store"))
}

pub(super) fn unexpected(task: &'static str, stdout: &[u8], expected: &'static str) -> NixError {
    NixError::UnexpectedOutput {
        task,
        stdout: String::from_utf8_lossy(stdout).chars().take(200).collect(),
        expected,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_store_path_is_accepted_as_output() {
        assert!(store_path("eval", b"").is_err());
        assert!(store_path("eval", b"/etc/passwd").is_err());
        let path = b"/nix/store/6la6ykn8z7mkn8sd123pkfp93mvka13h-system.drv\n";
        assert!(store_path("eval", path).is_ok());
    }
}
