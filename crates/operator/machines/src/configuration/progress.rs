//! The status of a configuration, from one moment of an attempt to the next. Pure.

mod steps;

use std::time::Duration;

use k8s_openapi::apimachinery::pkg::apis::meta::v1::{Condition, Time};
use k8s_openapi::jiff::Timestamp;
use nico_api::NixosConfigurationStatus;
use nico_api::condition::{self, Truth};
use nico_api::names::StorePath;
use nico_api::nixos_configuration::conditions::{
    ACTIVATED, BUILT, COPIED, EVALUATED, READY, SOURCE_READY, STALLED,
};
use nico_api::nixos_configuration::{Attempt, Outcome, StagedSystem, Step};
use nico_api::reason::ConfigurationReason;
use nico_runtime::category::Category;

use super::wanted::{Obstacle, Purpose, Wanted};
use steps::{STEPS, condition_of, doing, success_of};

/// A status that is being written on.
#[derive(Clone, Debug, PartialEq)]
pub(super) struct Progress {
    status: NixosConfigurationStatus,
    purpose: Purpose,
}

/// What a host runs after a success.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Applied {
    pub(super) system: StorePath,
    pub(super) generation: Option<i64>,
    pub(super) reboot_required: Option<bool>,
    /// What runs until the reboot, where that is another system.
    pub(super) runs_until_reboot: Option<StorePath>,
    /// Units that failed before and still do.
    pub(super) failed_units: Vec<String>,
    /// What is to be told of an activation that was not perfect.
    pub(super) remark: Option<String>,
}

/// A failure of a step, as it is reported.
#[derive(Clone, Debug, PartialEq)]
pub(super) struct Failure {
    pub(super) reason: ConfigurationReason,
    pub(super) message: String,
    /// `InvalidInput` is not tried again before something changes.
    pub(super) category: Category,
    /// Whether the host runs again what it ran before.
    pub(super) is_rolled_back: bool,
}

