//! Removes machines from a cluster that goes on.
//!
//! A machine is drained first. A control plane then leaves etcd, while it still runs: of two members,
//! neither could vote the other out once it is off. Then the configuration is removed from the host.
//!
//! A worker's Node is deleted last, together with the claim. The Node of a control plane, and that
//! of a machine without a claim, is deleted before the configuration, because nothing would
//! remember it afterwards.

use nico_api::kubernetes_cluster::Change;
use nico_distribution::Distribution;

use crate::action::Action;
use crate::plan::readiness::MachineState;
use crate::role::Role;

use super::blocker::Blocker;
use super::cluster::Leaving;
use super::disruption::{self, Disruption};
use super::{Move, Planner, drain, membership};

/// Advances the removal of every machine that leaves.
pub(super) fn plan(planner: &mut Planner<'_>) {
    for leaving in planner.cluster.input.leaving {
        let machine = &leaving.machine;
        if leaving.is_being_removed() {
            // A control plane that restarted before it was stopped has registered again.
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

/// Advances the drain, which has no time limit. Returns whether it is over.
fn drain(planner: &mut Planner<'_>, leaving: &Leaving) -> bool {
    let (input, machine) = (planner.cluster.input, &leaving.machine);
    if !leaving.is_up() || !input.strategy.drain.enabled || !input.answers() {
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

/// Advances the removal of the machine's etcd member. Returns whether there is none to wait for.
fn leave_etcd(planner: &mut Planner<'_>, machine: &MachineState) -> bool {
    let input = planner.cluster.input;
    let Some(peer) = input.peer_of(machine).filter(|peer| peer.id.is_some()) else {
        return true;
    };
    let has_node = machine.seen.as_ref().is_some_and(|node| !node.is_deleted);
    let leaves_with_node = input
        .distribution
        .is_some_and(Distribution::removes_member_with_node);
    let error = if has_node && leaves_with_node {
        delete_node(planner, machine);
        None
    } else {
        membership::remove(planner, peer)
    };
    planner.block(machine, Change::Remove, [Blocker::EtcdMemberRemains(error)]);
    false
}

fn delete_node_early(planner: &mut Planner<'_>, leaving: &Leaving) {
    if leaving.machine.role == Role::ControlPlane || !leaving.is_claimed {
        delete_node(planner, &leaving.machine);
    }
}

/// Deletes the Node of a machine, if it has one and the workload cluster answers.
pub(super) fn delete_node(planner: &mut Planner<'_>, machine: &MachineState) {
    let node = machine.seen.as_ref().filter(|node| !node.is_deleted);
    if let Some(node) = node.filter(|_| planner.cluster.input.answers()) {
        let deletion = Action::DeleteNode {
            machine: machine.machine.clone(),
            node: node.name.clone(),
            uid: node.uid.clone(),
        };
        planner.push(machine, Move::Act(deletion));
    }
}
