//! Decides for each Pod of a drained Node whether it is evicted now, later or not at all.

use std::collections::BTreeMap;

use nico_api::kubernetes_cluster::DisturbedWorkload;
use nico_api::node_change::DrainKind;

use super::{RolloutInput, recovery};
use crate::observed::View;
use crate::observed::pods::{Replica, ReplicaState, Replicas, Resident};
use crate::plan::known::readiness::MachineState;
use crate::plan::known::webhooks::{LastBackend, last_backends};
use crate::plan::permitted::workloads::{self, Standing, UNPROVEN};

/// The reason why a Pod is not evicted yet.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Hold {
    /// Follows the name of the Pod.
    pub(super) cause: String,
    /// Whether only a user can end the hold. The others do not count against `drain.timeout`.
    pub(super) needs_user: bool,
}

impl Hold {
    fn for_now(cause: String) -> Self {
        Self {
            cause,
            needs_user: false,
        }
    }

    fn for_user(cause: &str) -> Self {
        Self {
            cause: format!(
                "{cause}; repair the workload, or list it in rollout.exemptFromHealthCheck"
            ),
            needs_user: true,
        }
    }
}

/// Whether the Pods will not return to the Node after its change.
pub(super) fn is_final(machine: &MachineState) -> bool {
    machine.departure.is_some() || machine.is_drained_for(DrainKind::Taint)
}

fn view_and_node<'a, 'm>(
    input: &RolloutInput<'a>,
    machine: &'m MachineState,
) -> Option<(&'a View, &'m str)> {
    Some((
        input.workload.view()?,
        &machine.observed_node.as_ref()?.name,
    ))
}

fn is_in_service(view: &View, name: &str) -> bool {
    let mut nodes = view.nodes.iter();
    !view.silent.contains(name) && nodes.any(|it| it.name == name && it.ready && it.drain.is_none())
}

fn webhook_pods<'a>(input: &RolloutInput<'a>, machine: &MachineState) -> Vec<LastBackend<'a>> {
    view_and_node(input, machine).map_or(vec![], |(view, node)| {
        last_backends(&view.pods, node, |other| is_in_service(view, other))
    })
}

/// The Pods that keep running through the change, each with the reason, which follows "it".
pub(super) fn staying<'a>(
    input: &RolloutInput<'a>,
    machine: &MachineState,
) -> Vec<(&'a Resident, String)> {
    let Some((view, node)) = view_and_node(input, machine) else {
        return vec![];
    };
    // Its replacement would come back too, so the drain would never end.
    let late = view.pods.on(node).iter().filter(|it| it.is_late);
    let late = late.map(|pod| (pod, "came to the Node despite the cordon".to_owned()));
    let needed = webhook_pods(input, machine).into_iter();
    let needed = needed.filter(|it| it.reason_to_stay.is_some() && !is_final(machine));
    let needed = needed.map(|it| (it.pod, it.to_string()));
    // A crashing Pod must not block the change that may fix it. A drain for good still waits, because the Pod would be lost.
    let may_stay = workloads::timeout(input).is_some() && !is_final(machine);
    let failing = view.pods.on(node).iter();
    let failing = failing.filter(|it| may_stay && fails_under_budget(view, node, it));
    let cause = "keeps failing, and its PodDisruptionBudget forbids its eviction";
    let failing = failing.map(|pod| (pod, cause.to_owned()));
    let stuck = stuck(input, machine)
        .into_iter()
        .map(|pod| (pod, UNPROVEN.to_owned()));
    late.chain(needed).chain(failing).chain(stuck).collect()
}

/// The Pods that stay because their workload's deployment is stuck, so that an eviction would lose them.
pub(super) fn stuck<'a>(input: &RolloutInput<'a>, machine: &MachineState) -> Vec<&'a Resident> {
    let Some((view, node)) = view_and_node(input, machine).filter(|_| !is_final(machine)) else {
        return vec![];
    };
    let is_stuck = |it: &Replicas| it.is_unproven && !may_be_proven(input, it);
    Vec::from_iter(view.pods.on(node).iter().filter(|pod| {
        recovery::is_protected(input, machine, pod)
            && view.pods.workload_of(pod).is_some_and(is_stuck)
    }))
}

