//! Status transitions of a configuration during an attempt. Performs no I/O.

mod drift;
mod steps;
mod stored;

use std::collections::BTreeMap;
use std::time::Duration;

use k8s_openapi::apimachinery::pkg::apis::meta::v1::{Condition, Time};
use k8s_openapi::jiff::Timestamp;
use nico_api::NixosConfigurationStatus;
use nico_api::condition::{self, ConditionStatus};
use nico_api::names::StorePath;
use nico_api::nixos_configuration::conditions::{
    ACTIVATED, BUILT, COPIED, EVALUATED, READY, SOURCE_READY, STALLED,
};
use nico_api::nixos_configuration::{
    Attempt, Lockout, Outcome, Reboot, StagedReset, StagedSystem, Step, Trial,
};
use nico_api::reason::ConfigurationReason;
use nico_runtime::category::Category;

pub(super) use drift::Refusal;

use super::desired::{Blocker, Desired, Purpose};
use steps::{STEPS, condition_of, progress_message, success_reason};

/// A configuration's status while it is being updated.
#[derive(Clone, Debug, PartialEq)]
pub(super) struct Progress {
    status: NixosConfigurationStatus,
    purpose: Purpose,
}

/// The state of a host after a successful activation.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Applied {
    pub(super) system: StorePath,
    pub(super) generation: Option<i64>,
    pub(super) reboot_required: Option<bool>,
    /// The system that runs until the next reboot, if it differs from `system`.
    pub(super) runs_until_reboot: Option<StorePath>,
    /// Units that had failed before the activation and are still failing.
    pub(super) failed_units: Vec<String>,
    /// A warning about an activation that succeeded with problems.
    pub(super) remark: Option<String>,
}

/// The failure of a step, as reported in the status.
#[derive(Clone, Debug, PartialEq)]
pub(super) struct Failure {
    pub(super) reason: ConfigurationReason,
    pub(super) message: String,
    /// A failure in the category `InvalidInput` is not retried until the commit, the spec or a Secret
    /// changes.
    pub(super) category: Category,
    /// Whether the host rolled back to its previous system.
    pub(super) is_rolled_back: bool,
}

impl Progress {
    /// Starts from the previous status and updates `observedGeneration`. A previous status that
    /// refers to a Machine other than `machine` is discarded.
    pub(super) fn of(
        previous: Option<&NixosConfigurationStatus>,
        generation: Option<i64>,
        machine: &str,
        purpose: Purpose,
    ) -> Self {
        let mut status = previous
            .filter(|status| {
                status
                    .target_machine
                    .as_deref()
                    .is_none_or(|name| name == machine)
            })
            .cloned()
            .unwrap_or_default();
        if let Some(attempt) = &mut status.last_attempt {
            (attempt.progress, attempt.percent) = (None, None);
        }
        status.observed_generation = generation;
        status.target_machine = Some(machine.to_owned());
        Self { status, purpose }
    }

    /// Returns the status to write.
    pub(super) fn status(&self) -> &NixosConfigurationStatus {
        &self.status
    }

    /// Records that an attempt starts, or resumes after an operator restart.
    pub(super) fn start(
        &mut self,
        desired: &Desired,
        started_at: Timestamp,
        failures: u32,
        now: Timestamp,
    ) {
        let previous = self.status.last_attempt.take();
        let commit = Some(desired.commit.to_string());
        let seconds = previous.iter().find(|it| it.commit == commit);
        let seconds = seconds.map_or_default(|it| it.seconds.clone());
        let same = previous.filter(|it| it.input_hash.as_ref() == Some(&desired.input_hash));
        self.status.last_attempt = Some(Attempt {
            commit,
            seconds,
            started_at: Some(Time(started_at)),
            failures: Some(i64::from(failures)),
            reboot: same
                .iter()
                .find(|it| it.outcome.is_none())
                .and_then(|it| it.reboot),
            rollbacks: same.and_then(|it| it.rollbacks),
            input_hash: Some(desired.input_hash.clone()),
            ..Attempt::default()
        });
        for kind in [SOURCE_READY, EVALUATED, BUILT, COPIED] {
            self.set(
                kind,
                ConditionStatus::Unknown,
                ConfigurationReason::Pending,
                "",
                now,
            );
        }
        if condition::find(&self.status.conditions, ACTIVATED).is_none() {
            self.set(
                ACTIVATED,
                ConditionStatus::Unknown,
                ConfigurationReason::Pending,
                "",
                now,
            );
        }
        let reason = ConfigurationReason::InProgress;
        self.set(STALLED, ConditionStatus::False, reason, "", now);
        self.enter(Step::Source, now);
    }

