//! The disruption of a working worker never begins while NICO disrupts one in another failure domain.

use nico_api::names::MachineName;
use nico_api::node_change::NodeChange;
use nico_cluster_plan::observed::Observed;
use nico_cluster_plan::plan::Plan;

use super::waits::begins;
use crate::world::World;

pub(super) fn of_plan(
    world: &World,
    number: usize,
    observed: &Observed,
    plan: &Plan,
) -> Result<(), String> {
    if observed.cluster.spec.failure_domain_label.is_none() || world.clusters[number].is_deleted() {
        return Ok(());
    }
    let workers = Vec::from_iter(
        plan.status
            .selected_data_plane_machines
            .iter()
            .map(|it| it.parse::<MachineName>().unwrap()),
    );
    let record = |name: &MachineName| {
        observed
            .configuration_of(name)
            .map(NodeChange::of)
            .unwrap_or_default()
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
        is_updating || is_restarting && world.clusters[number].nodes.contains_key(*name)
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
