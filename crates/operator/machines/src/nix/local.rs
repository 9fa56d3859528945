//! Runs Nix on the operator's machine: sets up its commands and builds derivations.

use std::ffi::OsString;
use std::ops::ControlFlow;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::{Duration, Instant};

use nico_api::names::StorePath;
use nico_evaluation::{Environment, Evaluator, Limits, Writing};
use nico_process::{ProgramError, Redactor};
use tokio::process::Command;
use tokio::sync::{OnceCell, Semaphore, watch};

use super::build_log::BuildLog;
use super::error::NixError;
use super::kubernetes;
use super::packs::Packs;
use super::store::{GarbageCollection, Store};
use crate::metrics::configurations::{BuildType, ConfigurationMetrics};

/// Publishes the progress message of a long-running step.
pub(crate) type ProgressSender = watch::Sender<Option<StepProgress>>;

/// The progress of a long step.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct StepProgress {
    /// The text for the status.
    pub text: String,
    /// The finished share, if it is known.
    pub percent: Option<i64>,
}

/// Settings for running Nix.
#[derive(Clone, Debug)]
pub(crate) struct Settings {
    /// Home directory of the Nix commands, which contains their caches.
    pub home: PathBuf,
    /// The operator's work directory, which contains cached evaluations and garbage collector roots.
    pub work: PathBuf,
    /// Maximum number of concurrent evaluations.
    pub evaluations: usize,
    /// Maximum number of concurrent builds. Each uses the number of cores set in `nix.conf`.
    pub builds: usize,
    /// Maximum number of concurrent closure copies.
    pub copies: usize,
    /// Maximum number of concurrent full installations.
    pub installations: usize,
    /// Which unused store paths the operator deletes: its own, all or none.
    pub garbage_collection: GarbageCollection,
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
    /// The flake output that provides `nixos-anywhere` if that binary is missing.
    pub installer_package: String,
    /// Timeout for a full installation.
    pub install_timeout: Duration,
    /// Whether hosts download store paths from their own substituters when possible.
    pub substitute_on_destination: bool,
}

/// Runs Nix commands with concurrency limits. Cheap to clone; all clones share the limits.
#[derive(Clone)]
pub(crate) struct Nix {
    pub(super) settings: Arc<Settings>,
    pub(super) metrics: ConfigurationMetrics,
    pub(super) copies: Arc<Semaphore>,
    pub(super) installations: Arc<Semaphore>,
    pub(super) evaluator: Arc<Evaluator>,
    pub(super) store: Arc<Store>,
    pub(super) packs: Arc<Packs>,
    /// The store path of the package with `nixos-anywhere`, once Nix has got it.
    pub(super) installer_package: Arc<OnceCell<PathBuf>>,
    builds: Arc<Semaphore>,
}

impl Nix {
    /// Creates a runner with the given settings.
    pub(crate) fn new(settings: Settings, metrics: ConfigurationMetrics) -> Self {
        let permits = |number: usize| Arc::new(Semaphore::new(number.max(1)));
        let store = Arc::new(Store::new(&settings, metrics.clone()));
        let evaluator = Evaluator::new(nico_evaluation::Settings {
            cores: settings.evaluations,
            limits: Some(Limits {
                memory: settings.evaluate_memory,
                timeout: settings.evaluate_timeout,
            }),
            cache: Some(settings.work.join("evaluations")),
            environment: Arc::clone(&store) as _,
        });
        Self {
            copies: permits(settings.copies),
            installations: permits(settings.installations),
            evaluator: Arc::new(evaluator),
            store,
            installer_package: Arc::default(),
            packs: Arc::default(),
            builds: permits(settings.builds),
            settings: Arc::new(settings),
            metrics,
        }
    }