    /// Records that a step starts and that all earlier steps are complete.
    pub(super) fn enter(&mut self, step: Step, now: Timestamp) {
        if let Some(attempt) = &mut self.status.last_attempt {
            attempt.step = Some(step);
        }
        let kind = condition_of(step);
        for done in STEPS.into_iter().take_while(|before| *before != kind) {
            self.set(done, ConditionStatus::True, success_reason(done), "", now);
        }
        let message = progress_message(step);
        self.set(
            kind,
            ConditionStatus::Unknown,
            ConfigurationReason::InProgress,
            message,
            now,
        );
        let reason = match self.purpose {
            Purpose::Install => ConfigurationReason::InProgress,
            Purpose::Remove => ConfigurationReason::Removing,
        };
        self.set(READY, ConditionStatus::False, reason, message, now);
    }

    /// Adds files that are about to be delivered to the list of host files.
    pub(super) fn deliver(&mut self, paths: Vec<String>) {
        self.status.host_files.extend(paths);
        self.status.host_files.sort();
        self.status.host_files.dedup();
    }

    /// Records that no host files have been delivered yet.
    pub(super) fn defer_files(&mut self) {
        self.status.host_files.clear();
    }

    /// Records the free space, in bytes by directory, that the next attempt waits for.
    pub(super) fn await_space(&mut self, space: BTreeMap<String, i64>) {
        if let Some(attempt) = &mut self.status.last_attempt {
            attempt.awaited_space = space;
        }
    }

    /// Records the units that did not come back with a rollback.
    pub(super) fn add_failed_units(&mut self, units: &[String]) {
        let failed = &mut self.status.failed_units;
        failed.extend_from_slice(units);
        failed.sort();
        failed.dedup();
    }

    /// Records that the attempt is waiting, with the cause.
    pub(super) fn waiting(&mut self, message: &str, now: Timestamp) {
        let reason = ConfigurationReason::InProgress;
        self.set(READY, ConditionStatus::False, reason, message, now);
    }

    /// Suspends the attempt until the machine's cluster issues a new permit.
    pub(super) fn await_permit(&mut self, now: Timestamp) {
        let reason = ConfigurationReason::PermitExpired;
        let message = "waiting for the cluster to repeat its disruption check";
        self.set(READY, ConditionStatus::False, reason, message, now);
    }

    /// Returns whether the attempt is suspended for lack of a permit.
    pub(super) fn awaits_permit(&self) -> bool {
        let ready = condition::find(&self.status.conditions, READY);
        ready.is_some_and(|it| it.reason == ConfigurationReason::PermitExpired.as_str())
    }

    /// Records that the attempt is waiting for a MachineOperation to finish.
    pub(super) fn waiting_for_operation(&mut self, operation: &str, now: Timestamp) {
        let message = format!("waiting for MachineOperation {operation} to finish");
        self.waiting(&message, now);
    }

    /// Records that the attempt is waiting for the host to finish booting.
    pub(super) fn booting(&mut self, now: Timestamp) {
        let message = "waiting for the host to finish booting";
        let reason = ConfigurationReason::InProgress;
        self.set(ACTIVATED, ConditionStatus::Unknown, reason, message, now);
        self.set(READY, ConditionStatus::False, reason, message, now);
    }

