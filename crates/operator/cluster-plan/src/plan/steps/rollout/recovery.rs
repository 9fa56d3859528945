//! Records the [workloads](workloads) that a drain disturbs, and stops the rollout if one does not recover.

use std::collections::BTreeMap;

use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;
use nico_api::kubernetes_cluster::{Change, DisturbedWorkload};
use nico_api::names::MachineName;
use nico_api::node_change::{DrainKind, FailedStep, Failure};

use super::{Blocked, Move, Planner, RolloutInput, Stage, evictions};
use crate::observed::pods::{Owner, Resident};
use crate::plan::known::baseline::is_exempt;
use crate::plan::known::readiness::MachineState;
use crate::plan::permitted::cluster::{ClusterState, RolloutNode};
use crate::plan::permitted::watch;
use crate::plan::permitted::workloads::{self, IN_HANDOVER, Shortage, Standing, is_starting};

/// Whether the drain of a machine answers for this Pod of a workload.
pub(super) fn is_protected(
    input: &RolloutInput<'_>,
    machine: &MachineState,
    pod: &Resident,
) -> bool {
    workloads::timeout(input).is_some()
        && !machine.facts.is_down()
        && pod.is_ready
        && (pod.owner.iter()).any(|it| !is_exempt(&it.name, input.strategy))
}

/// The workloads that the drain of a machine has to record, each with its ready Pods there.
pub(super) fn to_record<'a>(
    input: &RolloutInput<'a>,
    machine: &MachineState,
) -> BTreeMap<&'a Owner, Vec<&'a Resident>> {
    let mut by_owner = BTreeMap::<_, Vec<_>>::new();
    let Some(view) = input.workload.view() else {
        return by_owner;
    };
    // A Pod that stays is down while its host reboots.
    let pods = evictions::residents(input, machine).chain(evictions::stuck(input, machine));
    for pod in pods.filter(|it| is_protected(input, machine, it)) {
        if let Some(owner) = pod
            .owner
            .as_ref()
            .filter(|_| view.pods.workload_of(pod).is_some())
        {
            by_owner.entry(owner).or_default().push(pod);
        }
    }
    by_owner
}

/// Returns the records for the next status.
pub(super) fn records(cluster: &ClusterState<'_>) -> Vec<DisturbedWorkload> {
    let input = cluster.input;
    let drained = input.machines.iter().chain(input.leaving);
    let drained = drained.filter(|it| it.drain().is_some());
    let drains = Vec::from_iter(drained.map(|it| (it, to_record(input, it))));
    let is_wanted = |record: &DisturbedWorkload| {
        let mut owners = drains.iter().flat_map(|(_, owners)| owners.keys());
        owners.any(|it| it.controller.uid == record.controller.uid)
    };
    let kept = input.disturbed.iter();
    let mut records = Vec::from_iter(kept.filter_map(|it| keep(cluster, it, is_wanted(it))));
    for (machine, owners) in &drains {
        let find = |owner: &Owner| {
            let mut all = records.iter();
            all.find(|it| it.controller.uid == owner.controller.uid)
        };
        // A Node records all its workloads or none, so that two Nodes never wait for each other.
        let is_free = owners
            .keys()
            .filter_map(|it| find(it))
            .all(|it| !evictions::waits_for(input, machine, it));
        let new = owners
            .iter()
            .filter(|(it, _)| is_free && find(it).is_none());
        let new = Vec::from_iter(new.filter_map(|(it, pods)| record(input, machine, it, pods)));
        records.extend(new);
    }
    records
}

/// Keeps a record until its Node is back, so that a replacement that soon crashes is noticed. It ends earlier if the workload
/// has moved, and another drain needs it.
fn keep(
    cluster: &ClusterState<'_>,
    record: &DisturbedWorkload,
    is_wanted: bool,
) -> Option<DisturbedWorkload> {
    let input = cluster.input;
    let machine = workloads::drained(input, record);
    let is_drained = machine.is_some_and(|it| it.drain().is_some());
    let standing = workloads::standing(input, record);
    let is_awaited = match standing {
        Standing::Released => return None,
        Standing::Recovered(replicas) => {
            let has_moved = replicas.pods.iter().all(|it| !it.is_on(&record.node));
            if !is_drained || has_moved && is_wanted {
                return None;
            }
            false
        }
        Standing::Unknown => false,
        Standing::Short(_) => {
            !is_drained || machine.is_some_and(|it| evictions::keeps_replica(input, it, record))
        }
    };
    // A workload gets its whole time again after an outage, and after a rollout that may have repaired it.
    let since = record.awaited_since.clone().unwrap_or(Time(input.now));
    let (attempt, since) = match standing {
        _ if record.attempt == input.attempt => (input.attempt, since),
        Standing::Short(shortage) if is_inherited(cluster, &shortage) => {
            (input.attempt, Time(input.now))
        }
        _ => (IN_HANDOVER, since),
    };
    Some(DisturbedWorkload {
        attempt: attempt.to_owned(),
        awaited_since: (is_awaited && input.uncertainty().is_none()).then_some(since),
        ..record.clone()
    })
}

