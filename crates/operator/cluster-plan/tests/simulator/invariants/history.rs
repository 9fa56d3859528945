//! Invariants of `status.history`.

use nico_api::kubernetes_cluster::{HistoryResult, KubernetesClusterStatus};
use nico_cluster_plan::observed::Observed;

use crate::world::World;

/// The history starts with the desired commit, and is never the only reason for a status write.
pub(super) fn of_status(
    world: &World,
    number: usize,
    observed: &Observed,
    after: &KubernetesClusterStatus,
) -> Result<(), String> {
    let cluster = &world.clusters[number];
    let newest = after.history.first().map(|entry| &entry.commit);
    if world.is_git_reachable && !cluster.is_deleted() && newest != Some(&cluster.desired_commit())
    {
        return Err(format!("the history starts with {newest:?}"));
    }
    let before = observed.cluster.status.clone().unwrap_or_default();
    let with_old_history = KubernetesClusterStatus {
        history: before.history.clone(),
        ..after.clone()
    };
    match before.history != after.history && before == with_old_history {
        true => Err(format!("only the history changes, to {:?}", after.history)),
        false => Ok(()),
    }
}

pub(crate) fn has_finished_rollback(status: &KubernetesClusterStatus) -> bool {
    let newest = status.history.first();
    newest.is_some_and(|it| it.rollback_of.is_some() && it.result == HistoryResult::Succeeded)
}
