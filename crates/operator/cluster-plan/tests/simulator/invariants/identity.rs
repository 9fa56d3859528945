//! NICO does not take an empty cluster for the one that it replaces.

use nico_api::kubernetes_cluster::Phase;
use nico_cluster_plan::plan::Plan;

use crate::world::World;
use crate::world::identity::Loss;

/// Until a user accepts the loss, NICO does nothing with a control plane that it can see, and reports the failure.
pub(super) fn of_plan(world: &World, number: usize, plan: &Plan) -> Result<(), String> {
    let cluster = &world.clusters[number];
    if cluster.loss != Some(Loss::Unapproved) || cluster.is_partitioned {
        return Ok(());
    }
    match (plan.status.phase, &*plan.actions) {
        (Some(Phase::Failed), []) => Ok(()),
        (phase, _) => Err(format!(
            "a cluster without its data is in use, and {phase:?}"
        )),
    }
}
