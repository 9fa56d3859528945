//! The rules for removing machines, Nodes and etcd members.

use nico_api::kubernetes_cluster::Change;
use nico_etcd::{Effect, MemberId};

use super::outage;
use crate::observed::Workload;
use crate::plan::known::etcd::Peer;
use crate::plan::known::facts::Truth::{No, Yes};
use crate::plan::known::place::Departure::{Deselected, Forced};
use crate::plan::known::readiness::{ConfigurationState, MachineState};
use crate::role::Role;

use super::blocker::{Blocker, after, names};
use super::cluster::{ClusterState, RolloutNode};
use super::stage::Stage;

/// Healthy nodes leave one at a time, and only after all remaining machines are updated and ready. A worker that
/// is down does not wait for other machines.
pub(crate) fn machine(cluster: &ClusterState<'_>, machine: &MachineState) -> Vec<Blocker> {
    let (input, facts, departure) = (cluster.input, machine.facts, machine.departure);
    if machine.host.runs_nico {
        return vec![Blocker::OwnHost];
    }
    let mut pending = input.pending_removals.iter();
    if let Some(removal) = pending.find(|it| it.machine == machine.machine.as_str()) {
        return vec![Blocker::RemovalNotApproved(removal.message.clone())];
    }
    let is_control_plane = machine.is_control_plane();
    if is_control_plane && facts.has_data == Yes && facts.is_member == No {
        // k3s would rejoin etcd the next time it starts, so the machine has to be stopped at once.
        return vec![];
    }
    let mut blockers =
        Vec::from_iter((input.paused && machine.drain().is_none()).then_some(Blocker::Paused));
    if machine.join.is_running {
        blockers.extend(after(Change::Join, [machine]));
    }
    let is_learner = input.peer_of(machine).is_some_and(|it| it.is_learner);
    let is_in_service = departure != Some(Forced) && !is_learner && !facts.is_down();
    if (is_in_service || is_control_plane) && !cluster.is_departing(machine, machine) {
        blockers.extend(cluster.other_departures(machine));
    }
    blockers.extend(input.uncertainty());
    let may_leave_node = facts.has_joined == Yes && departure != Some(Deselected);
    if may_leave_node && *input.workload == Workload::NotQueried {
        let cause = "the workload cluster cannot be queried for the machine's Node yet";
        blockers.push(Blocker::StateUnknown(cause.to_owned()));
    }
    if is_in_service {
        if !input.is_complete || cluster.nodes.is_empty() {
            blockers.push(Blocker::MachinesMissing);
        }
        let mut outdated =
            cluster.that(|it| !it.machine.is_up_to_date() || !it.machine.is_settled());
        outdated.extend(input.excluded.iter().filter(|it| !it.facts.is_serving()));
        let rebooting = cluster.that(|it| it.active == Some(Change::Reboot));
        blockers.extend(after(Change::Update, outdated));
        blockers.extend(after(Change::Reboot, rebooting));
    }
    if blockers.is_empty() && is_control_plane && input.is_reachable() {
        blockers = control_plane(cluster, machine);
    }
    blockers
}

/// A healthy control plane node stays until all others are healthy and its replacement is a voter. One that is
/// down leaves as soon as the others have a quorum, because until then etcd accepts no new member.
fn control_plane(cluster: &ClusterState<'_>, machine: &MachineState) -> Vec<Blocker> {
    let input = cluster.input;
    let has_joined = |it: &RolloutNode<'_>| it.is_beside(machine) && it.stage != Stage::Joining;
    let voter = input.voter_of(machine);
    // The learner of a machine that has failed to join keeps etcd from accepting any other machine.
    let never_joined = machine.join.is_needed && voter.is_none() && machine.facts.is_down();
    let serving = cluster.that(|it| has_joined(it) && it.machine.facts.is_serving());
    if !never_joined && serving.is_empty() {
        return vec![Blocker::NoOtherControlPlane];
    }
    let mut blockers = Vec::from_iter(cluster.busy(has_joined));
    blockers.extend(input.api_not_ready());
    if !machine.facts.is_down() && voter == input.peer_of(machine) {
        let unhealthy = cluster.that(|it| has_joined(it) && !it.machine.facts.is_serving());
        let joining = cluster.that(|it| it.is_beside(machine) && !has_joined(it));
        blockers.extend(names(unhealthy).map(Blocker::ControlPlaneUnhealthy));
        blockers.extend(after(Change::Remove, cluster.lost_control_planes(machine)));
        blockers.extend(after(Change::Join, joining));
        if voter.is_some() {
            blockers.extend(cluster.unhealthy_peers(&[machine]));
        }
    }
    blockers.extend(voter.and_then(|own| quorum_without(cluster, own)));
    blockers
}