    /// Records that the host is rebooting into the confirmed system.
    pub(super) fn rebooting(&mut self, is_new_kernel: bool, now: Timestamp) {
        self.note_reboot(Reboot::Requested);
        self.status.rebooted_at = Some(Time(now));
        let message = if is_new_kernel {
            "rebooting the host into the new kernel"
        } else {
            "rebooting the host into the new system"
        };
        let reason = ConfigurationReason::InProgress;
        self.set(ACTIVATED, ConditionStatus::Unknown, reason, message, now);
        self.set(READY, ConditionStatus::False, reason, message, now);
    }

    /// Records that the host goes down, or went down, during the attempt.
    pub(super) fn note_reboot(&mut self, reboot: Reboot) {
        if let Some(attempt) = &mut self.status.last_attempt {
            attempt.reboot = Some(reboot);
        }
    }

    /// Records the ID of the boot that is on trial, if any.
    pub(super) fn set_trial(&mut self, boot: Option<String>, now: Timestamp) {
        let known = self
            .status
            .trial
            .take()
            .filter(|it| Some(&it.boot_id) == boot.as_ref());
        self.status.trial = known.or(boot.map(|boot_id| Trial {
            boot_id,
            since: Time(now),
        }));
    }

    /// Records the activation after which NICO could not log in, or that there is none.
    pub(super) fn set_lockout(&mut self, lockout: Option<Lockout>) {
        self.status.lockout = lockout.map(Box::new);
    }

    /// Records the state of the reset system.
    pub(super) fn set_reset(&mut self, reset: StagedReset) {
        self.status.reset = Some(reset);
    }

    /// Records that Kubernetes is stopped on the machine.
    pub(super) fn kubernetes_stopped(&mut self) {
        self.status.kubernetes_stopped = Some(true);
    }

    /// Returns the number of rollbacks for the current commit, spec and Secrets.
    pub(super) fn rollbacks(&self) -> i64 {
        let attempt = self.status.last_attempt.as_ref();
        attempt.and_then(|it| it.rollbacks).unwrap_or_default()
    }

    /// Records that the current step failed.
    pub(super) fn fail(&mut self, failure: &Failure, now: Timestamp) {
        let step = self
            .status
            .last_attempt
            .as_ref()
            .and_then(|attempt| attempt.step)
            .unwrap_or(Step::Source);
        if let Some(attempt) = &mut self.status.last_attempt {
            attempt.finished_at = Some(Time(now));
            attempt.outcome = Some(Outcome::Failed);
            attempt.message = Some(failure.message.clone());
            attempt.failures = Some(attempt.failures.unwrap_or_default().saturating_add(1));
            if failure.is_rolled_back {
                self.status.rebooted_at = None;
                attempt.outcome = Some(Outcome::RolledBack);
                attempt.rollbacks = Some(attempt.rollbacks.unwrap_or_default().saturating_add(1));
            }
        }
        let message = self.with_advice(&failure.message);
        let kind = if failure.is_rolled_back {
            ACTIVATED
        } else {
            condition_of(step)
        };
        self.set(kind, ConditionStatus::False, failure.reason, &message, now);
        self.set(READY, ConditionStatus::False, failure.reason, &message, now);
        self.set_stalled(failure.category, now);
    }

    /// Records the start of a full installation. From this point on, the disk may have been erased.
    pub(super) fn install_started(&mut self, now: Timestamp, machine: &str) {
        self.status.full_install_started_time = Some(Time(now));
        self.status.full_disk_install_completed = Some(false);
        let message = format!("installing NixOS on the machine: {machine}");
        let reason = ConfigurationReason::InProgress;
        self.set(COPIED, ConditionStatus::Unknown, reason, &message, now);
        self.set(READY, ConditionStatus::False, reason, &message, now);
    }

    /// Records that the machine has booted the installed system.
    pub(super) fn installed(&mut self) {
        self.status.full_disk_install_completed = Some(true);
    }

