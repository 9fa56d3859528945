//! While a node is down after its update, no healthy node of any role gets the change. The first node of a role gets a full check.

use nico_api::names::MachineName;
use nico_api::node_change::{FailedStep, NodeChange};
use nico_api::reason::ConfigurationReason;
use nico_cluster_plan::action::Action;
use nico_cluster_plan::observed::{Observed, Workload};
use nico_cluster_plan::plan::Plan;

use super::members;
use super::waits::begins;
use crate::cluster::Cluster;
use crate::commits::systems;
use crate::configuration::{has_reason, machine_of};
use crate::world::{World, at};

/// Follows the machines that have passed the current rollout.
pub(crate) fn note(cluster: &mut Cluster, action: &Action) {
    note_superseded(cluster, action);
    match action {
        Action::CompleteUpdate(it) => {
            let record = cluster
                .configuration_of(&machine_of(it))
                .map(NodeChange::of);
            if record.is_some_and(|it| {
                it.health_check.before.is_some() && it.previous.is_some() && it.failure.is_none()
            }) {
                cluster.passed.insert(machine_of(it));
            }
        }
        Action::CreateConfiguration(it)
        | Action::StageConfiguration(it)
        | Action::ForgetPreviousSpec(it)
        | Action::RollBackConfiguration {
            configuration: it, ..
        } => {
            cluster.passed.remove(&machine_of(it));
        }
        _ => {}
    }
}

/// Follows the updates that a machine has passed, but whose rollout another one has superseded.
fn note_superseded(cluster: &mut Cluster, action: &Action) {
    let Action::StageConfiguration(staged) = action else {
        return;
    };
    let machine = machine_of(staged);
    let running = cluster.configuration_of(&machine);
    let Some(running) = running.filter(|it| !it.spec.hold) else {
        return;
    };
    let record = NodeChange::of(running);
    if record.changing_since.is_some() {
        return;
    }
    let is_unfinished = record
        .health_check
        .watch
        .is_some_and(|it| it.until.is_none());
    match record.previous.filter(|_| is_unfinished) {
        Some(previous) => cluster
            .before_superseded
            .insert(machine, systems(&previous.reference)),
        None => cluster.before_superseded.remove(&machine),
    };
}

/// A node that fails after its turn does not return to the unproven system of a superseded rollout, unless that cannot be undone.
fn rollback_undoes_superseded(world: &World, number: usize, action: &Action) -> Result<(), String> {
    let Action::RollBackConfiguration { configuration, .. } = action else {
        return Ok(());
    };
    let (cluster, machine) = (&world.clusters[number], machine_of(configuration));
    let stored = cluster.configuration_of(&machine).map(NodeChange::of);
    let is_after_turn = stored.is_some_and(|it| it.changing_since.is_none());
    let Some(&expected) = cluster.before_superseded.get(&machine) else {
        return Ok(());
    };
    let actual = systems(&configuration.spec.reference);
    let [old, new] =
        [expected, actual].map(|it| (world.commits[it].minor, world.commits[it].setting));
    match is_after_turn && old == new && actual != expected {
        true => Err(format!(
            "{machine} is rolled back to {actual}, whose rollout never finished, and not to {expected}"
        )),
        false => Ok(()),
    }
}

/// The healthy machines whose update a plan begins.
pub(super) fn begun_updates(
    world: &World,
    number: usize,
    observed: &Observed,
    plan: &Plan,
) -> Vec<MachineName> {
    let updates = plan.actions.iter().filter(|it| match it {
        Action::DrainNode { attempt, .. } => attempt.starts_with("sha256:"),
        other => matches!(other, Action::UpdateConfiguration(_)),
    });
    let is_healthy = |machine: &MachineName| {
        let host = &world.hosts[machine];
        matches!(observed.workload, Workload::Reachable(_))
            && world.looks_ready(number, machine)
            && host.works(world.now)
            && (!host.is_control_plane() || world.api_server_works(number, machine))
            && members(observed, plan).iter().any(|it| {
                machine_of(it) == *machine
                    && it.spec.hold
                    && NodeChange::of(it).changing_since.is_none()
            })
    };
    updates
        .filter_map(|it| Some(begins(world, number, observed, it)?.0))
        .filter(is_healthy)
        .collect()
}

