//! Advances the update of a machine that has its turn: drain, activation, and completion or rollback.

use nico_api::kubernetes_cluster::{Change, FailurePolicy};
use nico_api::node_change::health_check::Effect;
use nico_api::node_change::{FailedStep, Failure, Phase};

use super::phases::Task;
use super::{Move, Planner, drain, failure, phases};
use crate::plan::known::readiness::MachineState;
use crate::plan::known::reversibility::{Occasion, can_roll_back};
use crate::plan::permitted::input::RolloutInput;

use crate::plan::permitted::cluster::RolloutNode;
use crate::plan::permitted::disruption::Disruption;
use crate::plan::permitted::stage::Stage;
use crate::plan::permitted::{gates, suspects};

/// Advances the updates that are in progress. After a failure, no drained node is activated.
pub(super) fn advance(planner: &mut Planner<'_>, has_failed: bool) {
    for node in planner.cluster.nodes.clone() {
        let phase = phase(planner.cluster.input, &node, has_failed);
        if let Some(phase) = phase {
            phases::advance(planner, Task::Update(node.machine), phase);
        }
        if phase.is_none_or(|it| it == Phase::Finish) || node.awaits_gates() {
            phases::uncordon(planner, &node);
        }
    }
}

/// The phase of a node's update; `None` outside its turn.
fn phase(input: &RolloutInput<'_>, node: &RolloutNode<'_>, has_failed: bool) -> Option<Phase> {
    let machine = node.machine;
    if node.stage == Stage::Draining {
        return (!has_failed).then_some(Phase::Drain);
    }
    if node.is_changing() || node.awaits_gates() {
        return Some(match (failure::of(input, node), machine.progress()) {
            (Some(_), _) => Phase::Undo,
            (None, Some(_)) => Phase::Act,
            (None, None) => Phase::Verify,
        });
    }
    if failure::of_superseded(input, node).is_some() {
        return Some(Phase::Undo);
    }
    // A node that keeps a commit which has failed its gates stays marked, so that it gets the fix first.
    let has_recovered =
        matches!(node.stage, Stage::Verified | Stage::Recovered) && !gates::is_suspect(machine);
    // The update of a machine outside the cluster has disrupted nothing, and its join may have to wait.
    let is_outside = node.stage == Stage::Joining && machine.awaits_join();
    ((has_recovered || is_outside) && machine.record.changing_since.is_some())
        .then_some(Phase::Finish)
}

/// Whether no further Pod is evicted: they cannot start on an updated node, or the drain has failed.
pub(super) fn stops_drain(planner: &mut Planner<'_>, machine: &MachineState) -> bool {
    let input = planner.cluster.input;
    if suspects::has_suspect(&planner.cluster) && machine.facts.is_serving() {
        let blocker = suspects::blocker(&planner.cluster, machine);
        planner.block(machine, Change::Update, blocker);
        return true;
    }
    let failure = drain::failure(input, machine).map(|it| input.failure(FailedStep::Drain, it));
    failure
        .map(|it| planner.push(machine, Move::RecordFailure(it)))
        .is_some()
}

/// Completes an update. Its record ends with it, so the workers first note that they have to restart for it.
pub(super) fn finish(planner: &mut Planner<'_>, machine: &MachineState) {
    if let Some(failure) = super::late_failures::confirmed(planner.cluster.input, machine)
        .or_else(|| failure::of_lockout(machine))
    {
        return planner.push(machine, Move::RecordFailure(failure));
    }
    let is_unaware = |it: &RolloutNode<'_>| {
        it.machine.has_old_settings && !it.machine.record.has(Effect::Restart)
    };
    let outdates = machine.record.has(Effect::OutdatesWorkers);
    let workers = planner.cluster.that(|it| outdates && is_unaware(it));
    if workers.is_empty() {
        planner.push(machine, Move::Complete);
    }
    for worker in workers {
        let mut check = worker.record.health_check.clone();
        check.effects.insert(Effect::Restart);
        if !planner.has_move(worker) {
            planner.push(worker, Move::RecordHealth(check));
        }
    }
}

/// Rolls back an update that has failed, or only records its failure.
pub(super) fn undo(planner: &mut Planner<'_>, machine: &MachineState) {
    let input = planner.cluster.input;
    let with_failure = |node| {
        Some((
            failure::of(input, &node).or_else(|| failure::of_superseded(input, &node))?,
            node,
        ))
    };
    let Some((failure, node)) = planner
        .cluster
        .node(machine)
        .copied()
        .and_then(with_failure)
    else {
        return;
    };
    match input.strategy.on_failure {
        FailurePolicy::RollBackNode if can_roll_back(machine, Occasion::OwnTurn) => {
            roll_back(planner, machine, failure);
        }
        // A failed activation is never retried by itself. The record lets the next rollout retry it.
        FailurePolicy::Stop
            if !node.awaits_gates()
                && !machine.progress().is_some_and(|it| it.error.is_failure()) => {}
        _ => planner.push(machine, Move::RecordFailure(failure)),
    }
}

/// Returns a machine to its previous spec. One that has to be drained first gets its permit later.
pub(super) fn roll_back(planner: &mut Planner<'_>, machine: &MachineState, failure: Failure) {
    let permit = planner.permit(machine, Change::Update, Disruption::RollBack(machine));
    let is_clear =
        drain::spares_rollback(machine) || !drain::has_pods(planner.cluster.input, machine);
    planner.push(
        machine,
        Move::RollBack(failure, permit.filter(|_| is_clear)),
    );
}
