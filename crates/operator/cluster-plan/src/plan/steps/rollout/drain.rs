//! Drains a Node before any change that would disrupt its Pods.

use std::time::Duration;

use nico_api::duration::has_elapsed;
use nico_api::kubernetes_cluster::{Change, DrainTimeoutPolicy};
use nico_api::node_change::DrainKind;
use nico_api::node_change::health_check::Undo;
use nico_drain::{DrainedPod, Remaining};

use crate::action::Action;
use crate::observed::Node;
use crate::observed::pods::Resident;
use crate::plan::known::certificates::Urgency;
use crate::plan::known::readiness::MachineState;
use crate::plan::permitted::harmless;
use crate::role::Role;

use super::evictions;
use super::left::{Left, policy};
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
    let pods = Left::of(input, machine)?;
    let free = pods.free();
    let mut remaining = Remaining::of(&free, policy(input)).with_refusals(&view.refused_evictions);
    remaining.evict.retain(|it| !pods.is_spared(it));
    let mut causes = Vec::new();
    for (pod, hold) in pods
        .all
        .iter()
        .filter_map(|it| Some((it, pods.holds.get(&it.uid)?)))
    {
        remaining.is_blocked |= hold.needs_user;
        // A cause that holds all Pods is named once.
        if !causes.contains(&&hold.cause) {
            causes.push(&hold.cause);
            let text = format!("{}/{} {}", pod.namespace, pod.name, hold.cause);
            remaining.waiting.push(text);
        }
    }
    if pods.all.is_empty() && !has_timed_out(input, machine) {
        let volumes = view.attached.get(&node.name).into_iter().flatten();
        remaining
            .waiting
            .extend(volumes.map(|it| format!("the volume {it} is still attached")));
    }
    remaining.is_blocked |=
        is_overdue(input, machine) && !remaining.waiting.is_empty() && !pods.are_on_their_way();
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
    let staying = evictions::staying(input, machine);
    pods.retain(|pod| staying.iter().all(|(it, _)| it.uid != pod.uid));
    Some(pods)
}

/// A note for each Pod that stays on a drained Node.
pub(super) fn remarks(input: &RolloutInput<'_>) -> Vec<String> {
    let machines = input.machines.iter().chain(input.leaving);
    let drained = machines.filter(|it| it.drain().is_some());
    Vec::from_iter(drained.flat_map(|machine| {
        let (staying, name) = (evictions::staying(input, machine), &machine.machine);
        let note = move |(pod, cause): (&Resident, String)| {
            format!("{} stays on {name}, because it {cause}", pod.name)
        };
        staying.into_iter().map(note)
    }))
}

/// Whether the drain is not waited for any longer. It blocks the restarts of other nodes, so it has to end before
/// their certificates expire.
fn has_timed_out(input: &RolloutInput<'_>, machine: &MachineState) -> bool {
    let is_urgent = input
        .restarts
        .values()
        .any(|it| it.urgency == Urgency::Urgent);
    let fails = || {
        input.strategy.drain.on_timeout == DrainTimeoutPolicy::Fail
            && !Left::of(input, machine).is_some_and(|it| it.are_on_their_way())
    };
    is_overdue(input, machine) && (is_urgent || fails())
}

/// Whether the drain has lasted for `drain.timeout`, without the time in which it has waited for the drain of another Node.
pub(super) fn is_overdue(input: &RolloutInput<'_>, machine: &MachineState) -> bool {
    let limit = input.strategy.drain.timeout.into();
    let records = input
        .disturbed
        .iter()
        .filter(|it| machine.has_node_named(&it.node));
    let began = records.map(|it| it.since.0).min().unwrap_or_default();
    (machine.drain()).is_some_and(|it| has_elapsed(it.since.max(began), limit, input.now))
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
    let input = planner.cluster.input;
    if let Some(cause) = evictions::lost_webhook(input, machine) {
        planner.block(machine, change, [Blocker::WebhookNeeded(cause)]);
        return false;
    }
    let Some(pods) = remaining(input, machine) else {
        planner.block(machine, change, [Blocker::Draining(None)]);
        return false;
    };
    let left = Left::of(input, machine).filter(|_| pods.is_blocked);
    let requested = left.map_or_default(|it| it.requested());
    for pod in pods.evict.iter().chain(&requested) {
        let eviction = Action::EvictPod {
            machine: machine.machine.clone(),
            namespace: pod.namespace.clone(),
            name: pod.name.clone(),
            uid: pod.uid.clone(),
        };
        planner.push(machine, Move::Act(eviction));
    }
    if !pods.waiting.is_empty() {
        let is_emptied = left_pods(input, machine).is_some_and(|it| it.is_empty());
        let blocker = match is_emptied {
            true => Blocker::Detaching(pods.clone()),
            false => Blocker::Draining(Some(pods.clone())),
        };
        planner.block(machine, change, [blocker]);
    }
    pods.is_empty()
}
