//! The budgets, waves and groups of workers.

use kube::ResourceExt;
use nico_api::NixosConfiguration;
use nico_api::kubernetes_cluster::Change;
use nico_api::labels::OVERRIDE;
use nico_api::node_change::NodeChange;
use nico_api::reason::ConfigurationReason;
use nico_cluster_plan::action::Action;
use nico_cluster_plan::observed::Observed;
use nico_cluster_plan::plan::Plan;
use nico_cluster_plan::plan::readiness::has_run;
use nico_cluster_plan::role::Role;

use super::{Activation, changing, has_joined, members, nodes, role, watch};
use crate::configuration::{has_reason, machine_of};
use crate::world::World;

fn group<'a>(
    world: &World,
    number: usize,
    observed: &'a Observed,
    plan: &Plan,
    canaries: bool,
) -> Vec<&'a NixosConfiguration> {
    let mut workers = members(observed, plan);
    workers.retain(|it| {
        role(it) == Role::Worker
            && world.clusters[number].is_canary(world.machines.get(&machine_of(it))) == canaries
    });
    workers
}

/// A group stays within its budget. Unless it has its own, a harmless change goes to one worker first, and each that has
/// passed admits four more.
pub(super) fn keep_their_budget(
    world: &World,
    number: usize,
    observed: &Observed,
    plan: &Plan,
    canaries: bool,
    activations: &[Activation<'_>],
) -> Result<(), String> {
    let (cluster, nodes) = (&world.clusters[number], nodes(observed));
    let (budget, members) = (
        cluster.budget(canaries),
        group(world, number, observed, plan, canaries),
    );
    let activations = Vec::from_iter(activations.iter().filter(|it| {
        !it.is_in_progress
            && it.node.is_some_and(|node| node.ready)
            && members
                .iter()
                .any(|member| machine_of(member) == it.machine)
    }));
    if activations.is_empty() {
        return Ok(());
    }
    let is_down = |configuration: &&&NixosConfiguration| {
        let machine = &configuration.spec.machine_ref.name;
        has_joined(world, number, configuration)
            && role(configuration) == Role::Worker
            // A worker whose join waits for the updates of the others cannot block them.
            && !plan.status.blockers.iter().any(|it| {
                it.machine.as_ref() == Some(machine) && it.change == Change::Join
            })
            // Without a Node or a record of having run, the machine is indistinguishable from a new one.
            && (has_run(configuration) || nodes.iter().any(|node| node.name == *machine))
            && NodeChange::of(configuration).changing_since.is_none()
            && !nodes.iter().any(|node| node.name == *machine && node.ready)
    };
    let down = members.iter().filter(is_down).count();
    let in_progress = changing(world, number, &members, Role::Worker);
    let is_wave =
        activations.iter().any(|it| it.is_harmless) && !(canaries && cluster.limits_canaries());
    let harmless = activations.iter().filter(|it| it.is_harmless).count();
    let activations = activations.len();
    if is_wave {
        let begun = Vec::from_iter(members.iter().copied().filter(|it| {
            NodeChange::of(it).health_check.harmless && world.looks_ready(number, &machine_of(it))
        }));
        let begun = changing(world, number, &begun, Role::Worker);
        let passed = members
            .iter()
            .filter(|it| cluster.passed.contains(&machine_of(it)))
            .count();
        return match harmless + begun + passed > 1 + 4 * passed
            || down + in_progress - begun >= budget
        {
            true => Err(format!(
                "a wave is too large: {harmless} workers join {in_progress}, {passed} have passed, and {down} are down"
            )),
            false => Ok(()),
        };
    }
    match activations + down + in_progress > budget {
        true => Err(format!(
            "{activations} worker updates start while {down} workers are down and {in_progress} are being updated; the budget is {budget}"
        )),
        false => Ok(()),
    }
}

/// No other healthy worker is updated while a canary waits for the commit or soaks, or while dead canaries use up their budget,
/// or while all are dead.
pub(super) fn keep_their_order(
    world: &World,
    number: usize,
    observed: &Observed,
    plan: &Plan,
) -> Result<(), String> {
    let cluster = &world.clusters[number];
    let mut begun = watch::begun_updates(world, number, observed, plan).into_iter();
    let Some(worker) = begun.find(|it| {
        !world.hosts[it].is_control_plane() && !cluster.is_canary(world.machines.get(it))
    }) else {
        return Ok(());
    };
    let mut canaries = group(world, number, observed, plan, true);
    canaries.retain(|it| has_run(it) && world.hosts[&machine_of(it)].data.is_some());
    let is_open = |it: &&NixosConfiguration| {
        let machine = &world.machines[&machine_of(it)];
        let is_waiting = has_reason(it, ConfigurationReason::Staged)
            && machine.is_discoverable()
            && !machine.spec.maintenance
            && !machine.runs_nico();
        is_waiting || !it.spec.hold && NodeChange::of(it).changing_since.is_some()
    };
    let dead = canaries
        .iter()
        .filter(|it| !world.looks_ready(number, &machine_of(it)))
        .count();
    let are_all_dead = dead > 0 && dead == group(world, number, observed, plan, true).len();
    match canaries.iter().any(is_open) || dead >= cluster.budget(true) || are_all_dead {
        true => Err(format!("{worker} is updated before the canaries")),
        false => Ok(()),
    }
}

/// The update of a canary that was healthy is not complete before its soak time has passed.
pub(super) fn soak(
    world: &World,
    number: usize,
    observed: &Observed,
    plan: &Plan,
) -> Result<(), String> {
    for action in plan
        .actions
        .iter()
        .filter(|_| !observed.cluster.annotations().contains_key(OVERRIDE))
    {
        let Action::RecordHealth(new) = action else {
            continue;
        };
        let machine = machine_of(new);
        let began = observed
            .configuration_of(&machine)
            .and_then(|it| NodeChange::of(it).health_check.gates?.began);
        let is_canary = role(new) == Role::Worker
            && world.clusters[number].is_canary(world.machines.get(&machine));
        if is_canary
            && NodeChange::of(new).health_check.gates.is_none()
            && began.is_some_and(|it| world.now < it.as_second() + 60)
        {
            return Err(format!("{machine} skips its soak time"));
        }
    }
    Ok(())
}
