//! Advances the [restarts](crate::plan::desired::restart) of machines: a drain, a MachineOperation, and the health check.
//!
//! Until its operation exists, a restart yields to every other change. If the disruption check fails during its
//! drain, the Node returns to service, so a restart never blocks the repair that it is waiting for.

use std::time::Duration;

use nico_api::kubernetes_cluster::Change;
use nico_api::machine_operation::OperationType;
use nico_api::node_change::health_check::HealthCheck;
use nico_api::node_change::{DrainKind, Phase};

use super::phases::Task;
use super::{Move, Planner, drain, health, phases};
use crate::plan::desired::restart::{Need, Outcome};
use crate::plan::known::baseline;
use crate::plan::known::certificates::Urgency;
use crate::plan::known::disruptive_operation::Operation;
use crate::plan::known::readiness::MachineState;

use crate::plan::permitted::blocker::Blocker;
use crate::plan::permitted::cluster::RolloutNode;
use crate::plan::permitted::disruption::{Disruption, Permit};
use crate::plan::permitted::input::RolloutInput;
use crate::plan::permitted::{disruption, gates};

/// Advances the restarts that have begun, and then begins others. Returns the outcomes of the requested ones.
pub(super) fn plan(planner: &mut Planner<'_>, has_failed_rollout: bool) -> Vec<Outcome> {
    let input = planner.cluster.input;
    let (mut outcomes, mut queue) = (vec![], vec![]);
    for machine in input.machines {
        let is_running = follow_operation(planner, machine);
        match input.restarts.get(&machine.machine) {
            Some(need) if let Some(outcome) = outcome(input, machine, need) => {
                outcomes.push((machine.machine.clone(), outcome));
            }
            Some(need) if !is_running => queue.push((machine, need)),
            _ => {}
        }
    }
    if outcomes.iter().any(|(_, outcome)| outcome.is_err()) {
        queue.retain(|(_, need)| !need.is_requested);
    }
    // Control plane nodes have the certificates that the others depend on. The etcd leader and NICO's own host are the last of them.
    queue.sort_by_key(|&(machine, need)| {
        let is_leader = input.peer_of(machine).is_some_and(|it| it.is_leader);
        let urgency = std::cmp::Reverse(need.urgency);
        let role = (
            !machine.is_control_plane(),
            machine.host.runs_nico,
            is_leader,
        );
        (
            !is_drained_for(machine, need),
            machine.facts.is_serving(),
            urgency,
            role,
            machine.placement.key(),
        )
    });
    // The Pods of the next Node need the previous one, which this plan only uncordons.
    let is_returning = |it: &RolloutNode<'_>| {
        let machine = it.machine;
        let is_ours = input.restarts.get(&machine.machine).is_some_and(|need| {
            is_drained_for(machine, need) && outcome(input, machine, need).is_none()
        });
        machine.drain().is_some()
            && machine.facts.is_serving()
            && !is_ours
            && machine.host.power.maintenance.is_none()
            && !it.is_restarting
            && !it.stage.is_in_progress()
    };
    let mut may_begin = !planner.cluster.nodes.iter().any(is_returning);
    for (machine, need) in queue {
        if is_drained_for(machine, need) {
            phases::advance(planner, Task::Restart(machine, need), Phase::Drain);
            if input.uncertainty().is_some() {
                planner.cluster.set_restarting(machine);
            }
        } else if may_begin {
            may_begin = begin(planner, machine, need, has_failed_rollout);
        }
    }
    outcomes
}

fn is_drained_for(machine: &MachineState, need: &Need) -> bool {
    machine.is_drained_for(DrainKind::Restart(&need.id))
}

