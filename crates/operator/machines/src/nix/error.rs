//! Errors of Nix, by cause.

use nico_api::reason::ConfigurationReason;
use nico_runtime::category::{Categorized, Category};

use super::inputs::{advice, is_refused};
use super::setup;
use super::version::complaint;
use crate::program::ProgramError;

/// A step of Nix that did not succeed.
#[derive(Debug, thiserror::Error)]
pub enum NixError {
    /// The flake output does not evaluate.
    #[error(
        "the flake output {output} does not evaluate{}{}: {source}",
        complaint(source.tail()),
        advice(source.tail())
    )]
    Evaluate {
        /// The output.
        output: String,
        /// How it failed.
        source: ProgramError,
    },
    /// The flake output needs more memory than an evaluation may have.
    #[error(
        "the flake output {output} needs more memory to evaluate than it may have, which is {} (NIO_EVAL_MEMORY of the operator); let the flake need less, or start the operator with more: {source}",
        memory(*ceiling)
    )]
    EvaluationMemory {
        /// The output.
        output: String,
        /// How much it may have, in bytes.
        ceiling: u64,
        /// How it failed.
        source: ProgramError,
    },
    /// The evaluation was killed from outside, as the kernel does when memory runs out.
    #[error(
        "the evaluation of the flake output {output} was killed, most likely because the memory of the operator ran out; give the operator more than the {} that each evaluation may have (NIO_EVAL_MEMORY), or lower that: {source}",
        memory(*ceiling)
    )]
    EvaluationKilled {
        /// The output.
        output: String,
        /// How much memory it may have, in bytes.
        ceiling: u64,
        /// How it ended.
        source: ProgramError,
    },
    /// The derivation does not build on the host.
    #[error("{derivation} does not build on {host} (status {status}):\n{tail}")]
    RemoteBuild {
        /// The derivation.
        derivation: String,
        /// The host.
        host: String,
        /// Exit status.
        status: u32,
        /// Its last words.
        tail: String,
    },
    /// The host could not be asked to build.
    #[error("cannot build on {host}: {source}")]
    Session {
        /// The host.
        host: String,
        /// How it failed.
        source: nico_ssh::RunError,
    },
    /// The derivation does not build.
    #[error("{derivation} does not build{}: {source}", setup::advice(source.tail()))]
    Build {
        /// The derivation.
        derivation: String,
        /// How it failed.
        source: ProgramError,
    },
    /// The closure could not be copied.
    #[error("cannot copy {path} to {host}{}: {source}", chatter(source.tail()))]
    Copy {
        /// The store path.
        path: String,
        /// The host.
        host: String,
        /// How it failed.
        source: ProgramError,
    },
    /// Nix answered something that is not what it should be.
    #[error("nix {task} answered {answer:?}, which is not {expected}")]
    UnexpectedAnswer {
        /// What it was asked to do.
        task: &'static str,
        /// What it answered, shortened.
        answer: String,
        /// What was expected.
        expected: &'static str,
    },
    /// The operator's own files.
    #[error("cannot write {path}: {source}")]
    Storage {
        /// The file or directory.
        path: String,
        /// What the operating system said.
        source: std::io::Error,
    },
    /// The machine could not be installed from scratch.
    #[error("the installation of {host} from scratch failed: {source}")]
    Install {
        /// The host.
        host: String,
        /// How it failed.
        source: ProgramError,
    },
    /// There is no program that installs from scratch.
    #[error(
        "{program} is not in the PATH of the operator, and spec.fullInstall needs it; run an image that has it, or install it beside the operator (`nix profile install nixpkgs#nixos-anywhere`), or install NixOS by hand and set spec.fullInstall to false"
    )]
    InstallerMissing {
        /// The program.
        program: String,
    },
    /// The credentials of the repository could not be handed over for private inputs.
    #[error("cannot give nix access to the inputs of the flake: {0}")]
    InputAccess(nico_git::GitError),
    /// No agent for the private key of the machine.
    #[error(transparent)]
    Agent(nico_ssh::AgentError),
    /// No way to a machine with a password only.
    #[error(transparent)]
    Bridge(nico_ssh::BridgeError),
}

