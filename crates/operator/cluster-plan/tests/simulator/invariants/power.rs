//! No Node is fenced on the word of a doubtful plug, no machine is left off, and a stopped cluster is left alone.

use nico_api::labels::OUT_OF_SERVICE;
use nico_cluster_plan::action::Action;
use nico_cluster_plan::observed::Observed;
use nico_cluster_plan::plan::Plan;

use crate::world::World;

pub(super) fn of_plan(world: &World, observed: &Observed, plan: &Plan) -> Result<(), String> {
    for action in &plan.actions {
        match action {
            Action::RequestShutdown(_)
            | Action::RequestBackup(_)
            | Action::RecordStop(_)
            | Action::DeleteOperation { .. } => {}
            Action::RecordHealth(_) | Action::DrainNode { .. }
                if plan.actions.contains(&Action::RecordStop(None)) => {}
            _ if is_stopped(observed) => return Err("a stopped cluster is changed".to_owned()),
            Action::EditNode { machine, edit, .. }
                if edit
                    .taints
                    .values()
                    .flatten()
                    .any(|it| it.key == OUT_OF_SERVICE)
                    && world.hosts[machine].plug.is_doubtful =>
            {
                return Err(format!("{machine} is fenced with a doubtful plug"));
            }
            Action::RestoreNode { machine, .. }
                if observed.machines[machine].is_drained_for_maintenance() =>
            {
                return Err(format!("{machine} is uncordoned during its maintenance"));
            }
            _ => {}
        }
    }
    Ok(())
}

/// The status of such a cluster describes its rollout as it was at the stop.
pub(super) fn is_stopped(observed: &Observed) -> bool {
    observed.cluster.stop().is_some() && observed.cluster.metadata.deletion_timestamp.is_none()
}

pub(super) fn of_final_state(world: &World) -> Result<(), String> {
    let off = world
        .hosts
        .iter()
        .find(|it| !it.1.has_power || it.1.shutdown_at.is_some());
    off.map_or(Ok(()), |(name, _)| Err(format!("{name} is left off")))
}
