//! Decides whether the update of a machine has failed.

use std::time::Duration;

use k8s_openapi::jiff::Timestamp;
use nico_api::duration::has_elapsed;
use nico_api::kubernetes_cluster::{FailurePolicy, RolloutFailure};
use nico_api::names::MachineName;
use nico_api::nixos_configuration::{Reboot, Step};
use nico_api::node_change::{FailedStep, Failure};
use nico_api::reason::{BlockerReason, ClusterReason, ConfigurationReason};

use crate::plan::known::baseline;
use crate::plan::known::facts::Truth::No;
use crate::plan::known::host::ControlPlane::Works;
use crate::plan::known::readiness::{ApplyError, ConfigurationState, MachineState};
use crate::role::Role;

use super::health;
use crate::plan::known::reversibility::{Occasion, can_roll_back};
use crate::plan::permitted::cluster::RolloutNode;
use crate::plan::permitted::gates;
use crate::plan::permitted::input::RolloutInput;
use crate::plan::permitted::stage::Stage;

/// Extra time for a machine that is being rebooted: server hardware can spend minutes on its memory test.
const BOOT: Duration = Duration::from_secs(900);

/// Extra time for an activation that hangs: the host stops it, rolls back, and reports what it waited for.
const HOST_ROLLBACK: Duration = Duration::from_secs(60);

/// The failure of this rollout on a machine, if there is one.
pub(super) fn of(input: &RolloutInput<'_>, node: &RolloutNode<'_>) -> Option<Failure> {
    match node.stage {
        Stage::Failed | Stage::Recovered => node.machine.record.failure.clone(),
        Stage::Staging if node.machine.is_stalled() => Some(of_apply(input, node.machine)),
        _ if node.awaits_gates() => gates::failure(input, node.machine),
        // The node is returning from a failed commit to the one that is now desired. The failed update's time is not its own.
        Stage::Changing { since } if node.machine.record.failure.is_some() => {
            of_change(input, node.machine, since.max(input.started_at))
        }
        Stage::Changing { since } => of_change(input, node.machine, since),
        _ => None,
    }
}

