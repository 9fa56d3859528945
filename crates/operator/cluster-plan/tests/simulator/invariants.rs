//! Invariants after every step.
//!
//! - [`safety`]: of the quorum and of bad revisions
//! - [`progress`]: of the condition `RollingOut`
//! - [`control_planes`]: of drains, the leader, learners and alarms
//! - [`departures`]: of machines that leave
//! - [`ending`]: once the faults stopped

mod control_planes;
mod departures;
mod ending;
mod progress;
mod safety;

use std::collections::BTreeMap;
use std::sync::Arc;

use kube::ResourceExt;
use nico_api::kubernetes_cluster::{KubernetesClusterStatus, Phase, conditions as kind};
use nico_api::names::MachineName;
use nico_api::{Machine, NixosConfiguration, condition, labels};
use nico_cluster_plan::action::Action;
use nico_cluster_plan::observed::{Node, Observed, Source, Workload};
use nico_cluster_plan::plan::Plan;
use nico_cluster_plan::plan::configuration::asks_for_the_same;
use nico_cluster_plan::plan::marks::Marks;
use nico_cluster_plan::plan::readiness::has_run;
use nico_cluster_plan::role::Role;

use crate::configuration::{machine_of, role_of as role};
use crate::world::World;

pub(crate) use ending::of_the_end;
pub(crate) use safety::{
    Decision, Disruption, of_bad_revision, of_budget, of_emptying, of_member_removal, of_quorum,
};

/// How long a cluster may be silent before nothing is known of it, in seconds.
const SILENCE: i64 = 60;

/// No machine is in two clusters, and none has a configuration without a claim.
pub(crate) fn of_world(world: &World) -> Result<(), String> {
    let mut owners: BTreeMap<&str, &str> = BTreeMap::new();
    for cluster in &world.clusters {
        let uid = cluster.object.metadata.uid.as_deref().unwrap();
        for configuration in cluster.configurations.values() {
            let machine = configuration.spec.machine_ref.name.as_str();
            let name: MachineName = machine.parse().unwrap();
            let Some(found) = world.machines.get(&name) else {
                continue;
            };
            if let Some(other) = owners.insert(machine, uid) {
                return Err(format!("{machine} is in {other} and in {uid}"));
            }
            let annotations = found.metadata.annotations.as_ref();
            let claimant = annotations.and_then(|all| all.get(labels::CLUSTER_UID));
            // One that a person deleted and made again lost its claim: nobody can give it back
            // before the operator looks.
            let may_lack_claim = world.made_again.contains(&name);
            let is_right = match claimant {
                Some(claimant) => claimant == uid || cluster.past_uids.contains(claimant),
                None => may_lack_claim,
            };
            if !is_right {
                return Err(format!(
                    "{machine} is configured by {uid}, claimed by {claimant:?}"
                ));
            }
        }
    }
    Ok(())
}

/// What a status says is so, and what it said before does not change for no reason.
pub(crate) fn of_status(
    world: &World,
    number: usize,
    observed: &Observed,
    after: &KubernetesClusterStatus,
) -> Result<(), String> {
    health(world, number, observed, after)?;
    first_control_plane(world, number, after)
}

