//! The disruption check, which decides whether a node may go down now.
//!
//! Every activation, reboot and removal calls [`blockers`], and starts only if it returns nothing.
//! A healthy node may go down only while the cluster is known to be healthy without it. A node that
//! is already down has to meet fewer conditions, because the change may repair it.

use k8s_openapi::apimachinery::pkg::util::intstr::IntOrString;
use nico_api::kubernetes_cluster::Change;
use nico_api::names::MachineName;
use nico_api::nixos_configuration::Step;
use nico_distribution::{ApiServer, LocalEtcd};
use nico_etcd::{Effect, Quorum};

use crate::observed::Workload;
use crate::plan::etcd::{Membership, Peer};
use crate::plan::facts::Truth::{No, Unknown, Yes};
use crate::plan::readiness::{ConfigurationState, MachineState};
use crate::role::Role;

use super::blocker::Blocker;
use super::cluster::{ClusterState, Leaving, RolloutNode};
use super::{Stage, joining, outage};

/// A way in which NICO takes a node down.
#[derive(Clone, Copy, Debug)]
pub(super) enum Disruption<'a> {
    /// The machine activates the desired revision.
    Update(&'a MachineState),
    /// The machine activates its current revision with another join target, or with copies of its Secrets.
    /// The generated flake restarts nothing for this, but a user's flake may.
    Reconfigure(&'a MachineState),
    /// The machine returns to its previous revision.
    RollBack(&'a MachineState),
    /// The machine reboots, or restarts Kubernetes.
    Reboot(&'a MachineState),
    /// The machine leaves the cluster.
    Remove(&'a Leaving),
}

/// Returns every reason against the disruption. The node may go down if there is none.
pub(super) fn blockers(cluster: &ClusterState<'_>, disruption: Disruption<'_>) -> Vec<Blocker> {
    match disruption {
        Disruption::Update(machine) => {
            // Staging is checked again after a drain, because a newer revision may have appeared in the meantime.
            let unstaged = names(cluster.nodes.iter().filter(|node| node.blocks_staging()));
            let unstaged = unless_empty(unstaged, Blocker::OthersNotStaged);
            unstaged
                .into_iter()
                .chain(earlier_installation(cluster, machine))
                .chain(outage::nothing_to_join(cluster.input, machine))
                .chain(outage::unverified_commit(cluster.input, machine))
                .chain(
                    other_reconfigurations(cluster, machine).filter(|_| machine.facts.is_serving()),
                )
                .chain(restart(cluster, machine, Change::Update))
                .collect()
        }
        Disruption::Reconfigure(machine) => reconfiguration(cluster, machine),
        // If the revision was activated, a rollback restarts the node, which can endanger the quorum.
        // Otherwise nothing restarts.
        Disruption::RollBack(machine) => match machine.configuration {
            ConfigurationState::Applied => Vec::from_iter(quorum_at_risk(cluster, machine)),
            // The revision was activated and only a new join target is pending, or a restore has lost the
            // status that would tell.
            ConfigurationState::Behind(ref it)
                if (machine.runs_commit || machine.runs_unknown_commit)
                    && !it.error.is_failure() =>
            {
                Vec::from_iter(quorum_at_risk(cluster, machine))
            }
            _ => vec![],
        },
        Disruption::Reboot(machine) => {
            let departing = unless_empty(cluster.departing(machine), after(Change::Remove));
            let own = cluster.nodes.iter().find(|node| node.is(machine));
            let updating = own.filter(|node| node.stage.is_in_progress());
            let updating = unless_empty(names(updating), after(Change::Update));
            let waits = departing.into_iter().chain(updating);
            let waits = waits.chain(other_reconfigurations(cluster, machine));
            waits
                .chain(restart(cluster, machine, Change::Reboot))
                .collect()
        }
        Disruption::Remove(leaving) => removal(cluster, leaving),
    }
}

/// The blockers of a restart, except that control plane nodes that are not etcd members yet do not count as
/// unhealthy. The init node would otherwise keep itself as its join target until the last of them has joined.
fn reconfiguration(cluster: &ClusterState<'_>, machine: &MachineState) -> Vec<Blocker> {
    let is_outside = |name: &MachineName| {
        cluster.nodes.iter().any(|node| {
            node.machine.machine == *name
                && node.stage == Stage::Joining
                && (node.machine.is_on_hold || !node.machine.is_registered())
                && node.machine.facts.is_member != Yes
        })
    };
    let mut blockers = restart(cluster, machine, Change::Update);
    blockers.retain(
        |it| !matches!(it, Blocker::ControlPlaneUnhealthy(names) if names.iter().all(is_outside)),
    );
    blockers.extend(other_reconfigurations(cluster, machine));
    blockers
}

/// Blocks `machine` while another healthy node of its role is being reconfigured.
fn other_reconfigurations(cluster: &ClusterState<'_>, machine: &MachineState) -> Option<Blocker> {
    let others = cluster.others(machine.role, machine);
    let busy = names(others.filter(|node| node.is_being_reconfigured()));
    unless_empty(busy, after(Change::Update))
}

/// The blockers of an update or a reboot, after which the node is expected to return.
fn restart(cluster: &ClusterState<'_>, machine: &MachineState, change: Change) -> Vec<Blocker> {
    let mut blockers = vec![];
    let own = cluster.nodes.iter().find(|node| node.is(machine));
    if let Some(running @ (Change::Reboot | Change::Join)) = own.and_then(|node| node.active) {
        blockers.push(after(running)(vec![machine.machine.clone()]));
    }
    if !machine.facts.needs_repair() {
        blockers.extend(cluster.input.uncertainty());
        if !machine.facts.is_serving() {
            let cause = format!(
                "the API server of {} has just started failing and may recover",
                machine.machine
            );
            return vec![blockers.pop().unwrap_or(Blocker::StateUnknown(cause))];
        }
    }
    if machine.role == Role::Worker {
        blockers.extend(worker_budget(cluster, machine, change));
        return blockers;
    }
    let others = || cluster.others(Role::ControlPlane, machine);
    let is_draining = own.is_some_and(RolloutNode::is_draining);
    // Another node that is being drained has not restarted yet. It does not block `machine` in two cases:
    // - `machine` is unhealthy. The other node's update waits for its repair, so blocking would deadlock.
    // - Both nodes are healthy and being drained. The one whose drain completes first is updated.
    let yields = |node: &RolloutNode<'_>| {
        node.is_draining()
            && (!machine.facts.is_serving() || (is_draining && node.machine.facts.is_serving()))
    };
    let is_blocking =
        |node: &&RolloutNode<'_>| !yields(node) && !needs_other_control_planes(cluster, node);
    blockers.extend(others().filter(is_blocking).find_map(active_change));
    match machine.facts.is_serving() {
        true => blockers.extend(healthy_control_plane(cluster, machine, change)),
        false => blockers.extend(unhealthy_control_plane(cluster, machine)),
    }
    blockers
}

/// Blocks the activation on a reinstalled host while its old Node or etcd member exists. The cluster
/// would refuse the host, and the activation would destroy the evidence that the old data is gone.
pub(super) fn earlier_installation(
    cluster: &ClusterState<'_>,
    machine: &MachineState,
) -> Option<Blocker> {
    let input = cluster.input;
    if input.is_reachable() && machine.disk.may_be_new {
        let cause = "it has a new /etc/machine-id, and its host has not been checked for the cluster's data";
        return Some(Blocker::StateUnknown(cause.to_owned()));
    }
    let has_quorum = input.etcd.is_some_and(|etcd| etcd.quorum().holds());
    // Without a quorum nothing can be removed, and the activation may be the only way to a new one.
    if machine.disk.is_new && (input.is_reachable() || has_quorum) {
        return Some(Blocker::NodeRemains);
    }
    let own = input.peer_of(machine).filter(|own| own.id.is_some());
    let has_lost_data = machine.has_drifted && machine.facts.has_data == No;
    (has_lost_data && has_quorum && own.is_some()).then_some(Blocker::EtcdMemberRemains(None))
}

/// Blocks the restart of a worker once `rollout.maxUnavailableWorkers` is reached. Workers that are down
/// count against this budget, whatever the cause. Joining machines do not count, because they have never
/// served. If `machine` itself is down, only restarts in progress count.
fn worker_budget(
    cluster: &ClusterState<'_>,
    machine: &MachineState,
    change: Change,
) -> Option<Blocker> {
    let others = || {
        let others = cluster.others(Role::Worker, machine);
        others.filter(|node| node.stage != Stage::Joining)
    };
    let limit = budget(
        &cluster.input.strategy.max_unavailable_workers,
        others().count() + 1,
    );
    let is_unavailable = |node: &&RolloutNode<'_>| match machine.facts.is_serving() {
        true => node.active.is_some() || !node.machine.facts.is_serving(),
        false => node.active.is_some() && !node.is_draining(),
    };
    let mut down = names(others().filter(is_unavailable));
    let down_and_unconfigured = cluster
        .down_and_unconfigured(Role::Worker, change)
        .filter(|_| machine.facts.is_serving());
    down.extend(down_and_unconfigured.map(|it| it.machine.clone()));
    (down.len() >= limit).then_some(Blocker::MaxUnavailable { down, limit })
}

/// The number of workers that may be down at once: at least 1, a percentage rounded down.
fn budget(limit: &IntOrString, workers: usize) -> usize {
    let number = match limit {
        IntOrString::Int(number) => usize::try_from(*number).unwrap_or(1),
        IntOrString::String(text) => {
            let percentage: Option<usize> = text.trim_end_matches('%').parse().ok();
            workers * percentage.unwrap_or(0) / 100
        }
    };
    number.max(1)
}

/// Whether an updated control plane node can recover only after other control plane nodes are repaired:
/// the whole cluster is down, and as far as NICO can tell this machine is not the cause.
fn needs_other_control_planes(cluster: &ClusterState<'_>, node: &RolloutNode<'_>) -> bool {
    let input = cluster.input;
    let is_outage = matches!(input.workload, Workload::Unreachable { .. });
    let is_applied = node.machine.configuration == ConfigurationState::Applied;
    // A k3s server reports that it has started only once etcd has a quorum, so its activation waits too.
    let progress = node.machine.progress().filter(|_| !node.machine.is_on_hold);
    let is_starting = progress.is_some_and(|it| it.step == Some(Step::Activate));
    if !is_outage || !(is_applied || is_starting) {
        return false;
    }
    match (&node.machine.host.etcd, input.etcd) {
        (LocalEtcd::Running(_), Some(etcd)) => {
            outage::can_regain_quorum(input, etcd)
                && etcd.is_leaderless
                && input.workload.is_long_unreachable(input.now)
        }
        (LocalEtcd::Unknown, _) => {
            // If a majority was healthy when last seen, repairing the others cannot end the outage.
            let all = || cluster.of_role(Role::ControlPlane);
            let healthy = all().filter(|it| !it.machine.facts.needs_repair()).count();
            is_applied
                && node.machine.host.api_server == ApiServer::Unknown
                && healthy <= all().count() / 2
        }
        _ => false,
    }
}

/// A healthy control plane node goes down only while all others, and their etcd members, are healthy.
fn healthy_control_plane(
    cluster: &ClusterState<'_>,
    machine: &MachineState,
    change: Change,
) -> Vec<Blocker> {
    let input = cluster.input;
    let waits_for_joins = cluster.waits_for_joins(change);
    let (alive, down): (Vec<&RolloutNode<'_>>, Vec<_>) = cluster
        .others(Role::ControlPlane, machine)
        .filter(|node| node.active.is_none() && (waits_for_joins || !node.has_yet_to_join()))
        .partition(|node| node.machine.facts.is_serving());
    let mut unhealthy = names(down);
    for down_and_unconfigured in cluster.down_and_unconfigured(Role::ControlPlane, change) {
        if !unhealthy.contains(&down_and_unconfigured.machine) {
            unhealthy.push(down_and_unconfigured.machine.clone());
        }
    }
    unhealthy.extend(lost_control_planes(cluster, machine));
    let mut blockers = Vec::from_iter(unless_empty(
        unhealthy.clone(),
        Blocker::ControlPlaneUnhealthy,
    ));
    // A Node can be Ready before the first activation has restarted it, or has been rolled back.
    let joining = alive
        .into_iter()
        .filter(|node| node.stage == Stage::Joining);
    blockers.extend(unless_empty(names(joining), after(Change::Join)));
    blockers.extend(input.api_not_ready());
    let is_explained = |peer: &Peer| {
        let is_restarting = |node: &&RolloutNode<'_>| node.active.is_some() && !node.is_draining();
        let mut nodes = cluster.nodes.iter().filter(is_restarting);
        unhealthy.iter().any(|name| peer.is_of(name))
            || nodes.any(|node| peer.is_of(&node.machine.machine))
    };
    blockers.extend(unhealthy_peers(cluster, machine, is_explained));
    let leaves_etcd = |leaving: &&Leaving| cluster.is_leaving_etcd(leaving);
    let leaving = input.leaving.iter().filter(leaves_etcd);
    let leaving = leaving.map(|leaving| leaving.machine.machine.clone());
    blockers.extend(unless_empty(leaving.collect(), after(Change::Remove)));
    blockers
}

/// The blocker, if any, for restarting a control plane node that is already unhealthy. The quorum may
/// still need the node's etcd member, or the node may have to wait until it can join the cluster again.
fn unhealthy_control_plane(cluster: &ClusterState<'_>, machine: &MachineState) -> Option<Blocker> {
    let input = cluster.input;

    if let Some(blocker) = quorum_at_risk(cluster, machine) {
        return Some(blocker);
    }
    let Workload::Reachable(view) = input.workload else {
        return None;
    };
    if machine.disk.is_new {
        // `earlier_installation` blocks an update, and a reboot of an empty host disrupts nothing.
        return None;
    }
    let rejoins = match machine.facts.has_data {
        // The host joins later, with a MachineOperation.
        _ if machine.join.is_needed => false,
        No => input.etcd.is_some() || !machine.is_registered(),
        Unknown => !machine.is_registered(),
        Yes => false,
    };
    if !rejoins {
        return None;
    }
    // etcd accepts one new member at a time, and does not list a joining machine right away.
    let is_joining = |node: &&RolloutNode<'_>| {
        let is_activating =
            node.stage == Stage::Joining && joining::is_joining(input, node.machine);
        cluster.admitted.contains(&node.machine.machine)
            || is_activating && node.machine.host.is_available
    };
    let others = names(
        cluster
            .others(Role::ControlPlane, machine)
            .filter(is_joining),
    );
    unless_empty(others, after(Change::Join)).or_else(|| joining::admission(cluster, view, machine))
}

/// Blocks the restart of a control plane node if etcd would lose its quorum. If the member list is
/// unknown, each control plane Node counts as one member, and a Ready Node counts as a healthy one.
fn quorum_at_risk(cluster: &ClusterState<'_>, machine: &MachineState) -> Option<Blocker> {
    let input = cluster.input;
    let (quorum, counts) = match input.etcd {
        Some(etcd) => {
            let own = input.peer_of(machine)?;
            (etcd.quorum(), own.is_up && !own.is_learner)
        }
        None => {
            let leaving = input.leaving.iter().map(|it| &it.machine);
            let nodes = (input.machines.iter().chain(input.excluded).chain(leaving))
                .filter(|it| it.role == Role::ControlPlane && it.is_registered());
            let quorum = Quorum {
                voters: nodes.clone().count(),
                healthy: nodes.filter(|it| !it.facts.is_down()).count(),
            };
            let is_up = input.is_reachable() && !machine.facts.is_down();
            (quorum, is_up && machine.role == Role::ControlPlane)
        }
    };
    // If etcd has a leader, it has a quorum, even if NICO can confirm the health of too few members.
    let has_leader = |etcd: &Membership| etcd.peers.iter().any(|peer| peer.is_leader);
    let holds = quorum.holds() || input.etcd.is_some_and(has_leader);
    (counts && holds && quorum.stopping(true) == Effect::Lost)
        .then_some(Blocker::EtcdQuorumAtRisk(quorum))
}

/// The blockers of a removal. Healthy nodes leave one at a time, and only after all remaining machines
/// are updated and ready. A worker that is down does not wait for other machines.
fn removal(cluster: &ClusterState<'_>, leaving: &Leaving) -> Vec<Blocker> {
    let (input, machine) = (cluster.input, &leaving.machine);
    if machine.facts.has_data == Yes
        && machine.facts.is_member == No
        && machine.role == Role::ControlPlane
    {
        // k3s would rejoin etcd the next time it starts, so the machine has to be stopped at once.
        return vec![];
    }
    let mut blockers = vec![];
    if input.paused && !leaving.is_draining() {
        blockers.push(Blocker::Paused);
    }
    if machine.join.is_running {
        blockers.push(after(Change::Join)(vec![machine.machine.clone()]));
    }
    let is_in_service = !leaving.is_forced && !machine.facts.is_down();
    let is_control_plane = machine.role == Role::ControlPlane;
    if (is_in_service || is_control_plane) && !cluster.is_departing(leaving) {
        let others = cluster.departing(machine);
        blockers.extend(unless_empty(others, after(Change::Remove)));
    }
    blockers.extend(input.uncertainty());
    if *input.workload == Workload::NotQueried
        && machine.facts.has_joined == Yes
        && !leaving.is_claimed
    {
        let cause = "the workload cluster cannot be queried for the machine's Node yet";
        blockers.push(Blocker::StateUnknown(cause.to_owned()));
    }
    if is_in_service {
        if !input.is_complete || cluster.nodes.is_empty() {
            blockers.push(Blocker::MachinesMissing);
        }
        let outdated = cluster.nodes.iter().filter(|it| !it.machine.is_current());
        blockers.extend(unless_empty(names(outdated), after(Change::Update)));
        let is_rebooting = |node: &&RolloutNode<'_>| node.active == Some(Change::Reboot);
        let rebooting = cluster.nodes.iter().filter(is_rebooting);
        blockers.extend(unless_empty(names(rebooting), after(Change::Reboot)));
    }
    if blockers.is_empty() && is_control_plane && matches!(input.workload, Workload::Reachable(_)) {
        blockers = control_plane_removal(cluster, leaving);
    }
    blockers
}

/// The blockers for removing a control plane node. A healthy node stays until all others are healthy and
/// its replacement is a voter. A node that is down leaves as soon as the others have a quorum, because
/// etcd accepts no new member while the failed one is still in its member list.
fn control_plane_removal(cluster: &ClusterState<'_>, leaving: &Leaving) -> Vec<Blocker> {
    let (input, machine) = (cluster.input, &leaving.machine);
    let (joining, others): (Vec<&RolloutNode<'_>>, Vec<_>) = cluster
        .others(Role::ControlPlane, machine)
        .partition(|node| node.stage == Stage::Joining);
    let voter = input.peer_of(machine).filter(|own| !own.is_learner);
    // The learner of a machine that has failed to join keeps etcd from accepting any other machine.
    let never_joined = machine.join.is_needed && voter.is_none() && machine.facts.is_down();
    if !never_joined && !others.iter().any(|node| node.machine.facts.is_serving()) {
        return vec![Blocker::NoOtherControlPlane];
    }
    let mut blockers = Vec::from_iter(others.iter().copied().find_map(active_change));
    blockers.extend(input.api_not_ready());
    if !machine.facts.is_down() {
        let unhealthy = names(
            others
                .into_iter()
                .filter(|node| !node.machine.facts.is_serving()),
        );
        blockers.extend(unless_empty(unhealthy, Blocker::ControlPlaneUnhealthy));
        let lost = lost_control_planes(cluster, machine);
        blockers.extend(unless_empty(lost, after(Change::Remove)));
        blockers.extend(unless_empty(names(joining), after(Change::Join)));
        if voter.is_some() {
            blockers.extend(unhealthy_peers(cluster, machine, |_| false));
        }
    }
    if let Some((own, etcd)) = voter.zip(input.etcd)
        && etcd.quorum().removing(own.is_up) == Effect::Lost
    {
        blockers.push(Blocker::EtcdQuorumAtRisk(etcd.quorum()));
    }
    blockers
}

/// The etcd members of other machines that are unhealthy or do not vote.
pub(super) fn unhealthy_peers(
    cluster: &ClusterState<'_>,
    machine: &MachineState,
    is_ignored: impl Fn(&Peer) -> bool,
) -> Vec<Blocker> {
    let peers = cluster.input.etcd.iter().flat_map(|etcd| &etcd.peers);
    peers
        .filter(|peer| !peer.is_of(&machine.machine) && !is_ignored(peer))
        .filter_map(Peer::describe_problem)
        .map(Blocker::EtcdMemberUnhealthy)
        .collect()
}

/// The other leaving control plane nodes that are down and still have a Node.
fn lost_control_planes(cluster: &ClusterState<'_>, machine: &MachineState) -> Vec<MachineName> {
    let leaving = cluster.input.leaving.iter();
    leaving
        .filter(|it| it.machine.role == Role::ControlPlane && it.machine.is_registered())
        .filter(|it| !(it.machine.host.is_nodeless && it.is_being_removed()))
        .filter(|it| it.machine.facts.is_down() && it.machine.machine != machine.machine)
        .map(|it| it.machine.machine.clone())
        .collect()
}

fn active_change(node: &RolloutNode<'_>) -> Option<Blocker> {
    Some(after(node.active?)(names([node])))
}

fn after(change: Change) -> impl Fn(Vec<MachineName>) -> Blocker {
    move |names| Blocker::AnotherChangeFirst(change, names)
}

fn unless_empty(
    names: Vec<MachineName>,
    blocker: impl FnOnce(Vec<MachineName>) -> Blocker,
) -> Option<Blocker> {
    (!names.is_empty()).then(|| blocker(names))
}

fn names<'a, 'b: 'a>(nodes: impl IntoIterator<Item = &'a RolloutNode<'b>>) -> Vec<MachineName> {
    let nodes = nodes.into_iter();
    nodes.map(|node| node.machine.machine.clone()).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_percentage_is_rounded_down_to_at_least_one() {
        let text = |text: &str| IntOrString::String(text.to_owned());
        let table = [
            (IntOrString::Int(1), 5, 1),
            (IntOrString::Int(3), 5, 3),
            (text("10%"), 5, 1),
            (text("50%"), 5, 2),
            (text("100%"), 5, 5),
            (text("25%"), 200, 50),
        ];
        for (limit, workers, expected) in table {
            assert_eq!(budget(&limit, workers), expected, "{limit:?} of {workers}");
        }
    }
}
