//! Removes machines from a running cluster.
//!
//! A machine is drained first. A control plane node then leaves etcd while it is still running: in a
//! cluster of two members, the remaining one has no quorum to remove a member that is already down.
//! Finally the configuration is removed from the host.
//!
//! A worker's Node is deleted last, when the claim on its Machine is released. The Node of a control plane
//! machine or of an unclaimed machine is deleted before the configuration, because once the configuration
//! is gone, nothing links that Node to one of the cluster's machines.

use nico_api::kubernetes_cluster::Change;
use nico_api::node_change::Phase;
use nico_distribution::Distribution;

use super::phases::Task;
use super::{Move, Planner, membership, phases};
use crate::action::NodeRemoval;
use crate::plan::known::facts::Truth::No;
use crate::plan::known::place::Departure;
use crate::plan::known::readiness::MachineState;

use crate::plan::permitted::blocker::Blocker;
use crate::plan::permitted::disruption;
use crate::plan::permitted::disruption::{Disruption, Permit};
use crate::plan::permitted::input::RolloutInput;

/// Advances the removal of every leaving machine, and releases those that have nothing left in the cluster.
pub(super) fn plan(planner: &mut Planner<'_>) {
    let input = planner.cluster.input;
    for machine in input.leaving {
        let phase = if machine.is_being_removed() {
            // If a control plane node restarts before the removal stops it, it registers its Node again.
            if loses_node(input, machine) {
                forget_node(planner, machine, NodeRemoval::Leaving);
            }
            Phase::Act
        } else {
            machine.drain().map_or(Phase::Permit, |_| Phase::Drain)
        };
        phases::advance(planner, Task::Removal(machine), phase);
    }
    for machine in input.released {
        let has_member = input.peer_of(machine).is_some_and(|it| it.id.is_some());
        let may_have_node = !input.is_reachable() && machine.facts.has_joined != No;
        let phase = if has_member || may_have_node {
            Phase::Verify
        } else {
            Phase::Finish
        };
        phases::advance(planner, Task::Removal(machine), phase);
    }
}

/// Whether a drain, which has no timeout, is pointless or impossible.
pub(super) fn skips_drain(input: &RolloutInput<'_>, machine: &MachineState) -> bool {
    machine.facts.is_down() || !input.strategy.drain.enabled || !input.is_reachable()
}

/// Removes the etcd member of a drained machine, and then its configuration.
pub(super) fn remove(planner: &mut Planner<'_>, machine: &MachineState, permit: Permit) {
    if leave_etcd(planner, machine, permit) {
        if loses_node(planner.cluster.input, machine) {
            planner.push(machine, Move::DeleteNode(NodeRemoval::Leaving, permit));
        }
        planner.push(machine, Move::Remove(permit));
    }
}

/// Deletes the Node of a machine that has been reset, and gives up its claim.
pub(super) fn release(planner: &mut Planner<'_>, machine: &MachineState) {
    if forget_node(planner, machine, NodeRemoval::Leaving) {
        planner.cluster.start(machine, Change::Remove);
        planner.push(machine, Move::Release);
    }
}

/// Whether the Node is deleted before the configuration.
fn loses_node(input: &RolloutInput<'_>, machine: &MachineState) -> bool {
    let is_claimed = machine.departure == Some(Departure::Deselected);
    has_node(input, machine) && (machine.is_control_plane() || !is_claimed)
}

/// Advances the removal of the machine's etcd member. Returns true if there is no member to wait for.
fn leave_etcd(planner: &mut Planner<'_>, machine: &MachineState, permit: Permit) -> bool {
    let input = planner.cluster.input;
    let Some(peer) = input.peer_of(machine).filter(|peer| peer.id.is_some()) else {
        return true;
    };
    let leaves_with_node = (input.distribution).is_some_and(Distribution::removes_member_with_node);
    let error = if has_node(input, machine) && leaves_with_node {
        planner.push(machine, Move::DeleteNode(NodeRemoval::Leaving, permit));
        None
    } else {
        membership::remove(planner, peer, permit)
    };
    let blocker = error.map_or(Blocker::EtcdMemberRemains, Blocker::EtcdRemovalFailed);
    planner.block(machine, Change::Remove, [blocker]);
    false
}

/// Deletes a Node that a machine has left behind. Returns false if the disruption check does not allow it.
pub(super) fn forget_node(
    planner: &mut Planner<'_>,
    machine: &MachineState,
    cause: NodeRemoval,
) -> bool {
    !has_node(planner.cluster.input, machine)
        || disruption::check(&planner.cluster, Disruption::DeleteNode(machine))
            .map(|permit| planner.push(machine, Move::DeleteNode(cause, permit)))
            .is_ok()
}

/// Whether the machine has a Node that can be deleted now.
fn has_node(input: &RolloutInput<'_>, machine: &MachineState) -> bool {
    input.is_reachable() && machine.observed_node.iter().any(|it| !it.is_deleted)
}
