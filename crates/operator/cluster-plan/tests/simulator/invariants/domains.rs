//! The disruption of a working worker never begins while NICO disrupts one in another failure domain, and a control
//! plane is spread over them.

use nico_api::labels::CLUSTER;
use nico_api::names::MachineName;
use nico_api::node_change::NodeChange;
use nico_cluster_plan::action::Action;
use nico_cluster_plan::observed::Observed;
use nico_cluster_plan::plan::Plan;
use nico_cluster_plan::plan::readiness::has_run;
use nico_cluster_plan::role::Role;

use super::waits::begins;
use crate::events::Choice;
use crate::world::{World, at};

pub(super) fn of_plan(
    world: &World,
    number: usize,
    observed: &Observed,
    plan: &Plan,
) -> Result<(), String> {
    if observed.cluster.spec.failure_domain_label.as_deref() != Some("rack")
        || world.clusters[number].is_deleted()
    {
        return Ok(());
    }
    spreads_control_plane(world, observed, plan)?;
    let workers = Vec::from_iter(
        plan.status
            .selected_data_plane_machines
            .iter()
            .map(|it| it.parse::<MachineName>().unwrap()),
    );
    let record = |name: &MachineName| {
        observed
            .configuration_of(name)
            .map_or_default(NodeChange::of)
    };
    let works = |name: &MachineName| {
        workers.contains(name)
            && world.looks_ready(number, name)
            && world.hosts[name].works(world.now)
            && record(name).changing_since.is_none()
    };
    let is_disrupted = |name: &&MachineName| {
        let is_updating = plan
            .status
            .rollout
            .iter()
            .any(|it| it.current.contains(&name.to_string()));
        let mut operations = observed
            .operations
            .iter()
            .filter(|it| it.spec.machine_ref.name == name.as_str());
        let is_restarting = operations
            .any(|it| it.spec.type_.is_disruptive() && it.is_approved() && !it.is_finished());
        let is_activating = observed.configuration_of(name).is_some_and(|it| {
            let record = NodeChange::of(it);
            record.changing_since.is_some()
                && record.permit > Some(at(world.now))
                && !record.health_check.has_passed()
                && has_run(it)
                && it
                    .status
                    .iter()
                    .all(|status| status.observed_generation != it.metadata.generation)
        });
        is_updating
            || is_activating
            || is_restarting && world.clusters[number].nodes.contains_key(*name)
    };
    let begun = Vec::from_iter(
        plan.actions
            .iter()
            .filter_map(|it| Some(begins(world, number, observed, it)?.0))
            .filter(works),
    );
    let rack = |name: &MachineName| world.hosts[name].number % 3;
    for machine in &begun {
        if let Some(other) = workers
            .iter()
            .filter(is_disrupted)
            .chain(&begun)
            .find(|it| rack(it) != rack(machine))
        {
            return Err(format!(
                "{machine} and {other} are disrupted in different domains"
            ));
        }
    }
    Ok(())
}

/// No new control plane machine is taken from a domain while a free one is in a domain with fewer members.
fn spreads_control_plane(world: &World, observed: &Observed, plan: &Plan) -> Result<(), String> {
    let claims = Vec::from_iter(plan.actions.iter().filter_map(|it| match it {
        Action::Claim {
            machine,
            role: Role::ControlPlane,
            ..
        } => Some(machine),
        _ => None,
    }));
    // A former member goes first, and another cluster or a selector may need the free machine.
    let is_new = |name: &MachineName| {
        world.hosts.get(name).is_some_and(|it| it.up_at == 0) && !world.recreated.contains(name)
    };
    let is_unrestricted = world.clusters.len() == 1
        && observed.cluster.spec.control_plane.machine_selector == Some(Choice::Every.selector());
    let members = |name: &MachineName| {
        let all = observed
            .claimed(Role::ControlPlane)
            .chain(claims.iter().copied());
        all.filter(|it| world.hosts[*it].number % 3 == world.hosts[name].number % 3)
            .count()
    };
    for claimed in claims.iter().filter(|it| is_unrestricted && is_new(it)) {
        let mut free = world.machines.iter().filter(|(name, it)| {
            is_new(name)
                && !claims.contains(name)
                && it.label(CLUSTER).is_none()
                && it.is_discoverable()
                && !it.spec.maintenance
        });
        if let Some((better, _)) = free.find(|it| members(it.0) + 1 < members(claimed)) {
            return Err(format!(
                "{claimed} joins a crowded domain although {better} is free"
            ));
        }
    }
    Ok(())
}
