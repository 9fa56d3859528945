//! The part of the status about the rollout.

use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;
use nico_api::condition;
use nico_api::kubernetes_cluster::conditions::ROLLING_OUT;
use nico_api::kubernetes_cluster::{RolloutFailure, RolloutOrder, RolloutStatus};
use nico_api::names::MachineName;
use nico_api::reason::ClusterReason as Reason;

use super::{ConditionState, Report, count};
use crate::plan::known::drift;
use crate::plan::known::facts::Truth::Yes;
use crate::plan::known::history::{last_status, rollout_so_far};
use crate::plan::known::readiness::MachineState;
use crate::plan::permitted::order::Order;
use crate::plan::steps::rollout::{RETRY_HINT, RolloutPlan, State};

impl Report<'_> {
    pub(super) fn rolling_out(&self) -> ConditionState {
        let Some(rollout) = self.rollout() else {
            return ConditionState::new(
                false,
                Reason::NotStarted,
                match last_status(self.observed).revision {
                    Some(_) => "no rollout has been needed since the cluster was created",
                    None => "the cluster has not been ready yet, so there is nothing to update",
                },
            );
        };
        let progress = format!(
            "{} of {} nodes run the desired revision",
            rollout.updated, rollout.total
        );
        let (is_rolling_out, reason, rest) = match &self.assessment.rollout.state {
            State::Joining if self.was_rolling_out() => (true, Reason::Updating, rollout.message),
            State::AwaitingApproval if self.was_rolling_out() => {
                (false, Reason::RemovalNotApproved, rollout.message)
            }
            State::AwaitingApproval if self.has_new_commit() => {
                let message = "the desired commit waits until the removal is approved";
                return ConditionState::new(false, Reason::RemovalNotApproved, message);
            }
            State::Finished | State::Joining | State::AwaitingApproval => {
                return ConditionState::new(false, Reason::Finished, progress);
            }
            State::Staging => (true, Reason::Staging, rollout.message),
            State::Changing
            | State::Leaving {
                is_drain_blocked: false,
            } => (true, Reason::Updating, rollout.message),
            State::Unhealthy => (true, Reason::ClusterNotHealthy, rollout.message),
            State::OutsideWindow => (true, Reason::OutsideWindow, rollout.message),
            State::GateClosed => (true, Reason::GateClosed, rollout.message),
            State::DrainBlocked
            | State::Leaving {
                is_drain_blocked: true,
            } => (true, Reason::DrainBlocked, rollout.message),
            State::SettingNotApproved => (false, Reason::SettingNotApproved, rollout.message),
            State::Paused => (false, Reason::Paused, rollout.message),
            State::Failed { .. } => (false, Reason::NodeFailed, rollout.message),
            State::Refused(_) => (false, Reason::VersionChangeRefused, rollout.message),
        };
        let rest = rest.unwrap_or_default();
        ConditionState::new(is_rolling_out, reason, format!("{progress}; {rest}"))
    }

    /// Whether a node has yet to get the desired commit.
    fn has_new_commit(&self) -> bool {
        let mut members = self.assessment.members.iter();
        members.any(|it| it.facts.has_joined == Yes && !it.updated && !it.runs_commit)
    }

    /// Whether the last rollout had not finished. Adding a machine changes the other machines'
    /// `cluster.nix`, and that rollout lasts until the machine has joined. A join alone is not
    /// reported as a rollout.
    fn was_rolling_out(&self) -> bool {
        let conditions = last_status(self.observed).conditions;
        let last = condition::find(&conditions, ROLLING_OUT);
        last.is_some_and(|last| last.reason != Reason::Finished.as_str())
    }

    /// Whether existing members of the cluster are being updated, as opposed to joining or leaving.
    pub(super) fn is_changing(&self) -> bool {
        let state = &self.assessment.rollout.state;
        !matches!(
            state,
            State::Finished | State::Joining | State::Leaving { .. } | State::AwaitingApproval
        )
    }

    /// The current rollout, or the last one if none is in progress.
    pub(super) fn rollout(&self) -> Option<RolloutStatus> {
        let last = last_status(self.observed).rollout;
        let step = &self.assessment.rollout;
        let Some(desired_state) = &self.assessment.desired_state else {
            return last.map(|last| RolloutStatus {
                current: step.in_progress.iter().map(ToString::to_string).collect(),
                failed: failed(step),
                failure: self.failure(Some(&last)),
                message: Some(self.message()),
                ..last
            });
        };
        let revision = desired_state.revision();
        // The repair of drift starts a new rollout to the revision of one that has finished.
        let is_repeated = self.is_changing() && !self.was_rolling_out();
        let continued = rollout_so_far(self.observed, &revision).filter(|_| !is_repeated);
        if continued.is_none() && !self.is_changing() {
            return last.map(|last| RolloutStatus {
                current: step.in_progress.iter().map(ToString::to_string).collect(),
                failure: self.failure(Some(&last)),
                version_change: None,
                ..last
            });
        }
        let members = &self.assessment.members;
        let decided = step.order.as_ref().map(|order| order.first);
        let before = continued.as_ref().and_then(|last| last.order);
        let is_changed = |it: &&MachineState| !it.is_up_to_date() && !it.keeps_its_system();
        Some(RolloutStatus {
            target_commit: revision.commit,
            target_hash: revision.configuration_hash,
            order: decided.or(before),
            updated: count(members.iter().filter(|member| member.is_current())),
            total: count(members.iter()),
            changed: (continued.as_ref().and_then(|last| last.changed))
                .or(decided.map(|_| count(members.iter().filter(is_changed)))),
            current: step.in_progress.iter().map(ToString::to_string).collect(),
            failed: failed(step),
            failure: self.failure(continued.as_ref()),
            version_change: step.version_change.clone(),
            started_at: continued
                .and_then(|last| last.started_at)
                .or(Some(Time(self.now))),
            message: Some(self.message()),
        })
    }

    /// A restore suspends the rollout, and does not end its failure.
    fn failure(&self, last: Option<&RolloutStatus>) -> Option<RolloutFailure> {
        match &self.assessment.rollout.state {
            State::Failed { machine, failure } => Some(RolloutFailure {
                machine: machine.to_string(),
                failure: failure.clone(),
            }),
            _ => last?
                .failure
                .clone()
                .filter(|_| self.observed.restore.is_some()),
        }
    }

    fn message(&self) -> String {
        let message = rollout_message(&self.assessment.rollout);
        match drift::describe(&Vec::from_iter(self.drifted().cloned())) {
            Some(drift) => format!("{drift}; {message}"),
            None => message,
        }
    }
}

