//! Decides whether the update of a machine has failed.

use std::time::Duration;

use k8s_openapi::jiff::Timestamp;
use nico_api::nixos_configuration::{RebootPolicy, Step};
use nico_api::reason::BlockerReason;

use crate::plan::annotations::Failure;
use crate::plan::facts::Truth::No;
use crate::plan::health_check::has_elapsed;
use crate::plan::host::ControlPlane::Works;
use crate::plan::readiness::{ApplyError, ConfigurationState, MachineState};
use crate::role::Role;

use super::cluster::RolloutNode;
use super::input::RolloutInput;
use super::{Stage, gates, health};

/// Extra time for a machine that may be rebooted: server hardware can spend minutes on its memory test.
const BOOT: Duration = Duration::from_secs(900);

/// Extra time for an activation that hangs: the host stops it, rolls back, and reports what it waited for.
const HOST_ROLLBACK: Duration = Duration::from_secs(60);

/// The failure of this rollout on a machine, if there is one.
pub(super) fn of(input: &RolloutInput<'_>, node: &RolloutNode<'_>) -> Option<Failure> {
    match node.stage {
        Stage::Failed | Stage::Recovered => node.machine.annotations.failure.clone(),
        Stage::Staging if node.machine.is_stalled() => Some(of_apply(input, node.machine)),
        _ if node.awaits_gates() => gates::failure(input, node.machine),
        Stage::Changing { since } => of_change(input, node.machine, since),
        _ => None,
    }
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
    let boot = match input.strategy.reboot {
        RebootPolicy::IfNeeded => BOOT,
        RebootPolicy::Never => Duration::ZERO,
    };
    let limit = Duration::from(input.strategy.node_ready_timeout) + boot;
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
    // A healthy node may finish its health check after the timeout, because an operator restart can delay
    // the start of the check.
    let blocker = health::blocker(input, machine);
    let stored = &machine.annotations.health_check;
    let phase = health::progress(input, machine, stored).map_or(stored.phase, |it| it.phase);
    let is_on_track = blocker.reason() == BlockerReason::HealthCheck
        && !phase.is_lease_overdue(input.strategy.min_healthy_time.into(), input.now);
    let message = format!("not ready after {} s: {blocker}", limit.as_secs());
    (!is_on_track).then(|| input.failure("NodeReady", message))
}

fn of_apply(input: &RolloutInput<'_>, machine: &MachineState) -> Failure {
    let progress = machine.progress().cloned().unwrap_or_default();
    let step = progress.step.map(|step| format!("{step:?}"));
    input.failure(step.as_deref().unwrap_or("Apply"), progress.message)
}
