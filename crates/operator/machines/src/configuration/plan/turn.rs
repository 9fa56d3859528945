//! Keeps the configuration of a cluster's machine from changing the host outside the machine's turn.
//!
//! An activation may restart Kubernetes, so the cluster controller decides when it happens. This
//! controller reports drift and failed activations, and leaves the repair to the rollout.

use k8s_openapi::jiff::Timestamp;
use kube::ResourceExt;
use nico_api::labels::{ADOPTED, CLUSTER, RESTORED, ROLE};
use nico_api::names::StorePath;
use nico_api::nixos_configuration::{Outcome, StagedReset, StagedSystem, Step};
use nico_api::node_change::NodeChange;
use nico_api::{Machine, NixosConfiguration};

use super::super::desired::{Desired, Purpose};
use super::super::drift;
use super::super::observe::Observed;
use super::super::progress::{Progress, Refusal};
use super::{
    Apply, Plan, RequeuePolicy, attempt, has_applied, hold, is_attempt_for, is_up_to_date, report,
    report_ready, status,
};
use crate::claim::Holder;
use crate::nix::host::HostState;

/// The end of every message about a host that waits for its cluster.
const LEFT_TO_THE_CLUSTER: &str = "the cluster's rollout repairs it when it is the machine's turn";

/// The changes that an attempt may make to its host.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(in super::super) enum Permission {
    /// Any change: the machine is in no cluster, is joining one, or the cluster repairs its drift.
    Any,
    /// The step from the applied system to the new one, with restarts. A host that runs neither was
    /// changed or reinstalled after the cluster decided, so the cluster has to decide again.
    Turn,
    /// The step from the applied system to the new one, which the cluster expects to restart
    /// nothing. The host must not have drifted, and is not rebooted.
    Nondisruptive,
    /// No change. The attempt only finds out whether the host already runs the desired system, for
    /// example after a restore has lost the status.
    Verify,
}

impl Permission {
    pub(super) fn of(configuration: &NixosConfiguration) -> Self {
        let record = NodeChange::without_previous(configuration);
        let nondisruptive = record.nondisruptive_generation;
        let has_drifted = status(configuration).and_then(drift::reported_at).is_some();
        if !is_running_node(configuration) {
            Self::Any
        } else if nondisruptive.is_some() && nondisruptive == configuration.metadata.generation {
            Self::Nondisruptive
        } else if record.changing_since.is_none() {
            Self::Verify
        } else if has_drifted && record.failure.is_none() {
            Self::Any
        } else {
            Self::Turn
        }
    }
}

/// Returns whether the configuration belongs to a cluster, has been applied before, and is not being
/// removed.
pub(super) fn is_running_node(configuration: &NixosConfiguration) -> bool {
    let has_run = status(configuration).is_some_and(|status| status.applied_commit.is_some())
        || configuration.annotations().contains_key(RESTORED);
    configuration.labels().contains_key(CLUSTER)
        && configuration.metadata.deletion_timestamp.is_none()
        && has_run
}

/// Returns whether the host must not be disrupted, because its cluster has not checked that recently. A reset
/// needs no permit: the machine has already left the cluster.
pub(in super::super) fn lacks_permit(configuration: &NixosConfiguration, now: Timestamp) -> bool {
    let record = NodeChange::of(configuration);
    let has_expired = match record.permit {
        _ if record.unreadable.is_some() => true,
        Some(expiry) => expiry <= now,
        None => configuration.owning_cluster().is_some(),
    };
    has_expired && !configuration.is_removal_approved()
}

/// Returns whether the configuration belongs to a cluster that NICO did not create.
pub(super) fn is_adopted(configuration: &NixosConfiguration) -> bool {
    configuration.annotations().contains_key(ADOPTED)
}

/// Returns whether the `paused` annotation stops an attempt. It does not stop staging, a removal, or an activation
/// that has started. A running node needs no annotation, because a paused cluster grants it no turn.
pub(super) fn can_be_paused(
    configuration: &NixosConfiguration,
    resumed_from: Option<Step>,
) -> bool {
    configuration.metadata.deletion_timestamp.is_none()
        && !configuration.spec.hold
        && !is_running_node(configuration)
        && resumed_from < Some(Step::Activate)
}

