//! Errors of Nix, by cause.

use nico_api::reason::ConfigurationReason;
use nico_process::ProgramError;
use nico_runtime::category::{Categorized, Category};

use super::build_log::own_error;
use super::inputs::{advice, is_access_denied};
use super::setup;
use super::store::FullDisk;
use super::version::version_hint;

/// An error from a Nix operation.
#[derive(Debug, thiserror::Error)]
pub(crate) enum NixError {
    /// The flake output failed to evaluate.
    #[error(
        "cannot evaluate the flake output {output}{}{}: {source}",
        version_hint(source.tail()),
        advice(source.tail())
    )]
    Evaluate {
        /// The output.
        output: String,
        /// The underlying error.
        source: ProgramError,
    },
    /// The evaluation exceeded its memory limit.
    #[error(
        "evaluating the flake output {output} exceeded the memory limit of {} (NIO_EVAL_MEMORY \
         of the operator); reduce the flake's memory usage or raise the limit: {source}",
        memory(*limit)
    )]
    EvaluationMemory {
        /// The output.
        output: String,
        /// The memory limit, in bytes.
        limit: u64,
        /// The underlying error.
        source: ProgramError,
    },
    /// The evaluation was killed by a signal, typically by the kernel's OOM killer.
    #[error(
        "the evaluation of the flake output {output} was killed, probably because the operator \
         ran out of memory; give the operator more memory than the limit of {} for each \
         evaluation (NIO_EVAL_MEMORY), or lower that limit: {source}",
        memory(*limit)
    )]
    EvaluationKilled {
        /// The output.
        output: String,
        /// The memory limit, in bytes.
        limit: u64,
        /// The underlying error.
        source: ProgramError,
    },
    /// The system has no disko configuration.
    #[error(
        "cannot install the flake output {output}: it has no disk layout \
         (config.system.build.diskoScript); import disko's module and set disko.devices. No disk \
         was touched"
    )]
    NoDiskLayout {
        /// The output.
        output: String,
    },
    /// The disko script could not be evaluated or built.
    #[error("cannot prepare the disk layout, so no disk was touched: {0}")]
    DiskLayout(Box<NixError>),
    /// A step on the operator's machine ran out of disk space.
    #[error("{full}\n{cause}")]
    OperatorDiskFull {
        /// The file system, with advice.
        full: FullDisk,
        /// The message of the step that failed.
        cause: String,
    },
    /// The build failed on the host.
    #[error("cannot build {derivation} on {host} (exit code {status}):\n{tail}")]
    RemoteBuild {
        /// The derivation.
        derivation: String,
        /// The host.
        host: String,
        /// The exit code.
        status: u32,
        /// The last lines of the error output.
        tail: String,
    },
    /// The build command could not be run on the host.
    #[error("cannot build on {host}: {source}")]
    Session {
        /// The host.
        host: String,
        /// The underlying error.
        source: nico_ssh::RunError,
    },
    /// The local build failed.
    #[error("cannot build {derivation}{}: {source}", setup::advice(source.tail()))]
    Build {
        /// The derivation.
        derivation: String,
        /// The underlying error.
        source: ProgramError,
    },
    /// The closure could not be copied.
    #[error("cannot copy {path} to {host}{}: {source}", login_shell_hint(source.tail()))]
    Copy {
        /// The store path.
        path: String,
        /// The host.
        host: String,
        /// The underlying error.
        source: ProgramError,
    },
    /// Nix printed unexpected output.
    #[error("nix {task} printed {stdout:?}, which is not {expected}")]
    UnexpectedOutput {
        /// The Nix operation.
        task: &'static str,
        /// The output, truncated.
        stdout: String,
        /// A description of the expected output.
        expected: &'static str,
    },
    /// A write to the operator's disk failed.
    #[error("cannot write {path}: {source}")]
    Storage {
        /// The file or directory.
        path: String,
        /// The I/O error.
        source: std::io::Error,
    },
    /// The full installation failed.
    #[error("the full installation of {host} failed: {source}")]
    Install {
        /// The host.
        host: String,
        /// The underlying error.
        source: ProgramError,
    },
    /// `nixos-anywhere` is not installed, and its package cannot be downloaded, built or run.
    #[error(
        "spec.fullInstall needs nixos-anywhere, and Nix cannot provide {package}; add nixos-anywhere to the \
         operator's PATH, or set NIO_INSTALLER_PACKAGE: {source}"
    )]
    InstallerUnavailable {
        /// The flake output.
        package: String,
        /// The underlying error.
        source: ProgramError,
    },
    /// A binary that a full installation needs is missing.
    #[error("spec.fullInstall needs {binary}; add it to the operator's PATH")]
    InstallerMissing {
        /// The name of the binary.
        binary: String,
    },
    /// The repository's credentials could not be passed to Nix for private inputs.
    #[error("cannot give nix access to the inputs of the flake: {0}")]
    InputAccess(nico_git::GitError),
    /// The SSH agent for the machine's private key could not be started.
    #[error(transparent)]
    Agent(nico_ssh::AgentError),
    /// The SSH bridge for a password login or a jump host could not be opened.
    #[error(transparent)]
    Bridge(nico_ssh::BridgeError),
}

