//! Runs the [health check](nico_api::node_change::health_check) on nodes whose update or reboot has finished.

use std::time::Duration;

use nico_api::duration::has_elapsed;
use nico_api::node_change::FailedStep;
use nico_api::node_change::health_check::{HealthCheck, Phase, Sample, Undo, Watch};

use super::drain;
use crate::action::Action;
use crate::observed::Workload;
use crate::plan::known::disruptive_operation::Operation;
use crate::plan::known::etcd::Peer;
use crate::plan::known::host::ControlPlane::Unchecked;
use crate::plan::known::readiness::ConfigurationState::{Applied, Staged};
use crate::plan::known::readiness::MachineState;
use crate::plan::known::version::Version;
use crate::plan::known::{baseline, settings};
use crate::plan::permitted::watch;
use crate::plan::permitted::{gates, harmless, outage};

use super::{Move, Planner};
use crate::plan::permitted::blocker::{Blocker, unreadable};
use crate::plan::permitted::cluster::{ClusterState, RolloutNode};
use crate::plan::permitted::input::RolloutInput;

/// The check that follows the activation of a staged system.
pub(super) fn check_for(cluster: &ClusterState<'_>, machine: &MachineState) -> HealthCheck {
    let input = cluster.input;
    // If the configuration was lost during this rollout, so was any record that its update had failed.
    let may_have_failed = input.is_new_revision && machine.record.previous.is_none();
    let mut check = HealthCheck {
        effects: settings::effects(machine),
        ..HealthCheck::default()
    };
    if machine.keeps_its_system() && machine.facts.is_serving() && !may_have_failed {
        check.phase = Phase::Passed;
        check.watch = machine.watch().map(|it| {
            Box::new(Watch {
                inherited: true,
                ..it.clone()
            })
        });
        // A commit that changes nothing does not end the check of the previous one.
        check.gates = gates::check_for(input, machine).filter(|_| gates::is_suspect(machine));
        return check;
    }
    check.gates = gates::check_for(input, machine);
    // In an unknown distribution, the staged version may come from a package other than the kubelet's.
    if let (Staged(staged), Some(_)) = (&machine.configuration, input.distribution) {
        check.kubelet_version.clone_from(&staged.kubernetes_version);
    }
    check.harmless = harmless::is_harmless(input.strategy, machine);
    check.brief = check.harmless
        && machine.record.changing_since.is_none()
        && watch::covers(cluster, machine);
    check.before = baseline::for_update(machine, input.strategy);
    check.watch = Some(Box::new(Watch {
        undo: undo(machine, check.harmless),
        // If the update replaces an unfinished one, a rollback undoes both.
        etcd_version: (machine.record.changing_since.and(machine.watch()))
            .and_then(|it| it.etcd_version)
            .or(machine.host.etcd_version),
        ..Watch::default()
    }));
    check
}

/// The cost of undoing an update. If it replaces an unfinished one, a rollback undoes both.
fn undo(machine: &MachineState, is_harmless: bool) -> Undo {
    let own = match machine
        .version_change()
        .map(|(from, to)| (from.minor(), to.minor()))
    {
        // Only a worker may be older than the control plane.
        Some((from, to)) if to < from || to > from && machine.is_control_plane() => {
            Undo::Unsupported
        }
        _ if is_harmless => Undo::Harmless,
        _ => Undo::Disruptive,
    };
    match machine.record.changing_since {
        Some(_) => own.max(machine.watch().map_or_default(|it| it.undo)),
        None => own,
    }
}

/// Blocks the next update of a node whose Pods have kept running, until the check of its last one has a result. The update would
/// otherwise count as a repair, which waits for no budget, group or window.
pub(super) fn unfinished(input: &RolloutInput<'_>, machine: &MachineState) -> Option<Blocker> {
    let check = &machine.record.health_check;
    if !machine.awaits_health_check()
        || machine.drain().is_some()
        || machine.has_drifted
        || !drain::spares_rollback(machine)
    {
        return None;
    }
    if !input.is_reachable() {
        return input
            .uncertainty()
            .filter(|_| !machine.is_control_plane() && !machine.facts.is_down());
    }
    let is_on_track = problem(input, machine, check).is_none()
        && !check
            .phase
            .is_lease_overdue(input.strategy.min_healthy_time.into(), input.now);
    is_on_track.then(|| waiting(input, machine, check))
}

