//! Invariants about hosts that users have changed, reinstalled, or registered twice.

use kube::ResourceExt;
use nico_api::names::MachineName;
use nico_api::node_change::NodeChange;
use nico_cluster_plan::action::{Action, NodeRemoval};
use nico_cluster_plan::observed::{Observed, Workload};
use nico_cluster_plan::plan::{Plan, drift};

use super::members;
use crate::configuration::machine_of;
use crate::coverage::Situation;
use crate::events::Distribution;
use crate::host::Drift;
use crate::world::World;

pub(super) fn of_plan(
    world: &World,
    number: usize,
    observed: &Observed,
    plan: &Plan,
) -> Result<(), String> {
    if world.clusters[number].is_deleted() {
        return Ok(());
    }
    for configuration in members(observed, plan) {
        let machine = &configuration.spec.machine_ref.name;
        if drift::is_reported(configuration) && !plan.status.drifted_machines.contains(machine) {
            return Err(format!("the status omits the drift of {machine}"));
        }
    }
    for action in &plan.actions {
        if observed.cluster.spec.paused {
            starts_nothing(world, number, plan, action)?;
        }
        match action {
            Action::Claim { machine, .. } if !world.hosts.contains_key(machine) => {
                return Err(format!("{machine} is claimed, and is a duplicate"));
            }
            Action::DeleteNode { machine, .. } if stays(plan, machine) => {
                has_lost_its_data(world, number, observed, machine)?;
            }
            Action::UpdateConfiguration(it) if NodeChange::of(it).changing_since.is_some() => {
                was_forgotten(world, number, observed, &machine_of(it))?;
                is_not_known_to_work(world, number, observed, &machine_of(it))?;
            }
            _ => {}
        }
    }
    Ok(())
}

fn stays(plan: &Plan, machine: &MachineName) -> bool {
    let control_planes = plan.status.selected_control_plane_machines.iter();
    let mut selected = control_planes.chain(&plan.status.selected_data_plane_machines);
    selected.any(|name| name == machine.as_str())
}

/// A paused cluster completes the update of a node that is being drained, and runs the operations of a user. It starts no other
/// change on the machines that stay.
fn starts_nothing(
    world: &World,
    number: usize,
    plan: &Plan,
    action: &Action,
) -> Result<(), String> {
    let cluster = &world.clusters[number];
    let is_drained = |it: &MachineName| cluster.nodes.get(it).is_some_and(|it| it.drain.is_some());
    let is_requested = |machine: &MachineName| {
        let mut drains = world.operations.iter().filter(|it| it.spec.drain);
        drains.any(|it| {
            it.spec.machine_ref.name == machine.as_str()
                && it.labels().is_empty()
                && !it.is_finished()
        })
    };
    let machine = match action {
        Action::CreateConfiguration(it)
        | Action::StageConfiguration(it)
        | Action::UpdateJoinTarget(it) => Some(machine_of(it)),
        Action::UpdateConfiguration(it) => Some(machine_of(it)).filter(|it| !is_drained(it)),
        Action::DrainNode { .. } if super::pods::is_late_drain(cluster, action) => None,
        Action::DrainNode { machine, .. } if is_requested(machine) => None,
        Action::DrainNode { machine, .. }
        | Action::DeleteNode { machine, .. }
        | Action::RequestJoin { machine, .. } => Some(machine.clone()),
        Action::RemoveEtcdMember { operation, .. } => cluster.etcd.removed_by(operation).cloned(),
        _ => None,
    };
    match machine.filter(|machine| stays(plan, machine)) {
        Some(machine) => Err(format!("{machine} is changed while its cluster is paused")),
        None => Ok(()),
    }
}

/// The Node of a machine that stays and has joined is deleted only if the host has lost its data.
fn has_lost_its_data(
    world: &World,
    number: usize,
    observed: &Observed,
    machine: &MachineName,
) -> Result<(), String> {
    let has_data = world.hosts[machine]
        .data
        .is_some_and(|it| it.cluster == number);
    let status = observed
        .configuration_of(machine)
        .and_then(|it| it.status.as_ref());
    match has_data && status.is_some_and(|it| it.applied_commit.is_some()) {
        true => Err(format!(
            "the Node of {machine} is deleted, and the host has its data"
        )),
        false => Ok(()),
    }
}

/// A host that is known to have been reinstalled is not activated while etcd lists its old member.
fn was_forgotten(
    world: &World,
    number: usize,
    observed: &Observed,
    machine: &MachineName,
) -> Result<(), String> {
    let (cluster, host) = (&world.clusters[number], &world.hosts[machine]);
    let is_known = observed
        .configuration_of(machine)
        .is_some_and(drift::is_reported)
        && host.system.is_none()
        && host.drift == Drift::Probed
        && cluster.shape.distribution != Distribution::Unknown
        && matches!(observed.workload, Workload::Reachable(_));
    // Without a Node, a voter that cannot be inspected looks down, so NICO may see no quorum to remove with.
    let is_hidden =
        |it: &MachineName| world.hosts[it].is_nodeless() && !world.looks_ready(number, it);
    let is_known = is_known && !cluster.etcd.voters().any(is_hidden);
    match is_known && cluster.etcd.members.contains_key(machine) {
        true => Err(format!(
            "{machine} is activated before its old member has left"
        )),
        false => Ok(()),
    }
}

/// While a working cluster is cut off from the operator, no update starts on a node that serves it.
fn is_not_known_to_work(
    world: &World,
    number: usize,
    observed: &Observed,
    machine: &MachineName,
) -> Result<(), String> {
    let cluster = &world.clusters[number];
    let existing = observed.configuration_of(machine);
    let starts =
        existing.is_some_and(|it| it.spec.hold && NodeChange::of(it).changing_since.is_none());
    let is_serving = cluster.shape.distribution != Distribution::Unknown
        && world.hosts[machine].can_be_reached(world.now)
        && world.api_server_works(number, machine);
    let is_cut_off = matches!(observed.workload, Workload::Unreachable { .. });
    match is_cut_off && starts && is_serving {
        true => Err(format!(
            "{machine} works, and is updated during a partition"
        )),
        false => Ok(()),
    }
}

/// The situations of this module that a plan shows.
pub(crate) fn situations(
    world: &World,
    number: usize,
    observed: &Observed,
    plan: &Plan,
) -> impl Iterator<Item = Situation> + use<> {
    let is_kept = world.clusters[number].nodes.iter().any(|(name, node)| {
        let probed = world
            .machines
            .get(name)
            .and_then(|it| it.facts().machine_id());
        !node.reports_ready
            && world.hosts[name].installation == node.installation
            && probed.is_some_and(|id| id != node.machine_id.to_string())
    });
    let is_deleted = plan.actions.iter().any(|action| {
        matches!(
            action,
            Action::DeleteNode {
                cause: NodeRemoval::Reinstalled,
                ..
            }
        )
    });
    let mut conditions = plan.status.conditions.iter();
    let is_skipped = conditions.any(|it| it.message.contains("with the host of another Machine"));
    let is_reported = observed.cluster.spec.paused && !plan.status.drifted_machines.is_empty();
    [
        (is_kept, Situation::NodeKeptWithNewMachineId),
        (is_deleted, Situation::ReinstalledNodeDeleted),
        (is_skipped, Situation::DuplicateSkipped),
        (is_reported, Situation::DriftReportedWhilePaused),
    ]
    .into_iter()
    .filter_map(|(occurs, situation)| occurs.then_some(situation))
}