/// Returns whether a cluster's configuration was restored from a backup without its status and its
/// owner. Only the cluster can tell whether the machine has run it, and records that on adopting it.
pub(super) fn awaits_adoption(configuration: &NixosConfiguration) -> bool {
    let mut files = configuration.spec.additional_files.iter();
    configuration.labels().contains_key(CLUSTER)
        && (files.any(|file| file.path == "cluster.nix") || is_adopted(configuration))
        && configuration.owner_references().is_empty()
        && configuration.status.is_none()
}

/// Plans for a configuration for which [`is_running_node`] is true.
pub(super) fn plan(
    observed: &Observed,
    machine: &Machine,
    desired: &Desired,
    mut progress: Progress,
    policy: &RequeuePolicy,
    now: Timestamp,
) -> Plan {
    let request = &desired.request;
    if observed.configuration.spec.on_remove_flake.is_some() && progress.status().reset.is_none() {
        progress.set_reset(StagedReset::default());
    }
    let is_applied = has_applied(progress.status(), desired);
    // A pending reboot is drift only if the applied spec allows reboots.
    let may_reboot = request.may_reboot && is_applied;
    let was_drifted = drift::reported_at(progress.status()).is_some();
    // After a failed activation the host may run either system, so the facts show no drift.
    let is_settled = was_drifted || progress.is_activated();
    match drift::of(progress.status(), machine, request.action, may_reboot) {
        Some(drift) if is_settled => {
            progress.system_drifted(&format!("{drift}; {LEFT_TO_THE_CLUSTER}"), now);
            if !was_drifted {
                progress.unstage();
            }
        }
        None if (is_applied || request.hold) && drift::has_ended(progress.status(), machine) => {
            progress.drift_ended(now);
        }
        _ => {}
    }
    if request.hold {
        return hold(observed, machine, desired, progress, policy, now);
    }
    if drift::reported_at(progress.status()).is_some() {
        // A repair starts with a system that was staged after the drift had been reported.
        let is_turn = Permission::of(&observed.configuration) == Permission::Any
            && progress.status().staged.is_some();
        if !is_turn {
            progress.still_drifted(now);
            return report(progress, policy);
        }
    } else if observed.holder == Holder::This && is_up_to_date(progress.status(), desired) {
        return report_ready(machine, desired, progress, policy, now);
    } else if has_failed_to_activate(&progress, desired) {
        progress.awaiting_rollout(now);
        return report(progress, policy);
    }
    attempt(observed, machine, desired, progress, policy, now)
}

/// Returns whether the last attempt restarted units on the host and failed. A retry would restart them
/// again at a time that the cluster has not checked.
fn has_failed_to_activate(progress: &Progress, desired: &Desired) -> bool {
    let last = progress.status().last_attempt.as_ref();
    last.filter(|last| is_attempt_for(last, desired))
        .is_some_and(|last| match last.outcome {
            Some(Outcome::RolledBack) => true,
            Some(Outcome::Failed) => {
                last.step >= Some(Step::Activate) && progress.has_failed_on_host()
            }
            Some(Outcome::Succeeded) | None => false,
        })
}

impl Apply {
    /// Returns whether [`Self::refusal`] has to be checked before the host is changed.
    pub(in super::super) fn is_restricted(&self) -> bool {
        self.permission != Permission::Any
    }

    /// Returns the system on the host with which a change that has begun is finished or undone: the staged one, the applied
    /// one, or the one before that.
    pub(in super::super) fn stored_system(&self) -> Option<StorePath> {
        let path = match self.desired.request.purpose {
            Purpose::Remove => self.progress.status().reset.clone()?.system_path?,
            Purpose::Install => self.stored_record()?.system_path,
        };
        path.parse().ok()
    }

    fn stored_record(&self) -> Option<StagedSystem> {
        let (status, desired) = (self.progress.status(), &self.desired);
        let applied = self.progress.applied_system();
        let mut stored = [
            &status.staged,
            &applied,
            &status.previous,
            &status.before_previous,
        ]
        .into_iter()
        .flatten();
        let record = stored.find(|record| {
            let mut hash = record.configuration_hash.iter();
            record.commit == desired.commit.as_str()
                && hash.all(|it| *it == desired.configuration_hash)
        });
        record.filter(|_| !desired.request.hold).cloned()
    }

    /// Returns whether a build would certainly give the stored system. Early records lack the hash of their inputs. A reset
    /// is staged for one generation, and the deletion of its configuration adds one.
    pub(in super::super) fn is_stored_system_current(
        &self,
        configuration: &NixosConfiguration,
    ) -> bool {
        match self.desired.request.purpose {
            Purpose::Remove => {
                let reset = self.progress.status().reset.as_ref();
                reset.and_then(|it| Some(it.generation? + 1)) >= configuration.metadata.generation
            }
            Purpose::Install => self
                .stored_record()
                .is_some_and(|it| it.configuration_hash.is_some()),
        }
    }

