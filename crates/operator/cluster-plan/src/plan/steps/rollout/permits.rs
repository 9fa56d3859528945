//! Issues permits for MachineOperations, and for changes that have outlasted their first one.

use nico_api::kubernetes_cluster::Change;
use nico_api::node_change::{DrainKind, FailedStep};

use super::phases::Task;
use super::{Move, Planner, drain, health, phases};
use crate::action::Action;
use crate::observed::ObjectVersion;
use crate::plan::known::disruptive_operation::Operation;
use crate::plan::known::readiness::ApplyError;
use crate::plan::permitted::cluster::RolloutNode;

use crate::plan::permitted::disruption::{Disruption, Permit};
use crate::plan::permitted::stage::Stage;
use crate::plan::permitted::{disruption, suspects};

/// Repeats the check for each attempt that is suspended, or would be soon.
pub(super) fn renew(planner: &mut Planner<'_>) {
    let input = planner.cluster.input;
    let soon = input.now + Permit::LIFETIME / 2;
    for node in planner.cluster.nodes.clone() {
        let machine = node.machine;
        let is_running = machine.progress().map(|it| it.error) == Some(ApplyError::None);
        let expires_soon = machine.record.permit.is_some_and(|it| it < soon);
        let is_due = machine.awaits_permit() || is_running && expires_soon;
        let is_late = machine.record.failure.iter().any(suspects::is_late)
            && !machine.facts.before_change().needs_repair();
        let (change, what) = match node.stage {
            _ if !is_due || !machine.host.is_available => continue,
            // A renewal in the same plan would write the old timeout back.
            _ if health::needs_more_time(input, machine) => continue,
            Stage::Failed | Stage::Recovered if !machine.updated && !is_late => {
                (Change::Update, Disruption::RollBack(machine))
            }
            Stage::Outdated if !input.is_resolved && machine.record.failure.is_some() => {
                (Change::Update, Disruption::RollBack(machine))
            }
            Stage::Failed | Stage::Recovered | Stage::Changing { .. } => {
                (Change::Update, Disruption::Resume(machine))
            }
            // A suspended join starts again, with a current join target.
            Stage::Joining if machine.updated && !input.paused && !machine.awaits_permit() => {
                (Change::Join, Disruption::Join(machine))
            }
            Stage::Current if !input.paused => (Change::Update, Disruption::Reconfigure(machine)),
            _ => continue,
        };
        match disruption::check(&planner.cluster, what) {
            Ok(_) if !is_drained(planner, &node) => {}
            Ok(permit) => {
                if node.stage == Stage::Current {
                    planner.cluster.start(machine, change);
                }
                planner.push(machine, Move::Renew(permit));
            }
            Err(blockers) if machine.awaits_permit() => planner.block(machine, change, blockers),
            Err(_) => {}
        }
    }
}

/// Drains a node that has Pods in the middle of its change: it had returned to service before it failed, or was down when its
/// turn began. Returns whether the change can go on.
fn is_drained(planner: &mut Planner<'_>, node: &RolloutNode<'_>) -> bool {
    let (input, machine) = (planner.cluster.input, node.machine);
    let check = &machine.record.health_check;
    match &machine.record.failure {
        Some(failure) => {
            // A failing node may be what exhausts the budgets of its own Pods.
            let gives_up = failure.step != FailedStep::Revert && drain::is_overdue(input, machine);
            drain::spares_rollback(machine)
                || gives_up
                || drain::catch_up(planner, machine, DrainKind::Rollback)
        }
        None => {
            !node.is_changing()
                || check.harmless
                || check.has_passed()
                || !drain::has_pods(input, machine)
                || drain::catch_up(planner, machine, DrainKind::Rollout(input.attempt))
        }
    }
}

/// Approves the operations that pass the check, and withdraws the expired approval of those that do not.
pub(super) fn approve(planner: &mut Planner<'_>) {
    let input = planner.cluster.input;
    let is_due = |it: &&Operation| {
        it.awaits_approval(input.now)
            && !it.type_.is_power()
            && (it.drain.is_none() || it.is_approved())
            && !it.is_repair
            && (it.is_approved() || it.restart.is_none())
    };
    for machine in input.machines {
        for operation in machine.operations.iter().filter(is_due) {
            let change = operation.change();
            if machine.host.is_available
                && let Some(permit) =
                    planner.permit(machine, change, Disruption::Operation(machine, operation))
            {
                phases::begin(planner, Task::Running(machine, operation), permit);
            } else if operation.is_approved() && !operation.has_started {
                let Operation { name, version, .. } = operation.clone();
                let withdrawal = Action::WithdrawApproval(ObjectVersion { name, version });
                planner.push(machine, Move::Act(withdrawal));
            }
        }
    }
}