impl NixError {
    fn process_error(&self) -> Option<&ProgramError> {
        match self {
            Self::Evaluate { source, .. }
            | Self::EvaluationMemory { source, .. }
            | Self::EvaluationKilled { source, .. }
            | Self::Build { source, .. }
            | Self::Copy { source, .. }
            | Self::Install { source, .. } => Some(source),
            Self::DiskLayout(error) => error.process_error(),
            Self::UnexpectedOutput { .. }
            | Self::NoDiskLayout { .. }
            | Self::OperatorDiskFull { .. }
            | Self::RemoteBuild { .. }
            | Self::Session { .. }
            | Self::Storage { .. }
            | Self::InstallerMissing { .. }
            | Self::InstallerUnavailable { .. }
            | Self::InputAccess(_)
            | Self::Agent(_)
            | Self::Bridge(_) => None,
        }
    }

    /// Returns the output of a failed build, and Nix's own error in it.
    pub(crate) fn build_log(&self) -> Option<(&str, String)> {
        match self {
            Self::RemoteBuild { tail, .. }
            | Self::Build {
                source: ProgramError::Failed { tail, .. },
                ..
            } => Some((tail, own_error(tail))),
            // A build that was killed ends with the builder's words, not with those of Nix.
            Self::Build { source, .. } => Some((source.tail(), String::new())),
            Self::OperatorDiskFull { cause, .. } => Some((cause, String::new())),
            Self::DiskLayout(error) => error.build_log(),
            _ => None,
        }
    }

    /// Returns whether a build failed because the operator has no builder for its platform.
    pub(crate) fn needs_other_platform(&self) -> bool {
        match self {
            Self::Build { source, .. } => setup::needs_other_platform(source.tail()),
            Self::DiskLayout(error) => error.needs_other_platform(),
            _ => false,
        }
    }

    /// Returns whether the failed step ran only on the operator's machine.
    pub(crate) fn is_local(&self) -> bool {
        matches!(
            self,
            Self::Evaluate { .. } | Self::Build { .. } | Self::DiskLayout(_) | Self::Storage { .. }
        )
    }

    /// Returns the condition reason for this error.
    pub(crate) fn reason(&self) -> ConfigurationReason {
        if let Some(ProgramError::TimedOut { .. }) = self.process_error() {
            return ConfigurationReason::TimedOut;
        }
        match self {
            Self::Evaluate { .. }
            | Self::EvaluationMemory { .. }
            | Self::EvaluationKilled { .. }
            | Self::InputAccess(_) => ConfigurationReason::EvaluationFailed,
            Self::Build { .. } | Self::RemoteBuild { .. } | Self::Session { .. } => {
                ConfigurationReason::BuildFailed
            }
            Self::Copy { .. } | Self::Agent(_) | Self::Bridge(_) => ConfigurationReason::CopyFailed,
            Self::DiskLayout(error) if error.category() != Category::InvalidInput => error.reason(),
            Self::DiskLayout(_) | Self::NoDiskLayout { .. } => {
                ConfigurationReason::DiskLayoutInvalid
            }
            Self::OperatorDiskFull { .. } => ConfigurationReason::OperatorDiskFull,
            Self::Install { .. } => ConfigurationReason::InstallFailed,
            Self::InstallerMissing { .. } | Self::InstallerUnavailable { .. } => {
                ConfigurationReason::InstallerMissing
            }
            Self::UnexpectedOutput { .. } | Self::Storage { .. } => {
                ConfigurationReason::InternalError
            }
        }
    }
}

