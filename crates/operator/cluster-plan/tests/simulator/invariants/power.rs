//! No Node is fenced on the word of a doubtful plug, no machine is left off, and a stopped cluster is left alone.

use nico_api::kubernetes_cluster::Stop;
use nico_api::labels::OUT_OF_SERVICE;
use nico_cluster_plan::action::Action;
use nico_cluster_plan::observed::{Observed, Workload};
use nico_cluster_plan::plan::Plan;

use crate::world::World;

pub(super) fn of_plan(world: &World, observed: &Observed, plan: &Plan) -> Result<(), String> {
    for action in &plan.actions {
        match action {
            Action::RecordStop(None) => start_has_waited(world, observed)?,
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

/// A start ends before its timeout only if each stopped host has been seen to boot, by its Node or by an inspection.
fn start_has_waited(world: &World, observed: &Observed) -> Result<(), String> {
    let is_early = |it: &Stop| {
        it.started_at
            .is_some_and(|it| world.now < it.as_second() + 600)
    };
    let stop = observed.cluster.stop().filter(is_early).unwrap_or_default();
    let Workload::Reachable(view) = &observed.workload else {
        return Ok(());
    };
    for node in &view.nodes {
        let boot = stop.hosts.get(&node.name);
        let inspections = observed
            .inspections
            .iter()
            .filter_map(|(name, it)| Some((name, it.as_ref().ok()?)));
        let has_booted = inspections
            .chain(&observed.worker_inspections)
            .any(|(name, it)| name.as_str() == node.name && it.boot_id.as_ref() != boot);
        let is_member = observed
            .configurations
            .values()
            .any(|it| it.spec.machine_ref.name == node.name);
        if is_member && boot.is_some() && node.boot_id.as_ref() == boot && !has_booted {
            return Err(format!("a start ends without {}", node.name));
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