/// A cluster is ready when its Nodes are seen to be, and no more when it is silent for long. While
/// it is silent its phase does not rise.
fn health(
    world: &World,
    number: usize,
    observed: &Observed,
    after: &KubernetesClusterStatus,
) -> Result<(), String> {
    if observed.cluster.metadata.deletion_timestamp.is_some() {
        return Ok(());
    }
    let before = observed.cluster.status.clone().unwrap_or_default();
    let unnoticed = &world.clusters[number].operator.unnoticed;
    let is_silent = matches!(observed.workload, Workload::Unreachable { .. });
    for kind in [kind::READY, kind::NODES_HEALTHY] {
        if !condition::is_true(&after.conditions, kind) {
            continue;
        }
        if let Workload::Unreachable { since, .. } = observed.workload
            && world.now - since.as_second() >= SILENCE
        {
            return Err(format!(
                "{kind} of a cluster that is silent since {}",
                since.as_second()
            ));
        }
        let is_new = !condition::is_true(&before.conditions, kind);
        if is_new && is_silent {
            return Err(format!("{kind} for the first time while it is silent"));
        }
        let mut selected = after
            .selected_control_plane_machines
            .iter()
            .chain(&after.selected_data_plane_machines);
        let is_unnoticed = |name: &&String| unnoticed.iter().any(|it| it.as_str() == name.as_str());
        if let Some(name) = selected.find(is_unnoticed).filter(|_| is_new) {
            return Err(format!("{kind}, and {name} went while it was silent"));
        }
    }
    let rises = after.phase == Some(Phase::Ready) && before.phase != Some(Phase::Ready);
    if rises && is_silent {
        return Err(format!(
            "the phase was {:?} and rises while the cluster is silent",
            before.phase
        ));
    }
    Ok(())
}

/// The first control plane stays the first while it exists, from when anything was made for the
/// cluster.
fn first_control_plane(
    world: &World,
    number: usize,
    after: &KubernetesClusterStatus,
) -> Result<(), String> {
    let cluster = &world.clusters[number];
    let Some(before) = &cluster.object.status else {
        return Ok(());
    };
    let Some(first) = before.selected_control_plane_machines.first() else {
        return Ok(());
    };
    let name: MachineName = first.parse().unwrap();
    let is_held = world.machines.get(&name).is_some_and(|machine| {
        let annotations = machine.metadata.annotations.as_ref();
        let claimant = annotations.and_then(|all| all.get(labels::CLUSTER_UID));
        claimant == cluster.object.metadata.uid.as_ref()
    });
    let has_started = !cluster.configurations.is_empty() || !before.applied_machines.is_empty();
    let now_first = after.selected_control_plane_machines.first();
    let is_deleted = cluster.object.metadata.deletion_timestamp.is_some();
    if is_held && has_started && !is_deleted && now_first.is_some_and(|now| now != first) {
        return Err(format!(
            "the first control plane was {first} and is {now_first:?}"
        ));
    }
    Ok(())
}

/// A machine that serves and is taken in hand by a plan.
struct Taken<'a> {
    role: Role,
    node: Option<&'a Node>,
    /// Whether it has not been returned to service since its last update.
    is_in_progress: bool,
}

/// No plan takes down more than the cluster can bear, by what it could see.
pub(crate) fn of_plan(
    world: &World,
    number: usize,
    observed: &Observed,
    plan: &Plan,
) -> Result<(), String> {
    departures::of_plan(world, number, observed, plan)?;
    progress::of_plan(world, number, observed, plan)?;
    control_planes::of_plan(world, number, observed, plan)?;
    joins(world, number, plan)?;
    drains(observed, plan)?;
    let activated: Vec<&NixosConfiguration> = plan
        .actions
        .iter()
        .filter_map(|action| match action {
            Action::UpdateConfiguration(it) => {
                let existing = observed.configurations.get(&it.name_any())?;
                let is_change = has_joined(world, number, existing) && !runs_already(existing, it);
                (existing.spec.hold && is_change).then_some(existing)
            }
            _ => None,
        })
        .collect();
    if activated.is_empty() {
        return Ok(());
    }
    let everything_is_there = members(observed, plan).iter().all(|configuration| {
        let is_waited_for = configuration.spec.hold && has_joined(world, number, configuration);
        !is_waited_for || is_prepared(world, configuration)
    });
    if !everything_is_there {
        return Err("a node is touched before every machine is prepared".to_owned());
    }
    let nodes = match &observed.workload {
        Workload::Answers(view) => view.nodes.clone(),
        Workload::NotAsked | Workload::Unreachable { .. } => vec![],
    };
    let taken: Vec<Taken<'_>> = activated
        .iter()
        .map(|configuration| Taken {
            role: role(configuration),
            is_in_progress: Marks::of(configuration).changing_since.is_some(),
            node: nodes
                .iter()
                .find(|node| node.name == configuration.spec.machine_ref.name),
        })
        .collect();
    one_control_plane(world, number, observed, plan, &taken)?;
    workers(world, number, observed, plan, &nodes, &taken)
}