pub(super) fn of_plan(
    world: &World,
    number: usize,
    observed: &Observed,
    plan: &Plan,
) -> Result<(), String> {
    for action in &plan.actions {
        rollback_can_read_etcd(world, number, observed, action)?;
        rollback_undoes_superseded(world, number, action)?;
        rollback_spares_repair(world, number, observed, action)?;
        missed_permit_is_no_failure(world, observed, action)?;
        let Action::UpdateConfiguration(update) = action else {
            continue;
        };
        let (machine, check, cluster) = (
            machine_of(update),
            NodeChange::of(update).health_check,
            &world.clusters[number],
        );
        let is_proof = |it: &MachineName| {
            *it != machine
                && world.hosts[it].is_control_plane() == world.hosts[&machine].is_control_plane()
        };
        let is_new = observed
            .configuration_of(&machine)
            .is_some_and(|it| it.spec.hold);
        if is_new && check.brief && !(check.harmless && cluster.passed.iter().any(is_proof)) {
            return Err(format!(
                "{machine} gets a brief check, although no node of its role has passed a full one"
            ));
        }
    }
    let Some(next) = begun_updates(world, number, observed, plan).pop() else {
        return Ok(());
    };
    let is_down = |it: &MachineName| {
        world.clusters[number].passed.contains(it)
            && !world.looks_ready(number, it)
            && !world.machines[it].spec.maintenance
            && world.hosts[it].data.is_some()
    };
    match members(observed, plan)
        .into_iter()
        .map(machine_of)
        .find(is_down)
    {
        Some(down) => Err(format!(
            "{next} is updated while {down} is down after its own update"
        )),
        None => Ok(()),
    }
}

/// No member whose host has reported the version of etcd's data is rolled back to an older etcd.
fn rollback_can_read_etcd(
    world: &World,
    number: usize,
    observed: &Observed,
    action: &Action,
) -> Result<(), String> {
    let Action::RollBackConfiguration { configuration, .. } = action else {
        return Ok(());
    };
    let (machine, minor) = (
        machine_of(configuration),
        world.commit_of(configuration).minor,
    );
    let is_reported = observed
        .inspections
        .get(&machine)
        .is_some_and(|it| it.as_ref().is_ok_and(|it| it.etcd_version.is_some()));
    let has_upgraded = world.hosts[&machine]
        .system
        .iter()
        .any(|it| it.commit.minor > minor);
    match is_reported && has_upgraded && world.clusters[number].etcd_minor > Some(minor) {
        true => Err(format!(
            "{machine} is rolled back to an etcd that cannot read its data"
        )),
        false => Ok(()),
    }
}

/// A repair that has brought a voter back is not undone while most of the known voters are silent.
fn rollback_spares_repair(
    world: &World,
    number: usize,
    observed: &Observed,
    action: &Action,
) -> Result<(), String> {
    let Action::RollBackConfiguration {
        configuration,
        failure,
    } = action
    else {
        return Ok(());
    };
    let machine = machine_of(configuration);
    let is_applied_repair = observed.configuration_of(&machine).is_some_and(|it| {
        NodeChange::of(it).is_repair() && has_reason(it, ConfigurationReason::Applied)
    });
    let known = observed.cluster.status.iter().flat_map(|it| &it.etcd);
    let voters = Vec::from_iter(known.flat_map(|it| &it.members).filter(|it| !it.learner));
    let others = voters
        .iter()
        .filter_map(|it| it.machine.as_ref()?.parse::<MachineName>().ok());
    let is_silent = |name: &MachineName| observed.inspections.get(name).is_some_and(Result::is_err);
    let silent = others.filter(|it| *it != machine && is_silent(it)).count();
    let is_blamed = failure.step == FailedStep::NodeReady && is_applied_repair;
    match is_blamed
        && 2 * silent > voters.len()
        && world.member_works(number, &machine)
        && !world.is_reachable(number)
    {
        true => Err(format!(
            "the repair of {machine} is undone, although only the quorum is missing"
        )),
        false => Ok(()),
    }
}

/// An update does not time out at the first sight of a permit that has expired before the host could use it.
fn missed_permit_is_no_failure(
    world: &World,
    observed: &Observed,
    action: &Action,
) -> Result<(), String> {
    let (Action::RollBackConfiguration {
        configuration,
        failure,
    }
    | Action::RecordFailure {
        configuration,
        failure,
    }) = action
    else {
        return Ok(());
    };
    let machine = machine_of(configuration);
    let has_missed_permit = observed.configuration_of(&machine).is_some_and(|it| {
        let record = NodeChange::of(it);
        has_reason(it, ConfigurationReason::PermitExpired)
            && record.failure.is_none()
            && record.permit.is_some_and(|it| it <= at(world.now))
    });
    let is_available = (world.machines.get(&machine))
        .is_some_and(|it| it.is_discoverable() && !it.spec.maintenance);
    match failure.step == FailedStep::NodeReady && has_missed_permit && is_available {
        true => Err(format!(
            "{machine} has timed out before its update could begin"
        )),
        false => Ok(()),
    }
}
