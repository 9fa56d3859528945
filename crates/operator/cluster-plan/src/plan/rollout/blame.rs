//! Blames a node that has passed its health check, if the Pods that later drains move to it cannot start.
//!
//! Such a node keeps its previous spec until the rollout ends, so that it can still be rolled back.

use std::time::Duration;

use nico_api::kubernetes_cluster::{Change, FailurePolicy};

use crate::observed::StartingPod;
use crate::plan::annotations::Failure;
use crate::plan::baseline::is_exempt;
use crate::plan::health_check::has_elapsed;
use crate::plan::readiness::MachineState;

use super::blocker::{Blocker, names};
use super::cluster::{ClusterState, RolloutNode};
use super::{Move, Planner, Stage};

/// The step of such a failure.
const STEP: &str = "PodStart";

/// The time in which a kubelet reports that it cannot start a Pod. A Pod that takes longer is pulling its image.
const REPORT_TIMEOUT: Duration = Duration::from_secs(10);

/// Whether a failure was found after the node's update, when it no longer counted as unavailable.
pub(super) fn is_late(failure: &Failure) -> bool {
    failure.step == STEP
}

fn is_watched(node: &RolloutNode<'_>) -> bool {
    node.stage == Stage::Current && node.machine.annotations.previous.is_some()
}

/// The moved Pods that have not started on a node that this rollout has updated.
fn starting<'a>(cluster: &ClusterState<'a>) -> Vec<(&'a MachineState, &'a StartingPod)> {
    let Some(view) = cluster.input.workload.view() else {
        return vec![];
    };
    let watched = cluster.that(|it| is_watched(it) && it.machine.is_settled());
    let machine_of = |pod: &StartingPod| {
        let has_pod = |it: &&MachineState| it.observed_node.iter().any(|it| it.name == pod.node);
        watched.iter().copied().find(has_pod)
    };
    let fails_elsewhere = |pod: &StartingPod| {
        let mut others = view.starting.iter();
        others.any(|it| {
            it.workload == pod.workload && it.problem.is_some() && machine_of(it).is_none()
        })
    };
    let pods = view.starting.iter();
    pods.filter(|it| !is_exempt(&it.workload, cluster.input.strategy) && !fails_elsewhere(it))
        .filter_map(|pod| Some((machine_of(pod)?, pod)))
        .collect()
}

/// The updated node on which a Pod has been failing to start for the longest time.
fn suspect<'a>(cluster: &ClusterState<'a>) -> Option<(&'a MachineState, &'a StartingPod)> {
    let pods = starting(cluster).into_iter();
    pods.filter(|(_, pod)| pod.problem.is_some())
        .min_by_key(|(_, pod)| pod.since)
}

/// Whether a Pod cannot start on an updated node. No Pod is evicted meanwhile, and the rollout does not end.
pub(super) fn has_suspect(cluster: &ClusterState<'_>) -> bool {
    suspect(cluster).is_some()
}

/// Blocks the update of a serving node while moved Pods fail to start, or may be about to.
pub(super) fn blocker(cluster: &ClusterState<'_>, machine: &MachineState) -> Option<Blocker> {
    let is_open = |pod: &StartingPod| {
        pod.problem.is_some() || !has_elapsed(pod.since, REPORT_TIMEOUT, cluster.input.now)
    };
    let pods = starting(cluster);
    let has_pod = |node: &RolloutNode<'_>| pods.iter().any(|(it, pod)| node.is(it) && is_open(pod));
    let nodes = names(cluster.that(has_pod)).filter(|_| machine.facts.is_serving());
    nodes.map(Blocker::PodsStarting)
}

/// Reports the suspect, and fails its update once the Pod has waited for too long.
pub(super) fn judge(planner: &mut Planner<'_>) {
    let input = planner.cluster.input;
    let Some((machine, pod)) = suspect(&planner.cluster) else {
        return;
    };
    let cause = pod.problem.as_deref().unwrap_or_default();
    let message = format!("it cannot start the Pod {}: {cause}", pod.name);
    let blocker = Blocker::NodeUnhealthy(message.clone());
    planner.block(machine, Change::Update, [blocker]);
    let strategy = input.strategy;
    let limit = Duration::from(strategy.node_ready_timeout).min(strategy.drain.timeout.into());
    // The rollback would wait for a running update, and that update for the rollback.
    let is_busy = planner.cluster.nodes.iter().any(RolloutNode::is_changing);
    if is_busy
        || input.paused
        || !has_elapsed(pod.since, limit, input.now)
        || has_move(planner, machine)
    {
        return;
    }
    let failure = input.failure(STEP, message);
    let step = match strategy.on_failure {
        // The permit follows once a drained node has been returned to service.
        FailurePolicy::RollBackNode => Move::RollBack(failure, None),
        FailurePolicy::Stop => Move::RecordFailure(failure),
    };
    planner.push(machine, step);
}

/// Removes the previous specs, and the failures of earlier rollouts, once the rollout has ended.
pub(super) fn end_watch(planner: &mut Planner<'_>) {
    let cluster = &planner.cluster;
    if cluster.nodes.iter().any(|it| it.stage.is_part_of_rollout()) || has_suspect(cluster) {
        return;
    }
    for machine in cluster.that(|it| it.stage == Stage::Current && it.machine.is_up_to_date()) {
        if machine.annotations.has_records() && !has_move(planner, machine) {
            planner.push(machine, Move::ForgetPrevious);
        }
    }
}

/// Whether the plan already has a step for the machine, which a second write of its configuration could undo.
fn has_move(planner: &Planner<'_>, machine: &MachineState) -> bool {
    let mut moves = planner.moves.iter();
    moves.any(|(name, _)| *name == machine.machine)
}