/// The failure that stops the rollout. The last status keeps one that its machine no longer shows, because it has left,
/// was emptied by a restore, or has an outdated list of members.
pub(super) fn of_rollout(
    input: &RolloutInput<'_>,
    nodes: &[RolloutNode<'_>],
) -> Option<(MachineName, Failure)> {
    let shown = nodes
        .iter()
        .filter_map(|it| Some((it.machine.machine.clone(), of(input, it)?)))
        // The failure that says most about the commit decides on reverts and retries.
        .min_by_key(|(_, it)| {
            (
                it.step == FailedStep::Revert,
                it.interrupted || it.step < FailedStep::Activate,
                it.step != FailedStep::Watch,
            )
        });
    // A failure of an earlier release has no hash of its inputs.
    let shown = shown.map(|(name, it)| {
        (
            name,
            Failure {
                inputs: input.inputs.map(str::to_owned),
                ..it
            },
        )
    });
    shown.or_else(|| {
        let RolloutFailure { machine, failure } = input.failure_so_far?;
        let own = input
            .machines
            .iter()
            .find(|it| it.machine.as_str() == machine);
        let was_tried = failure.inputs.is_some()
            && failure.step >= FailedStep::Activate
            && !failure.interrupted;
        let holds = own.is_some_and(|it| it.host.is_emptied)
            || was_tried && own.is_none_or(|it| !it.updated);
        holds.then_some((machine.parse().ok()?, failure.clone()))
    })
}

/// The failure of an unverified update whose successor was being staged when the source went away. It belongs to no
/// rollout, so the successor goes ahead once the source is back.
pub(super) fn of_superseded(input: &RolloutInput<'_>, node: &RolloutNode<'_>) -> Option<Failure> {
    let (machine, record) = (node.machine, &node.machine.record);
    let is_stranded = !input.is_resolved
        && matches!(node.stage, Stage::Staging | Stage::Staged)
        && machine.awaits_health_check();
    let may_undo = can_roll_back(machine, Occasion::OwnTurn)
        && !machine.has_drifted
        && !input.paused
        && input.strategy.on_failure == FailurePolicy::RollBackNode;
    let since = record.changing_since.filter(|_| is_stranded && may_undo)?;
    Some(Failure {
        attempt: String::new(),
        commit: None,
        inputs: None,
        ..of_change(input, machine, since)?
    })
}

/// Whether the host has lost power or its network. A system that only locks NICO out is rolled back by the host.
fn went_down(machine: &MachineState) -> bool {
    let is_silent = match machine.progress().and_then(|it| it.reason) {
        Some(ConfigurationReason::NotConfirmed) => true,
        Some(ConfigurationReason::RolledBack) => false,
        _ => machine.host.is_unreachable,
    };
    match machine.host.reboot {
        Some((reboot, _)) => reboot == Reboot::Unexpected,
        None => is_silent && machine.facts.is_down() && !machine.is_on_hold,
    }
}

/// The failure as the host reports it after a lock-out. Until then, it may have lost its power instead.
pub(super) fn of_lockout(machine: &MachineState) -> Option<Failure> {
    let (failure, lockout) = (
        machine.record.failure.as_ref()?,
        machine.host.lockout.as_ref()?,
    );
    let reported = Failure {
        reason: Some(ConfigurationReason::RolledBack.to_string()),
        message: lockout.rollback.clone()?,
        interrupted: false,
        ..failure.clone()
    };
    (failure.commit.as_ref() == Some(&lockout.commit) && reported != *failure).then_some(reported)
}

/// The time that a change from `since` has to make the node healthy.
pub(super) fn time_limit(
    input: &RolloutInput<'_>,
    machine: &MachineState,
    since: Timestamp,
) -> Duration {
    let boot = match machine.host.reboot {
        Some((Reboot::Requested, None)) => BOOT,
        Some((Reboot::Requested, Some(end))) => {
            end.duration_since(since).try_into().unwrap_or_default()
        }
        Some((Reboot::Unexpected, _)) | None => Duration::ZERO,
    };
    Duration::from(input.strategy.node_ready_timeout) + boot
}

fn of_change(
    input: &RolloutInput<'_>,
    machine: &MachineState,
    since: Timestamp,
) -> Option<Failure> {
    let error = machine.progress().map(|progress| progress.error);
    if matches!(error, Some(ApplyError::Stalled | ApplyError::NotActivated)) {
        return Some(of_apply(input, machine));
    }
    let limit = time_limit(input, machine, since);
    let grace = match machine.progress().and_then(|it| it.step) {
        Some(Step::Activate) => HOST_ROLLBACK,
        _ => Duration::ZERO,
    };
    if !has_elapsed(since, limit + grace, input.now) {
        return None;
    }
    // A rollback could undo a fix. A worker cannot be checked without the API server, unless its host reports that it
    // is down. An outage that began before the change is no evidence against a control plane that works.
    let is_applied = machine.configuration == ConfigurationState::Applied;
    let may_serve = match machine.role {
        Role::Worker => machine.facts.serves != No || input.is_reachable(),
        Role::ControlPlane => machine.host.control_plane == Works && input.workload.was_down(since),
    };
    if is_applied && may_serve && input.uncertainty().is_some() {
        return None;
    }
    if health::needs_more_time(input, machine) {
        return None;
    }
    // A healthy node may finish its health check after the timeout, because an operator restart can delay
    // the start of the check.
    let blocker = health::blocker(input, machine);
    let stored = &machine.record.health_check;
    let phase = health::progress(input, machine, stored).map_or(stored.phase, |it| it.phase);
    let is_on_track = blocker.reason() == BlockerReason::HealthCheck
        && !phase.is_lease_overdue(input.strategy.min_healthy_time.into(), input.now);
    let message = format!("not ready after {} s: {blocker}", limit.as_secs());
    (!is_on_track).then(|| Failure {
        interrupted: went_down(machine),
        reason: baseline::is_refused(machine).then(|| ClusterReason::RequestFailing.to_string()),
        ..input.failure(FailedStep::NodeReady, message)
    })
}

fn of_apply(input: &RolloutInput<'_>, machine: &MachineState) -> Failure {
    let progress = machine.progress().cloned().unwrap_or_default();
    let step = progress.step.map_or(FailedStep::Apply, Into::into);
    Failure {
        reason: progress.reason.map(|it| it.to_string()),
        interrupted: went_down(machine),
        ..input.failure(step, progress.message)
    }
}