    /// Builds a derivation and protects the result from the garbage collector for as long as
    /// the link `root` exists. Also returns the end of the log, if anything was built.
    ///
    /// Uses `nix-store --realise`, because the `nix build` syntax for building a derivation by its
    /// path differs between Nix releases.
    ///
    /// # Errors
    /// [`NixError::Build`].
    pub(crate) async fn build(
        &self,
        derivation: &StorePath,
        root: &Path,
        redactor: &Redactor,
        progress_sender: &ProgressSender,
    ) -> Result<(StorePath, Option<String>), NixError> {
        let _permit = acquire(&self.builds).await;
        let started = Instant::now();
        let _writing = Writing::begin(&*self.store, vec![derivation.to_string()]);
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
            self.evaluator.forget(derivation.as_str());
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
        let built = store_path("build", built.to_string_lossy().as_bytes())?;
        self.store.built(&built);
        Ok((built, log.tail()))
    }

    /// Builds a disko script like [`build`](Self::build).
    ///
    /// # Errors
    /// [`NixError::DiskLayout`].
    pub(crate) async fn build_disk_layout(
        &self,
        derivation: &StorePath,
        root: &Path,
        redactor: &Redactor,
        progress_sender: &ProgressSender,
    ) -> Result<StorePath, NixError> {
        let built = self.build(derivation, root, redactor, progress_sender);
        let built = built.await.map(|(script, _)| script);
        built.map_err(|error| NixError::DiskLayout(Box::new(error)))
    }

    /// Returns the path that a derivation will produce, without building it.
    ///
    /// # Errors
    /// [`NixError::Build`] if the derivation cannot be read.
    pub(crate) async fn output_of(
        &self,
        derivation: &StorePath,
        redactor: &Redactor,
    ) -> Result<StorePath, NixError> {
        let mut command = self.command("nix-store");
        command.args(["--query", "--binding", "out", derivation.as_str()]);
        let stdout = nico_process::run(command, self.settings.evaluate_timeout, redactor).await;
        let derivation = derivation.to_string();
        store_path(
            "query",
            &stdout.map_err(|source| NixError::Build { derivation, source })?,
        )
    }

    /// Returns the Kubernetes version in a system's closure. Returns `None` if the system has no
    /// Kubernetes, or is not in the local store because it was built on its host.
    pub(crate) async fn kubernetes_version(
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
        self.store.command(name)
    }
}

/// Passes on the variables that configure Nix (store, daemon, substituters) and the CA bundle for
/// the `git` that Nix runs. The user's `nix.conf` applies too, with a lower precedence than the one
/// in the command's home directory.
pub(super) fn pass_environment(command: &mut Command) {
    let variable = |name| std::env::var_os(name).filter(|it| !it.is_empty());
    let directories = configuration_directories(variable, std::env::home_dir());
    command.env("XDG_CONFIG_DIRS", directories);
    for (name, value) in std::env::vars_os() {
        if name.to_string_lossy().starts_with("NIX_") || name == "GIT_SSL_CAINFO" {
            command.env(name, value);
        }
    }
}

/// Returns the directories in which the user's own Nix looks for `nix/nix.conf`.
fn configuration_directories(
    variable: impl Fn(&'static str) -> Option<OsString>,
    home: Option<PathBuf>,
) -> OsString {
    let own = variable("XDG_CONFIG_HOME").or_else(|| Some(home?.join(".config").into()));
    let shared = variable("XDG_CONFIG_DIRS").unwrap_or_else(|| "/etc/xdg".into());
    Vec::from_iter(own.into_iter().chain([shared])).join(":".as_ref())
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
    fn the_users_configuration_is_searched_where_nix_searches_it() {
        let home = || Some(PathBuf::from("/home/a"));
        let unset = |_| None;
        assert_eq!(
            configuration_directories(unset, home()),
            "/home/a/.config:/etc/xdg"
        );
        assert_eq!(configuration_directories(unset, None), "/etc/xdg");
        let set = |name: &str| Some(format!("/{name}").into());
        assert_eq!(
            configuration_directories(set, home()),
            "/XDG_CONFIG_HOME:/XDG_CONFIG_DIRS"
        );
    }

    #[test]
    fn only_a_store_path_is_accepted_as_output() {
        assert!(store_path("eval", b"").is_err());
        assert!(store_path("eval", b"/etc/passwd").is_err());
        let path = b"/nix/store/6la6ykn8z7mkn8sd123pkfp93mvka13h-system.drv\n";
        assert!(store_path("eval", path).is_ok());
    }
}
