//! Approves the reboots and restarts that users request with a MachineOperation.

use nico_api::kubernetes_cluster::Change;

use crate::action::Action;

use super::disruption::{self, Disruption};
use super::{Move, Planner};

/// Approves the oldest waiting operation of each machine, if the disruption check lets the machine go down.
pub(super) fn approve(planner: &mut Planner<'_>) {
    let machines = planner.cluster.input.machines.iter();
    for machine in machines.filter(|machine| machine.host.is_available) {
        let mut waiting = machine.operations.iter();
        let Some(operation) = waiting.find(|it| !it.is_approved && it.finished_at.is_none()) else {
            continue;
        };
        let blockers = disruption::blockers(&planner.cluster, Disruption::Reboot(machine));
        if blockers.is_empty() {
            planner.cluster.start(machine, Change::Reboot);
            let approval = Action::ApproveOperation {
                machine: machine.machine.clone(),
                name: operation.name.clone(),
                uid: operation.uid.clone(),
            };
            planner.push(machine, Move::Act(approval));
        }
        planner.block(machine, Change::Reboot, blockers);
    }
}
