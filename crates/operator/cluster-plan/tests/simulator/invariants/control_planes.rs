//! Invariants of plans that take down a working control plane node.

use nico_api::names::MachineName;
use nico_api::node_change::NodeChange;
use nico_api::reason::ConfigurationReason;
use nico_cluster_plan::action::Action;
use nico_cluster_plan::observed::{Observed, Workload};
use nico_cluster_plan::plan::Plan;
use nico_cluster_plan::role::Role;

use super::{has_joined, members, runs_already};
use crate::configuration::{has_reason, machine_of, role_of};
use crate::events::Distribution;
use crate::world::World;

pub(super) fn of_plan(
    world: &World,
    number: usize,
    observed: &Observed,
    plan: &Plan,
) -> Result<(), String> {
    if !matches!(observed.workload, Workload::Reachable(_)) {
        return Ok(());
    }
    let is_restart = |name: &String| {
        let mut all = world.operations.iter();
        all.any(|it| it.metadata.name.as_ref() == Some(name) && it.spec.type_.is_disruptive())
    };
    let cluster = &world.clusters[number];
    for action in &plan.actions {
        let machine = match action {
            Action::UpdateConfiguration(desired) => machine_of(desired),
            Action::DrainNode { machine, .. }
            | Action::ApproveOperation { machine, .. }
            | Action::RequestRestart { machine, .. } => machine.clone(),
            _ => continue,
        };
        let Some(existing) = cluster.configuration_of(&machine) else {
            continue;
        };
        let node = cluster.nodes.get(&machine);
        let is_serving = role_of(existing) == Role::ControlPlane
            && has_joined(world, number, existing)
            && NodeChange::of(existing).changing_since.is_none()
            && world.looks_ready(number, &machine)
            && world.api_server_works(number, &machine)
            && world.hosts[&machine].works(world.now);
        let is_update = existing.spec.hold && cluster.selects(&machine);
        match action {
            _ if !is_serving => {}
            Action::ApproveOperation { name, .. } if is_restart(name) => {
                etcd_is_healthy(world, number, &machine)?;
            }
            Action::RequestRestart { .. } => etcd_is_healthy(world, number, &machine)?,
            Action::DrainNode { attempt, .. } if is_update && attempt.starts_with("sha256:") => {
                leader_is_last(world, number, observed, plan, &machine)?;
            }
            Action::UpdateConfiguration(desired)
                if is_update && !runs_already(existing, desired) =>
            {
                etcd_is_healthy(world, number, &machine)?;
                if node.is_none_or(|node| node.drain.is_none()) {
                    leader_is_last(world, number, observed, plan, &machine)?;
                }
            }
            _ => {}
        }
    }
    Ok(())
}

/// Whether the operator can inspect every etcd member.
fn is_observable(world: &World, number: usize) -> bool {
    let cluster = &world.clusters[number];
    let is_inspected = |machine: &MachineName| {
        world.hosts[machine].can_be_reached(world.now)
            && world.machines.contains_key(machine)
            && !world.recreated.contains(machine)
    };
    cluster.shape.distribution != Distribution::Unknown
        && cluster.etcd.members.keys().all(is_inspected)
}

/// No other member is a learner or has an alarm.
fn etcd_is_healthy(world: &World, number: usize, machine: &MachineName) -> Result<(), String> {
    let etcd = &world.clusters[number].etcd;
    let mut unhealthy = etcd.learner().into_iter().chain(etcd.alarmed());
    match unhealthy.find(|other| *other != machine && is_observable(world, number)) {
        Some(other) => Err(format!(
            "{machine} is taken down while {other} is a learner or has an alarm"
        )),
        None => Ok(()),
    }
}

/// A healthy etcd leader is updated only after every other control plane node on which the revision is staged, except NICO's own.
fn leader_is_last(
    world: &World,
    number: usize,
    observed: &Observed,
    plan: &Plan,
    machine: &MachineName,
) -> Result<(), String> {
    let etcd = &world.clusters[number].etcd;
    let is_healthy_leader =
        etcd.leader.as_ref() == Some(machine) && etcd.alarmed() != Some(machine);
    if !is_healthy_leader || !is_observable(world, number) {
        return Ok(());
    }
    let waiting = members(observed, plan).into_iter().find(|other| {
        let name = machine_of(other);
        let object = &world.machines[&name];
        name != *machine
            && !object.runs_nico()
            && role_of(other) == Role::ControlPlane
            && etcd.is_voter(&name)
            && has_joined(world, number, other)
            && has_reason(other, ConfigurationReason::Staged)
            && object.is_discoverable()
            && !object.spec.maintenance
    });
    match waiting.map(machine_of) {
        Some(other) => Err(format!("the leader {machine} is updated before {other}")),
        None => Ok(()),
    }
}