/// Nobody empties a machine that stays before it is known what it should run.
fn drains(observed: &Observed, plan: &Plan) -> Result<(), String> {
    if matches!(observed.source, Source::Resolved { .. }) {
        return Ok(());
    }
    let members = members(observed, plan);
    let stays = |machine: &MachineName| {
        let mut members = members.iter();
        members.any(|member| member.spec.machine_ref.name == machine.as_str())
    };
    let mut drained = plan.actions.iter().filter_map(|action| match action {
        Action::DrainNode { machine, .. } => Some(machine),
        _ => None,
    });
    match drained.find(|machine| stays(machine)) {
        Some(machine) => Err(format!("{machine} is drained, and nobody knows for what")),
        None => Ok(()),
    }
}

/// No machine joins with a newer minor version than a control plane that works and stays.
fn joins(world: &World, number: usize, plan: &Plan) -> Result<(), String> {
    let stay = &plan.status.selected_control_plane_machines;
    for action in &plan.actions {
        let (Action::CreateConfiguration(created) | Action::UpdateConfiguration(created)) = action
        else {
            continue;
        };
        let existing = world.clusters[number]
            .configurations
            .get(&created.name_any());
        // The guard keeps a failed first activation whose member has joined.
        let is_member = world.has_member_data(number, &machine_of(created));
        if created.spec.hold
            || is_member
            || existing.is_some_and(|it| has_joined(world, number, it))
        {
            continue;
        }
        let minor = world.commit_of(created).minor;
        let cluster = &world.clusters[number];
        let oldest = cluster
            .joined()
            .filter(|(_, role)| *role == Role::ControlPlane)
            .filter(|(machine, _)| cluster.nodes.contains_key(machine))
            .filter(|(machine, _)| stay.iter().any(|name| name == machine.as_str()))
            .map(|(machine, _)| &world.hosts[&machine])
            .filter(|host| host.kubelet_works(world.now))
            .filter_map(|host| Some(host.system.as_ref()?.commit.minor))
            .min();
        if oldest.is_some_and(|oldest| minor > oldest) && tells_the_truth(world, number) {
            return Err(format!(
                "{} joins with 1.{minor}, beside {oldest:?}",
                created.spec.machine_ref.name
            ));
        }
    }
    Ok(())
}

/// Whether every Node says how it is. That a Node went while the cluster was silent for long is no
/// excuse: the operator has to wait until the cluster has noticed.
fn tells_the_truth(world: &World, number: usize) -> bool {
    let cluster = &world.clusters[number];
    cluster.nodes.iter().all(|(machine, node)| {
        node.says_ready == world.kubelet_works(number, machine)
            || cluster.operator.unnoticed.contains(machine)
    })
}

