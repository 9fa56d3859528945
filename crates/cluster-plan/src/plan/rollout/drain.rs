//! Drains a Node before its machine changes.

use nico_api::names::MachineName;
use nico_drain::{Policy, Remaining};

use crate::action::Action;
use crate::observed::Workload;
use crate::role::Role;

use super::super::readiness::Member;
use super::{Move, Situation};

/// Evicts the Pods that may go now.
pub(super) fn evictions(
    pods: &Remaining,
    machine: &MachineName,
) -> impl Iterator<Item = (MachineName, Move)> {
    pods.evict.iter().map(|pod| {
        let eviction = Action::EvictPod {
            machine: machine.clone(),
            namespace: pod.namespace.clone(),
            name: pod.name.clone(),
            uid: pod.uid.clone(),
        };
        (machine.clone(), Move::Act(eviction))
    })
}

/// What begins the drain of a machine; `None` when it is changed without one.
///
/// A Node that is down is not drained: nobody would end its Pods. Nor is one whose machine goes on
/// with the system that it runs. A control plane is drained only if it runs ordinary Pods and
/// another Node can take them.
pub fn begin(situation: &Situation<'_>, member: &Member) -> Option<Action> {
    let Workload::Answers(view) = situation.workload else {
        return None;
    };
    let node = member.seen.as_ref()?;
    let takes_pods = |other: &&crate::observed::Node| {
        other.name != node.name && other.ready && !other.unschedulable && !other.repels_pods
    };
    let is_worth_it = member.role == Role::Worker
        || (!node.repels_pods && view.nodes.iter().find(takes_pods).is_some());
    // A cordon that is left of an earlier rollout is taken back first.
    let is_ours = node.drain.as_ref().is_some_and(|drain| drain.cordoned);
    let is_disturbed = member.is_alive() && !member.keeps_its_system();
    (situation.strategy.drain.enabled && is_disturbed && is_worth_it).then(|| Action::DrainNode {
        machine: member.machine.clone(),
        node: node.name.clone(),
        since: situation.now,
        attempt: situation.attempt.to_owned(),
        cordon: !node.unschedulable || is_ours,
    })
}

/// The Pods that are still on the Node of a machine; `None` while they are not known.
pub fn remaining(situation: &Situation<'_>, member: &Member) -> Option<Remaining> {
    let Workload::Answers(view) = situation.workload else {
        return None;
    };
    let node = member.seen.as_ref()?;
    let drain = &situation.strategy.drain;
    let policy = Policy {
        force: (drain.force, "rollout.drain.force"),
        delete_empty_dir_data: (
            drain.delete_empty_dir_data,
            "rollout.drain.deleteEmptyDirData",
        ),
    };
    Some(Remaining::of(view.draining.get(&node.name)?, policy))
}
