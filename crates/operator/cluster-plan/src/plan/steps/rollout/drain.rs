//! Drains a Node before any change that would disrupt its Pods.

use std::time::Duration;

use nico_api::duration::has_elapsed;
use nico_api::kubernetes_cluster::{Change, DrainTimeoutPolicy};
use nico_api::node_change::DrainKind;
use nico_api::node_change::health_check::Undo;
use nico_drain::{Policy, Remaining};

use crate::action::Action;
use crate::observed::{DrainedPod, Node};
use crate::plan::known::certificates::Urgency;
use crate::plan::known::readiness::MachineState;
use crate::plan::permitted::harmless;
use crate::role::Role;

use super::{Move, Planner};
use crate::plan::permitted::blocker::Blocker;
use crate::plan::permitted::input::RolloutInput;

/// The machine's Node, if its Pods have to be evicted before they are disrupted. This is the rule for every kind of change.
///
/// A Node that is down is not drained, because no kubelet would stop its Pods. A control plane node is drained only if
/// another Node can take them.
fn drainable<'a>(input: &RolloutInput<'_>, machine: &'a MachineState) -> Option<&'a Node> {
    let view = input.workload.view()?;
    let node = machine.observed_node.as_ref();
    let node = node.filter(|_| !machine.host.is_nodeless)?;
    // Pods on a tainted control plane node tolerate the taint, so another such node can take them.
    let takes_pods = |other: &Node| {
        let is_tolerated = !other.is_tainted || node.is_tainted;
        other.name != node.name && other.ready && !other.unschedulable && is_tolerated
    };
    let has_destination = machine.role == Role::Worker || view.nodes.iter().any(takes_pods);
    (input.strategy.drain.enabled && !machine.facts.is_down() && has_destination).then_some(node)
}

/// Whether the machine needs a drain, and has not been through one.
pub(super) fn has_pods(input: &RolloutInput<'_>, machine: &MachineState) -> bool {
    drainable(input, machine).is_some_and(|node| {
        node.drain.is_none() || left_pods(input, machine).is_none_or(|it| !it.is_empty())
    })
}

/// Whether an update disrupts no Pod: it is harmless, or the Node is still empty from the update that it replaces.
pub(super) fn spares_update(input: &RolloutInput<'_>, machine: &MachineState) -> bool {
    machine.keeps_its_system()
        || harmless::is_harmless(input.strategy, machine)
        || !machine.is_verified() && !has_pods(input, machine)
}

/// Whether the return to the previous system disrupts no Pod.
pub(super) fn spares_rollback(machine: &MachineState) -> bool {
    machine.watch().is_some_and(|it| it.undo == Undo::Harmless)
}

/// The step that starts the drain of a machine; `None` if it needs none.
pub(super) fn begin(
    input: &RolloutInput<'_>,
    machine: &MachineState,
    kind: DrainKind<'_>,
) -> Option<Move> {
    let node = drainable(input, machine)?;
    // If NICO cordoned the Node in an earlier rollout, NICO must still uncordon it afterwards.
    let is_ours = node.drain.as_ref().is_some_and(|drain| drain.cordoned);
    Some(Move::Act(Action::DrainNode {
        machine: machine.machine.clone(),
        node: node.name.clone(),
        since: input.now,
        attempt: kind.as_str().to_owned(),
        cordon: !node.unschedulable || is_ours,
    }))
}

/// Begins or advances the drain for a change that has no drain phase ahead of it. Returns whether the Pods are gone.
pub(super) fn catch_up(
    planner: &mut Planner<'_>,
    machine: &MachineState,
    kind: DrainKind<'_>,
) -> bool {
    let input = planner.cluster.input;
    match begin(input, machine, kind) {
        None => true,
        Some(_) if machine.drain().is_some() => advance(planner, machine, Change::Update),
        Some(cordon) => {
            planner.push(machine, cordon);
            false
        }
    }
}

