//! Changes the parts of a configuration that need no rollout: the join target, and references to Secrets.

use nico_api::kubernetes_cluster::Change;

use crate::plan::readiness::ConfigurationState;

use super::cluster::RolloutNode;
use super::disruption::{Disruption, check};
use super::{Move, Planner, Stage};

/// Reconfigures the machines that pass the disruption check. Waiting is not reported, because the cluster works
/// without the change.
pub(super) fn plan(planner: &mut Planner<'_>) {
    let nodes = planner.cluster.nodes.clone();
    let next = next_to_copy_secrets(&nodes);
    for RolloutNode { machine, .. } in &nodes {
        let is_stale = machine.has_stale_join_target() || next.is_some_and(|it| it.is(machine));
        if !is_stale || planner.cluster.input.paused {
            continue;
        }
        let what = match machine.annotations.changing_since {
            Some(_) => Disruption::Resume(machine),
            None => Disruption::Reconfigure(machine),
        };
        if let Ok(permit) = check(&planner.cluster, what) {
            planner.cluster.start(machine, Change::Update);
            planner.push(machine, Move::UpdateJoinTarget(permit));
        }
    }
}

/// The next machine whose configuration stops referencing Secrets directly, and references their immutable
/// copies instead. Machines switch one at a time, because a Secret may have just changed, in which case
/// the switch delivers a new value.
fn next_to_copy_secrets<'a>(nodes: &'a [RolloutNode<'a>]) -> Option<&'a RolloutNode<'a>> {
    let mut running = nodes.iter().filter(|node| node.stage != Stage::Joining);
    let are_settled = running.clone().all(|node| {
        node.stage == Stage::Current && node.machine.configuration == ConfigurationState::Applied
    });
    running.find(|node| are_settled && node.machine.references_secret_directly)
}
