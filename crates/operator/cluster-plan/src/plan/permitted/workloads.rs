//! Compares the workloads that drains have disturbed with their state before, and blocks the next drain until they have
//! recovered.
//!
//! A drain first records each workload of its Node in the status. A workload has one record, so of two Nodes that share
//! one, the second waits for the first.
//!
//! A rollout that begins during the wait may bring the fix. The record then belongs to no rollout until the new one takes it over.

use std::fmt;
use std::time::Duration;

use nico_api::duration::has_elapsed;
use nico_api::kubernetes_cluster::DisturbedWorkload;

use super::blocker::Blocker;
use super::cluster::{ClusterState, RolloutNode};
use super::input::RolloutInput;
use super::stage::Stage;
use crate::observed::pods::{Replica, ReplicaState, Replicas};
use crate::plan::known::baseline::is_exempt;
use crate::plan::known::readiness::MachineState;

/// The `attempt` of a record whose rollout was superseded before the wait had a result, until the new rollout takes it over.
pub(crate) const IN_HANDOVER: &str = "";

/// The state of a disturbed workload.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Standing<'a> {
    /// Its Pods were not read.
    Unknown,
    /// It has as many ready Pods as before, or as its owner wants now.
    Recovered(&'a Replicas),
    /// NICO no longer answers for it: its owner has deployed it since the record, or a user has exempted it or given up on it.
    Released,
    /// It has fewer ready Pods.
    Short(Shortage<'a>),
}

/// A workload with fewer ready Pods than before its drain.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Shortage<'a> {
    pub(crate) record: &'a DisturbedWorkload,
    pub(crate) replicas: &'a Replicas,
    expected: u32,
    /// Whether NICO has waited for `rollout.waitForWorkloads`.
    pub(crate) is_overdue: bool,
}

/// The time that a workload gets to recover; `None` if NICO does not wait for workloads.
pub(crate) fn timeout(input: &RolloutInput<'_>) -> Option<Duration> {
    input.strategy.workload_timeout()
}

/// Whether a Pod may still become ready. One that has been unready for the whole timeout is broken.
pub(crate) fn is_starting(input: &RolloutInput<'_>, pod: &Replica) -> bool {
    let has_time = |since| timeout(input).is_some_and(|it| !has_elapsed(since, it, input.now));
    matches!(pod.state, ReplicaState::Starting(since) if has_time(since))
}

/// The reason why a Pod of a workload that [is unproven](Replicas::is_unproven) is not evicted, which follows "it".
pub(crate) const UNPROVEN: &str = "would return in a revision of which no Pod is ready";

pub(crate) fn standing<'a>(
    input: &RolloutInput<'a>,
    record: &'a DisturbedWorkload,
) -> Standing<'a> {
    let Some(timeout) = timeout(input).filter(|_| !is_exempt(&record.name, input.strategy)) else {
        return Standing::Released;
    };
    let is_overdue = (record.awaited_since.iter()).any(|it| has_elapsed(it.0, timeout, input.now));
    // A new commit may be the fix, and `nico reconcile` accepts the workload as it is.
    if is_overdue && ![input.attempt, IN_HANDOVER].contains(&&*record.attempt) {
        return Standing::Released;
    }
    let view = input.workload.view();
    let Some(replicas) = view.and_then(|it| it.pods.workloads.get(&record.controller.uid)) else {
        return Standing::Unknown;
    };
    let expected = record.ready.min(replicas.desired.unwrap_or(u32::MAX));
    let is_known = !replicas.revision.is_empty() && !record.revision.is_empty();
    if is_known && replicas.revision != record.revision {
        Standing::Released
    } else if replicas.steady() >= expected {
        Standing::Recovered(replicas)
    } else {
        Standing::Short(Shortage {
            record,
            replicas,
            expected,
            is_overdue,
        })
    }
}

/// The machine of the Node that was drained, unless it has left the cluster.
pub(crate) fn drained<'a>(
    input: &RolloutInput<'a>,
    record: &DisturbedWorkload,
) -> Option<&'a MachineState> {
    let mut machines = input.machines.iter().chain(input.leaving);
    machines.find(|it| it.has_node_named(&record.node))
}

/// Whether the Node is still drained for its change. A workload may need that Node to recover.
pub(crate) fn is_out_of_service(cluster: &ClusterState<'_>, record: &DisturbedWorkload) -> bool {
    let is_busy = |node: &RolloutNode<'_>| node.active.is_some() || node.is_restarting;
    drained(cluster.input, record).is_some_and(|machine| {
        machine.drain().is_some() && cluster.node(machine).is_none_or(is_busy)
    })
}

/// The reason to wait for a workload, if there is one.
pub(crate) fn wait_for(input: &RolloutInput<'_>, record: &DisturbedWorkload) -> Option<Blocker> {
    match standing(input, record) {
        Standing::Recovered(_) | Standing::Released => None,
        Standing::Unknown => Some(Blocker::WorkloadRecovering(format!(
            "{} has not been checked since the drain of {}",
            record.name, record.node
        ))),
        Standing::Short(it) if it.is_overdue => Some(Blocker::WorkloadUnavailable(it.to_string())),
        Standing::Short(it) => Some(Blocker::WorkloadRecovering(it.to_string())),
    }
}

