//! Invariants of the condition `RollingOut`.

use nico_api::NixosConfiguration;
use nico_api::condition;
use nico_api::kubernetes_cluster::conditions::ROLLING_OUT;
use nico_api::reason::{ClusterReason, ConfigurationReason};
use nico_cluster_plan::observed::{Observed, Workload};
use nico_cluster_plan::plan::{Plan, drift};

use super::{has_joined, members};
use crate::commits::systems;
use crate::configuration::{has_reason, machine_of, reason_of};
use crate::host::Drift;
use crate::world::World;

pub(super) fn of_plan(
    world: &World,
    number: usize,
    observed: &Observed,
    plan: &Plan,
) -> Result<(), String> {
    let Some(rolling_out) = condition::find(&plan.status.conditions, ROLLING_OUT) else {
        return Ok(());
    };
    if world.clusters[number].is_deleted() {
        return Ok(());
    }
    let mut nodes = members(observed, plan);
    nodes.retain(|configuration| has_joined(world, number, configuration));
    let is_reachable = matches!(observed.workload, Workload::Reachable(_));
    let outcome = if rolling_out.reason == ClusterReason::Finished.as_str() {
        every_node_is_current(world, number, &nodes)
    } else if rolling_out.reason == ClusterReason::Staging.as_str()
        && is_reachable
        && plan.actions.is_empty()
    {
        staging_waits_for_a_live_machine(world, number, &nodes)
    } else {
        Ok(())
    };
    outcome.map_err(|why| format!("{why} ({})", rolling_out.message))
}

/// A rollout is `Finished` only when every node runs the desired commit and none was broken by it.
fn every_node_is_current(
    world: &World,
    number: usize,
    nodes: &[&NixosConfiguration],
) -> Result<(), String> {
    let head = world.clusters[number].desired_systems();
    for configuration in nodes {
        let machine = machine_of(configuration);
        let host = &world.hosts[&machine];
        // A host that has lost its disk is not a node until it has joined again.
        let Some(system) = host.system_of(number) else {
            continue;
        };
        // A boot has ended a trial, and the host has not reported that yet.
        let has_fallen_back = host.drift != Drift::None
            && systems(&configuration.spec.reference) == head
            && !drift::is_reported(configuration);
        if configuration.spec.hold
            || (world.knows_head(number)
                && systems(&system.spec.reference) != head
                && !has_fallen_back)
        {
            return Err(format!("RollingOut is Finished, and {machine} is outdated"));
        }
        if host.was_broken_by_update {
            return Err(format!(
                "RollingOut is Finished, but the rollout broke {machine}"
            ));
        }
    }
    Ok(())
}

/// Staging never waits for a machine that the operator knows to be down.
fn staging_waits_for_a_live_machine(
    world: &World,
    number: usize,
    nodes: &[&NixosConfiguration],
) -> Result<(), String> {
    let is_down = |configuration: &NixosConfiguration| {
        let machine = machine_of(configuration);
        let node = world.clusters[number].nodes.get(&machine);
        !world.hosts[&machine].has_power
            && node.is_none_or(|node| !node.reports_ready)
            && !world.machines[&machine].is_discoverable()
            && reason_of(configuration).is_some()
    };
    let is_staged = |configuration: &NixosConfiguration| {
        let machine = &world.machines[&machine_of(configuration)];
        has_reason(configuration, ConfigurationReason::Staged)
            && machine.is_discoverable()
            && !machine.spec.maintenance
    };
    // An etcd member whose first activation has failed is staged like any other node.
    let all = world.clusters[number].configurations.values();
    let members = all.filter(|it| it.spec.hold && world.has_member_data(number, &machine_of(it)));
    let members = members.filter(|it| {
        world.machines.contains_key(&machine_of(it))
            && world.clusters[number].selects(&machine_of(it))
    });
    let unstaged = || {
        nodes
            .iter()
            .copied()
            .chain(members.clone())
            .filter(|it| !is_staged(it))
    };
    match unstaged().next().filter(|_| unstaged().all(is_down)) {
        Some(first) => Err(format!(
            "{} is down and blocks staging",
            first.spec.machine_ref.name
        )),
        None => Ok(()),
    }
}
