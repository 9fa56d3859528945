//! Blames a node that has passed its health check, if the Pods that later drains move to it cannot start.
//!
//! Such a node keeps its previous spec until its watch ends, so that it can still be rolled back.

use std::time::Duration;

use k8s_openapi::jiff::Timestamp;
use nico_api::duration::has_elapsed;
use nico_api::kubernetes_cluster::{Change, FailurePolicy};
use nico_api::node_change::FailedStep;
use nico_api::node_change::health_check::Watch;

use crate::plan::known::reversibility::{Occasion, can_roll_back};
use crate::plan::permitted::suspects::{has_suspect, suspect};
use crate::plan::permitted::{watch, workloads};

use super::{Move, Planner};
use crate::plan::permitted::blocker::Blocker;
use crate::plan::permitted::cluster::RolloutNode;
use crate::plan::permitted::stage::Stage;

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
        || planner.has_move(machine)
    {
        return;
    }
    let failure = input.failure(FailedStep::PodStart, message);
    let step = match strategy.on_failure {
        // The permit follows once a drained node has been returned to service.
        FailurePolicy::RollBackNode if can_roll_back(machine, Occasion::Later) => {
            Move::RollBack(failure, None)
        }
        FailurePolicy::RollBackNode | FailurePolicy::Stop => Move::RecordFailure(failure),
    };
    planner.push(machine, step);
}

/// Once the rollout has ended, starts the last part of each node's watch. After that, removes its previous spec and the
/// failures of earlier rollouts.
pub(super) fn end_watch(planner: &mut Planner<'_>) {
    let (cluster, input) = (&planner.cluster, planner.cluster.input);
    if cluster.nodes.iter().any(|it| it.stage.is_part_of_rollout())
        || has_suspect(cluster)
        || workloads::is_undecided(cluster)
        || cluster
            .nodes
            .iter()
            .any(|it| watch::may_be_rolled_back(cluster, it))
    {
        return;
    }
    for machine in cluster.that(|it| it.stage == Stage::Current && it.machine.is_up_to_date()) {
        if !machine.record.has_records() || planner.has_move(machine) {
            continue;
        }
        let mut check = machine.record.health_check.clone();
        match (check.watch.as_deref_mut(), watch::extension(input, machine)) {
            (
                Some(Watch {
                    until: until @ None,
                    ..
                }),
                Some(time),
            ) => {
                *until = Some(input.now.checked_add(time).unwrap_or(Timestamp::MAX));
                planner.push(machine, Move::RecordHealth(check));
            }
            (
                Some(Watch {
                    until: Some(end), ..
                }),
                Some(_),
            ) if input.now < *end => {}
            _ => planner.push(machine, Move::ForgetPrevious),
        }
    }
}
