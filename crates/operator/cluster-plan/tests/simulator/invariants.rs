//! The invariants that the simulator checks.
//!
//! - [`safety`]: the etcd quorum, the worker budget and bad revisions
//! - [`progress`]: the `RollingOut` condition
//! - [`history`]: the deployed commits and rollbacks
//! - [`control_planes`]: the etcd leader, learners and alarms
//! - [`hosts`]: drift, pauses, machine IDs, reinstalled hosts and duplicate Machines
//! - [`joins`]: joins with credentials; [`encryption`]: disks that need Tang
//! - [`departures`]: leaving machines; [`own_host`]: the node on which NICO runs
//! - [`workers`]: budgets, waves and groups; [`domains`]: failure domains
//! - [`pods`]: drains; [`nodes`]: labels and taints; [`watch`]: nodes that fail after their update
//! - [`upkeep`]: restarts and certificates; [`power`]: plugs, maintenance and stops
//! - [`identity`]: a control plane that has lost its data
//! - [`waits`]: maintenance windows and gates
//! - [`final_state`]: the final state, once the faults have stopped

mod control_planes;
mod departures;
mod domains;
mod encryption;
mod final_state;
mod history;
mod hosts;
mod identity;
mod joins;
mod nodes;
mod own_host;
pub(crate) mod pods;
pub(crate) mod power;
mod progress;
mod proven;
mod safety;
mod upkeep;
pub(crate) mod waits;
pub(crate) mod watch;
mod workers;
pub(crate) mod workloads;

use std::collections::BTreeMap;
use std::sync::Arc;

use kube::ResourceExt;
use nico_api::kubernetes_cluster::{KubernetesClusterStatus, Phase, conditions as kind};
use nico_api::names::MachineName;
use nico_api::node_change::NodeChange;
use nico_api::{Machine, NixosConfiguration, condition, labels};
use nico_cluster_plan::action::Action;
use nico_cluster_plan::observed::{Node, Observed, Source, Workload};
use nico_cluster_plan::plan::Plan;
use nico_cluster_plan::plan::configuration::is_same_revision;
use nico_cluster_plan::plan::readiness::has_run;
use nico_cluster_plan::role::Role;

use crate::commits::canonical;
use crate::configuration::{machine_of, role_of as role};
use crate::host::Join;
use crate::world::World;

pub(crate) use final_state::of_final_state;
pub(crate) use history::has_finished_rollback;
pub(crate) use hosts::situations;
pub(crate) use safety::{
    Decision, Disruption, of_bad_revision, of_budget, of_delay, of_member_removal, of_quorum,
    of_reset,
};

/// Seconds for which a cluster may be unreachable before its state counts as unknown.
const UNREACHABLE_TIMEOUT: i64 = 60;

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
            // A Machine that a user has deleted and recreated has no claim until the operator's next
            // reconcile.
            let may_lack_claim = world.recreated.contains(&name);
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
    joins::of_world(world)
}

/// The status is truthful, and does not change without a reason.
pub(crate) fn of_status(
    world: &World,
    number: usize,
    observed: &Observed,
    after: &KubernetesClusterStatus,
) -> Result<(), String> {
    health(world, number, observed, after)?;
    if power::is_stopped(observed) {
        return Ok(());
    }
    pods::of_status(world, observed, after)?;
    history::of_status(world, number, observed, after)?;
    first_control_plane(world, number, after)
}

/// `Ready` and `NodesHealthy` become true only when the Nodes are observed to be healthy, and do not stay
/// true during a long outage. The phase does not become `Ready` while the cluster is unreachable.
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
    let is_unreachable = matches!(observed.workload, Workload::Unreachable { .. });
    for kind in [kind::READY, kind::NODES_HEALTHY] {
        if !condition::is_true(&after.conditions, kind) {
            continue;
        }
        if let Workload::Unreachable { since, .. } = observed.workload
            && world.now - since.as_second() >= UNREACHABLE_TIMEOUT
        {
            return Err(format!(
                "{kind} is true for a cluster that has been unreachable since {}",
                since.as_second()
            ));
        }
        let is_new = !condition::is_true(&before.conditions, kind);
        if is_new && is_unreachable {
            return Err(format!(
                "{kind} becomes true while the cluster is unreachable"
            ));
        }
        let mut selected = after
            .selected_control_plane_machines
            .iter()
            .chain(&after.selected_data_plane_machines);
        let is_unnoticed = |name: &&String| unnoticed.iter().any(|it| it.as_str() == name.as_str());
        if let Some(name) = selected.find(is_unnoticed).filter(|_| is_new) {
            return Err(format!(
                "{kind} becomes true although {name} went down during the outage"
            ));
        }
    }
    if let Workload::Unreachable { since, .. } = observed.workload
        && world.now - since.as_second() >= UNREACHABLE_TIMEOUT
    {
        let planes = [&after.control_plane, &after.data_plane];
        let mut counted = planes
            .into_iter()
            .flatten()
            .flat_map(|it| &it.ready_machines);
        if let Some(name) = counted.find(|it| !world.api_server_works(number, &it.parse().unwrap()))
        {
            return Err(format!("{name} counts as ready without current evidence"));
        }
    }
    let rises = after.phase == Some(Phase::Ready) && before.phase != Some(Phase::Ready);
    if rises && is_unreachable {
        return Err(format!(
            "the phase advances from {:?} while the cluster is unreachable",
            before.phase
        ));
    }
    Ok(())
}

