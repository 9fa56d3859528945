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
use nico_distribution::Distribution;

use crate::action::{Action, NodeRemoval};
use crate::plan::readiness::MachineState;
use crate::role::Role;

use super::blocker::Blocker;
use super::cluster::Leaving;
use super::disruption::{self, Disruption};
use super::{Move, Planner, drain, membership};

/// Advances the removal of every leaving machine.
pub(super) fn plan(planner: &mut Planner<'_>) {
    for leaving in planner.cluster.input.leaving {
        let machine = &leaving.machine;
        if leaving.is_being_removed() {
            // If a control plane node restarts before the removal stops it, it registers its Node again.
            delete_node_early(planner, leaving);
            let step = Blocker::Activating("its configuration is being removed".to_owned());
            planner.block(machine, Change::Remove, [step]);
            continue;
        }
        let blockers = disruption::blockers(&planner.cluster, Disruption::Remove(leaving));
        if !blockers.is_empty() {
            planner.block(machine, Change::Remove, blockers);
            continue;
        }
        planner.cluster.start(machine, Change::Remove);
        if drain(planner, leaving) && leave_etcd(planner, machine) {
            delete_node_early(planner, leaving);
            planner.push(machine, Move::Remove);
        }
    }
}

/// Advances the drain, which has no timeout. Returns whether it is complete.
fn drain(planner: &mut Planner<'_>, leaving: &Leaving) -> bool {
    let (input, machine) = (planner.cluster.input, &leaving.machine);
    if machine.facts.is_down() || !input.strategy.drain.enabled || !input.is_reachable() {
        return true;
    }
    if !leaving.is_draining() {
        let Some(begin) = drain::begin(input, machine, Change::Remove) else {
            return true;
        };
        planner.push(machine, Move::Act(begin));
        return false;
    }
    match drain::remaining(input, machine) {
        Some(pods) if pods.is_empty() => return true,
        Some(pods) => drain::evict(planner, machine, Change::Remove, pods),
        None => planner.block(machine, Change::Remove, [Blocker::Draining(None)]),
    }
    false
}

/// Advances the removal of the machine's etcd member. Returns true if there is no member to wait for.
fn leave_etcd(planner: &mut Planner<'_>, machine: &MachineState) -> bool {
    let input = planner.cluster.input;
    let Some(peer) = input.peer_of(machine).filter(|peer| peer.id.is_some()) else {
        return true;
    };
    let has_node = machine
        .observed_node
        .as_ref()
        .is_some_and(|node| !node.is_deleted);
    let leaves_with_node = input
        .distribution
        .is_some_and(Distribution::removes_member_with_node);
    let error = if has_node && leaves_with_node {
        delete_node(planner, machine, NodeRemoval::Leaving);
        None
    } else {
        membership::remove(planner, peer)
    };
    planner.block(machine, Change::Remove, [Blocker::EtcdMemberRemains(error)]);
    false
}

fn delete_node_early(planner: &mut Planner<'_>, leaving: &Leaving) {
    if leaving.machine.role == Role::ControlPlane || !leaving.is_claimed {
        delete_node(planner, &leaving.machine, NodeRemoval::Leaving);
    }
}

/// Deletes the Node of a machine, if it has one and the workload cluster is reachable.
pub(super) fn delete_node(planner: &mut Planner<'_>, machine: &MachineState, cause: NodeRemoval) {
    let node = machine
        .observed_node
        .as_ref()
        .filter(|node| !node.is_deleted);
    if let Some(node) = node.filter(|_| planner.cluster.input.is_reachable()) {
        let deletion = Action::DeleteNode {
            machine: machine.machine.clone(),
            node: node.name.clone(),
            uid: node.uid.clone(),
            cause,
        };
        planner.push(machine, Move::Act(deletion));
    }
}
