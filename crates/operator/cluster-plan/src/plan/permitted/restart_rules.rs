//! The rules for restarts. A serving node may go down only while the cluster is known to be healthy without
//! it. A node that needs repair has to meet fewer conditions.

use nico_api::kubernetes_cluster::Change;
use nico_etcd::{Effect, Quorum};

use super::{join_rules, outage, suspects, worker_rules};
use crate::plan::known::baseline;
use crate::plan::known::disruptive_operation::is_defragmenting;
use crate::plan::known::etcd::{Membership, Peer};
use crate::plan::known::facts::Repair::{UnverifiedChange, WaitsToJoin};
use crate::plan::known::facts::Truth::No;
use crate::plan::known::readiness::MachineState;
use crate::role::Role;

use super::blocker::{Blocker, after, names};
use super::cluster::{ClusterState, RolloutNode};
use super::stage::Stage;

/// The blockers of a restart, after which the node is expected to return.
pub(crate) fn blockers(
    cluster: &ClusterState<'_>,
    machine: &MachineState,
    change: Change,
) -> Vec<Blocker> {
    let (input, is_serving) = (cluster.input, machine.facts.is_serving());
    if let Some(blocker) = unknown(cluster, machine, change) {
        return vec![blocker];
    }
    let mut blockers = Vec::from_iter(input.uncertainty().filter(|_| is_serving));
    if is_serving || change != Change::Update {
        let busy = cluster.that(|it| it.is_beside(machine) && it.is_being_reconfigured());
        blockers.extend(after(Change::Update, busy));
    }
    if machine.role == Role::Worker {
        blockers.extend(worker_rules::unavailable(cluster, machine, change));
        // A former control plane node may still vote.
        blockers.extend(quorum_at_risk(cluster, machine));
        return blockers;
    }
    let is_draining = cluster.node(machine).is_some_and(RolloutNode::is_draining);
    // Another node that is being drained has not restarted yet. It does not block `machine` in two cases:
    // - `machine` is unhealthy. The other node's update waits for its repair, so blocking would deadlock.
    // - Both nodes are healthy and being drained. The one whose drain completes first is updated.
    let yields = |node: &RolloutNode<'_>| {
        node.is_draining() && (!is_serving || is_draining && node.machine.facts.is_serving())
// Its last update may have taken it down already.
&& (!node.machine.awaits_health_check() || machine.facts.is_down())
    };
    blockers.extend(cluster.busy(|it| {
        it.is_beside(machine) && !yields(it) && !outage::needs_other_control_planes(cluster, it)
    }));
    let mut peers = input.peers().iter();
    let is_shrinking =
        peers.any(|it| it.is_up && input.removal_of(it).is_some_and(|it| !it.is_finished()));
    blockers.extend(is_shrinking.then_some(Blocker::MemberRemovalFirst));
    match is_serving {
        true => blockers.extend(serving_control_plane(cluster, machine, change)),
        false => blockers.extend(
            quorum_at_risk(cluster, machine).or_else(|| join_rules::rejoin(cluster, machine)),
        ),
    }
    if blockers.is_empty() && (change != Change::Join || !is_serving) {
        blockers.extend(join_rules::in_progress(cluster, machine));
    }
    blockers
}

/// The blockers of a MachineOperation that takes the node down.
pub(crate) fn operation(
    cluster: &ClusterState<'_>,
    machine: &MachineState,
    is_approved: bool,
) -> Vec<Blocker> {
    let updating = cluster.that(|it| it.is(machine) && it.stage.is_in_progress());
    // A departure that waits for missing machines may never end.
    let departures = cluster
        .other_departures(machine)
        .filter(|_| cluster.input.is_complete);
    let other =
        cluster.busy(|it| it.is(machine) && it.active != Some(Change::Update) && !is_approved);
    let own = [departures, after(Change::Update, updating), other]
        .into_iter()
        .flatten();
    own.chain(blockers(cluster, machine, Change::Reboot))
        .collect()
}

