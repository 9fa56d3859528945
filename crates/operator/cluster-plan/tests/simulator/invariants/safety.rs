//! Invariants about the true effects of NICO's actions, regardless of the state that it observed.

use std::collections::{BTreeMap, BTreeSet};

use nico_api::names::MachineName;
use nico_api::node_change::NodeChange;
use nico_cluster_plan::observed::Observed;
use nico_cluster_plan::plan::Plan;
use nico_cluster_plan::role::Role;

use crate::configuration::machine_of;
use crate::events::Distribution;
use crate::host::Cause;
use crate::world::World;

/// A way in which NICO disrupts a machine.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Disruption {
    /// An update, its rollback, a reboot, or a restart of Kubernetes.
    Restart,
    /// The removal of the machine's configuration.
    Reset,
    RemoveMember,
}

/// The state that was observable when a plan was made. NICO is not blamed for a fault that occurs
/// between a decision and its effect.
#[derive(Debug, Default)]
pub(crate) struct Decision {
    /// The result of [`super::pods::undrained`].
    pub(super) undrained: BTreeMap<MachineName, bool>,
    /// The machines that worked and whose Nodes were Ready.
    pub(crate) working: BTreeSet<MachineName>,
    /// The machines whose Nodes were Ready.
    pub(crate) ready: BTreeSet<MachineName>,
    /// The machines whose Nodes were not Ready.
    not_ready: BTreeSet<MachineName>,
    /// The machines that had not been returned to service since their last update.
    in_progress: BTreeSet<MachineName>,
    /// The selected control plane nodes.
    staying: Vec<String>,
    made_at: i64,
    had_quorum: bool,
    /// Whether any API server was reachable.
    responded: bool,
    /// The IDs of the etcd members.
    members: BTreeSet<u64>,
    /// The etcd members whose failure was observable.
    failed_members: BTreeSet<MachineName>,
}

impl Decision {
    pub(crate) fn of(world: &World, number: usize, observed: &Observed, plan: &Plan) -> Self {
        let cluster = &world.clusters[number];
        let reports_ready =
            |name: &MachineName| cluster.nodes.get(name).is_some_and(|it| it.reports_ready);
        let nodeless = cluster
            .etcd
            .voters()
            .filter(|it| world.hosts[*it].is_nodeless());
        let ready = cluster.nodes.keys().chain(nodeless);
        let ready = Vec::from_iter(ready.filter(|it| world.looks_ready(number, it)).cloned());
        // If a host cannot be inspected, its Node is the only evidence of whether its etcd member works.
        let is_hidden = |name: &MachineName| {
            let is_blind = cluster.shape.distribution == Distribution::Unknown
                || !world.machines.contains_key(name);
            let looks_ready = reports_ready(name) && !cluster.operator.unnoticed.contains(name);
            // Another cluster may claim a machine that has lost its claim and its configuration.
            let is_forgotten = observed.configuration_of(name).is_none()
                && !observed.inspections.contains_key(name);
            (is_blind && looks_ready) || is_forgotten
        };
        // A cluster is not in use before its kubeconfig exists.
        let working = ready.iter().filter(|_| observed.has_responded());
        let working = working.filter(|it| world.hosts[*it].works(world.now));
        let failed = cluster.etcd.members.keys();
        let failed = failed.filter(|it| !world.member_works(number, it) && !is_hidden(it));
        let configurations = cluster.configurations.values();
        let in_progress = configurations.filter(|it| NodeChange::of(it).changing_since.is_some());
        Self {
            undrained: super::pods::undrained(world, number, observed),
            in_progress: in_progress.map(machine_of).collect(),
            staying: plan.status.selected_control_plane_machines.clone(),
            made_at: world.now,
            had_quorum: world.has_quorum(number),
            ready: ready.iter().cloned().collect(),
            responded: world.responds(number),
            working: working.cloned().collect(),
            not_ready: cluster
                .nodes
                .keys()
                .filter(|it| !reports_ready(it))
                .cloned()
                .collect(),
            members: cluster.etcd.members.values().map(|it| it.id).collect(),
            failed_members: failed.cloned().collect(),
        }
    }
}

/// No restart or removal of a member rests on a decision that is two minutes old.
pub(crate) fn of_delay(
    world: &World,
    machine: &MachineName,
    decision: &Decision,
) -> Result<(), String> {
    match world.now - decision.made_at {
        ..120 => Ok(()),
        age => Err(format!("{machine} is disrupted {age} s after the check")),
    }
}

