//! Invariants of restarts and of the renewal of certificates.

use nico_api::kubernetes_cluster::KubernetesClusterStatus;
use nico_cluster_plan::action::Action;
use nico_cluster_plan::observed::Observed;
use nico_cluster_plan::plan::{Plan, restart};

use crate::configuration::machine_of;
use crate::world::World;

/// No restart begins in a paused cluster.
pub(super) fn of_plan(observed: &Observed, plan: &Plan) -> Result<(), String> {
    for action in &plan.actions {
        if let Action::RequestRestart { machine, .. } = action {
            let nodes = super::nodes(observed);
            let is_drained = nodes
                .iter()
                .any(|it| it.name == machine.as_str() && it.drain.is_some());
            if observed.cluster.is_paused() && !is_drained {
                return Err(format!("{machine} is restarted in a paused cluster"));
            }
        }
    }
    Ok(())
}

/// The requested restart is complete, and no certificate or reboot is due.
pub(super) fn of_final_state(
    world: &World,
    number: usize,
    status: &KubernetesClusterStatus,
) -> Result<(), String> {
    let cluster = &world.clusters[number];
    if let Some(request) = restart::requested(&cluster.object) {
        let restart = status.restart.as_ref().filter(|it| it.request == request);
        if restart.is_none_or(|it| !it.pending.is_empty()) {
            return Err(format!(
                "the restart does not end: {restart:?}, {:?}",
                status.blockers
            ));
        }
    }
    let mut statuses = cluster.configurations.values().flat_map(|it| &it.status);
    if statuses.any(|it| it.reboot_required == Some(true)) {
        return Err(format!(
            "a deferred reboot does not happen: {:?}",
            status.blockers
        ));
    }
    let mut machines = cluster.configurations.values().map(machine_of);
    match machines.find(|it| world.awaits_renewal(it)) {
        Some(machine) => Err(format!(
            "certificates are not renewed: {machine}, {:?}",
            status.blockers
        )),
        None => Ok(()),
    }
}