impl Progress {
    /// A status that says that the spec was seen. What is known of another machine than
    /// `machine` is left behind.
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
            attempt.progress = None;
        }
        status.observed_generation = generation;
        status.target_machine = Some(machine.to_owned());
        Self { status, purpose }
    }

    /// The status as it is to be written.
    pub(super) fn status(&self) -> &NixosConfigurationStatus {
        &self.status
    }

    /// An attempt begins, or is taken up again after a restart.
    pub(super) fn start(
        &mut self,
        wanted: &Wanted,
        started_at: Timestamp,
        failures: u32,
        now: Timestamp,
    ) {
        let previous = self.status.last_attempt.take();
        let same = previous.filter(|it| it.input_hash.as_ref() == Some(&wanted.input_hash));
        self.status.last_attempt = Some(Attempt {
            commit: Some(wanted.commit.to_string()),
            started_at: Some(Time(started_at)),
            failures: Some(i64::from(failures)),
            rollbacks: same.and_then(|it| it.rollbacks),
            input_hash: Some(wanted.input_hash.clone()),
            ..Attempt::default()
        });
        for kind in [SOURCE_READY, EVALUATED, BUILT, COPIED] {
            self.set(kind, Truth::Unknown, ConfigurationReason::Pending, "", now);
        }
        if condition::find(&self.status.conditions, ACTIVATED).is_none() {
            self.set(
                ACTIVATED,
                Truth::Unknown,
                ConfigurationReason::Pending,
                "",
                now,
            );
        }
        let reason = ConfigurationReason::InProgress;
        self.set(STALLED, Truth::False, reason, "", now);
        self.enter(Step::Source, now);
    }

    /// A step begins; those before it are done.
    pub(super) fn enter(&mut self, step: Step, now: Timestamp) {
        if let Some(attempt) = &mut self.status.last_attempt {
            attempt.step = Some(step);
        }
        let kind = condition_of(step);
        for done in STEPS.into_iter().take_while(|before| *before != kind) {
            self.set(done, Truth::True, success_of(done), "", now);
        }
        let message = doing(step);
        self.set(
            kind,
            Truth::Unknown,
            ConfigurationReason::InProgress,
            message,
            now,
        );
        let reason = match self.purpose {
            Purpose::Install => ConfigurationReason::InProgress,
            Purpose::Remove => ConfigurationReason::Removing,
        };
        self.set(READY, Truth::False, reason, message, now);
    }

    /// These files are about to be delivered to the host, beside those that are there.
    pub(super) fn deliver(&mut self, paths: Vec<String>) {
        self.status.host_files.extend(paths);
        self.status.host_files.sort();
        self.status.host_files.dedup();
    }

    /// The host is not changed before this MachineOperation has finished.
    pub(super) fn waiting_for_operation(&mut self, operation: &str, now: Timestamp) {
        let message = format!("waiting for MachineOperation {operation} to finish");
        let reason = ConfigurationReason::InProgress;
        self.set(READY, Truth::False, reason, &message, now);
    }

    /// The host has not booted yet, and is not changed before.
    pub(super) fn booting(&mut self, now: Timestamp) {
        let message = "the host is still booting; it is waited for";
        let reason = ConfigurationReason::InProgress;
        self.set(ACTIVATED, Truth::Unknown, reason, message, now);
        self.set(READY, Truth::False, reason, message, now);
    }

    /// The host is being rebooted into what was confirmed.
    pub(super) fn rebooting(&mut self, is_new_kernel: bool, now: Timestamp) {
        let message = if is_new_kernel {
            "the host is being rebooted into the new kernel"
        } else {
            "the host is being rebooted into the new system"
        };
        let reason = ConfigurationReason::InProgress;
        self.set(ACTIVATED, Truth::Unknown, reason, message, now);
        self.set(READY, Truth::False, reason, message, now);
    }

    /// Kubernetes is kept from running on the machine.
    pub(super) fn kubernetes_stopped(&mut self) {
        self.status.kubernetes_stopped = Some(true);
    }

    /// How many attempts for what is attempted now were rolled back.
    pub(super) fn rollbacks(&self) -> i64 {
        let attempt = self.status.last_attempt.as_ref();
        attempt.and_then(|it| it.rollbacks).unwrap_or_default()
    }

    /// The step that was entered last failed.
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
        self.set(kind, Truth::False, failure.reason, &message, now);
        self.set(READY, Truth::False, failure.reason, &message, now);
        self.set_stalled(failure.category, now);
    }

    /// An installation from scratch is about to begin: from here on the disk may be wiped.
    pub(super) fn install_begins(&mut self, now: Timestamp, machine: &str) {
        self.status.full_install_started_time = Some(Time(now));
        self.status.full_disk_install_completed = Some(false);
        let message = format!("the machine is being installed from scratch: {machine}");
        let reason = ConfigurationReason::InProgress;
        self.set(COPIED, Truth::Unknown, reason, &message, now);
        self.set(READY, Truth::False, reason, &message, now);
    }

    /// The machine was seen to run what was installed on it from scratch.
    pub(super) fn installed(&mut self) {
        self.status.full_disk_install_completed = Some(true);
    }

    /// The host runs what is wanted, and says so over a new connection.
    pub(super) fn succeed(&mut self, wanted: &Wanted, applied: &Applied, now: Timestamp) {
        if let Some(attempt) = &mut self.status.last_attempt {
            attempt.step = Some(Step::Record);
            attempt.finished_at = Some(Time(now));
            attempt.outcome = Some(Outcome::Succeeded);
            attempt.message = None;
            attempt.failures = Some(0);
            attempt.rollbacks = None;
        }
        self.status.staged = None;
        self.status.system_path = Some(applied.system.to_string());
        self.status.generation = applied.generation;
        self.status.reboot_required = applied.reboot_required;
        let before = applied.runs_until_reboot.as_ref();
        self.status.running_system_path = before.map(ToString::to_string);
        self.status.failed_units.clone_from(&applied.failed_units);
        self.status.remark.clone_from(&applied.remark);
        self.status.last_applied_time = Some(Time(now));
        self.status.applied_commit = Some(wanted.commit.to_string());
        self.status.configuration_hash = Some(wanted.configuration_hash.clone());
        self.status.additional_files_hash = Some(wanted.files_hash.clone());
        self.status.host_files = wanted.files.host_paths();
        match self.purpose {
            Purpose::Install => self.ready(now),
            Purpose::Remove => {
                for kind in STEPS {
                    self.set(kind, Truth::True, success_of(kind), "", now);
                }
            }
        }
    }

    /// The host runs this system, and nothing says since when.
    pub(super) fn found(&mut self, system: Option<StorePath>) {
        self.status.system_path = system.map(|system| system.to_string());
    }

    /// The system is on the host and waits there.
    pub(super) fn stage(&mut self, staged: StagedSystem, now: Timestamp) {
        if let Some(attempt) = &mut self.status.last_attempt {
            attempt.step = Some(Step::Copy);
            attempt.finished_at = Some(Time(now));
            attempt.outcome = Some(Outcome::Succeeded);
            attempt.message = None;
            attempt.failures = Some(0);
        }
        for kind in [SOURCE_READY, EVALUATED, BUILT, COPIED] {
            self.set(kind, Truth::True, success_of(kind), "", now);
        }
        self.status.staged = Some(staged);
        self.waiting(now);
    }

    /// What is on the host waits there still.
    pub(super) fn waiting(&mut self, now: Timestamp) {
        let reason = ConfigurationReason::Staged;
        self.set(STALLED, Truth::False, reason, "", now);
        let staged = self.status.staged.as_ref();
        let message = format!(
            "{} is on the host and is activated when spec.hold is false",
            staged
                .map(|staged| staged.system_path.as_str())
                .unwrap_or_default()
        );
        self.set(READY, Truth::False, reason, &message, now);
    }

    /// Everything is as it should be.
    pub(super) fn ready(&mut self, now: Timestamp) {
        for kind in STEPS {
            self.set(kind, Truth::True, success_of(kind), "", now);
        }
        let system = self.status.system_path.clone().unwrap_or_default();
        let mut message = match &self.status.running_system_path {
            None => format!("{system} is applied and confirmed"),
            Some(before) => {
                format!("{system} is applied and runs after a reboot; until then {before} does")
            }
        };
        if let Some(remark) = self.status.remark.clone() {
            let reason = ConfigurationReason::Activated;
            self.set(ACTIVATED, Truth::True, reason, &remark, now);
            message = format!("{message}; {remark}");
        }
        let reason = ConfigurationReason::Applied;
        self.set(STALLED, Truth::False, reason, "", now);
        self.set(READY, Truth::True, reason, &message, now);
    }

    /// The host was seen to run something else than what was applied.
    pub(super) fn drifted(&mut self, message: &str, now: Timestamp) {
        let reason = ConfigurationReason::Drifted;
        self.set(ACTIVATED, Truth::False, reason, message, now);
        self.set(READY, Truth::False, reason, message, now);
    }

    /// The host was booted since, and runs the system and the kernel that it should.
    pub(super) fn rebooted(&mut self) {
        self.status.reboot_required = Some(false);
        self.status.running_system_path = None;
        self.status.failed_units.clear();
        self.status.remark = None;
    }

    /// The host was seen to run another system than the one that is next to boot, as it may.
    pub(super) fn reboot_is_due(&mut self, running: &str) {
        self.status.reboot_required = Some(true);
        self.status.running_system_path = Some(running.to_owned());
    }

    /// Something keeps an attempt from being made. What the host runs is not touched by it.
    pub(super) fn blocked(&mut self, obstacle: &Obstacle, now: Timestamp) {
        let message = self.with_advice(&obstacle.message);
        if let Some(step) = obstacle.step {
            let kind = condition_of(step);
            self.set(kind, Truth::False, obstacle.reason, &message, now);
        }
        // A Git server that is down for a while says nothing about what the host runs.
        if obstacle.category != Category::Transient || !self.was_ready_for_this_spec() {
            self.set(READY, Truth::False, obstacle.reason, &message, now);
        }
        self.set_stalled(obstacle.category, now);
    }

    /// How long the configuration has not been Ready; zero when it is.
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
        let (truth, reason, message) = match category {
            Category::InvalidInput => (
                Truth::True,
                ConfigurationReason::WaitingForChange,
                "nothing more is tried until spec, commit, Secrets or the annotation \
                 nio.homystack.com/reconcile-at change",
            ),
            Category::Transient | Category::Waiting | Category::Conflict | Category::Bug => (
                Truth::False,
                ConfigurationReason::Retrying,
                "it is tried again by itself",
            ),
        };
        self.set(STALLED, truth, reason, message, now);
    }

    /// A removal that hangs needs a way out.
    fn with_advice(&self, message: &str) -> String {
        match self.purpose {
            Purpose::Install => message.to_owned(),
            Purpose::Remove => format!(
                "{message}\nto give the host up as it is, annotate this object with \
                 nio.homystack.com/force-remove=true"
            ),
        }
    }

    fn set(
        &mut self,
        kind: &str,
        truth: Truth,
        reason: ConfigurationReason,
        message: &str,
        now: Timestamp,
    ) {
        let generation = self.status.observed_generation;
        condition::set(
            &mut self.status.conditions,
            kind,
            truth,
            reason,
            message,
            generation,
            now,
        );
    }
}

/// Whether the host was ever changed, or may have been: a step that changes it was entered.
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