/// Blocks the first update of a machine that has joined with the proven commit, while its Node is starting. The update would
/// otherwise count as a repair, which waits for no turn and is not rolled back later.
pub(super) fn starting(input: &RolloutInput<'_>, machine: &MachineState) -> Option<Blocker> {
    let is_starting = machine.has_joined_with_proven_commit
        && machine.record.changing_since.is_none()
        && !machine.join.is_needed
        && input.is_reachable()
        && machine.facts.is_down();
    let timeout = input.strategy.node_ready_timeout.into();
    let has_time = !has_elapsed(machine.host.applied_at?, timeout, input.now);
    let cause = machine.waits_for().filter(|_| is_starting && has_time);
    cause.map(Blocker::NodeUnhealthy)
}

/// A warning for each running health check that skips a test.
pub(super) fn remarks(cluster: &ClusterState<'_>) -> Vec<String> {
    let remark = |machine: &MachineState| {
        let before = machine.record.health_check.before.as_ref()?;
        let (name, skipped) = (&machine.machine, baseline::skipped_tests(before)?);
        Some(format!(
            "the health check of {name} skips {skipped}, which failed before its update"
        ))
    };
    let changing = cluster.that(RolloutNode::is_changing);
    changing.into_iter().filter_map(remark).collect()
}

/// Whether the timeout of an update starts anew, so that at least half of it is left when the node gets its chance.
pub(super) fn needs_more_time(input: &RolloutInput<'_>, machine: &MachineState) -> bool {
    let half = Duration::from(input.strategy.node_ready_timeout) / 2;
    (machine.record.changing_since).is_some_and(|since| has_elapsed(since, half, input.now))
        && (outage::awaits_silent_voters(input, machine) || has_missed_permit(input, machine))
}

/// Whether the permit of an update has expired before its activation began, for example because NICO was down.
fn has_missed_permit(input: &RolloutInput<'_>, machine: &MachineState) -> bool {
    let record = &machine.record;
    let step = machine.progress().and_then(|it| it.step);
    let is_preparing =
        machine.is_applying() && step.is_none_or(|it| FailedStep::from(it) < FailedStep::Activate);
    // The new timeout drops the permit, so an update that gets no other permit still times out.
    record.permit.is_some_and(|it| it <= input.now)
        && record.failure.is_none()
        && machine.host.is_available
        && (machine.awaits_permit() || is_preparing)
}

/// Stores the progress of every running health check.
pub(super) fn record(planner: &mut Planner<'_>) {
    let input = planner.cluster.input;
    for machine in input.machines.iter().filter(|it| unreadable(it).is_none()) {
        if needs_more_time(input, machine) {
            planner.push(machine, Move::RestartCheck);
        } else if matches!(machine.configuration, Applied | Staged(_))
            && machine.record.changing_since.is_some()
            && let Some(check) = progress(input, machine, &machine.record.health_check)
        {
            planner.push(machine, Move::RecordHealth(check));
        }
        if planner
            .cluster
            .node(machine)
            .is_some_and(RolloutNode::awaits_gates)
            && let Some(check) = gates::progress(input, machine, &machine.record.health_check)
        {
            planner.push(machine, Move::RecordHealth(check));
        }
        let is_checked = |it: &&Operation| input.is_unfinished(it) && it.finished_at.is_some();
        for operation in machine.operations.iter().filter(is_checked) {
            let check = &operation.record.health_check;
            let next = progress(input, machine, check);
            if let Some(check) = next.or_else(|| gates::progress(input, machine, check)) {
                let record = Action::RecordOperationHealth {
                    machine: machine.machine.clone(),
                    name: operation.name.clone(),
                    health_check: check.to_json(),
                };
                planner.push(machine, Move::Act(record));
            }
        }
    }
}