    /// Records that the desired system was confirmed over a new connection.
    pub(super) fn succeed(&mut self, desired: &Desired, applied: &Applied, now: Timestamp) {
        self.end_attempt(now);
        self.status.staged = None;
        self.status.system_path = Some(applied.system.to_string());
        self.status.outdated_token = None;
        self.status.generation = applied.generation;
        self.status.reboot_required = applied.reboot_required;
        let before = applied.runs_until_reboot.as_ref();
        self.status.running_system_path = before.map(ToString::to_string);
        self.status.failed_units.clone_from(&applied.failed_units);
        self.status.remark.clone_from(&applied.remark);
        self.status.last_applied_time = Some(Time(now));
        self.status.applied_commit = Some(desired.commit.to_string());
        self.status.configuration_hash = Some(desired.configuration_hash.clone());
        self.status.additional_files_hash = Some(desired.files_hash.clone());
        self.status.host_files = desired.files.host_paths();
        match self.purpose {
            Purpose::Install => self.ready(now),
            Purpose::Remove => {
                for kind in STEPS {
                    self.set(kind, ConditionStatus::True, success_reason(kind), "", now);
                }
            }
        }
        steps::record_times(&mut self.status, Some(now));
    }

    fn end_attempt(&mut self, now: Timestamp) {
        self.status.rebooted_at = None;
        self.status.lockout.take_if(|it| it.rollback.is_none());
        if let Some(attempt) = &mut self.status.last_attempt {
            attempt.step = Some(Step::Record);
            attempt.finished_at = Some(Time(now));
            attempt.outcome = Some(Outcome::Succeeded);
            attempt.message = None;
            attempt.failures = Some(0);
            attempt.rollbacks = None;
        }
    }

    /// Records a commit that has the applied system and files.
    pub(super) fn record_commit(&mut self, desired: &Desired, now: Timestamp) {
        self.end_attempt(now);
        self.status.applied_commit = Some(desired.commit.to_string());
        self.ready(now);
    }

    /// Records the system that the host is currently running. Does not set `lastAppliedTime`, because
    /// this attempt did not apply that system.
    pub(super) fn record_running_system(&mut self, system: Option<StorePath>) {
        self.status.system_path = system.map(|system| system.to_string());
    }

    /// Records that the system is staged on the host.
    pub(super) fn stage(&mut self, staged: StagedSystem, now: Timestamp) {
        if let Some(attempt) = &mut self.status.last_attempt {
            attempt.step = Some(Step::Copy);
            attempt.finished_at = Some(Time(now));
            attempt.outcome = Some(Outcome::Succeeded);
            attempt.message = None;
            attempt.failures = Some(0);
        }
        for kind in [SOURCE_READY, EVALUATED, BUILT, COPIED] {
            self.set(kind, ConditionStatus::True, success_reason(kind), "", now);
        }
        self.status.staged = Some(staged);
        steps::record_times(&mut self.status, None);
        self.awaiting_activation(now);
    }

    /// Sets the conditions for a system that is staged and waiting for activation.
    pub(super) fn awaiting_activation(&mut self, now: Timestamp) {
        let reason = ConfigurationReason::Staged;
        self.set(STALLED, ConditionStatus::False, reason, "", now);
        let staged = self.status.staged.as_ref();
        let message = format!(
            "{} is staged on the host and will be activated when spec.hold is false",
            staged.map_or_default(|staged| staged.system_path.as_str())
        );
        self.set(READY, ConditionStatus::False, reason, &message, now);
    }

    /// Sets the conditions for a host that is up to date.
    pub(super) fn ready(&mut self, now: Timestamp) {
        self.status.staged = None;
        for kind in STEPS {
            self.set(kind, ConditionStatus::True, success_reason(kind), "", now);
        }
        let system = self.status.system_path.clone().unwrap_or_default();
        let mut message = match &self.status.running_system_path {
            None => format!("{system} is applied and confirmed"),
            Some(before) => {
                format!(
                    "{system} is applied and takes effect after a reboot; until then {before} is \
                 running"
                )
            }
        };
        if let Some(remark) = self.status.remark.clone() {
            let reason = ConfigurationReason::Activated;
            self.set(ACTIVATED, ConditionStatus::True, reason, &remark, now);
            message = format!("{message}; {remark}");
        }
        let reason = ConfigurationReason::Applied;
        self.set(STALLED, ConditionStatus::False, reason, "", now);
        self.set(READY, ConditionStatus::True, reason, &message, now);
    }