/// Whether a new rollout may repair a workload on this machine: its Node was drained, or has a Pod that is not going to start.
fn may_repair(
    input: &RolloutInput<'_>,
    machine: &MachineState,
    record: &DisturbedWorkload,
) -> bool {
    let Standing::Short(shortage) = standing(input, record) else {
        return record.attempt != input.attempt && machine.has_node_named(&record.node);
    };
    let broken = shortage.unready().filter(|it| !is_starting(input, it));
    let mut nodes = broken
        .filter_map(|it| it.node.as_ref())
        .chain([&record.node]);
    record.attempt != input.attempt && nodes.any(|it| machine.has_node_named(it))
}

/// Whether the machine's update may be the fix for a workload that an earlier rollout has left unavailable.
pub(crate) fn awaits_fix(input: &RolloutInput<'_>, machine: &MachineState) -> bool {
    let mut records = input.disturbed.iter();
    records.any(|it| wait_for(input, it).is_some() && may_repair(input, machine, it))
}

/// Blocks the drain of a machine while a workload has not recovered from a drain that has ended.
///
/// A Node does not wait for its own drain while that lasts, nor for a workload that its update may repair. Other Nodes keep a new
/// rollout from reaching that one for no longer than the timeout.
pub(super) fn blocker(cluster: &ClusterState<'_>, machine: &MachineState) -> Option<Blocker> {
    let input = cluster.input;
    let is_excused = |record: &DisturbedWorkload| {
        let is_own_drain = machine.has_node_named(&record.node) && machine.drain().is_some();
        let delays_fix = record.attempt == IN_HANDOVER
            && matches!(standing(input, record), Standing::Short(it) if it.is_overdue && it.awaits_updates(cluster));
        is_own_drain || delays_fix || may_repair(input, machine, record)
    };
    let awaited = input.disturbed.iter();
    let awaited = awaited.filter(|it| !is_out_of_service(cluster, it) && !is_excused(it));
    let blockers = awaited.filter_map(|record| wait_for(input, record));
    blockers.min_by_key(|it| !matches!(it, Blocker::WorkloadUnavailable(_)))
}

/// The records of drains for an update, in this rollout or in one that it has superseded.
pub(crate) fn of_updates<'a>(
    input: &'a RolloutInput<'a>,
) -> impl Iterator<Item = &'a DisturbedWorkload> {
    input.disturbed.iter().filter(|it| it.update)
}

/// Whether the rollout cannot end yet, because a workload has not recovered from an update.
pub(crate) fn is_undecided(cluster: &ClusterState<'_>) -> bool {
    of_updates(cluster.input).any(|record| wait_for(cluster.input, record).is_some())
}

impl<'a> Shortage<'a> {
    /// The Pods that exist and do not count as ready.
    pub(crate) fn unready(&self) -> impl Iterator<Item = &'a Replica> + Clone {
        let pods = self.replicas.pods.iter();
        pods.filter(|it| it.state != ReplicaState::Ready)
    }

    /// Whether the rollout has yet to update the drained Node, or the Node of an unready Pod.
    pub(crate) fn awaits_updates(&self, cluster: &ClusterState<'_>) -> bool {
        let of_unready = self.unready().filter_map(|it| it.node.as_ref());
        of_unready.chain([&self.record.node]).any(|name| {
            let mut nodes = cluster.nodes.iter();
            nodes.any(|it| it.stage.is_part_of_rollout() && it.machine.has_node_named(name))
        })
    }

    /// Whether all that the workload lacks is room on a Node.
    pub(crate) fn lacks_room(&self) -> bool {
        let mut unready = self.unready();
        self.replicas.pods.len() >= self.expected as usize
            && unready.all(|it| matches!(it.state, ReplicaState::Unschedulable(_)))
    }

    /// The updated machine that is the likely cause: the one whose Node has the unready Pods, or else the one that had room for
    /// them before its update. There is none if Pods fail on another Node too, or if another Node is out of service.
    pub(crate) fn culprit(&self, cluster: &ClusterState<'a>) -> Option<&'a MachineState> {
        let updated = |name: &str| {
            let has_node = |it: &RolloutNode<'_>| {
                let mut own = it.machine.observed_node.iter();
                it.stage == Stage::Current
                    && it.machine.record.previous.is_some()
                    && own.any(|node| node.name == name && node.ready)
            };
            cluster.that(has_node).pop()
        };
        if self.lacks_room() {
            let mut nodes = cluster.input.workload.view()?.nodes.iter();
            let are_all_in_service = nodes.all(|it| it.ready && it.drain.is_none());
            return updated(&self.record.node).filter(|_| are_all_in_service);
        }
        let nodes = self.unready().filter_map(|it| it.node.as_deref());
        let suspects: Option<Vec<_>> = nodes.map(updated).collect();
        suspects?.first().copied()
    }
}

impl fmt::Display for Shortage<'_> {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (name, ready, node) = (&self.record.name, self.replicas.steady(), &self.record.node);
        write!(
            out,
            "{name} has {ready} of the {} ready Pods that it had before the drain of {node}: ",
            self.expected
        )?;
        let is_starting = |it: &&Replica| matches!(it.state, ReplicaState::Starting(_));
        let Some(pod) = self.unready().min_by_key(is_starting) else {
            return out.write_str("its controller has not created a replacement");
        };
        let place = pod.node.as_ref().map(|node| format!(" on {node}"));
        write!(out, "{}{} ", pod.name, place.unwrap_or_default())?;
        match &pod.state {
            ReplicaState::Ready | ReplicaState::Restarted => out.write_str("has just restarted"),
            ReplicaState::Starting(_) => out.write_str("is not ready"),
            ReplicaState::Failing(cause) => write!(out, "fails: {cause}"),
            ReplicaState::Unschedulable(cause) => write!(out, "finds no Node: {cause}"),
        }
    }
}