/// The state of the health check after the current observation; `None` if it has not changed.
pub(super) fn progress(
    input: &RolloutInput<'_>,
    machine: &MachineState,
    check: &HealthCheck,
) -> Option<HealthCheck> {
    let node = machine.observed_node.as_ref();
    let boot_id = node.and_then(|node| node.boot_id.clone());
    let phase = if input.is_reachable() {
        let has_rebooted = check.boot_id.is_some() && check.boot_id != boot_id;
        let sample = Sample {
            now: input.now,
            // Unlike the status of a Node, an inspection cannot be left over from before the change.
            lease: match machine.host.is_nodeless {
                true => Some(input.now),
                false => node.and_then(|node| node.lease),
            },
            is_healthy: !has_rebooted && problem(input, machine, check).is_none(),
        };
        let min_healthy = match check.brief && machine.record.failure.is_none() {
            true => Duration::ZERO,
            false => input.strategy.min_healthy_time.into(),
        };
        check.phase.after(sample, min_healthy)
    } else if machine.api_problem().is_some() && !check.has_passed() {
        Phase::Pending
    } else {
        check.phase
    };
    let is_healthy = matches!(phase, Phase::Healthy { .. });
    (phase != check.phase).then(|| HealthCheck {
        boot_id: boot_id.filter(|_| is_healthy),
        runs: baseline::runs(machine, check, input.strategy).filter(|_| is_healthy),
        phase,
        ..check.clone()
    })
}

/// The reason why a changed machine is unhealthy now.
pub(super) fn problem(
    input: &RolloutInput<'_>,
    machine: &MachineState,
    check: &HealthCheck,
) -> Option<String> {
    if machine.join.is_needed {
        return machine.join.waits_for();
    }
    if let Some(cause) = machine.api_problem() {
        return Some(format!("its API server is not ready: {cause}"));
    }
    if let Some(cause) = machine.component_problem() {
        return Some(cause.to_owned());
    }
    if let Workload::Unreachable { message, .. } = input.workload {
        return Some(message.clone());
    }
    if machine.facts.is_down() {
        return machine.waits_for();
    }
    // The hooks of a flake can make the API servers of any distribution checkable.
    let is_checked = |other: &MachineState| other.host.control_plane != Unchecked;
    if machine.facts.is_unseen()
        && (input.distribution.is_some() || input.machines.iter().any(is_checked))
    {
        let cause = &machine.host.problem;
        return Some(format!("its API server cannot be checked: {cause}"));
    }
    let version = || {
        let expected = check.kubelet_version.as_ref()?;
        let runs = Version::read(machine.kubernetes_version()?)?;
        let reporter = match machine.host.is_nodeless {
            true => "API server",
            false => "kubelet",
        };
        (!machine.awaits_reboot && !runs.satisfies(expected)).then(|| {
            format!("its {reporter} reports version {runs}, but the system has {expected}")
        })
    };
    let etcd = input.peer_of(machine).and_then(Peer::describe_problem);
    etcd.or_else(version)
        .or_else(|| baseline::regression(machine, check, input.strategy))
}

/// The step that a machine is waiting for after its activation has started.
pub(super) fn blocker(input: &RolloutInput<'_>, machine: &MachineState) -> Blocker {
    match machine.progress() {
        Some(progress) => Blocker::Activating(progress.to_string()),
        None => waiting(input, machine, &machine.record.health_check),
    }
}

/// The part of the health check that a node has not passed yet.
pub(super) fn waiting(
    input: &RolloutInput<'_>,
    machine: &MachineState,
    check: &HealthCheck,
) -> Blocker {
    let min_healthy = input.strategy.min_healthy_time.into();
    let is_overdue = check.phase.is_lease_overdue(min_healthy, input.now);
    match (problem(input, machine, check), check.phase) {
        (Some(problem), _) => Blocker::NodeUnhealthy(problem),
        (None, Phase::Healthy { since, .. }) if !is_overdue => Blocker::HealthySince(since),
        (None, _) if machine.host.is_nodeless => Blocker::AwaitingInspection,
        (None, _) => Blocker::AwaitingLease,
    }
}