/// The blockers of a machine's part in a restart of the cluster.
pub(crate) fn rolling_restart(cluster: &ClusterState<'_>, machine: &MachineState) -> Vec<Blocker> {
    if !machine.host.is_available {
        return vec![Blocker::StateUnknown(
            "the machine is in maintenance or unreachable over SSH".to_owned(),
        )];
    }
    let mut blockers = operation(cluster, machine, false);
    let is_own = |it: &RolloutNode<'_>, stage| it.is(machine) && it.stage == stage;
    blockers.extend(after(
        Change::Join,
        cluster.that(|it| is_own(it, Stage::Joining)),
    ));
    // A reboot would end a trial boot in the previous system.
    let is_on_trial = machine.host.trial.is_some() && machine.facts.is_serving();
    // k3s does not start with a token that has been rotated.
    let outdated = cluster.that(|it| {
        it.is(machine) && (machine.has_old_token || is_on_trial || it.is_being_reconfigured())
    });
    blockers.extend(after(Change::Update, outdated));
    blockers.extend(baseline::error(machine).map(Blocker::StateUnknown));
    blockers.extend(suspects::blocker(cluster, machine));
    blockers
}

/// The blockers of a first activation. An earlier attempt may have left the machine running.
pub(crate) fn first_activation(cluster: &ClusterState<'_>, machine: &MachineState) -> Vec<Blocker> {
    if machine.facts.is_serving() {
        return blockers(cluster, machine, Change::Join);
    }
    Vec::from_iter(unknown(cluster, machine, Change::Join).or(quorum_at_risk(cluster, machine)))
}

/// Blocks a machine whose own facts are unknown. In an outage, an update may be the only way to reach its data.
fn unknown(cluster: &ClusterState<'_>, machine: &MachineState, change: Change) -> Option<Blocker> {
    let (input, facts) = (cluster.input, machine.facts);
    if facts.is_in_doubt() {
        let cause = "its Node and its host disagree on whether it works".to_owned();
        return input.uncertainty().or(Some(Blocker::StateUnknown(cause)));
    }
    let is_known = machine.is_registered() || facts.is_member != No && change != Change::Join;
    let waits = facts.is_unseen() && is_known && (input.is_reachable() || change == Change::Reboot);
    waits.then(|| Blocker::StateUnknown(machine.host.problem.clone()))
}

/// A serving control plane node goes down only while all others, and their etcd members, are healthy.
fn serving_control_plane(
    cluster: &ClusterState<'_>,
    machine: &MachineState,
    change: Change,
) -> Vec<Blocker> {
    let input = cluster.input;
    let waits_for_joins = cluster.waits_for_joins(change);
    let is_idle = |it: &RolloutNode<'_>| {
        it.is_beside(machine) && it.active.is_none() && (waits_for_joins || !it.has_yet_to_join())
    };
    let mut unhealthy = cluster.that(|it| is_idle(it) && !it.machine.facts.is_serving());
    unhealthy.extend(cluster.down_and_unconfigured(Role::ControlPlane, change));
    unhealthy.extend(cluster.lost_control_planes(machine));
    unhealthy.sort_by_key(|it| &it.machine);
    unhealthy.dedup_by_key(|it| &it.machine);
    // Machines outside etcd wait for this join or running update, so counting them would deadlock.
    let is_awaited =
        change == Change::Join || cluster.node(machine).is_some_and(RolloutNode::is_changing);
    let is_counted = |it: &&MachineState| !is_awaited || !it.facts.has(WaitsToJoin);
    let counted = names(unhealthy.iter().copied().filter(is_counted));
    let mut blockers = Vec::from_iter(counted.map(Blocker::ControlPlaneUnhealthy));
    // A Node can be Ready before the first activation has restarted it, or has been rolled back.
    let joining = cluster
        .that(|it| is_idle(it) && it.stage == Stage::Joining && it.machine.facts.is_serving());
    blockers.extend(after(Change::Join, joining));
    blockers.extend(input.api_not_ready());
    // Its member only looks unhealthy meanwhile, which must not put the leader ahead of the others.
    let is_defragmented = input.requested.iter().any(|it| {
        is_defragmenting(it)
            && it.is_approved()
            && it.spec.machine_ref.name == machine.machine.as_str()
    });
    blockers.extend(after(
        Change::Defragment,
        (is_defragmented && change == Change::Update).then_some(machine),
    ));
    let restarting = cluster.that(|it| it.is(machine) || it.active.is_some() && !it.is_draining());
    blockers.extend(cluster.unhealthy_peers(&[unhealthy, restarting].concat()));
    let leaving = (input.leaving.iter()).filter(|it| cluster.is_leaving_etcd(it));
    blockers.extend(after(Change::Remove, leaving));
    blockers
}

