//! Advances the update of a machine that has its turn: drain, activation, and completion or rollback.

use nico_api::kubernetes_cluster::{Change, FailurePolicy};

use crate::action::Action;
use crate::plan::disruptive_operation::Operation;
use crate::plan::readiness::MachineState;

use super::cluster::RolloutNode;
use super::disruption::Disruption;
use super::{Move, Planner, Stage, blame, drain, failure, gates, health};

/// Advances the updates that are in progress. After a failure, no drained node is activated.
pub(super) fn advance(planner: &mut Planner<'_>, has_failed: bool) {
    for node in planner.cluster.nodes.clone() {
        match node.stage {
            Stage::Draining if !has_failed => advance_drain(planner, node.machine),
            _ if node.awaits_gates() => {
                advance_activation(planner, &node);
                uncordon(planner, &node);
            }
            Stage::Changing { .. } => advance_activation(planner, &node),
            _ => complete(planner, &node),
        }
    }
}

fn advance_drain(planner: &mut Planner<'_>, machine: &MachineState) {
    let input = planner.cluster.input;
    if blame::has_suspect(&planner.cluster) && machine.facts.is_serving() {
        let blocker = blame::blocker(&planner.cluster, machine);
        planner.block(machine, Change::Update, blocker);
    } else if let Some(failure) = drain::failure(input, machine) {
        planner.push(
            machine,
            Move::RecordFailure(input.failure("Drain", failure)),
        );
    } else if drain::advance(planner, machine, Change::Update)
        // Another node may have gone down during the drain.
        && let Some(permit) = planner.permit(machine, Change::Update, Disruption::Update(machine))
    {
        let check = health::check_for(input, machine);
        planner.push(machine, Move::Activate(check, permit));
    }
}

fn advance_activation(planner: &mut Planner<'_>, node: &RolloutNode<'_>) {
    let (input, machine) = (planner.cluster.input, node.machine);
    let Some(failure) = failure::of(input, node) else {
        let check = gates::running(&machine.annotations.health_check);
        let blockers = match check.filter(|_| node.awaits_gates()) {
            Some(check) => gates::after(input, machine, check),
            None => vec![health::blocker(input, machine)],
        };
        return planner.block(machine, Change::Update, blockers);
    };
    match input.strategy.on_failure {
        FailurePolicy::RollBackNode if machine.annotations.previous().is_some() => {
            let permit = planner.permit(machine, Change::Update, Disruption::RollBack(machine));
            planner.push(machine, Move::RollBack(failure, permit));
        }
        // A failed activation is never retried by itself. The record lets the next rollout retry it.
        FailurePolicy::Stop
            if !node.awaits_gates()
                && !machine.progress().is_some_and(|it| it.error.is_failure()) => {}
        _ => planner.push(machine, Move::RecordFailure(failure)),
    }
}

/// Removes the annotations and the cordon from a machine that is healthy again.
fn complete(planner: &mut Planner<'_>, node: &RolloutNode<'_>) {
    let machine = node.machine;
    // A node that keeps a commit which has failed its gates stays marked, so that it gets the fix first.
    let has_recovered =
        matches!(node.stage, Stage::Verified | Stage::Recovered) && !gates::is_suspect(machine);
    // The update of a machine outside the cluster has disrupted nothing, and its join may have to wait.
    let is_outside = node.stage == Stage::Joining && machine.awaits_join();
    if (has_recovered || is_outside) && machine.annotations.changing_since.is_some() {
        planner.push(machine, Move::Complete);
    }
    uncordon(planner, node);
}

fn uncordon(planner: &mut Planner<'_>, node: &RolloutNode<'_>) {
    let machine = node.machine;
    if let Some(observed_node) = &machine.observed_node
        && let Some(drain) = &observed_node.drain
        && (!node.is_restarting || machine.operations.iter().any(Operation::awaits_gates))
        && machine.facts.is_serving()
        && planner.cluster.input.is_reachable()
    {
        let restore = Action::RestoreNode {
            machine: machine.machine.clone(),
            node: observed_node.name.clone(),
            uncordon: drain.cordoned,
        };
        planner.push(machine, Move::Act(restore));
    }
}