/// Deleting a Node may remove its etcd member, even one that NICO cannot see.
pub(crate) fn node(cluster: &ClusterState<'_>, machine: &MachineState) -> Vec<Blocker> {
    let input = cluster.input;
    let voter = input.voter_of(machine);
    let mut blockers = Vec::from_iter(voter.and_then(|own| member(cluster, own)));
    // A restore can leave a working control plane node without a configuration.
    let facts = machine.facts;
    let may_work = facts.has_joined != No && facts.is_member != No && !facts.is_down();
    if machine.is_control_plane() && may_work {
        let released = input.released.iter().filter(|it| it.is_control_plane());
        let earlier = released.filter(|it| cluster.removals.contains(&it.machine));
        blockers.extend(after(Change::Remove, earlier));
        blockers.extend((!input.has_all_control_planes).then_some(Blocker::MachinesMissing));
        blockers.extend(control_plane(cluster, machine));
    }
    blockers
}

/// A member is removed only if the quorum survives, and if no machine that stays may have its data.
pub(crate) fn member(cluster: &ClusterState<'_>, peer: &Peer) -> Option<Blocker> {
    let mut machines = cluster.input.machines.iter().chain(cluster.input.excluded);
    let owner = machines.find(|it| peer.is_of(&it.machine));
    if owner.is_some_and(|it| it.facts.has_data == No) && cluster.input.etcd?.has_leader() {
        return None;
    }
    let owner = owner.filter(|it| it.facts.has_data != No);
    let busy = cluster.busy(|it| it.machine.is_control_plane() && peer.is_up && !it.is_draining());
    let in_use = owner.map(|it| Blocker::EtcdMemberInUse(it.machine.clone()));
    in_use.or(busy).or(quorum_without(cluster, peer))
}

/// A user's removal of a member also waits for the cluster's own removals.
pub(crate) fn requested(cluster: &ClusterState<'_>, id: MemberId) -> Option<Blocker> {
    let input = cluster.input;
    let Some(etcd) = input.etcd.filter(|it| it.is_reliable()) else {
        let cause = "no etcd with a quorum has listed its members";
        return Some(Blocker::StateUnknown(cause.to_owned()));
    };
    // Removing a member that does not exist changes nothing.
    let peer = etcd.peers.iter().find(|it| it.id == Some(id))?;
    let leaving = input.leaving.iter().chain(input.released);
    let first =
        leaving.filter(|it| peer.is_up && it.facts.is_member == Yes || peer.is_of(&it.machine));
    member(cluster, peer).or(after(Change::Remove, first))
}

fn quorum_without(cluster: &ClusterState<'_>, peer: &Peer) -> Option<Blocker> {
    let quorum = cluster.input.etcd?.quorum();
    let is_kept = match peer.is_learner {
        true => quorum.holds(),
        false => quorum.removing(peer.is_up) == Effect::Kept,
    };
    // A member that is inferred from its Node still counts as up for a while after its host has gone down.
    let is_counted = |it: &MachineState| cluster.input.peer_of(it).is_some_and(|it| it.is_up);
    let unseen = cluster.that(|it| it.machine.facts.is_unseen() && is_counted(it.machine));
    let unreachable = |it: &&MachineState| format!("{} is unreachable over SSH", it.machine);
    match is_kept {
        true => unseen.first().map(unreachable).map(Blocker::StateUnknown),
        false => Some(Blocker::EtcdQuorumAtRisk(quorum)),
    }
}

/// Whether the member's machine has left the cluster, or has lost the member's data.
pub(crate) fn is_left_behind(cluster: &ClusterState<'_>, peer: &Peer) -> bool {
    let input = cluster.input;
    let Some(name) = peer.machine.as_ref().filter(|_| peer.id.is_some()) else {
        return false;
    };
    let removed = input.leaving.iter().filter(|it| it.is_being_removed());
    if removed.chain(input.released).any(|it| it.machine == *name) {
        return true;
    }
    input.machines.iter().chain(input.leaving).any(|machine| {
        let is_down = machine.facts.is_down() || !peer.is_up && outage::is_down(input);
        machine.machine == *name
            && machine.facts.has_data == No
            && (machine.role == Role::Worker || is_down || machine.join.is_needed)
            && !may_be_joining(machine, peer)
    })
}

/// Whether the member may belong to a join in progress, although the host has no etcd data: a joining
/// machine adds its member before it creates the data directory. Until the member has started, its peer
/// URL is used as its name.
fn may_be_joining(machine: &MachineState, peer: &Peer) -> bool {
    if machine.join.is_needed || machine.join.is_running {
        return machine.join.is_running;
    }
    let is_activating = machine.is_applying()
        || machine.is_starting() && !machine.is_on_hold
        || machine.configuration == ConfigurationState::Applied && machine.is_control_plane();
    is_activating && (peer.is_learner || peer.name.contains("://"))
}
