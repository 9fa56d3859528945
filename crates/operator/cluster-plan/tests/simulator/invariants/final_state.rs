//! Invariants of the final state, once the faults have stopped and every cluster has converged.

use kube::ResourceExt;
use kube::core::{Selector, SelectorExt};
use nico_api::kubernetes_cluster::{KubernetesClusterStatus, conditions as kind};
use nico_api::machine_operation::OperationType;
use nico_api::names::MachineName;
use nico_api::node_change::NodeChange;
use nico_api::{Machine, condition, labels};
use nico_cluster_plan::plan::configuration::is_same_revision;
use nico_cluster_plan::role::Role;

use crate::cluster::Cluster;
use crate::commits::{canonical, systems};
use crate::events::{Component, Distribution};
use crate::host::Drift;
use crate::world::World;

/// Every cluster matches its spec, or reports why it cannot start.
pub(crate) fn of_final_state(world: &World) -> Result<(), String> {
    super::power::of_final_state(world)?;
    for number in 0..world.clusters.len() {
        of_final_cluster_state(world, number)?;
    }
    Ok(())
}

fn of_final_cluster_state(world: &World, number: usize) -> Result<(), String> {
    let cluster = &world.clusters[number];
    let name = cluster.object.name_any();
    if cluster.object.metadata.deletion_timestamp.is_some() {
        let uid = cluster.object.uid().unwrap();
        let is_claimed = world
            .machines
            .values()
            .any(|machine| machine.annotations().get(labels::CLUSTER_UID) == Some(&uid));
        return match (cluster.is_gone, is_claimed) {
            (true, false) => Ok(()),
            _ => Err(format!("{name} is deleted but not fully cleaned up")),
        };
    }
    let status = cluster.object.status.clone().unwrap_or_default();
    let condition = |kind: &str| {
        let found = condition::find(&status.conditions, kind);
        found.map(|found| {
            (
                found.status.clone(),
                found.reason.clone(),
                found.message.clone(),
            )
        })
    };
    let stays = |machine: &MachineName| {
        let mut selected = status.selected_control_plane_machines.iter();
        selected.any(|name| name == machine.as_str())
    };
    let has_forgotten_member = cluster.etcd.members.values().any(|it| it.lost_its_machine);
    let remains = |machine: &MachineName| {
        stays(machine) && (!has_forgotten_member || world.has_member_data(number, machine))
    };
    if cluster.has_responded() && !cluster.etcd.is_majority(remains) && !world.is_reachable(number)
    {
        // A user deleted the Machines of so many members, or deleted some and reinstalled others, that the
        // etcd data is lost. NICO's actions on the other members are still checked after every step.
        return Ok(());
    }
    if has_hidden_outage(world, number) || has_no_record_of_voters(cluster) {
        return Ok(());
    }
    let is_short = condition(kind::MACHINES_SELECTED).is_some_and(|(truth, ..)| truth == "False");
    let is_ready = condition(kind::READY).is_some_and(|(truth, ..)| truth == "True");
    if !is_ready && !is_short {
        return Err(format!(
            "{name} is not ready: {:?}, {:?}",
            condition(kind::READY),
            condition(kind::ROLLING_OUT)
        ));
    }
    let control_planes = status.selected_control_plane_machines.len();
    if control_planes < cluster.shape.control_planes {
        // The missing control plane machines belong to another cluster. This cluster may then have no
        // Kubernetes API, without which no rollout is possible.
        return Ok(());
    }
    members_match_selectors(world, cluster, &status, is_short)?;
    members_match_control_planes(world, number, &status)?;
    operations_have_finished(world, cluster)?;
    if !is_short {
        super::upkeep::of_final_state(world, number, &status)?;
        super::nodes::of_final_state(world, cluster)?;
    }
    for configuration in cluster.configurations.values() {
        let machine: MachineName = configuration.spec.machine_ref.name.parse().unwrap();
        let mut selected = status
            .selected_control_plane_machines
            .iter()
            .chain(&status.selected_data_plane_machines);
        if is_short && !selected.any(|name| name == machine.as_str()) {
            // This machine leaves only once the missing machines have joined.
            continue;
        }
        let host = &world.hosts[&machine];
        // The record of a failure stays, in case a user returns to the failed revision.
        let mut annotations = NodeChange::of(configuration);
        annotations.failure = None;
        let runs = host.system.as_ref().map(|system| &system.spec);
        if systems(&configuration.spec.reference) != cluster.desired_systems()
            || !runs.is_some_and(|runs| is_same_revision(runs, &canonical(&configuration.spec)))
            || host.drift != Drift::None
            || host.is_stranded
            || host.fallback.is_some()
            || configuration.spec.hold
            || configuration.metadata.deletion_timestamp.is_some()
            || annotations.has_records()
            || annotations.changing_since.is_some()
            || annotations.health_check != Default::default()
            || annotations.unreadable.is_some()
        {
            return Err(format!(
                "{machine} of {name} does not run the desired revision: {:?}, {:?}",
                condition(kind::READY),
                condition(kind::ROLLING_OUT)
            ));
        }
    }
    let is_member = |machine: &MachineName| {
        let mut members = cluster.configurations.values();
        members.any(|member| member.spec.machine_ref.name == machine.as_str())
    };
    let is_selected = |machine: &MachineName| {
        let workers = &status.selected_data_plane_machines;
        stays(machine) || workers.iter().any(|name| name == machine.as_str())
    };
    for (machine, node) in &cluster.nodes {
        if !is_member(machine) {
            // A user who deletes the Machine of a leaving node has to delete its Node too: if the
            // cluster is unreachable at that time, no record of the Node remains.
            if node.lost_its_machine {
                continue;
            }
            return Err(format!(
                "{machine} has left {name}, but its Node still exists"
            ));
        }
        if is_short && !is_selected(machine) {
            // The removal has started and is waiting for the missing machines.
            continue;
        }
        if node.drain.is_some() || node.unschedulable != node.is_cordoned_by_user {
            return Err(format!(
                "{machine} of {name} was not restored after a drain: {node:?}"
            ));
        }
    }
    Ok(())
}

