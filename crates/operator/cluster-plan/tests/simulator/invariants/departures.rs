//! Invariants of removing machines from a running cluster.

use k8s_openapi::jiff::Timestamp;
use nico_api::names::MachineName;
use nico_cluster_plan::action::Action;
use nico_cluster_plan::observed::{Observed, Workload};
use nico_cluster_plan::plan::Plan;
use nico_cluster_plan::role::Role;

use crate::cluster::Cluster;
use crate::world::World;

use super::role;

/// A deletion that no user has confirmed erases no volume, and no etcd that it has not backed up.
fn loses_nothing_unasked(
    cluster: &Cluster,
    observed: &Observed,
    plan: &Plan,
    deleted: Timestamp,
) -> Result<(), String> {
    let resets = |it: &Action| matches!(it, Action::DeleteConfiguration { .. });
    let is_asked = observed.cluster.is_deletion_confirmed();
    if is_asked || !plan.actions.iter().any(resets) || !cluster.has_responded() {
        return Ok(());
    }
    match &cluster.backup {
        _ if cluster.workloads.claims().next().is_some() => {
            Err("a deletion erases a volume".to_owned())
        }
        Some(backup) if backup.time() >= deleted => Ok(()),
        _ => Err("a deletion erases etcd without a backup".to_owned()),
    }
}

/// A working worker is drained before it leaves, and control plane nodes leave one at a time. The
/// deletion of its Machine alone makes no working node leave.
pub(super) fn of_plan(
    world: &World,
    number: usize,
    observed: &Observed,
    plan: &Plan,
) -> Result<(), String> {
    if let Some(deleted) = &observed.cluster.metadata.deletion_timestamp {
        return loses_nothing_unasked(&world.clusters[number], observed, plan, deleted.0);
    }
    let Workload::Reachable(view) = &observed.workload else {
        return Ok(());
    };
    let mut control_planes = 0;
    for action in &plan.actions {
        let cluster = &world.clusters[number];
        let machine = match action {
            Action::DeleteConfiguration { machine, .. } | Action::DeleteNode { machine, .. } => {
                Some(machine)
            }
            Action::RemoveEtcdMember { operation, .. } => cluster
                .etcd
                .removed_by(operation)
                .filter(|machine| world.has_member_data(number, machine)),
            _ => None,
        };
        let Some(machine) = machine else {
            continue;
        };
        let node = view.nodes.iter().find(|node| node.name == machine.as_str());
        let Some(configuration) = observed.configuration_of(machine) else {
            continue;
        };
        // A learner has not finished its join, and keeps its replacement out of etcd.
        let is_ready =
            world.looks_ready(number, machine) && cluster.etcd.learner() != Some(machine);
        let is_worker = role(configuration) == Role::Worker;
        let has_left_etcd = !is_worker && !cluster.etcd.members.contains_key(machine);
        let is_already_leaving = configuration.is_removal_approved() || has_left_etcd;
        if is_ready && !is_already_leaving && observed.machines.contains_key(machine) {
            others_are_ready(world, number, observed, plan, machine)?;
        }
        let is_confirmed = observed.machines.contains_key(machine)
            || (observed.cluster.approved_removals()).contains(machine.as_str());
        let has_run = (configuration.status.iter()).any(|it| it.applied_commit.is_some());
        if is_ready && has_run && !is_already_leaving && !is_confirmed {
            return Err(format!("{machine} leaves because its Machine was deleted"));
        }
        let pods = view.draining.get(machine.as_str());
        let is_drained =
            node.is_some_and(|it| it.drain.is_some()) && pods.is_some_and(Vec::is_empty);
        let drains = cluster.shape.drains;
        if is_ready && drains && is_worker && !is_drained && !is_already_leaving {
            return Err(format!("{machine} leaves before it is drained"));
        }
        if is_worker || has_left_etcd || matches!(action, Action::DeleteConfiguration { .. }) {
            continue;
        }
        if is_ready && cluster.etcd.is_voter(machine) {
            not_yet_replaced(world, number, plan, machine)?;
        }
        control_planes += usize::from(is_ready);
    }
    if control_planes > 1 {
        return Err(format!("{control_planes} control planes leave at once"));
    }
    Ok(())
}

/// A working machine leaves only when the requested number of other machines is Ready.
fn others_are_ready(
    world: &World,
    number: usize,
    observed: &Observed,
    plan: &Plan,
    machine: &MachineName,
) -> Result<(), String> {
    let spec = &observed.cluster.spec;
    let planes = [
        (
            &spec.control_plane,
            &plan.status.selected_control_plane_machines,
        ),
        (
            &spec.data_plane(),
            &plan.status.selected_data_plane_machines,
        ),
    ];
    for (plane, selected) in planes {
        let is_ready = |name: &&String| world.looks_ready(number, &name.parse().unwrap());
        let ready = selected.iter().filter(is_ready).count();
        if ready < plane.size() {
            return Err(format!(
                "{machine} leaves while only {ready} of the {} requested machines are Ready: {selected:?}",
                plane.size()
            ));
        }
    }
    Ok(())
}

/// A working control plane node leaves only when all remaining ones are etcd voters.
fn not_yet_replaced(
    world: &World,
    number: usize,
    plan: &Plan,
    machine: &MachineName,
) -> Result<(), String> {
    let stays = &plan.status.selected_control_plane_machines;
    let learner = world.clusters[number].etcd.learner();
    match learner.filter(|name| stays.iter().any(|stays| stays == name.as_str())) {
        Some(joining) => Err(format!(
            "control plane {machine} leaves before {joining} votes"
        )),
        None => Ok(()),
    }
}
