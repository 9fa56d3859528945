//! Invariants of `status.history`.

use kube::ResourceExt;
use nico_api::kubernetes_cluster::{HistoryResult, KubernetesClusterStatus};
use nico_api::node_change::{FailedStep, NodeChange};
use nico_api::reason::ConfigurationReason;
use nico_cluster_plan::action::Action;
use nico_cluster_plan::observed::Observed;
use nico_cluster_plan::plan::{Plan, attempt, drift};

use crate::commits::systems;
use crate::configuration::has_reason;
use crate::world::World;

/// The history starts with the desired commit, and is never the only reason for a status write.
pub(super) fn of_status(
    world: &World,
    number: usize,
    observed: &Observed,
    after: &KubernetesClusterStatus,
) -> Result<(), String> {
    let cluster = &world.clusters[number];
    let newest = after.history.first().map(|entry| systems(&entry.commit));
    if world.knows_head(number)
        && !cluster.is_deleted()
        && newest != Some(cluster.desired_systems())
    {
        return Err(format!("the history starts with {newest:?}"));
    }
    let before = observed.cluster.status.clone().unwrap_or_default();
    keeps_failure(observed, after)?;
    let with_old_history = KubernetesClusterStatus {
        history: before.history.clone(),
        ..after.clone()
    };
    match before.history != after.history && before == with_old_history {
        true => Err(format!("only the history changes, to {:?}", after.history)),
        false => Ok(()),
    }
}

/// Another name for systems that have failed on a node does not start another rollout of them.
fn keeps_failure(observed: &Observed, after: &KubernetesClusterStatus) -> Result<(), String> {
    let before = observed
        .cluster
        .status
        .as_ref()
        .filter(|it| it.rollback == after.rollback);
    let (Some(old), Some(new)) = (before.and_then(|it| it.rollout.as_ref()), &after.rollout) else {
        return Ok(());
    };
    let is_renamed = old.target_commit != new.target_commit
        && systems(&old.target_commit) == systems(&new.target_commit)
        && old.target_hash == new.target_hash;
    let Some(failure) = old
        .failure
        .as_ref()
        .map(|it| &it.failure)
        .filter(|_| is_renamed)
    else {
        return Ok(());
    };
    let mut cluster = observed.cluster.clone();
    cluster
        .status
        .as_mut()
        .unwrap()
        .rollout
        .as_mut()
        .unwrap()
        .failure = None;
    let has_same_settings = attempt::current(&cluster) == failure.attempt;
    match has_same_settings && failure.step >= FailedStep::Activate && !failure.interrupted {
        true => Err("a commit that changes no system retries a failed one".to_owned()),
        false => Ok(()),
    }
}

/// Other members are not staged on a node that is in the health check of a new commit, whose failure would then go unrecorded.
pub(super) fn of_plan(observed: &Observed, plan: &Plan) -> Result<(), String> {
    for action in &plan.actions {
        if let Action::StageConfiguration(new) = action
            && let Some(old) = observed.configurations.get(&new.name_any())
            && has_reason(old, ConfigurationReason::Applied)
            && !drift::is_reported(old)
        {
            let record = NodeChange::of(old);
            let is_checked = record.changing_since.is_some()
                && record.failure.is_none()
                && !record.health_check.has_passed();
            let is_new = record
                .previous
                .is_some_and(|it| it.reference != old.spec.reference);
            let [before, after] = [&old.spec, &new.spec].map(|spec| {
                let mut spec = spec.clone();
                spec.additional_files.retain(|it| it.path != "cluster.nix");
                spec.hold = false;
                spec
            });
            if is_checked && is_new && before == after {
                return Err(format!(
                    "other members interrupt the update of {}",
                    new.name_any()
                ));
            }
        }
    }
    Ok(())
}

pub(crate) fn has_finished_rollback(status: &KubernetesClusterStatus) -> bool {
    let newest = status.history.first();
    newest.is_some_and(|it| it.rollback_of.is_some() && it.result == HistoryResult::Succeeded)
}