/// Once the cluster has started, its first control plane node stays first for as long as it is claimed.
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
    let is_claimed = world.machines.get(&name).is_some_and(|machine| {
        let annotations = machine.metadata.annotations.as_ref();
        let claimant = annotations.and_then(|all| all.get(labels::CLUSTER_UID));
        claimant == cluster.object.metadata.uid.as_ref()
    });
    let has_started = !cluster.configurations.is_empty() || !before.applied_machines.is_empty();
    let now_first = after.selected_control_plane_machines.first();
    let is_deleted = cluster.object.metadata.deletion_timestamp.is_some();
    if is_claimed && has_started && !is_deleted && now_first.is_some_and(|now| now != first) {
        return Err(format!(
            "the first control plane was {first} and is {now_first:?}"
        ));
    }
    Ok(())
}

/// A serving machine whose update a plan activates.
struct Activation<'a> {
    machine: MachineName,
    is_harmless: bool,
    role: Role,
    node: Option<&'a Node>,
    /// Whether the machine has not been returned to service since its last update.
    is_in_progress: bool,
}

/// No plan takes down more nodes than the cluster can tolerate, given the observable state.
pub(crate) fn of_plan(
    world: &World,
    number: usize,
    observed: &Observed,
    plan: &Plan,
) -> Result<(), String> {
    power::of_plan(world, number, observed, plan)?;
    proven::of_plan(observed, plan)?;
    identity::of_plan(world, number, plan)?;
    if power::is_stopped(observed) {
        return Ok(());
    }
    hosts::of_plan(world, number, observed, plan)?;
    world.check_promotion()?;
    own_host::of_plan(world, number, observed, plan)?;
    encryption::of_plan(world, number, observed, plan)?;
    departures::of_plan(world, number, observed, plan)?;
    progress::of_plan(world, number, observed, plan)?;
    control_planes::of_plan(world, number, observed, plan)?;
    joins::of_plan(world, number, observed, plan)?;
    upkeep::of_plan(observed, plan)?;
    history::of_plan(observed, plan)?;
    domains::of_plan(world, number, observed, plan)?;
    waits::of_plan(world, number, observed, plan)?;
    first_activations(world, number, plan)?;
    drains(observed, plan)?;
    nodes::of_plan(world, number, observed, plan)?;
    pods::of_plan(world, number, observed, plan)?;
    watch::of_plan(world, number, observed, plan)?;
    workers::soak(world, number, observed, plan)?;
    workers::keep_their_order(world, number, observed, plan)?;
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
    let is_staged_everywhere = members(observed, plan).iter().all(|configuration| {
        let is_waited_for = configuration.spec.hold && has_joined(world, number, configuration);
        !is_waited_for || is_staged_or_unavailable(world, configuration)
    });
    if !is_staged_everywhere {
        return Err("a node is updated before the revision is staged on every machine".to_owned());
    }
    let nodes = nodes(observed);
    let activations: Vec<Activation<'_>> = activated
        .iter()
        .map(|configuration| Activation {
            machine: machine_of(configuration),
            is_harmless: pods::is_staged_harmless(configuration),
            role: role(configuration),
            is_in_progress: NodeChange::of(configuration).changing_since.is_some(),
            node: nodes
                .iter()
                .find(|node| node.name == configuration.spec.machine_ref.name),
        })
        .collect();
    one_control_plane(world, number, observed, plan, &activations)?;
    [true, false].into_iter().try_for_each(|canaries| {
        workers::keep_their_budget(world, number, observed, plan, canaries, &activations)
    })
}

fn nodes(observed: &Observed) -> &[Node] {
    match &observed.workload {
        Workload::Reachable(view) => &view.nodes,
        Workload::NotQueried | Workload::Unreachable { .. } => &[],
    }
}

/// No member of the cluster is drained for an update while the desired revision is unknown.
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
        Action::DrainNode {
            machine, attempt, ..
        } if attempt.starts_with("sha256:") => Some(machine),
        _ => None,
    });
    match drained.find(|machine| stays(machine)) {
        Some(machine) => Err(format!(
            "{machine} is drained while the source is unresolved"
        )),
        None => Ok(()),
    }
}

/// No machine is first activated with a newer version than the control plane.
fn first_activations(world: &World, number: usize, plan: &Plan) -> Result<(), String> {
    for action in &plan.actions {
        let (Action::CreateConfiguration(created) | Action::UpdateConfiguration(created)) = action
        else {
            continue;
        };
        let existing = world.clusters[number]
            .configurations
            .get(&created.name_any());
        // After a failed first activation, the guard keeps the new system if its etcd member has joined.
        // Such a machine is already in the cluster, so this action is not a join.
        let is_member = world.has_member_data(number, &machine_of(created));
        // A former member that was readopted is repaired before the others are updated, like a reinstalled one.
        let host = &world.hosts[&machine_of(created)];
        let was_member = match host.data {
            Some(data) => data.cluster == number && data.member.is_some(),
            None => host.installation > 0 && role(created) == Role::ControlPlane,
        };
        let is_readopted = created.annotations().contains_key(labels::RESTORED) && was_member;
        if created.spec.hold
            || is_member
            || is_readopted
            || existing.is_some_and(|it| has_joined(world, number, it))
        {
            continue;
        }
        let minor = world.commit_of(created).minor;
        is_not_newer(world, number, plan, &machine_of(created), minor)?;
    }
    Ok(())
}

