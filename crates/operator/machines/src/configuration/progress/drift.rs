//! Status transitions for a host that does not run the desired system, and waits for a repair.

use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;
use k8s_openapi::jiff::Timestamp;
use nico_api::condition::{self, ConditionStatus};
use nico_api::nixos_configuration::conditions::{ACTIVATED, READY, STALLED};
use nico_api::nixos_configuration::{Outcome, Step};
use nico_api::reason::ConfigurationReason as Reason;

use super::Progress;

/// The reason why a system must not be activated before the machine's turn.
#[derive(Debug, PartialEq, Eq)]
pub(in super::super) struct Refusal {
    pub(in super::super) message: String,
    /// Whether the join token was edited on the host, or its readers were not restarted.
    pub(in super::super) is_for_token: bool,
}

impl Progress {
    /// Records drift that the facts show, and that later facts can end. `Ready` keeps the state of the next attempt.
    pub(in super::super) fn system_drifted(&mut self, message: &str, now: Timestamp) {
        self.status.outdated_token = None;
        self.set(
            ACTIVATED,
            ConditionStatus::False,
            Reason::Drifted,
            message,
            now,
        );
    }

    /// Records that the host no longer runs the applied system.
    pub(in super::super) fn drifted(&mut self, message: &str, now: Timestamp) {
        for kind in [ACTIVATED, READY] {
            self.set(kind, ConditionStatus::False, Reason::Drifted, message, now);
        }
    }

    /// Repeats the drift that was reported earlier for the current generation.
    pub(in super::super) fn still_drifted(&mut self, now: Timestamp) {
        let reported = condition::find(&self.status.conditions, ACTIVATED);
        let message = reported.map_or_default(|it| it.message.clone());
        self.drifted(&message, now);
        self.set(STALLED, ConditionStatus::False, Reason::Drifted, "", now);
    }

    /// Records that the host runs the applied system again, without an activation by NICO.
    pub(in super::super) fn drift_ended(&mut self, now: Timestamp) {
        self.set(ACTIVATED, ConditionStatus::True, Reason::Activated, "", now);
    }

    /// Ends an attempt that would have changed the host outside its turn in the cluster.
    pub(in super::super) fn refuse(&mut self, refusal: &Refusal, now: Timestamp) {
        let message = refusal.message.as_str();
        self.status.outdated_token = refusal.is_for_token.then_some(true);
        if let Some(attempt) = &mut self.status.last_attempt {
            attempt.step = Some(Step::Activate);
            attempt.finished_at = Some(Time(now));
            attempt.outcome = Some(Outcome::Failed);
            attempt.message = Some(message.to_owned());
        }
        self.unstage();
        self.drifted(message, now);
    }

    /// Forgets the staged system, so that a turn that was planned without knowing of the drift does not
    /// activate it.
    pub(in super::super) fn unstage(&mut self) {
        self.status.staged = None;
    }

    /// Records that a failed activation is retried only when the cluster gives the machine another turn.
    pub(in super::super) fn awaiting_rollout(&mut self, now: Timestamp) {
        let message =
            "the activation is not retried until the cluster's rollout reaches this machine again";
        let reason = Reason::WaitingForChange;
        self.set(STALLED, ConditionStatus::True, reason, message, now);
    }

    /// Returns whether the last activation was confirmed, and no drift has been reported since.
    pub(in super::super) fn is_activated(&self) -> bool {
        condition::is_true(&self.status.conditions, ACTIVATED)
    }

    /// Returns whether the last activation failed on the host or was not confirmed, as opposed to
    /// having an unknown result.
    pub(in super::super) fn has_failed_on_host(&self) -> bool {
        let activated = condition::find(&self.status.conditions, ACTIVATED);
        let reason = activated.and_then(|it| Reason::parse(&it.reason));
        matches!(
            reason,
            Some(
                Reason::ActivationFailed
                    | Reason::NotConfirmed
                    | Reason::HostDiskFull
                    | Reason::BootPartitionFull
                    | Reason::HostReadOnly
            )
        )
    }
}