/// The machines on which the rollout failed: at most one, because it stops at the first failure.
fn failed(step: &RolloutPlan) -> Vec<String> {
    match &step.state {
        State::Failed { machine, .. } => vec![machine.to_string()],
        _ => vec![],
    }
}

/// Describes the progress of a rollout and its blockers.
fn rollout_message(step: &RolloutPlan) -> String {
    let mut parts = match &step.state {
        State::Finished => vec!["finished".to_owned()],
        State::Joining => vec!["waiting for machines to join".to_owned()],
        State::Leaving { .. }
        | State::Paused
        | State::AwaitingApproval
        | State::SettingNotApproved
        | State::OutsideWindow
        | State::GateClosed => vec![],
        State::Failed { machine, failure } => {
            vec![
                failure.describe(machine),
                format!("waiting for {RETRY_HINT}"),
            ]
        }
        State::Refused(why) => vec![why.clone()],
        State::Staging => vec!["staging the revision on every machine".to_owned()],
        State::Changing | State::Unhealthy | State::DrainBlocked => match &step.order {
            Some(order) => vec![format!("{} because {}", order_name(order), order.why)],
            None => vec![],
        },
    };
    if !step.in_progress.is_empty() {
        let names: Vec<&str> = step.in_progress.iter().map(MachineName::as_str).collect();
        parts.push(format!("in progress: {}", names.join(", ")));
    }
    parts.extend(step.blocked.iter().map(ToString::to_string));
    parts.extend(step.remarks.iter().cloned());
    parts.join("; ")
}

fn order_name(order: &Order) -> &'static str {
    match order.first {
        RolloutOrder::ControlPlaneFirst => "control plane nodes are updated first",
        RolloutOrder::WorkersFirst | RolloutOrder::Auto => "workers are updated first",
    }
}
