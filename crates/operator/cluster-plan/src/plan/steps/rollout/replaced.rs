//! Keeps a machine that has been replaced off, and out of the cluster.

use nico_api::machine::PowerState;
use nico_api::machine_operation::OperationType;
use nico_api::power_switch::Goal;

use super::{Move, Planner, Repair};
use crate::action::{Action, NodeRemoval};
use crate::plan::permitted::disruption::{self, Disruption};

pub(super) fn keep_out(planner: &mut Planner<'_>) {
    let input = planner.cluster.input;
    for replaced in input.replaced {
        let Ok(permit) = disruption::check(&planner.cluster, Disruption::KeepOut) else {
            return;
        };
        let (machine, power) = (&replaced.machine, &replaced.power);
        let replaced_at = power.remediation.last.map_or_default(|it| it.1);
        let switch = power.switch.as_ref().filter(|it| it.since >= replaced_at);
        let step = match &replaced.node {
            Some(node) if power.is_off(input.now) && !node.ready && !node.is_deleted => {
                Move::Act(Action::DeleteNode {
                    machine: machine.clone(),
                    node: node.name.clone(),
                    uid: node.uid.clone(),
                    cause: NodeRemoval::Leaving,
                    expires: permit.expires(),
                })
            }
            // A user who switches it on with NICO wants to clean it up.
            _ if replaced.is_back
                && !replaced.has_operation
                && power.can_cut()
                && power.state() == Some(PowerState::PoweredOn)
                && switch.is_none_or(|it| it.goal == Goal::Off && !it.is_running()) =>
            {
                Move::Repair(Repair::Disrupt(OperationType::PowerOff, permit), input.now)
            }
            _ => continue,
        };
        planner.moves.push((machine.clone(), step));
    }
}