fn one_control_plane(
    world: &World,
    number: usize,
    observed: &Observed,
    plan: &Plan,
    taken: &[Taken<'_>],
) -> Result<(), String> {
    let taken: Vec<&Taken<'_>> = taken
        .iter()
        .filter(|taken| taken.role == Role::ControlPlane)
        .collect();
    let in_hand = changing(world, number, &members(observed, plan), Role::ControlPlane);
    let answers = matches!(observed.workload, Workload::Answers(_));
    if answers && taken.len() + in_hand > 1 && !taken.is_empty() {
        return Err(format!(
            "{} control planes are taken in hand beside {in_hand}",
            taken.len()
        ));
    }
    Ok(())
}

fn workers(
    world: &World,
    number: usize,
    observed: &Observed,
    plan: &Plan,
    nodes: &[Node],
    taken: &[Taken<'_>],
) -> Result<(), String> {
    let budget = world.clusters[number].shape.budget;
    let taken = taken
        .iter()
        .filter(|taken| !taken.is_in_progress)
        .filter(|taken| taken.role == Role::Worker && taken.node.is_some_and(|node| node.ready))
        .count();
    if taken == 0 {
        return Ok(());
    }
    let is_down = |configuration: &&&NixosConfiguration| {
        let machine = &configuration.spec.machine_ref.name;
        has_joined(world, number, configuration)
            && role(configuration) == Role::Worker
            // Without a Node and without its record, it cannot be told from a new machine.
            && (has_run(configuration) || nodes.iter().any(|node| node.name == *machine))
            && Marks::of(configuration).changing_since.is_none()
            && !nodes.iter().any(|node| node.name == *machine && node.ready)
    };
    let members = members(observed, plan);
    let down = members.iter().filter(is_down).count();
    let in_hand = changing(world, number, &members, Role::Worker);
    if taken + down + in_hand > budget {
        return Err(format!(
            "{taken} workers are taken beside {down} that are down and {in_hand} in hand; {budget} may be"
        ));
    }
    Ok(())
}

/// The configurations of the machines that the cluster still wants.
fn members<'a>(observed: &'a Observed, plan: &Plan) -> Vec<&'a NixosConfiguration> {
    let selected = [
        &plan.status.selected_control_plane_machines,
        &plan.status.selected_data_plane_machines,
    ];
    observed
        .configurations
        .values()
        .filter(|configuration| {
            let machine = &configuration.spec.machine_ref.name;
            selected.iter().any(|plane| plane.contains(machine))
        })
        .collect()
}

/// Whether the machine runs what it is brought to: what it was held with was never activated.
fn runs_already(existing: &NixosConfiguration, wanted: &NixosConfiguration) -> bool {
    let marks = Marks::of(existing);
    let runs = marks.previous();
    marks.changing_since.is_none()
        && runs.is_some_and(|runs| asks_for_the_same(&runs, &wanted.spec))
}

/// Whether a configuration ever worked on its machine, whatever its status says.
fn has_joined(world: &World, number: usize, configuration: &NixosConfiguration) -> bool {
    let worked = &world.clusters[number].worked;
    // A machine that lost both its disk and its configuration is a new one.
    let has_system = world.hosts[&machine_of(configuration)].system.is_some();
    worked.contains_key(&configuration.name_any()) && (has_system || has_run(configuration))
}

/// How many machines a rollout has in hand.
fn changing(world: &World, number: usize, members: &[&NixosConfiguration], wanted: Role) -> usize {
    members
        .iter()
        .filter(|configuration| role(configuration) == wanted && !configuration.spec.hold)
        .filter(|configuration| has_joined(world, number, configuration))
        .filter(|configuration| Marks::of(configuration).changing_since.is_some())
        .filter(|configuration| Marks::of(configuration).failure.is_none())
        .count()
}

/// Whether the closure is on the machine, or the machine is known to be unavailable.
fn is_prepared(world: &World, configuration: &NixosConfiguration) -> bool {
    let machine: MachineName = configuration.spec.machine_ref.name.parse().unwrap();
    let conditions = configuration
        .status
        .as_ref()
        .map(|status| status.conditions.as_slice())
        .unwrap_or_default();
    let reason = condition::find(conditions, "Ready").map(|ready| ready.reason.as_str());
    let is_unavailable = |it: &Arc<Machine>| it.spec.maintenance || !it.is_discoverable();
    world.machines.get(&machine).is_none_or(is_unavailable)
        || matches!(reason, Some("Staged" | "MachineNotReachable"))
        || configuration.metadata.deletion_timestamp.is_some()
}
