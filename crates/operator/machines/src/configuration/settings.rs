//! Settings of the NixosConfiguration controller.

use std::path::PathBuf;
use std::time::Duration;

use nico_runtime::backoff::Backoff;

use crate::{git, nix};

/// Settings of the NixosConfiguration controller.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Settings {
    /// Directory for Git mirrors, exports and the workspaces of attempts (`NIO_BASE_CONFIG_PATH`).
    /// Only the operator's user may access it.
    pub base_path: PathBuf,
    /// Interval between periodic reconciles, which is also the time for which a Git lookup is
    /// cached (`NIO_CONFIG_RECONCILE_INTERVAL`).
    pub reconcile_interval: Duration,
    /// Timeout for each build, copy, installation and activation (`NIO_NIXOS_APPLY_TIMEOUT`).
    pub apply_timeout: Duration,
    /// Backoff after failures.
    pub backoff: Backoff,
    /// Whether `file` URLs may be read (`NIO_ALLOW_FILE_URLS`).
    pub allow_file_urls: bool,
    /// Retention time of a Git mirror that no configuration uses (`NIO_KEEP_UNUSED_MIRRORS`).
    pub keep_unused_mirrors: Duration,
    /// Maximum number of concurrent evaluations.
    pub evaluations: usize,
    /// Memory limit of one evaluation, in bytes (`NIO_EVAL_MEMORY`).
    pub evaluation_memory: u64,
    /// The location of builds (`NIO_BUILD_ON`).
    pub build_on: BuildOn,
    /// Maximum number of concurrent builds.
    pub builds: usize,
    /// Maximum number of concurrent closure copies.
    pub copies: usize,
    /// Maximum number of concurrent full installations (`NIO_INSTALL_CONCURRENCY`).
    pub installations: usize,
    /// The paths that are deleted from the operator's Nix store (`NIO_COLLECT_GARBAGE`).
    pub garbage_collection: nix::GarbageCollection,
    /// The binary that performs full installations. A bare name is looked up in `PATH`.
    pub installer: PathBuf,
    /// The flake output that provides `nixos-anywhere` if that binary is missing (`NIO_INSTALLER_PACKAGE`).
    pub installer_package: String,
    /// Whether hosts download store paths from their own substituters when possible.
    pub substitute_on_destination: bool,
}

/// The location where systems are built.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum BuildOn {
    /// On the operator's machine, once for all hosts.
    #[default]
    Operator,
    /// On the host that will run the system.
    Target,
}

impl Default for Settings {
    fn default() -> Self {
        let cores = std::thread::available_parallelism().map_or(1, usize::from);
        Self {
            base_path: PathBuf::from("/var/lib/nico"),
            reconcile_interval: Duration::from_secs(120),
            apply_timeout: Duration::from_secs(3600),
            backoff: Backoff::RECONCILE,
            allow_file_urls: false,
            keep_unused_mirrors: Duration::from_secs(24 * 3600),
            evaluations: cores,
            evaluation_memory: 4 << 30,
            build_on: BuildOn::default(),
            builds: 2,
            copies: 8,
            installations: 4,
            garbage_collection: nix::GarbageCollection::default(),
            installer: PathBuf::from("nixos-anywhere"),
            installer_package: INSTALLER_PACKAGE.to_owned(),
            substitute_on_destination: true,
        }
    }
}

/// The `nixos-anywhere` that NICO's own Nix package includes. It is pinned, because it gets root access to hosts.
const INSTALLER_PACKAGE: &str =
    "github:NixOS/nixpkgs/a70507a5bf7d2cf17e49402ec3da4471a4d2867d#nixos-anywhere";

/// Upper limit for the evaluation timeout, regardless of the apply timeout.
const MAX_EVALUATION_TIMEOUT: Duration = Duration::from_secs(1200);

impl Settings {
    pub(super) fn git(&self) -> git::Settings {
        git::Settings {
            directory: self.base_path.join("git"),
            allow_file_urls: self.allow_file_urls,
            interval: self.reconcile_interval,
            backoff: self.backoff,
            lookup_timeout: Duration::from_secs(60).min(self.apply_timeout),
            fetch_timeout: Duration::from_secs(900).min(self.apply_timeout),
            keep_unused: self.keep_unused_mirrors,
        }
    }

    pub(super) fn nix(&self) -> nix::Settings {
        nix::Settings {
            home: self.home(),
            work: self.base_path.clone(),
            evaluations: self.evaluations,
            builds: self.builds,
            copies: self.copies,
            installations: self.installations,
            garbage_collection: self.garbage_collection,
            evaluate_memory: self.evaluation_memory,
            evaluate_timeout: MAX_EVALUATION_TIMEOUT.min(self.apply_timeout),
            build_timeout: self.apply_timeout,
            copy_timeout: self.apply_timeout,
            installer: self.installer.clone(),
            installer_package: self.installer_package.clone(),
            install_timeout: self.apply_timeout,
            substitute_on_destination: self.substitute_on_destination,
        }
    }

    /// Returns the home directory for `nix`, which contains its caches and an optional `nix.conf`.
    pub fn home(&self) -> PathBuf {
        self.base_path.join("home")
    }

    /// Returns the directory that contains the workspaces of attempts.
    pub(super) fn attempts(&self) -> PathBuf {
        self.base_path.join("attempts")
    }
}