/// Whether both the Machines and the configurations of all voters were lost, and other machines were selected.
/// NICO then waits for a user to select the voters again, instead of creating a second cluster.
fn has_no_record_of_voters(cluster: &Cluster) -> bool {
    let is_lost = |voter: &MachineName| {
        cluster.etcd.members[voter].lost_its_machine
            && cluster.configuration_of(voter).is_none()
            && !cluster.selects(voter)
    };
    cluster.etcd.voters().next().is_some() && cluster.etcd.voters().all(is_lost)
}

/// Whether a revision has broken every API server or the quorum of an unknown distribution outside of an update.
/// NICO cannot tell this from a partition, and leaves the nodes alone.
fn has_hidden_outage(world: &World, number: usize) -> bool {
    let cluster = &world.clusters[number];
    let is_hidden = |voter: &MachineName, component| {
        let annotations = cluster.configuration_of(voter).map(NodeChange::of);
        world.hosts[voter].is_broken(component, world.now)
            && annotations.is_some_and(|it| {
                it.changing_since.is_none()
                    || it.health_check.has_passed()
                    || !cluster.selects(voter)
            })
    };
    let has_data = |voter: &MachineName| world.has_member_data(number, voter);
    let etcd = &cluster.etcd;
    let has_broken_quorum = etcd.voters().any(|it| is_hidden(it, Component::Kubelet))
        && !etcd.is_majority(|it| has_data(it) && !is_hidden(it, Component::Kubelet));
    cluster.shape.distribution == Distribution::Unknown
        && (cluster.has_responded() || !cluster.past_uids.is_empty())
        && etcd.voters().next().is_some()
        && (etcd.voters().all(|it| is_hidden(it, Component::ApiServer)) || has_broken_quorum)
}

