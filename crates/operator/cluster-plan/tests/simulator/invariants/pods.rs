//! No Pod is disrupted without a drain, and none is drained for a harmless change. Ready means that one can start.

use std::collections::BTreeMap;

use nico_api::NixosConfiguration;
use nico_api::kubernetes_cluster::KubernetesClusterStatus;
use nico_api::machine_operation::OperationType;
use nico_api::names::MachineName;
use nico_api::node_change::{DrainKind, NodeChange};
use nico_cluster_plan::action::Action;
use nico_cluster_plan::observed::{Observed, Workload};
use nico_cluster_plan::plan::{Plan, drift};

use super::{Decision, watch};
use crate::cluster::Cluster;
use crate::events::Component;
use crate::world::World;

/// The default of `drain.timeout`, in seconds.
const DRAIN_TIMEOUT: i64 = 300;

/// The machines whose Pods run and could be moved, each with whether its drain has timed out.
pub(super) fn undrained(
    world: &World,
    number: usize,
    observed: &Observed,
) -> BTreeMap<MachineName, bool> {
    let cluster = &world.clusters[number];
    let can_drain = cluster.shape.drains && matches!(observed.workload, Workload::Reachable(_));
    let has_room = |machine| {
        cluster.nodes.iter().any(|(name, it)| {
            name != machine && it.reports_ready && !it.unschedulable && !it.is_reserved()
        })
    };
    let running = cluster.nodes.iter().filter(|(name, node)| {
        can_drain
            && node.has_pod
            && node.reports_ready
            && world.kubelet_works(number, name)
            && (!world.hosts[*name].is_control_plane() || has_room(*name))
    });
    running
        .map(|(name, node)| {
            (
                name.clone(),
                node.drain
                    .iter()
                    .any(|it| world.now - it.since.as_second() >= DRAIN_TIMEOUT),
            )
        })
        .collect()
}

/// Checked whenever NICO disrupts the Pods of a machine. A rollback waits for its drain only until that times out.
pub(crate) fn of_disruption(
    machine: &MachineName,
    decision: &Decision,
    is_rollback: bool,
) -> Result<(), String> {
    match decision.undrained.get(machine) {
        Some(false) if is_rollback => Err(format!("{machine} is rolled back without a drain")),
        Some(_) if !is_rollback => Err(format!("{machine} is disrupted without a drain")),
        _ => Ok(()),
    }
}

/// Whether an action drains a node for a change that has begun already, or for its rollback.
pub(super) fn is_late_drain(cluster: &Cluster, action: &Action) -> bool {
    let Action::DrainNode {
        machine, attempt, ..
    } = action
    else {
        return false;
    };
    let is_released = |it: &NixosConfiguration| {
        !it.spec.hold
            && NodeChange::of(it).permit.is_some()
            && NodeChange::of(it).changing_since.is_some()
    };
    DrainKind::parse(attempt) == DrainKind::Rollback
        || cluster.configuration_of(machine).is_some_and(is_released)
}

pub(super) fn is_staged_harmless(configuration: &NixosConfiguration) -> bool {
    let is_harmless = configuration.status.iter().any(|status| {
        status.reboot_required != Some(true)
            && status.staged.iter().any(|it| it.differences.is_some())
    });
    is_harmless && !drift::is_reported(configuration)
}

pub(super) fn of_plan(
    world: &World,
    number: usize,
    observed: &Observed,
    plan: &Plan,
) -> Result<(), String> {
    for action in &plan.actions {
        if let Action::RequestRepair { machine, operation } = action
            && operation.spec.type_ == OperationType::PowerCycle
        {
            let mut statuses = observed
                .configuration_of(machine)
                .into_iter()
                .flat_map(|it| &it.status);
            if observed.machines[machine].responds()
                || statuses.all(|it| it.lockout.is_none() && it.trial.is_none())
            {
                return Err(format!(
                    "{machine} is power-cycled, although no change has silenced it"
                ));
            }
        }
    }
    for machine in watch::begun_updates(world, number, observed, plan) {
        let is_drained = plan.actions.iter().any(
            |it| matches!(it, Action::DrainNode { machine: drained, .. } if *drained == machine),
        );
        // A worker also restarts for a setting that the control plane has yet to get.
        let has_one_setting = world.commits.iter().all(|it| it.setting == 0);
        if is_drained
            && has_one_setting
            && observed
                .configuration_of(&machine)
                .is_some_and(is_staged_harmless)
        {
            return Err(format!("{machine} is drained for a harmless change"));
        }
    }
    Ok(())
}

/// A node passes its Pod tests only if it can start a Pod, and a new cluster does not become Ready while all fail.
pub(super) fn of_status(
    world: &World,
    observed: &Observed,
    after: &KubernetesClusterStatus,
) -> Result<(), String> {
    let passed = Vec::from_iter(after.pod_tests.iter().flat_map(|it| &it.passed));
    let is_first = after.revision.is_some()
        && observed
            .cluster
            .status
            .iter()
            .all(|it| it.revision.is_none());
    let members = [
        &after.selected_control_plane_machines,
        &after.selected_data_plane_machines,
    ];
    let mut broken = observed.pod_tests.keys().filter(|it| {
        world.hosts[*it].is_broken(Component::Daemon, world.now)
            && members.iter().any(|all| all.contains(&it.to_string()))
    });
    match broken.find(|it| passed.contains(&&it.to_string()) || is_first && passed.is_empty()) {
        Some(machine) => Err(format!(
            "the status hides that {machine} cannot start a Pod"
        )),
        None => Ok(()),
    }
}