    /// Returns whether only the commit differs from what a cluster's node is known to run, so that its host is left alone.
    pub(in super::super) fn changes_nothing(&self, system: &StorePath) -> bool {
        let (status, system) = (self.progress.status(), Some(system.as_str()));
        matches!(
            self.permission,
            Permission::Verify | Permission::Nondisruptive
        ) && self.progress.is_activated()
            && status.system_path.as_deref() == system
            && status.configuration_hash.as_ref() == Some(&self.desired.configuration_hash)
            && status.applied_commit.as_deref() != Some(self.desired.commit.as_str())
    }

    /// Returns the staged system that this attempt activates.
    pub(in super::super) fn staged_system(&self) -> Option<StorePath> {
        let staged = self.progress.status().staged.as_ref()?;
        self.stored_system().filter(|it| {
            it.as_str() == staged.system_path && staged.commit == self.desired.commit.as_str()
        })
    }

    /// Returns whether the attempt only records a commit.
    pub(in super::super) fn only_records(&self) -> bool {
        self.staged_system()
            .is_some_and(|it| self.changes_nothing(&it))
    }

    /// Returns whether the attempt ends without an activation once [`Self::refusal`] has found nothing.
    pub(in super::super) fn only_verifies(&self) -> bool {
        self.permission == Permission::Verify
    }

    /// Returns whether the system's role has to be checked, because the flake does not take it from `cluster.nix`.
    pub(in super::super) fn is_adopted_worker(&self) -> bool {
        self.is_adopted && self.machine.label(ROLE) == Some("worker")
    }

    /// Returns whether the host files wait until the system changes. Only an activation can deliver them, and a
    /// system that has been running without them does not need one.
    pub(in super::super) fn defers_files(&self, host: &HostState) -> bool {
        self.is_adopted && host.files.is_none()
    }

    /// Returns the reason why `system` must not be activated on a host in this state.
    pub(in super::super) fn refusal(
        &self,
        host: &HostState,
        system: &StorePath,
    ) -> Option<Refusal> {
        let status = self.progress.status();
        let runs = |system: &StorePath| host.runs(system, self.desired.request.action);
        let has = |path: Option<&String>, may_await_reboot: bool| {
            let system = path.and_then(|path| path.parse::<StorePath>().ok());
            system
                .is_some_and(|it| runs(&it) || may_await_reboot && host.runs_before(&it).is_some())
        };
        // A manual change of only the boot default is not drift, so it must not cause a refusal either.
        let current = host.current.as_ref().map(ToString::to_string);
        let runs_applied = current.is_some() && current == status.system_path
            || has(
                status.system_path.as_ref(),
                status.running_system_path.is_some(),
            );
        let is_mid_update = host.record.is_some()
            || host.has_failed
            || has(status.staged.as_ref().map(|it| &it.system_path), true);
        let files = status.additional_files_hash.as_ref();
        let has_other_files = files.is_some_and(|files| *files != self.desired.files_hash)
            || host.files.is_none() && !self.desired.files.host.is_empty();
        let cause = match self.permission {
            Permission::Any => return None,
            Permission::Nondisruptive if host.has_outdated_token => {
                "the machine does not use the cluster's join token, and restoring it restarts Kubernetes".to_owned()
            }
            Permission::Turn | Permission::Nondisruptive if runs(system) || runs_applied => {
                return None;
            }
            Permission::Turn if is_mid_update => return None,
            Permission::Verify if runs(system) && (host.has_failed || host.is_guarded) => {
                "the last activation on the machine has not succeeded".to_owned()
            }
            Permission::Verify if runs(system) && has_other_files && !self.defers_files(host) => {
                "the machine does not have the desired additional files".to_owned()
            }
            Permission::Verify if runs(system) => return None,
            Permission::Turn | Permission::Nondisruptive | Permission::Verify => {
                format!("the machine does not run {system}: {}", host.describe())
            }
        };
        Some(Refusal {
            message: format!("{cause}; {LEFT_TO_THE_CLUSTER}"),
            is_for_token: self.permission == Permission::Nondisruptive && host.has_outdated_token,
        })
    }
}