    /// Records that the host has rebooted into the applied system and kernel.
    pub(super) fn rebooted(&mut self) {
        self.status.reboot_required = Some(false);
        self.status.running_system_path = None;
        self.status.failed_units.clear();
        self.status.remark = None;
    }

    /// Records that the host runs another system until its next reboot, which is not drift.
    pub(super) fn reboot_is_due(&mut self, running: &str) {
        self.status.reboot_required = Some(true);
        self.status.running_system_path = Some(running.to_owned());
    }

    /// Records a blocker that prevents an attempt. The fields that describe the host are kept.
    pub(super) fn blocked(&mut self, blocker: &Blocker, now: Timestamp) {
        let message = self.with_advice(&blocker.message);
        if let Some(step) = blocker.step {
            let kind = condition_of(step);
            self.set(kind, ConditionStatus::False, blocker.reason, &message, now);
        }
        // A transient error, such as a Git server outage, does not make an up-to-date host unready.
        if blocker.category != Category::Transient || !self.was_ready_for_this_spec() {
            self.set(READY, ConditionStatus::False, blocker.reason, &message, now);
        }
        self.set_stalled(blocker.category, now);
    }

    /// Returns the time for which the configuration has not been Ready, or zero if it is Ready.
    pub(super) fn unready_for(&self, now: Timestamp) -> Duration {
        condition::find(&self.status.conditions, READY)
            .filter(|ready| ready.status != "True")
            .map(|ready| now.duration_since(ready.last_transition_time.0))
            .and_then(|passed| Duration::try_from(passed).ok())
            .unwrap_or_default()
    }

    fn was_ready_for_this_spec(&self) -> bool {
        condition::find(&self.status.conditions, READY).is_some_and(|ready| {
            ready.status == "True" && ready.observed_generation == self.status.observed_generation
        })
    }

    fn set_stalled(&mut self, category: Category, now: Timestamp) {
        let (condition_status, reason, message) = match category {
            Category::InvalidInput => (
                ConditionStatus::True,
                ConfigurationReason::WaitingForChange,
                "retries are suspended until the spec, the commit or a Secret changes, or \
                 `nico reconcile` requests one",
            ),
            Category::Transient | Category::Waiting | Category::Conflict | Category::Bug => (
                ConditionStatus::False,
                ConfigurationReason::Retrying,
                "retrying automatically",
            ),
        };
        self.set(STALLED, condition_status, reason, message, now);
    }

    /// Appends instructions for forcing a removal that is blocked.
    fn with_advice(&self, message: &str) -> String {
        match self.purpose {
            Purpose::Install => message.to_owned(),
            Purpose::Remove => format!(
                "{message}\nto skip the removal and leave the host as it is, annotate this \
                 object with nio.homystack.com/force-remove=true"
            ),
        }
    }

    fn set(
        &mut self,
        kind: &str,
        condition_status: ConditionStatus,
        reason: ConfigurationReason,
        message: &str,
        now: Timestamp,
    ) {
        let generation = self.status.observed_generation;
        condition::set(
            &mut self.status.conditions,
            kind,
            condition_status,
            reason,
            message,
            generation,
            now,
        );
    }
}

/// Returns whether the host may have been changed, that is, whether a step that changes it was ever
/// started.
pub(super) fn touched_the_host(status: &NixosConfigurationStatus) -> bool {
    status.applied_commit.is_some()
        || status.full_install_started_time.is_some()
        || !status.host_files.is_empty()
        || condition::find(&status.conditions, ACTIVATED)
            .is_some_and(|activated| !is_pending(activated))
}

fn is_pending(condition: &Condition) -> bool {
    condition.reason == ConfigurationReason::Pending.as_str()
}

#[cfg(test)]
mod tests;