/// No machine joins with a newer minor version than a working control plane node that stays.
fn is_not_newer(
    world: &World,
    number: usize,
    plan: &Plan,
    joining: &MachineName,
    minor: u32,
) -> Result<(), String> {
    let stay = &plan.status.selected_control_plane_machines;
    let cluster = &world.clusters[number];
    let oldest = cluster
        .joined()
        .filter(|(_, role)| *role == Role::ControlPlane)
        .filter(|(it, _)| cluster.nodes.contains_key(it) || world.looks_ready(number, it))
        .filter(|(machine, _)| stay.iter().any(|name| name == machine.as_str()))
        .map(|(machine, _)| &world.hosts[&machine])
        .filter(|host| host.kubelet_works(world.now))
        .filter_map(|host| Some(host.system.as_ref()?.commit.minor))
        .min();
    match oldest.is_some_and(|oldest| minor > oldest) && node_status_is_accurate(world, number) {
        true => Err(format!(
            "{joining} joins with 1.{minor} while the oldest control plane node has {oldest:?}"
        )),
        false => Ok(()),
    }
}

/// Whether the status of every Node is accurate. The stale status of a Node that went down during a long
/// outage also counts as accurate, because the operator must wait until Kubernetes has updated that status.
fn node_status_is_accurate(world: &World, number: usize) -> bool {
    let cluster = &world.clusters[number];
    cluster.nodes.iter().all(|(machine, node)| {
        node.reports_ready == world.kubelet_works(number, machine)
            || cluster.operator.unnoticed.contains(machine)
    })
}

fn one_control_plane(
    world: &World,
    number: usize,
    observed: &Observed,
    plan: &Plan,
    activations: &[Activation<'_>],
) -> Result<(), String> {
    let activations: Vec<&Activation<'_>> = activations
        .iter()
        .filter(|it| it.role == Role::ControlPlane)
        .collect();
    let in_progress = changing(world, number, &members(observed, plan), Role::ControlPlane);
    let is_reachable = matches!(observed.workload, Workload::Reachable(_));
    if is_reachable && activations.len() + in_progress > 1 && !activations.is_empty() {
        return Err(format!(
            "{} control plane updates start while {in_progress} are in progress",
            activations.len()
        ));
    }
    Ok(())
}

/// The configurations of the selected machines.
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

/// Whether the machine already runs the desired spec, because the spec that is staged on it was never activated.
fn runs_already(existing: &NixosConfiguration, desired: &NixosConfiguration) -> bool {
    let annotations = NodeChange::of(existing);
    let runs = annotations.previous();
    annotations.changing_since.is_none()
        && NodeChange::of(desired).changing_since.is_none()
        && runs.is_some_and(|runs| is_same_revision(&canonical(&runs), &canonical(&desired.spec)))
}

/// Whether a configuration has ever been applied to its machine, regardless of its status.
fn has_joined(world: &World, number: usize, configuration: &NixosConfiguration) -> bool {
    let worked = &world.clusters[number].worked;
    // A machine that has lost both its disk and its configuration counts as a new machine.
    let has_system = world.hosts[&machine_of(configuration)].system.is_some();
    worked.contains_key(&configuration.name_any()) && (has_system || has_run(configuration))
}

/// The number of machines of a role whose update is in progress.
fn changing(world: &World, number: usize, members: &[&NixosConfiguration], desired: Role) -> usize {
    members
        .iter()
        .filter(|configuration| role(configuration) == desired && !configuration.spec.hold)
        .filter(|configuration| has_joined(world, number, configuration))
        .filter(|configuration| NodeChange::of(configuration).changing_since.is_some())
        .filter(|configuration| NodeChange::of(configuration).failure.is_none())
        .filter(|configuration| world.hosts[&machine_of(configuration)].join == Join::Done)
        .count()
}

/// Whether the closure is on the machine, or the machine is known to be unavailable.
fn is_staged_or_unavailable(world: &World, configuration: &NixosConfiguration) -> bool {
    let machine: MachineName = configuration.spec.machine_ref.name.parse().unwrap();
    let conditions = configuration
        .status
        .as_ref()
        .map_or_default(|status| status.conditions.as_slice());
    let reason = condition::find(conditions, "Ready").map(|ready| ready.reason.as_str());
    let is_unavailable = |it: &Arc<Machine>| it.spec.maintenance || !it.is_discoverable();
    world.machines.get(&machine).is_none_or(is_unavailable)
        || matches!(reason, Some("Staged" | "MachineNotReachable"))
        || configuration.is_removal_approved()
}
