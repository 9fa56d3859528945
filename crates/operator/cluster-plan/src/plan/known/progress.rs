//! Reads the progress of a NixosConfiguration from its status.

use kube::ResourceExt;
use nico_api::labels::RESTORED;
use nico_api::nixos_configuration::conditions::{READY, STALLED};
use nico_api::nixos_configuration::{ActivationAction, Outcome, RebootPolicy, Step};
use nico_api::reason::ConfigurationReason as Reason;
use nico_api::settings::SettingChange;
use nico_api::{NixosConfiguration, condition};

use super::drift;

const UNRECONCILED: &str = "configuration has not been reconciled yet";

/// The progress of a machine's NixosConfiguration.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ConfigurationState {
    /// The machine has no configuration.
    Absent,
    /// The configuration is being deleted.
    Removing,
    /// The configuration has never been applied.
    New(Progress),
    /// The machine runs an earlier spec, and the current one is being staged.
    Staging(Progress),
    /// The machine runs an earlier spec, and the current one is staged.
    Staged(StagedRevision),
    /// An earlier spec was applied, and the current one is released for activation but not applied yet.
    Behind(Progress),
    /// The current spec was applied. The host may have [drifted] since.
    ///
    /// [drifted]: super::readiness::MachineState::has_drifted
    Applied,
}

/// A system that is staged on a machine and not yet activated.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct StagedRevision {
    /// The system's Kubernetes version, if it could be determined.
    pub kubernetes_version: Option<String>,
    /// Whether the machine already runs this exact system and needs no reboot. Most commits change
    /// nothing on most machines.
    pub is_running: bool,
    /// Whether the host files are the same too, so that the host need not be contacted.
    pub is_unchanged: bool,
    /// Whether the activation is followed by a reboot for an earlier change.
    pub is_reboot_due: bool,
    /// The parts that differ from the running system, if they are known.
    pub differences: Option<Vec<String>>,
    /// The cluster-wide settings that differ from the running system.
    pub settings: Vec<SettingChange>,
    /// The changed files for which Kubernetes restarts.
    pub(crate) startup_files: Vec<String>,
}

impl StagedRevision {
    pub(crate) fn may_need_reboot(&self) -> bool {
        let is_booted = |part: &String| part == "initrd" || part.starts_with("kernel");
        self.is_reboot_due
            || self
                .differences
                .as_ref()
                .is_none_or(|it| it.iter().any(is_booted))
    }
}

/// The status of a NixosConfiguration that is not applied yet.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Progress {
    /// The reason of the `Ready` condition; `None` before the first attempt.
    pub reason: Option<Reason>,
    /// The message of that condition.
    pub message: String,
    /// The step that the last attempt reached.
    pub step: Option<Step>,
    /// The error that keeps the configuration from being applied.
    pub error: ApplyError,
}

impl Progress {
    /// The message, with its reason only if something is wrong; `None` before the first attempt.
    pub(crate) fn activity(&self) -> Option<String> {
        Some(match self.reason? {
            Reason::InProgress => self.message.clone(),
            _ => self.to_string(),
        })
    }
}

impl std::fmt::Display for Progress {
    fn fmt(&self, out: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self.reason {
            Some(reason) => write!(out, "{reason}: {}", self.message),
            None => out.write_str(&self.message),
        }
    }
}

/// The kind of error that keeps a configuration from being applied.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum ApplyError {
    /// No error, or a transient one.
    #[default]
    None,
    /// The machine is unreachable over SSH.
    Unreachable,
    /// The attempt is suspended until it gets a new permit.
    NotPermitted,
    /// The activation failed, or the host rolled back. The activation is retried automatically.
    NotActivated,
    /// The configuration is not retried until something changes.
    Stalled,
}

impl ApplyError {
    /// Whether an attempt has failed.
    pub fn is_failure(self) -> bool {
        matches!(self, Self::NotActivated | Self::Stalled)
    }
}

/// Whether the machine runs the current spec of `existing`.
pub fn is_applied(existing: &NixosConfiguration) -> bool {
    configuration_state(existing) == ConfigurationState::Applied
}

/// Whether the configuration has ever been applied to its machine.
pub fn has_run(existing: &NixosConfiguration) -> bool {
    let status = existing.status.as_ref();
    status.is_some_and(|status| status.applied_commit.is_some())
        || existing.annotations().contains_key(RESTORED)
}

/// The progress of a configuration on its machine.
pub fn configuration_state(existing: &NixosConfiguration) -> ConfigurationState {
    state_of(existing, has_run(existing))
}

pub(crate) fn state_of(existing: &NixosConfiguration, ever_ran: bool) -> ConfigurationState {
    if existing.is_removal_approved() {
        return ConfigurationState::Removing;
    }
    let status = existing.status.clone().unwrap_or_default();
    let is_about_this_spec = status.observed_generation.is_some()
        && status.observed_generation == existing.metadata.generation;
    let ready = condition::find(&status.conditions, READY).filter(|_| is_about_this_spec);
    if ready.is_some_and(|ready| ready.status == "True") || drift::awaits_repair(existing) {
        return ConfigurationState::Applied;
    }
    let has_reason = |reason: Reason| ready.is_some_and(|ready| ready.reason == reason.as_str());
    if existing.spec.hold && ever_ran && has_reason(Reason::Staged) {
        let activation = existing.spec.activation.as_ref();
        let is_reboot_due = status.reboot_required == Some(true)
            && activation.is_some_and(|it| it.reboot != RebootPolicy::Never);
        return ConfigurationState::Staged(match status.staged {
            Some(staged) => StagedRevision {
                is_running: !is_reboot_due
                    && !drift::is_reported(existing)
                    && status.system_path.as_ref() == Some(&staged.system_path),
                kubernetes_version: staged.kubernetes_version,
                is_unchanged: staged.unchanged,
                is_reboot_due,
                settings: staged.settings,
                startup_files: staged.startup_files,
                differences: staged
                    .differences
                    .filter(|_| existing.spec.activation().action != ActivationAction::Boot),
            },
            None => StagedRevision::default(),
        });
    }
    let attempt = status.last_attempt.as_ref().filter(|_| is_about_this_spec);
    let is_rolled_back = attempt.is_some_and(|it| it.outcome == Some(Outcome::RolledBack));
    let progress = Progress {
        reason: ready.and_then(|it| Reason::parse(&it.reason)),
        message: ready.map_or(UNRECONCILED, |it| &it.message).to_owned(),
        step: attempt.and_then(|attempt| attempt.step),
        error: if is_about_this_spec && condition::is_true(&status.conditions, STALLED) {
            ApplyError::Stalled
        } else if has_reason(Reason::PermitExpired) {
            ApplyError::NotPermitted
        } else if has_reason(Reason::MachineNotReachable) {
            ApplyError::Unreachable
        } else if [
            Reason::ActivationFailed,
            Reason::RolledBack,
            Reason::NotConfirmed,
        ]
        .into_iter()
        .any(has_reason)
            || is_rolled_back && !existing.spec.hold
        {
            ApplyError::NotActivated
        } else {
            ApplyError::None
        },
    };
    match (ever_ran, existing.spec.hold) {
        (true, true) => ConfigurationState::Staging(progress),
        (true, false) => ConfigurationState::Behind(progress),
        (false, _) => ConfigurationState::New(progress),
    }
}