impl NixError {
    fn program(&self) -> Option<&ProgramError> {
        match self {
            Self::Evaluate { source, .. }
            | Self::EvaluationMemory { source, .. }
            | Self::EvaluationKilled { source, .. }
            | Self::Build { source, .. }
            | Self::Copy { source, .. }
            | Self::Install { source, .. } => Some(source),
            Self::UnexpectedAnswer { .. }
            | Self::RemoteBuild { .. }
            | Self::Session { .. }
            | Self::Storage { .. }
            | Self::InstallerMissing { .. }
            | Self::InputAccess(_)
            | Self::Agent(_)
            | Self::Bridge(_) => None,
        }
    }

    /// Whether a build failed because the operator has no builder for the platform of the system.
    pub fn needs_other_platform(&self) -> bool {
        matches!(self, Self::Build { source, .. } if setup::needs_other_platform(source.tail()))
    }

    /// The reason that a condition gives.
    pub fn reason(&self) -> ConfigurationReason {
        if let Some(ProgramError::TimedOut { .. }) = self.program() {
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
            Self::Install { .. } => ConfigurationReason::InstallFailed,
            Self::InstallerMissing { .. } => ConfigurationReason::InstallerMissing,
            Self::UnexpectedAnswer { .. } | Self::Storage { .. } => {
                ConfigurationReason::InternalError
            }
        }
    }
}

impl Categorized for NixError {
    /// An evaluation or a build that fails by itself is the user's to correct; one that could
    /// not be tried (network, disk, memory, a store that was cleaned in between) is not.
    fn category(&self) -> Category {
        match self {
            Self::Evaluate { source, .. } | Self::Build { source, .. } => match source {
                killed if killed.was_killed() => Category::Transient,
                // Access is given elsewhere, without any change of the object or the repository.
                ProgramError::Failed { tail, .. } if is_refused(tail) => Category::Waiting,
                ProgramError::Failed { tail, .. } if !is_outage(tail) => Category::InvalidInput,
                _ => Category::Transient,
            },
            Self::RemoteBuild { tail, .. } if is_outage(tail) => Category::Transient,
            // A disk that may be wiped already is not wiped again by itself.
            Self::Install { .. } | Self::RemoteBuild { .. } | Self::EvaluationMemory { .. } => {
                Category::InvalidInput
            }
            Self::InputAccess(error) => error.category(),
            Self::Agent(error) => error.category(),
            Self::Bridge(error) => error.category(),
            Self::InstallerMissing { .. } => Category::Waiting,
            Self::UnexpectedAnswer { .. } => Category::Bug,
            Self::EvaluationKilled { .. }
            | Self::Session { .. }
            | Self::Copy { .. }
            | Self::Storage { .. } => Category::Transient,
        }
    }
}

/// What to do about a login shell that writes where `nix-store --serve` is expected to answer, which ends in
/// "protocol mismatch" and the beginning of what was written (`LegacySSHStore::openConnection`).
fn chatter(tail: &str) -> &'static str {
    match tail.contains("protocol mismatch") {
        true => {
            ", because the login shell there writes something of its own first; let its start-up files write only to \
             a terminal (`[ -t 1 ] && echo …`)"
        }
        false => "",
    }
}

/// Bytes as people write them.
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

/// Whether Nix failed because of something around it rather than what it was given.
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
        "sqlite",
        ".drv' is not valid",
        "is not a valid derivation",
        "cannot build missing derivation",
        "failed to obtain derivation of",
    ];
    let tail = tail.to_lowercase();
    OUTAGES.iter().any(|words| tail.contains(words))
}

#[cfg(test)]
mod tests {
    use std::os::unix::process::ExitStatusExt;
    use std::process::ExitStatus;

    use super::*;

    fn evaluation(tail: &str) -> NixError {
        NixError::Evaluate {
            output: "web".to_owned(),
            source: ProgramError::Failed {
                program: "nix".to_owned(),
                status: ExitStatus::from_raw(256),
                tail: tail.to_owned(),
            },
        }
    }