fn may_be_proven(input: &RolloutInput<'_>, replicas: &Replicas) -> bool {
    replicas
        .pods
        .iter()
        .any(|it| workloads::is_starting(input, it))
}

/// Whether a Pod keeps failing and cannot be evicted. By default, a budget that is not met protects even such a Pod.
fn fails_under_budget(view: &View, node: &str, pod: &Resident) -> bool {
    let mut drained = view.draining.get(node).into_iter().flatten();
    let Some(held) = drained.find(|it| it.uid == pod.uid && it.held_by.is_some()) else {
        return false;
    };
    let workloads = (pod.owner.iter()).filter_map(|it| view.pods.workloads.get(&it.controller.uid));
    let mut replicas = workloads.flat_map(|it| &it.pods);
    replicas.any(|it| it.name == held.name && matches!(it.state, ReplicaState::Failing(_)))
}

/// The reason why a drain for good must not begin to evict: it would end a webhook that the cluster needs.
pub(super) fn lost_webhook(input: &RolloutInput<'_>, machine: &MachineState) -> Option<String> {
    workloads::timeout(input).filter(|_| is_final(machine) && !machine.facts.is_down())?;
    let mut needed = webhook_pods(input, machine).into_iter();
    let backend = needed.find(|it| it.reason_to_stay.is_some())?;
    Some(format!("{} {backend}", backend.pod.name))
}

/// The Pods that the drain evicts sooner or later.
pub(super) fn residents<'a>(
    input: &RolloutInput<'a>,
    machine: &MachineState,
) -> impl Iterator<Item = &'a Resident> + use<'a> {
    let staying = staying(input, machine);
    let ignores_skip = machine.departure.is_some();
    let pods = view_and_node(input, machine).map(|(view, node)| (view, view.pods.on(node)));
    let pods = pods.into_iter().flat_map(move |(view, pods)| {
        let pods = pods.iter();
        pods.filter(move |it| ignores_skip || !view.skipped.contains(&it.uid))
    });
    pods.filter(move |pod| staying.iter().all(|(it, _)| it.uid != pod.uid))
}

/// Returns the holds by the UID of their Pod.
pub(super) fn holds(input: &RolloutInput<'_>, machine: &MachineState) -> BTreeMap<String, Hold> {
    let running = Vec::from_iter(residents(input, machine).filter(|it| it.ends_at.is_none()));
    if let Some(hold) = of_all_pods(input, machine) {
        return (running.iter().map(|it| (it.uid.clone(), hold.clone()))).collect();
    }
    let mut holds = BTreeMap::new();
    for (owner, pods) in recovery::to_record(input, machine) {
        let mut records = input.disturbed.iter();
        if let Some(record) = records.find(|it| it.controller.uid == owner.controller.uid)
            && let Some((pod, hold)) = of_last_replica(input, machine, record, &pods)
        {
            holds.insert(pod.uid.clone(), hold);
        }
    }
    for pod in running
        .iter()
        .filter(|it| recovery::is_protected(input, machine, it))
    {
        let replicas = input
            .workload
            .view()
            .and_then(|it| it.pods.workload_of(pod));
        let hold = replicas
            .filter(|it| it.is_unproven)
            .map(|it| match may_be_proven(input, it) {
                true => Hold::for_now(UNPROVEN.to_owned()),
                false => Hold::for_user(UNPROVEN),
            });
        holds.extend(hold.map(|it| (pod.uid.clone(), it)));
    }
    // Without the webhook, the other Pods could not be replaced, and perhaps not even evicted.
    let last = webhook_pods(input, machine);
    let has_others = running
        .iter()
        .any(|pod| !holds.contains_key(&pod.uid) && last.iter().all(|it| it.pod.uid != pod.uid));
    for backend in last.iter().filter(|_| has_others) {
        let hold = Hold::for_now(format!("{backend}, and goes last"));
        holds.entry(backend.pod.uid.clone()).or_insert(hold);
    }
    holds
}