/// Blocks a restart if etcd would lose its quorum. Members that are activating or verifying a system count as down. If
/// the member list is unknown, each control plane Node counts as one member, and a Ready Node as a healthy one.
pub(crate) fn quorum_at_risk(
    cluster: &ClusterState<'_>,
    machine: &MachineState,
) -> Option<Blocker> {
    let input = cluster.input;
    let is_node = |it: &MachineState| it.is_control_plane() && it.is_registered();
    let all = (input.machines.iter().chain(input.excluded)).chain(input.leaving);
    let (mut quorum, counts) = match input.etcd {
        Some(etcd) => {
            let own = input.peer_of(machine)?;
            // A member whose host cannot be inspected may well be up.
            let is_hidden = !own.is_up && !own.is_learner && machine.facts.is_unseen();
            let mut quorum = etcd.quorum();
            quorum.healthy += usize::from(is_hidden);
            (quorum, is_hidden || own.votes())
        }
        None => {
            let nodes = all.clone().filter(|it| is_node(it));
            let quorum = Quorum {
                voters: nodes.clone().count(),
                healthy: nodes.filter(|it| !it.facts.is_down()).count(),
            };
            let is_up = input.is_reachable() && !machine.facts.is_down();
            (quorum, is_up && machine.is_control_plane())
        }
    };
    let holds = quorum.holds() || input.etcd.is_some_and(Membership::has_leader);
    // Around an outage, a Ready Node does not show that its member works.
    if input.uncertainty().is_some() {
        let others = (input.peers().iter()).filter(|it| !it.is_of(&machine.machine));
        quorum.healthy -= others.filter(|it| it.is_presumed && it.votes()).count();
        if counts && input.etcd.is_none() && quorum.voters > 2 {
            return input.uncertainty();
        }
    }
    let is_activating = |it: &MachineState| cluster.node(it).is_some_and(|it| it.is_activating);
    // An unverified change may yet stop its member. Two such machines must not wait for each other, and one that is
    // leaving is never verified.
    let can_wait = !machine.awaits_health_check() && input.is_reachable();
    let may_fail = |it: &MachineState| {
        can_wait && it.facts.has(UnverifiedChange) && cluster.node(it).is_some()
    };
    let may_stop = |it: &&MachineState| match input.etcd {
        Some(_) => {
            input.peer_of(it).is_some_and(Peer::votes) && (is_activating(it) || may_fail(it))
        }
        None => is_node(it) && !it.facts.is_down() && (it.facts.is_in_doubt() || is_activating(it)),
    };
    let others = all.filter(|it| it.machine != machine.machine);
    quorum.healthy = (quorum.healthy).saturating_sub(others.filter(may_stop).count());
    (counts && holds && quorum.stopping(true) == Effect::Lost)
        .then_some(Blocker::EtcdQuorumAtRisk(quorum))
}

/// Nothing blocks the repair of a full etcd, because no other change can finish without it.
pub(crate) fn defragmentation(cluster: &ClusterState<'_>, machine: &MachineState) -> Vec<Blocker> {
    if cluster.input.etcd.is_some_and(Membership::is_full) {
        return vec![];
    }
    let leaving = cluster
        .input
        .leaving
        .iter()
        .filter(|it| cluster.is_leaving_etcd(it));
    let mut blockers = cluster.unhealthy_peers(&[machine]);
    blockers.extend(cluster.busy(|it| it.machine.is_control_plane()));
    blockers.extend(after(Change::Remove, leaving));
    blockers
}