    #[test]
    fn mistakes_in_the_flake_are_the_users_and_outages_are_not() {
        let cases = [
            ("error: undefined variable 'pkgs'", Category::InvalidInput),
            (
                "error: flake 'path:/x' does not provide attribute 'y'",
                Category::InvalidInput,
            ),
            (
                "error: unable to download 'https://github.com/a': Couldn't resolve host name",
                Category::Transient,
            ),
            // An input that Git fetches, as Nix 2.8, 2.26 and 2.34 pass on what Git says.
            (
                "fatal: unable to access 'https://git.example/r/': Failed to connect to git.example port 443 after 0 ms: Couldn't connect to server\nerror: program 'git' failed with exit code 128",
                Category::Transient,
            ),
            (
                "fatal: unable to access 'https://git.example/r/': Failed to connect to git.example port 443 after 0 ms: Could not connect to server\nerror: resolving Git reference 'master': revspec 'master' not found",
                Category::Transient,
            ),
            (
                "fatal: unable to access 'https://git.example/r/': Failed to connect to git.example:443 after 0 ms: Could not connect to server\nerror: Failed to fetch git repository 'https://git.example/r'",
                Category::Transient,
            ),
            (
                "fatal: unable to access 'https://git.example/r/': The requested URL returned error: 502",
                Category::Transient,
            ),
            (
                "fatal: unable to access 'https://git.example/r/': The requested URL returned error: 403",
                Category::Waiting,
            ),
            (
                "error: writing to file: No space left on device",
                Category::Transient,
            ),
            (
                "error: unable to download 'https://github.com/a': Could not resolve hostname (6) Could not resolve host: github.com",
                Category::Transient,
            ),
            (
                "error: path '/nix/store/abc-system.drv' is not valid",
                Category::Transient,
            ),
            // A derivation that was collected as garbage, as Nix 2.8 and 2.26 say it, and 2.34.
            (
                "don't know how to build these paths:\n  /nix/store/abc-system.drv\nerror: cannot build missing derivation '/nix/store/abc-system.drv'",
                Category::Transient,
            ),
            (
                "don't know how to build these paths:\n  /nix/store/abc-system.drv\nerror: failed to obtain derivation of '/nix/store/abc-system.drv'",
                Category::Transient,
            ),
            // A build that fails by itself, as Nix 2.8 and 2.26 say it, and 2.34.
            (
                "error: builder for '/nix/store/abc-system.drv' failed with exit code 3",
                Category::InvalidInput,
            ),
            (
                "error: Cannot build '/nix/store/abc-system.drv'.\n       Reason: builder failed with exit code 3.\n       Output paths:\n         /nix/store/def-system",
                Category::InvalidInput,
            ),
        ];
        for (tail, expected) in cases {
            assert_eq!(evaluation(tail).category(), expected, "{tail}");
        }
    }

    #[test]
    fn the_complaint_of_nixpkgs_about_the_version_comes_with_advice() {
        let said = evaluation("You are evaluating with Nix 2.8.0, please upgrade:").to_string();
        assert!(said.contains("put a newer nix into the PATH"), "{said}");
        assert!(said.contains("please upgrade"), "{said}");
        let said = evaluation("error: undefined variable 'pkgs'").to_string();
        assert!(
            said.starts_with("the flake output web does not evaluate: nix ended"),
            "{said}"
        );
    }

    #[test]
    fn a_login_shell_that_writes_is_named_when_a_copy_fails() {
        let failed = |tail: &str| NixError::Copy {
            path: "/nix/store/a".to_owned(),
            host: "web".to_owned(),
            source: ProgramError::Failed {
                program: "nix".to_owned(),
                status: ExitStatus::from_raw(256),
                tail: tail.to_owned(),
            },
        };
        let said = failed("error: protocol mismatch from 'nio-target', got 'Welcome'").to_string();
        assert!(
            said.contains("because the login shell there writes"),
            "{said}"
        );
        let said = failed("error: no route to host").to_string();
        assert!(
            said.starts_with("cannot copy /nix/store/a to web: nix"),
            "{said}"
        );
    }

    #[test]
    fn memory_is_written_in_the_largest_unit_that_is_whole() {
        for (bytes, expected) in [
            (4 << 30, "4 GiB"),
            (1536 << 20, "1536 MiB"),
            (1000, "1000 bytes"),
        ] {
            assert_eq!(memory(bytes), expected);
        }
    }

    #[test]
    fn a_deadline_is_not_the_users_mistake() {
        let error = NixError::Build {
            derivation: "x.drv".to_owned(),
            source: ProgramError::TimedOut {
                program: "nix-store".to_owned(),
                after: std::time::Duration::from_secs(1),
                tail: String::new(),
            },
        };
        assert_eq!(error.category(), Category::Transient);
        assert_eq!(error.reason(), ConfigurationReason::TimedOut);
    }
}