/// The reason why no Pod may be evicted yet.
fn of_all_pods(input: &RolloutInput<'_>, machine: &MachineState) -> Option<Hold> {
    workloads::timeout(input)?;
    let owners = recovery::to_record(input, machine);
    let records = Vec::from_iter(owners.keys().map(|owner| {
        let mut records = input.disturbed.iter();
        records.find(|it| it.controller.uid == owner.controller.uid)
    }));
    if let Some(other) = (records.iter().flatten()).find(|it| waits_for(input, machine, it)) {
        let (name, node) = (&other.name, &other.node);
        let cause = format!("waits until {name} has recovered from the drain of {node}");
        return Some(Hold::for_now(cause));
    }
    // The record has to be stored first, or a restart of the operator would lose the state before the drain.
    let cause = "waits until the state of the workloads is recorded";
    (records.contains(&None)).then(|| Hold::for_now(cause.to_owned()))
}

/// Whether the machine's drain waits for a workload that the drain of another Node has disturbed. It does not once it has
/// begun to evict, or once the wait for that workload is over.
pub(super) fn waits_for(
    input: &RolloutInput<'_>,
    machine: &MachineState,
    record: &DisturbedWorkload,
) -> bool {
    let is_own = |it: &DisturbedWorkload| machine.has_node_named(&it.node);
    let is_over =
        matches!(workloads::standing(input, record), Standing::Short(it) if it.is_overdue);
    !is_own(record) && !is_over && !input.disturbed.iter().any(is_own)
}

/// Whether the machine's drain waits for another replica of this workload.
pub(super) fn keeps_replica(
    input: &RolloutInput<'_>,
    machine: &MachineState,
    record: &DisturbedWorkload,
) -> bool {
    let mut owners = recovery::to_record(input, machine).into_iter();
    let own = owners.find(|(owner, _)| owner.controller.uid == record.controller.uid);
    own.is_some_and(|(_, pods)| of_last_replica(input, machine, record, &pods).is_some())
}

/// Keeps one of a workload's ready `pods` while no other Node has one, for as long as another can still become ready.
fn of_last_replica<'a>(
    input: &RolloutInput<'_>,
    machine: &MachineState,
    record: &DisturbedWorkload,
    pods: &[&'a Resident],
) -> Option<(&'a Resident, Hold)> {
    let (view, node) = view_and_node(input, machine)?;
    let replicas = view.pods.workloads.get(&record.controller.uid)?;
    let is_elsewhere = |it: &&Replica| {
        (it.node.as_deref()).is_some_and(|name| name != node && is_in_service(view, name))
    };
    if replicas
        .pods
        .iter()
        .filter(is_elsewhere)
        .any(Replica::serves)
    {
        return None;
    }
    // A StatefulSet replaces a Pod only while those before it are ready, so the first one stays.
    let candidates = pods.iter().filter(|it| !view.pods.shares_volume(node, it));
    let kept = *candidates.min_by_key(|it| (!it.is_pinned, &it.name))?;
    let mut hold = Hold::for_now(format!("is the last ready Pod of {}", record.name));
    let another_can_move = pods.iter().any(|it| it.uid != kept.uid && !it.is_pinned);
    let another_is_starting =
        (replicas.pods.iter().filter(is_elsewhere)).any(|it| workloads::is_starting(input, it));
    let another_is_expected = match workloads::standing(input, record) {
        // A Node that is being updated may bring room.
        Standing::Short(it) if it.lacks_room() => is_another_node_returning(input, node),
        Standing::Short(it) => {
            let cause = format!("is the last ready Pod of its workload, and {it}");
            hold = match it.is_overdue {
                true => Hold::for_user(&cause),
                false => Hold::for_now(cause),
            };
            true
        }
        Standing::Unknown | Standing::Recovered(_) | Standing::Released => false,
    };
    (another_can_move || another_is_starting || another_is_expected).then_some((kept, hold))
}

fn is_another_node_returning(input: &RolloutInput<'_>, node: &str) -> bool {
    input.machines.iter().any(|other| {
        let is_other = other.observed_node.iter().any(|it| it.name != node);
        let is_emptied = other.drain().is_some() && residents(input, other).next().is_none();
        is_other && is_emptied && !is_final(other) && !other.host.power.is_left_alone()
    })
}
