//! Deletes the Node and the node password that a machine had before it was reinstalled, or before its first
//! activation was rolled back. k3s refuses the machine while they exist. Also deletes the Node of a controller that no
//! longer runs a kubelet.

use nico_distribution::Distribution;

use crate::action::{Action, NodeRemoval};
use crate::plan::known::facts::Repair::Reinstalled;

use super::{Move, Planner, departure};
use crate::plan::permitted::cluster::RolloutNode;
use crate::plan::permitted::stage::Stage;

pub(super) fn delete(planner: &mut Planner<'_>, node: &RolloutNode<'_>) {
    let (input, machine) = (planner.cluster.input, node.machine);
    let Some(view) = input.workload.view() else {
        return;
    };
    let was_restaged = machine.is_on_hold && machine.record.changing_since.is_some();
    // An unreachable host may have kept its failed system, and its etcd member.
    let was_rolled_back = node.stage == Stage::Joining
        && (was_restaged || machine.has_failed())
        && !machine.facts.is_unseen();
    let cause = match machine.facts.has(Reinstalled) {
        true => Some(NodeRemoval::Reinstalled),
        false => was_rolled_back.then_some(NodeRemoval::JoinFailed),
    };
    if let Some(cause) = cause.filter(|_| machine.facts.is_down()) {
        departure::forget_node(planner, machine, cause);
    } else if planner.cluster.has_unused_node(machine) {
        departure::forget_node(planner, machine, NodeRemoval::NoKubelet);
    }
    if let Some(suffix) = (input.distribution).and_then(Distribution::node_password_suffix)
        && machine.observed_node.is_none()
        && (was_rolled_back || node.has_yet_to_join())
        && let name = format!("{}{suffix}", machine.machine)
        && let Some(uid) = view.node_passwords.get(&name).cloned()
    {
        let machine = machine.machine.clone();
        let deletion = Action::DeleteNodePassword { machine, name, uid };
        planner.push(node.machine, Move::Act(deletion));
    }
}