/// NICO never causes a cluster to lose its quorum once that cluster has been reachable. Checked after each
/// disruption of a cluster that had a quorum.
///
/// The documented exception is a restart in an etcd of one or two voters.
pub(crate) fn of_quorum(
    world: &World,
    number: usize,
    machine: &MachineName,
    disruption: Disruption,
    decision: &Decision,
) -> Result<(), String> {
    let cluster = &world.clusters[number];
    let voters = cluster.etcd.voters().count();
    let is_exception = disruption == Disruption::Restart && voters <= 2;
    // If etcd cannot be observed, a working member appears to be down while its Node is not Ready or the
    // Kubernetes API is unreachable.
    let looked_down = cluster.shape.distribution == Distribution::Unknown
        && (!decision.responded || !decision.ready.contains(machine));
    let is_protected = cluster.has_responded() && !cluster.is_deleted() && decision.had_quorum;
    if !is_protected || is_exception || looked_down {
        return Ok(());
    }
    let failed_unobserved = |voter: &MachineName| {
        world.hosts[voter].cause == Cause::Environment && !decision.failed_members.contains(voter)
    };
    // A k3s server that was not reset rejoins by itself, possibly between a decision and its effect.
    let joined_unobserved = |voter: &MachineName| {
        disruption == Disruption::Restart
            && !decision.members.contains(&cluster.etcd.members[voter].id)
    };
    let counts = |voter: &MachineName| {
        world.member_works(number, voter) || failed_unobserved(voter) || joined_unobserved(voter)
    };
    if cluster.etcd.is_majority(counts) {
        return Ok(());
    }
    let working = cluster.etcd.voters();
    let working = working.filter(|it| world.member_works(number, it)).count();
    Err(format!(
        "the quorum is lost by {disruption:?} of {machine}: {working} of {voters} voters work"
    ))
}

/// NICO never removes the etcd member of a control plane node that is still selected and has its etcd data.
pub(crate) fn of_member_removal(
    world: &World,
    number: usize,
    machine: &MachineName,
    decision: &Decision,
) -> Result<(), String> {
    let member = world.clusters[number].etcd.members.get(machine);
    let is_needed = member.is_some_and(|member| decision.members.contains(&member.id))
        && decision.staying.iter().any(|it| it == machine.as_str())
        && world.has_member_data(number, machine);
    match is_needed {
        true => Err(format!("{machine} stays, and its etcd member is removed")),
        false => Ok(()),
    }
}

/// A control plane node is not stopped or reset before its etcd member has left.
pub(crate) fn of_reset(
    world: &World,
    number: usize,
    machine: &MachineName,
    decision: &Decision,
) -> Result<(), String> {
    let cluster = &world.clusters[number];
    let member = cluster.etcd.members.get(machine);
    let is_member = member.is_some_and(|member| decision.members.contains(&member.id))
        && world.has_member_data(number, machine);
    match is_member && cluster.has_responded() && !cluster.is_deleted() {
        true => Err(format!("{machine} is reset before its member has left")),
        false => Ok(()),
    }
}

/// Updates and reboots leave no more workers down than the budget allows. Checked after the restart of
/// `machine`. A worker that failed by itself counts as down if its Node was not Ready when the plan was made.
pub(crate) fn of_budget(
    world: &World,
    number: usize,
    machine: &MachineName,
    decision: &Decision,
) -> Result<(), String> {
    let cluster = &world.clusters[number];
    let is_taken_down =
        |name: &MachineName| world.hosts[name].cause == Cause::Nico { was_serving: true };
    let has_its_place = decision.in_progress.contains(machine);
    if world.hosts[machine].is_control_plane() || !is_taken_down(machine) || has_its_place {
        return Ok(());
    }
    let is_canary = |name: &MachineName| cluster.is_canary(world.machines.get(name));
    let workers = cluster.joined().filter(|(_, role)| *role == Role::Worker);
    let down: Vec<String> = workers
        .map(|(name, _)| name)
        .filter(|name| {
            cluster.selects(name)
                && is_canary(name) == is_canary(machine)
                && !world.kubelet_works(number, name)
        })
        // Without a Node, a worker is indistinguishable from a new one.
        .filter(|name| {
            is_taken_down(name)
                || cluster.nodes.contains_key(name) && decision.not_ready.contains(name)
        })
        .map(|name| name.to_string())
        .collect();
    match down.len() > cluster.budget(is_canary(machine)) {
        true => Err(format!(
            "{machine} is restarted, and the workers {down:?} are down"
        )),
        false => Ok(()),
    }
}

/// A bad revision never reaches a second working control plane node, or more working workers than the
/// budget allows. Checked when a bad revision has reached `machine`.
pub(crate) fn of_bad_revision(
    world: &World,
    number: usize,
    machine: &MachineName,
) -> Result<(), String> {
    let cluster = &world.clusters[number];
    let is_control_plane = world.hosts[machine].is_control_plane();
    let victims: Vec<&str> = world
        .hosts
        .iter()
        .filter(|(_, host)| host.was_broken_by_update && host.system_of(number).is_some())
        .filter(|(name, host)| host.is_control_plane() == is_control_plane && cluster.selects(name))
        .map(|(name, _)| name.as_str())
        .collect();
    let (what, limit) = match is_control_plane {
        true => ("control planes", 1),
        false => ("workers", cluster.shape.budget),
    };
    match victims.len() > limit {
        true => Err(format!(
            "a bad revision reached the working {what} {}; the limit is {limit}",
            victims.join(", ")
        )),
        false => Ok(()),
    }
}
