//! Errors of the steps of an attempt, with their reasons and categories.

use std::time::Duration;

use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;
use nico_api::labels::SKIP_BOOT_CHECK;
use nico_api::names::StorePath;
use nico_api::nixos_configuration::Step;
use nico_api::reason::ConfigurationReason;
use nico_runtime::category::{Categorized, Category};
use nico_runtime::causes::chain;
use nico_ssh::ConnectError;

use super::apply::logs::Log;
use super::delivery::DeliveryError;
use super::full_disk::Shortage;
use super::host_errors;
use super::install::{Refusal, recovery_hint};
use super::mentions::HOST_FILES;
use super::workspace::WorkspaceError;
use crate::departure::DepartureError;
use crate::git::MirrorError;
use crate::nix::NixError;
use crate::nix::host::{HostError, Record};

/// An error in a step of an attempt.
#[derive(Debug, thiserror::Error)]
pub(super) enum StepError {
    #[error(transparent)]
    Mirror(#[from] MirrorError),
    #[error(transparent)]
    Workspace(#[from] WorkspaceError),
    #[error(transparent)]
    Nix(#[from] NixError),
    #[error(
        "the new system could not boot on this host, so it was not activated. Fix the flake and \
         push. If the check is wrong, annotate Machine {machine} with {SKIP_BOOT_CHECK}=true, then \
         run `nico reconcile` for this object or its cluster.\n{problems}"
    )]
    Unbootable { machine: String, problems: String },
    #[error(
        "the machine is listed as a worker, but {unit} of its new system starts a control plane, which would \
         join etcd or create a second cluster. Make it a worker in the flake, for example with \
         `services.k3s.role = \"agent\"`, and push"
    )]
    WrongRole { unit: String },
    #[error(
        "{place} reads {file} beside the flake, but NICO keeps secrets out of the world-readable Nix store. \
         Write \"{HOST_FILES}/{file}\" there instead, and push{}",
        unsafe_setting.as_ref().map_or_default(|it| format!(". If the evaluation needs the content, set {it}"))
    )]
    NeedsSecret {
        place: String,
        file: String,
        /// The setting that puts the file into the Nix store, if there is one.
        unsafe_setting: Option<String>,
    },
    #[error(
        "this system cannot be built again, because an earlier version of NICO built it with secrets in the Nix \
         store; the next rollout of its cluster replaces it"
    )]
    Withheld,
    #[error(transparent)]
    NoSpace(#[from] Shortage),
    #[error(transparent)]
    Departure(#[from] DepartureError),
    #[error("cannot reach the machine: {0}")]
    Connect(#[from] ConnectError),
    #[error(transparent)]
    Host(#[from] HostError),
    #[error(transparent)]
    Refused(#[from] Refusal),
    #[error("cannot inspect the machine before the full installation: {0}")]
    Preflight(String),
    #[error("{cause}; {}", recovery_hint(.started_at))]
    NotInstalled {
        cause: Box<StepError>,
        started_at: Time,
    },
    #[error("a full installation started at {} and did not complete: {cause}", .started_at.0)]
    Unfinished {
        started_at: Time,
        cause: Box<StepError>,
    },
    #[error("the machine is reachable, but has not booted from the newly installed disk")]
    NoMarker,
    #[error(transparent)]
    Delivery(#[from] DeliveryError),
    #[error("the host does not run {system}: {state}")]
    NotRunning { system: StorePath, state: String },
    #[error("{}\nthe host rolled back to its previous system", .0.describe())]
    RolledBack(Box<Record>),
    #[error("{}", .0.describe_failure())]
    NotActivated(Box<Record>),
    #[error(
        "cannot activate {} with the action Test: {}\nset spec.activation.action to Switch or \
         Boot to apply it at the next reboot", .0.system, .0.describe()
    )]
    NeedsReboot(Box<Record>),
    #[error("the host is still unreachable {} s after its reboot", .0.as_secs())]
    RebootTimedOut(Duration),
    #[error(
        "the host was rebooted but still does not run {system} and its kernel; check the boot \
         loader, or set spec.activation.reboot to Never"
    )]
    RebootIneffective { system: StorePath },
    /// The attempt was canceled. This does not count as a failure.
    #[error("the attempt was interrupted: {0}")]
    Interrupted(&'static str),
    /// The status could not be written. This does not count as a failure of the step.
    #[error("cannot update the status: {0}")]
    Api(#[from] kube::Error),
}

impl StepError {
    /// Returns the build log or the journal lines in the error's message.
    pub(super) fn log(&self) -> Option<Log<'_>> {
        match self {
            Self::Nix(error) => error
                .build_log()
                .map(|(text, summary)| Log { text, summary }),
            Self::RolledBack(record) | Self::NotActivated(record) | Self::NeedsReboot(record) => {
                Log::of(record)
            }
            Self::NotInstalled { cause, .. } | Self::Unfinished { cause, .. } => cause.log(),
            _ => None,
        }
    }

    /// Returns the condition reason for this error in `step`.
    pub(super) fn reason(&self, step: Step) -> ConfigurationReason {
        match self {
            Self::Mirror(error) => error.reason(),
            Self::Workspace(WorkspaceError::Occupied { .. }) | Self::Withheld => {
                ConfigurationReason::InvalidSpec
            }
            Self::Workspace(_) => ConfigurationReason::InternalError,
            Self::Nix(error @ (NixError::Copy { .. } | NixError::Session { .. })) => {
                host_errors::classify(&chain(error)).unwrap_or(error.reason())
            }
            Self::Nix(NixError::RemoteBuild { tail, .. }) if host_errors::is_disk_full(tail) => {
                ConfigurationReason::HostDiskFull
            }
            Self::Nix(error) => error.reason(),
            Self::Unbootable { .. } => ConfigurationReason::Unbootable,
            Self::WrongRole { .. } => ConfigurationReason::WrongRole,
            Self::NeedsSecret { .. } => ConfigurationReason::EvaluationFailed,
            Self::NoSpace(shortage) => shortage.reason,
            Self::Departure(error) => host_errors::classify(&chain(error))
                .unwrap_or(ConfigurationReason::ActivationFailed),
            Self::Connect(_) if step >= Step::Activate => ConfigurationReason::NotConfirmed,
            Self::Connect(_) => ConfigurationReason::MachineNotReachable,
            Self::Host(error) => host_errors::classify(&chain(error)).unwrap_or(match step {
                Step::Copy => ConfigurationReason::CopyFailed,
                Step::Confirm => ConfigurationReason::NotConfirmed,
                _ => ConfigurationReason::ActivationFailed,
            }),
            Self::Delivery(error) => host_errors::classify(&chain(error)).unwrap_or(match step {
                Step::Copy => ConfigurationReason::CopyFailed,
                _ => ConfigurationReason::ActivationFailed,
            }),
            Self::Refused(_) | Self::Preflight(_) => ConfigurationReason::InstallRefused,
            Self::NotInstalled { cause, .. } => cause.reason(step),
            Self::Unfinished { .. } => ConfigurationReason::InstallInterrupted,
            Self::NotRunning { .. } | Self::RebootTimedOut(_) | Self::NoMarker => {
                ConfigurationReason::NotConfirmed
            }
            Self::RolledBack(record) => {
                host_errors::of_rollback(record).unwrap_or(ConfigurationReason::RolledBack)
            }
            Self::NotActivated(record) => host_errors::full_disk(record)
                .or_else(|| host_errors::classify(&record.output))
                .unwrap_or(ConfigurationReason::ActivationFailed),
            Self::NeedsReboot(_) => ConfigurationReason::ActivationFailed,
            Self::RebootIneffective { .. } => ConfigurationReason::RebootIneffective,
            Self::Interrupted(_) | Self::Api(_) => ConfigurationReason::InProgress,
        }
    }
}

impl Categorized for StepError {
    /// Returns the category, which decides whether the step is retried. Connection errors are retried
    /// indefinitely, because a fix on the host triggers no watch event.
    fn category(&self) -> Category {
        match self {
            Self::Mirror(error) => error.category(),
            // Never retry automatically on a disk that contains data or may already be erased.
            Self::Workspace(WorkspaceError::Occupied { .. })
            | Self::Refused(Refusal::Occupied(_))
            | Self::NotInstalled { .. }
            | Self::Unfinished { .. }
            | Self::Unbootable { .. }
            | Self::WrongRole { .. }
            | Self::NeedsSecret { .. }
            | Self::Withheld
            | Self::NeedsReboot(_)
            | Self::RebootIneffective { .. } => Category::InvalidInput,
            // These are fixed in other objects or on the machine, which triggers no watch event.
            Self::Nix(NixError::Agent(_) | NixError::Bridge(_))
            | Self::Refused(_)
            | Self::NoSpace(_) => Category::Waiting,
            Self::Nix(NixError::RemoteBuild { tail, .. }) if host_errors::is_disk_full(tail) => {
                Category::Waiting
            }
            Self::Nix(error) => error.category(),
            Self::Host(error) => error.category(),
            Self::Delivery(error) => error.category(),
            Self::Workspace(_)
            | Self::Preflight(_)
            | Self::Departure(_)
            | Self::Connect(_)
            | Self::NotRunning { .. }
            | Self::NoMarker
            | Self::RolledBack(_)
            | Self::NotActivated(_)
            | Self::RebootTimedOut(_)
            | Self::Interrupted(_)
            | Self::Api(_) => Category::Transient,
        }
    }
}