/// No etcd member is left behind, and every control plane node is a voter with a working API server.
fn members_match_control_planes(
    world: &World,
    number: usize,
    status: &KubernetesClusterStatus,
) -> Result<(), String> {
    let cluster = &world.clusters[number];
    for machine in cluster.etcd.members.keys() {
        if cluster.configuration_of(machine).is_none() || !world.has_member_data(number, machine) {
            return Err(format!("the etcd member of {machine} is left behind"));
        }
    }
    let mut objects = cluster.etcd_objects.keys();
    if let Some(machine) = objects.find(|it| !cluster.etcd.members.contains_key(*it)) {
        return Err(format!("the EtcdMember of {machine} is left behind"));
    }
    let mut control_planes = status.selected_control_plane_machines.iter();
    match control_planes.find(|name| !world.api_server_works(number, &name.parse().unwrap())) {
        Some(name) => Err(format!(
            "control plane {name} has no working API server: {:?}",
            condition::find(&status.conditions, kind::READY).map(|it| &it.message)
        )),
        None => Ok(()),
    }
}

/// Every reboot and restart has finished, and the cluster has deleted its other operations.
fn operations_have_finished(world: &World, cluster: &Cluster) -> Result<(), String> {
    let left = world.operations.iter().find(|operation| {
        cluster.selects(&operation.spec.machine_ref.name.parse().unwrap())
            && match operation.spec.type_.is_disruptive()
                || operation.spec.type_.is_power()
                || operation.spec.shutdown.is_some()
            {
                true => !operation.is_finished(),
                // A defragmentation stays for a day, which limits how often it runs.
                false if operation.spec.type_ == OperationType::DefragmentEtcd => {
                    !operation.is_finished()
                }
                false => operation.labels().contains_key(labels::CLUSTER),
            }
    });
    match left {
        Some(operation) => Err(format!(
            "MachineOperation {} is left over: {:?}, {:?}",
            operation.name_any(),
            operation.spec,
            cluster.object.status.as_ref().map(|it| &it.blockers)
        )),
        None => Ok(()),
    }
}

/// The status reports every member that does not match its selector. Such a member stays only if it is the
/// first control plane node, if it has no replacement, or if the cluster is missing machines.
fn members_match_selectors(
    world: &World,
    cluster: &Cluster,
    status: &KubernetesClusterStatus,
    is_short: bool,
) -> Result<(), String> {
    let spec = &cluster.object.spec;
    let selected = condition::find(&status.conditions, kind::MACHINES_SELECTED);
    let message = selected.map(|selected| selected.message.as_str());
    let planes = [
        (&spec.control_plane, &status.selected_control_plane_machines),
        (&spec.data_plane(), &status.selected_data_plane_machines),
    ];
    for (role, (plane, members)) in [Role::ControlPlane, Role::Worker].into_iter().zip(planes) {
        let selector: Selector = plane.machine_selector.clone().unwrap().try_into().unwrap();
        let matches = |machine: &Machine| selector.matches(machine.labels());
        // A recreated Machine has no claim, but may still have a configuration.
        let is_configured = |machine: &Machine| {
            let mut configurations = world.clusters.iter().flat_map(|one| &one.configurations);
            configurations.any(|(_, one)| one.spec.machine_ref.name == machine.name_any())
        };
        let is_free = |machine: &Machine| {
            !machine.annotations().contains_key(labels::CLUSTER_UID)
                && !machine.has_configuration()
                && !is_configured(machine)
                && machine.is_discoverable()
                && machine.duplicate().is_none()
        };
        let mut machines = world.machines.values();
        let free = machines.find(|machine| matches(machine) && is_free(machine));
        for (place, name) in members.iter().enumerate() {
            let machine: MachineName = name.parse().unwrap();
            let is_first = role == Role::ControlPlane && place == 0;
            if world
                .machines
                .get(&machine)
                .is_none_or(|machine| matches(machine))
            {
                continue;
            }
            if !message.is_some_and(|message| {
                message.contains("does not match") || message.contains("do not match")
            }) {
                return Err(format!(
                    "{name} does not match, but the status does not report it: {message:?}"
                ));
            }
            if let Some(free) = free.filter(|_| !is_first && !is_short) {
                return Err(format!(
                    "{name} does not match, and {} is free: {message:?}",
                    free.name_any()
                ));
            }
        }
    }
    Ok(())
}