/// Whether the current rollout takes over the wait for a workload from an earlier one.
///
/// The current rollout may be the fix, so it first updates the drained Node and the Nodes of the unready Pods. It takes over
/// earlier if one of its drains has to keep the workload's last replica, and so cannot go on without a result.
fn is_inherited(cluster: &ClusterState<'_>, shortage: &Shortage<'_>) -> bool {
    let (input, record) = (cluster.input, shortage.record);
    let holds_drain = cluster.nodes.iter().any(|node| {
        node.stage == Stage::Draining && evictions::keeps_replica(input, node.machine, record)
    });
    input.is_resolved && (!shortage.awaits_updates(cluster) || holds_drain)
}

fn record(
    input: &RolloutInput<'_>,
    machine: &MachineState,
    owner: &Owner,
    pods: &[&Resident],
) -> Option<DisturbedWorkload> {
    let view = input.workload.view()?;
    let replicas = view.pods.workloads.get(&owner.controller.uid)?;
    // Nobody expects a Pod back that needs a Node which is gone for good.
    let is_lost = |it: &&&Resident| it.is_pinned && evictions::is_final(machine);
    let lost = u32::try_from(pods.iter().filter(is_lost).count()).ok()?;
    Some(DisturbedWorkload {
        name: owner.name.clone(),
        controller: owner.controller.clone(),
        ready: replicas.steady().saturating_sub(lost),
        revision: replicas.revision.clone(),
        node: machine.observed_node.as_ref()?.name.clone(),
        attempt: input.attempt.to_owned(),
        update: machine.departure.is_none()
            && machine.is_drained_for(DrainKind::Rollout(input.attempt)),
        since: Time(input.now),
        awaited_since: None,
    })
}

/// Fails the rollout once a workload is overdue, and rolls back the node that is the likely cause.
pub(super) fn judge(planner: &mut Planner<'_>) {
    let input = planner.cluster.input;
    report_last_wait(planner);
    let Some(shortage) = overdue(&planner.cluster) else {
        return;
    };
    let culprit = shortage.culprit(&planner.cluster);
    let drained = workloads::drained(input, shortage.record).filter(|it| it.departure.is_none());
    let Some(machine) = culprit.or(drained).filter(|it| !planner.has_move(it)) else {
        return;
    };
    let failure = input.failure(FailedStep::Workloads, shortage.to_string());
    let step = match culprit.filter(|it| watch::can_undo(input, it)) {
        // The permit follows once a drained node has been returned to service.
        Some(_) => Move::RollBack(failure, None),
        None => Move::RecordFailure(failure),
    };
    planner.push(machine, step);
}

/// Rolls back a further updated node if the Pods have moved there from the first one, and fail there too.
pub(super) fn follow(planner: &mut Planner<'_>, (first, failure): &(MachineName, Failure)) {
    let input = planner.cluster.input;
    let has_had_its_time = |it: &Shortage<'_>| !it.unready().any(|pod| is_starting(input, pod));
    let shortage = overdue(&planner.cluster).filter(has_had_its_time);
    let culprit = shortage.and_then(|it| it.culprit(&planner.cluster));
    let culprit = culprit.filter(|it| watch::can_undo(input, it) && !planner.has_move(it));
    if let Some(machine) = culprit.filter(|_| failure.step == FailedStep::Workloads) {
        let cause = format!("rolled back, because Pods fail on it as they did on {first}");
        let failure = input.failure(FailedStep::Revert, cause);
        planner.push(machine, Move::RollBack(failure, None));
    }
}

/// A workload that has had its time to recover from an update, unless NICO cannot act on that now.
fn overdue<'a>(cluster: &ClusterState<'a>) -> Option<Shortage<'a>> {
    let input = cluster.input;
    // The rollback would wait for a running update, and that update for the rollback.
    let is_busy = |it: &RolloutNode<'_>| it.stage.is_in_progress() && it.stage != Stage::Draining;
    if input.paused || input.uncertainty().is_some() || cluster.nodes.iter().any(is_busy) {
        return None;
    }
    let mut own = workloads::of_updates(input).filter(|it| it.attempt == input.attempt);
    own.find_map(|it| match workloads::standing(input, it) {
        Standing::Short(shortage) if shortage.is_overdue => Some(shortage),
        _ => None,
    })
}

/// After the last node, no other change is left to report the wait.
fn report_last_wait(planner: &mut Planner<'_>) {
    let cluster = &planner.cluster;
    if cluster.nodes.iter().any(|it| it.stage.is_part_of_rollout()) {
        return;
    }
    let mut records = workloads::of_updates(cluster.input);
    let blocker = records.find_map(|it| workloads::wait_for(cluster.input, it));
    planner.blocked.extend(blocker.map(|blocker| Blocked {
        machine: None,
        change: Change::Update,
        blocker,
    }));
}