impl Categorized for NixError {
    /// A failed evaluation or build is invalid input that the user must fix, unless the environment
    /// caused it (network, disk, memory, or garbage collection of the store between steps).
    fn category(&self) -> Category {
        match self {
            Self::Evaluate { source, .. } | Self::Build { source, .. } => match source {
                killed if killed.was_killed() => Category::Transient,
                // Keep retrying: access to a private flake input can be granted without any change
                // to the object or the repository.
                ProgramError::Failed { tail, .. } if is_access_denied(tail) => Category::Waiting,
                ProgramError::Failed { tail, .. } if !is_outage(tail) => Category::InvalidInput,
                _ => Category::Transient,
            },
            Self::RemoteBuild { tail, .. } if is_outage(tail) => Category::Transient,
            // Never repeat an installation automatically: the disk may already be erased.
            Self::Install { .. }
            | Self::RemoteBuild { .. }
            | Self::EvaluationMemory { .. }
            | Self::NoDiskLayout { .. } => Category::InvalidInput,
            Self::DiskLayout(error) => error.category(),
            Self::InputAccess(error) => error.category(),
            Self::Agent(error) => error.category(),
            Self::Bridge(error) => error.category(),
            Self::InstallerMissing { .. }
            | Self::InstallerUnavailable { .. }
            | Self::OperatorDiskFull { .. } => Category::Waiting,
            Self::UnexpectedOutput { .. } => Category::Bug,
            Self::EvaluationKilled { .. }
            | Self::Session { .. }
            | Self::Copy { .. }
            | Self::Storage { .. } => Category::Transient,
        }
    }
}

/// Returns a hint if the host's login shell printed text where Nix expected the response of
/// `nix-store --serve`. Nix reports this as "protocol mismatch", followed by the start of that text
/// (see `LegacySSHStore::openConnection` in Nix).
fn login_shell_hint(tail: &str) -> &'static str {
    match tail.contains("protocol mismatch") {
        true => {
            " (because the host's login shell prints extra output; make its startup files print \
             only to a terminal (`[ -t 1 ] && echo …`))"
        }
        false => "",
    }
}

/// Formats a byte count in the largest binary unit that divides it evenly.
fn memory(bytes: u64) -> String {
    const UNITS: [(&str, u32); 3] = [("GiB", 30), ("MiB", 20), ("KiB", 10)];
    let whole = UNITS
        .iter()
        .find(|(_, bits)| bytes >= 1 << bits && bytes.is_multiple_of(1 << bits));
    whole.map_or_else(
        || format!("{bytes} bytes"),
        |(unit, bits)| format!("{} {unit}", bytes >> bits),
    )
}

/// Returns whether Nix failed because of its environment rather than an error in the flake.
fn is_outage(tail: &str) -> bool {
    const OUTAGES: &[&str] = &[
        "unable to download",
        "could not resolve host",
        "couldn't resolve host",
        "failed to connect to",
        "returned error: 5",
        "connection refused",
        "connection timed out",
        "timeout was reached",
        "connection reset",
        "network is unreachable",
        "no route to host",
        "no space left on device",
        "cannot allocate memory",
        "out of memory",
        "too many open files",
        "database is locked",
        "database is busy",
        "database or disk is full",
        "sqlite",
        ".drv' is not valid",
        "is not a valid derivation",
        "cannot build missing derivation",
        "failed to obtain derivation of",
    ];
    let tail = tail.to_lowercase();
    OUTAGES.iter().any(|pattern| tail.contains(pattern))
}

#[cfg(test)]
mod tests;