/// Advances the machine's operations. Returns whether one of the cluster's own is open, which keeps the Node cordoned.
fn follow_operation(planner: &mut Planner<'_>, machine: &MachineState) -> bool {
    let input = planner.cluster.input;
    let is_open = |it: &&Operation| it.finished_at.is_none() || input.is_unfinished(it);
    let mut has_own = false;
    for operation in machine.operations.iter().filter(is_open) {
        let is_own = operation.restart.is_some();
        // The node is known to be down, and nothing is gained by waiting for it.
        if machine.facts.is_down()
            && (operation.is_repair || operation.type_ == OperationType::PowerOff)
        {
            continue;
        }
        has_own |= is_own || operation.drain.is_some() && operation.is_approved();
        let phase = match operation
            .record
            .phase(None, operation.finished_at.is_some())
        {
            // A user's operation gets its permit after the updates, and reports its own progress.
            Phase::Permit | Phase::Act if !is_own => continue,
            // The approval has expired and was withdrawn. The next plan checks the restart again.
            Phase::Permit => Phase::Undo,
            phase => phase,
        };
        phases::advance(planner, Task::Running(machine, operation), phase);
    }
    if has_own {
        planner.cluster.set_restarting(machine);
    }
    has_own
}

/// The result of a requested restart, once it has one.
fn outcome(
    input: &RolloutInput<'_>,
    machine: &MachineState,
    need: &Need,
) -> Option<Result<(), String>> {
    if !need.is_requested {
        return None;
    }
    let mut operations = machine.operations.iter();
    let Some(operation) = operations.rfind(|it| it.restart.as_ref() == Some(&need.id)) else {
        let is_awaited =
            is_drained_for(machine, need) && (need.urgency == Urgency::None || need.reboots);
        return drain::failure(input, machine)
            .filter(|_| is_awaited)
            .map(Err);
    };
    if let Some(error) = &operation.error {
        return Some(Err(error.clone()));
    }
    operation
        .finished_at
        .filter(|_| !input.is_unfinished(operation))?;
    let check = &operation.record.health_check;
    if let Some(failure) = gates::running(check).and_then(|it| it.failure.as_ref()) {
        return Some(Err(failure.message.clone()));
    }
    // The check may have timed out only because no operator was running.
    let problem = health::problem(input, machine, check).filter(|_| !check.has_passed());
    let seconds = Duration::from(input.strategy.node_ready_timeout).as_secs();
    Some(problem.map_or(Ok(()), |it| {
        Err(format!("not ready after {seconds} s: {it}"))
    }))
}

/// Begins the restart of a machine. Returns whether those after it in the queue may begin.
fn begin(
    planner: &mut Planner<'_>,
    machine: &MachineState,
    need: &Need,
    has_failed_rollout: bool,
) -> bool {
    let input = planner.cluster.input;
    if input.paused {
        planner.block(machine, Change::Reboot, [Blocker::Paused]);
        return false;
    }
    let what = Disruption::Restart {
        machine,
        need,
        has_failed_rollout,
    };
    let permit = match disruption::check(&planner.cluster, what) {
        Ok(permit) => permit,
        Err(blockers) if blockers.iter().all(Blocker::is_last_step) => {
            planner.block(machine, Change::Reboot, blockers);
            return false;
        }
        // Waiting for another restart is normal, so it is not reported.
        Err(_) if planner.cluster.nodes.iter().any(|it| it.is_restarting) => return false,
        Err(blockers) => {
            planner.block(machine, Change::Reboot, blockers);
            // A machine that cannot be restarted itself must not let the certificates of the others expire.
            return !machine.host.is_available
                || !machine.is_settled()
                || machine.has_old_token
                || planner.is_in_update(machine);
        }
    };
    phases::begin(planner, Task::Restart(machine, need), permit);
    true
}

/// A restart of Kubernetes stops no Pod, so one that cannot be evicted must not let a certificate expire.
pub(super) fn skips_drain(input: &RolloutInput<'_>, machine: &MachineState, need: &Need) -> bool {
    match need.urgency {
        _ if need.reboots => false,
        Urgency::None => false,
        Urgency::Due => drain::is_overdue(input, machine),
        Urgency::Urgent => true,
    }
}

/// The step that creates the MachineOperation.
pub(super) fn request(
    input: &RolloutInput<'_>,
    machine: &MachineState,
    need: &Need,
    permit: Permit,
) -> Move {
    let check = HealthCheck {
        before: baseline::for_update(machine, input.strategy),
        gates: gates::check_for(input, machine).filter(|_| need.urgency < Urgency::Urgent),
        ..HealthCheck::default()
    };
    Move::Restart(need.clone(), check, permit)
}