/// The Pods and volumes that remain; `None` while they have not been listed. The drain of a Node that
/// has gone down counts as complete. So does that of a node that needs repair while the API is unreachable.
pub(super) fn remaining(input: &RolloutInput<'_>, machine: &MachineState) -> Option<Remaining> {
    let Some(view) = input.workload.view() else {
        return machine.facts.needs_repair().then(Remaining::default);
    };
    let node = machine.observed_node.as_ref()?;
    if machine.facts.is_down() {
        return Some(Remaining::default());
    }
    let drain = &input.strategy.drain;
    let policy = Policy {
        force: (drain.force, "rollout.drain.force"),
        delete_empty_dir_data: (
            drain.delete_empty_dir_data,
            "rollout.drain.deleteEmptyDirData",
        ),
    };
    let pods = left_pods(input, machine)?;
    let mut remaining = Remaining::of(&pods, policy).with_refusals(&view.refused_evictions);
    // The other Pods keep running while one cannot be evicted, because they might have no other Node.
    if pods
        .iter()
        .any(|it| !goes_last(it) && Remaining::of(std::slice::from_ref(it), policy).is_blocked)
    {
        remaining.evict.clear();
    }
    if pods.is_empty() && !has_timed_out(input, machine) {
        let volumes = view.attached.get(&node.name).into_iter().flatten();
        remaining
            .waiting
            .extend(volumes.map(|it| format!("the volume {it} is still attached")));
    }
    remaining.is_blocked |= is_overdue(input, machine) && !remaining.waiting.is_empty();
    Some(remaining)
}

pub(super) fn left_pods(
    input: &RolloutInput<'_>,
    machine: &MachineState,
) -> Option<Vec<DrainedPod>> {
    let view = input.workload.view()?;
    let mut pods = view
        .draining
        .get(&machine.observed_node.as_ref()?.name)?
        .clone();
    pods.retain(|it| machine.departure.is_some() || !view.skipped.contains(&it.uid));
    Some(pods)
}

/// Whether the Pod's budget may be waiting for the other evictions. Longhorn protects its instance managers until
/// the volumes of the Node are detached.
fn goes_last(pod: &DrainedPod) -> bool {
    pod.name.starts_with("instance-manager-")
}

/// Whether the drain is not waited for any longer. It blocks the restarts of other nodes, so it has to end before
/// their certificates expire.
fn has_timed_out(input: &RolloutInput<'_>, machine: &MachineState) -> bool {
    let is_urgent = input
        .restarts
        .values()
        .any(|it| it.urgency == Urgency::Urgent);
    is_overdue(input, machine)
        && (input.strategy.drain.on_timeout == DrainTimeoutPolicy::Fail || is_urgent)
}

/// Whether the drain has lasted for `drain.timeout`.
pub(super) fn is_overdue(input: &RolloutInput<'_>, machine: &MachineState) -> bool {
    let limit = input.strategy.drain.timeout.into();
    (machine.drain()).is_some_and(|it| has_elapsed(it.since, limit, input.now))
}

/// The message for a drain that has exceeded its timeout.
pub(super) fn failure(input: &RolloutInput<'_>, machine: &MachineState) -> Option<String> {
    let pods =
        remaining(input, machine).filter(|it| !it.is_empty() && has_timed_out(input, machine))?;
    let seconds = Duration::from(input.strategy.drain.timeout).as_secs();
    Some(format!("not drained after {seconds} s: {pods}"))
}

/// Evicts the Pods that can be evicted now, and reports the others. Returns whether the drain is complete.
pub(super) fn advance(planner: &mut Planner<'_>, machine: &MachineState, change: Change) -> bool {
    let Some(pods) = remaining(planner.cluster.input, machine) else {
        planner.block(machine, change, [Blocker::Draining(None)]);
        return false;
    };
    for pod in &pods.evict {
        let eviction = Action::EvictPod {
            machine: machine.machine.clone(),
            namespace: pod.namespace.clone(),
            name: pod.name.clone(),
            uid: pod.uid.clone(),
        };
        planner.push(machine, Move::Act(eviction));
    }
    if !pods.waiting.is_empty() {
        let is_emptied = left_pods(planner.cluster.input, machine).is_some_and(|it| it.is_empty());
        let blocker = match is_emptied {
            true => Blocker::Detaching(pods.clone()),
            false => Blocker::Draining(Some(pods.clone())),
        };
        planner.block(machine, change, [blocker]);
    }
    pods.is_empty()
}
