//! Decides which new machines join the cluster now.
//!
//! The first control plane node initializes the cluster alone. The others join one at a time, each
//! once the previous one is an etcd voter: a k3s server exits if its join target does not respond, and
//! etcd accepts one new member at a time. Workers start right away and retry until the cluster is up.
//! The configuration of a machine that has to wait is staged in the meantime.
//! A host that needs credentials joins only after its activation: see [`join_operations`].
//!
//! A joining machine must not run a newer minor version of Kubernetes than the existing control plane
//! nodes, so those are updated first.

use k8s_openapi::jiff::{SignedDuration, Timestamp};
use nico_api::kubernetes_cluster::Change;
use nico_distribution::{ApiServer, Distribution};
use nico_etcd::Effect;

use crate::action::{Action, NodeRemoval};
use crate::observed::{Etcd, EtcdMember, View, Workload};
use crate::plan::etcd::Peer;
use crate::plan::facts::Truth::{No, Yes};
use crate::plan::readiness::{ApplyError, ConfigurationState, MachineState};
use crate::plan::version::Version;
use crate::role::Role;

use super::blocker::Blocker;
use super::cluster::{ClusterState, RolloutInput, RolloutNode};
use super::disruption::{self, Disruption};
use super::{Move, Planner, Stage, departure, join_operations, membership};

/// The time for which etcd must be connected to all voters before it accepts another member
/// (`HealthInterval`, server/etcdserver/server.go). A k3s server that is refused exits and restarts.
const PROMOTION_COOLDOWN: SignedDuration = SignedDuration::from_secs(5);

/// Plans first configurations, join targets, and the cleanup after earlier installations.
pub(super) fn plan(planner: &mut Planner<'_>) {
    let nodes = planner.cluster.nodes.clone();
    let needs_credentials = |node: &RolloutNode<'_>| {
        node.machine.awaits_join() && matches!(node.stage, Stage::Joining | Stage::Changing { .. })
    };
    if planner.cluster.input.paused {
        for node in nodes.iter().filter(|node| needs_credentials(node)) {
            join_operations::advance(planner, node.machine);
        }
        return;
    }
    let skew = version_skew(&planner.cluster);
    let next_to_switch = next_to_copy_secrets(&nodes);
    for node in &nodes {
        let machine = node.machine;
        if machine.has_stale_join_target() || next_to_switch.is_some_and(|it| it.is(machine)) {
            reconfigure(planner, machine);
        }
        if needs_credentials(node) {
            join_operations::advance(planner, machine);
            continue;
        }
        if node.stage != Stage::Joining {
            continue;
        }
        let (step, blocker) = match &skew {
            Some(skew) if node.has_yet_to_join() => (None, Some(skew.clone())),
            _ => next(&planner.cluster, machine),
        };
        planner.block(machine, Change::Join, blocker);
        if matches!(
            step,
            Some(Move::Create | Move::Join | Move::ReplaceFirstRevision)
        ) {
            planner.cluster.admitted.push(machine.machine.clone());
        }
        if let Some(step) = step {
            planner.push(machine, step);
        }
    }
    for node in &nodes {
        forget_earlier_installation(planner, node);
    }
}

/// Updates a machine's join target and its references to Secrets once the disruption check allows it. Waiting
/// is not reported, because the cluster works without the change.
fn reconfigure(planner: &mut Planner<'_>, machine: &MachineState) {
    let has_turn = machine.annotations.changing_since.is_some();
    if has_turn {
        planner.push(machine, Move::UpdateJoinTarget);
    } else if disruption::blockers(&planner.cluster, Disruption::Reconfigure(machine)).is_empty() {
        planner.cluster.start(machine, Change::Update);
        planner.push(machine, Move::UpdateJoinTarget);
    }
}

/// Deletes the Node and the node password that a machine had before it was reinstalled, or before its
/// first activation was rolled back. k3s refuses the machine while they exist.
fn forget_earlier_installation(planner: &mut Planner<'_>, node: &RolloutNode<'_>) {
    let (input, machine) = (planner.cluster.input, node.machine);
    let Workload::Reachable(view) = input.workload else {
        return;
    };
    let was_restaged = machine.is_on_hold && machine.annotations.changing_since.is_some();
    // An unreachable host may have kept its failed system, and its etcd member.
    let was_rolled_back = node.stage == Stage::Joining
        && (was_restaged || has_failed(machine))
        && machine.host.error.is_none();
    let cause = match machine.disk.is_new {
        true => Some(NodeRemoval::Reinstalled),
        false => was_rolled_back.then_some(NodeRemoval::JoinFailed),
    };
    if let Some(cause) = cause.filter(|_| machine.facts.is_down() && may_forget(input, machine)) {
        departure::delete_node(planner, machine, cause);
    }
    let suffix = input
        .distribution
        .and_then(Distribution::node_password_suffix);
    if let Some(suffix) = suffix
        && machine.observed_node.is_none()
        && (was_rolled_back || node.has_yet_to_join())
    {
        let name = format!("{}{suffix}", machine.machine);
        if let Some(uid) = view.node_passwords.get(&name) {
            let deletion = Action::DeleteNodePassword {
                machine: machine.machine.clone(),
                name,
                uid: uid.clone(),
            };
            planner.push(machine, Move::Act(deletion));
        }
    }
}

/// Whether the machine's Node can be deleted without harm to etcd, which may remove the member with it.
/// A member whose host still has its data is never removed for a machine that stays.
fn may_forget(input: &RolloutInput<'_>, machine: &MachineState) -> bool {
    let Some((own, etcd)) = input.peer_of(machine).zip(input.etcd) else {
        return true;
    };
    own.is_learner
        || machine.facts.has_data != Yes && etcd.quorum().removing(own.is_up) == Effect::Kept
}

/// The next machine whose configuration stops referencing Secrets directly, and references their immutable
/// copies instead. Machines switch one at a time, because a Secret may have just changed, in which case
/// the switch delivers a new value.
fn next_to_copy_secrets<'a>(nodes: &'a [RolloutNode<'a>]) -> Option<&'a RolloutNode<'a>> {
    let mut running = nodes.iter().filter(|node| node.stage != Stage::Joining);
    let are_settled = running.clone().all(|node| {
        node.stage == Stage::Current && node.machine.configuration == ConfigurationState::Applied
    });
    running.find(|node| are_settled && node.machine.references_secret_directly)
}

/// Blocks all joins while a control plane node's Kubernetes version might be older than the one in
/// the desired commit.
pub(super) fn version_skew(cluster: &ClusterState<'_>) -> Option<Blocker> {
    let (alive, down): (Vec<&RolloutNode<'_>>, Vec<_>) = cluster
        .of_role(Role::ControlPlane)
        .filter(|node| node.stage != Stage::Joining)
        .partition(|node| !node.machine.facts.is_down());
    // A control plane node that is down blocks no join, unless all of them are down.
    let present = if alive.is_empty() { down } else { alive };
    let excluded = cluster.input.excluded.iter();
    let excluded = excluded.filter(|it| it.role == Role::ControlPlane && !it.facts.is_down());
    let mut present = present.into_iter().map(|it| it.machine).chain(excluded);
    let older = present.find(|machine| may_be_older(machine))?;
    Some(Blocker::VersionSkew(older.machine.clone()))
}

/// Whether the machine may run an older minor version than the desired one.
fn may_be_older(machine: &MachineState) -> bool {
    if machine.runs_commit {
        return false;
    }
    let runs = machine.kubernetes_version().and_then(Version::read);
    let desired = match &machine.configuration {
        ConfigurationState::Staged(staged) if machine.updated => {
            staged.kubernetes_version.as_deref().and_then(Version::read)
        }
        _ => None,
    };
    match (runs, desired) {
        (Some(runs), Some(desired)) => runs.minor() < desired.minor(),
        _ => true,
    }
}

/// The next step of a machine that has never been part of the cluster, and its blocker.
fn next(cluster: &ClusterState<'_>, machine: &MachineState) -> (Option<Move>, Option<Blocker>) {
    if machine.configuration == ConfigurationState::Absent
        && let Some((step, blocker)) = without_configuration(cluster.input, machine)
    {
        return (step, Some(blocker));
    }
    let blocker = turn(cluster, machine);
    let is_turn = blocker.is_none();
    let step = match &machine.configuration {
        ConfigurationState::Absent if is_turn => Some(Move::Create),
        // A host that has booted the NixOS installer has no room for a staged system.
        ConfigurationState::Absent if machine.disk.is_wiped => None,
        ConfigurationState::Absent => Some(Move::StageJoin),
        _ if !machine.updated && is_turn => Some(Move::ReplaceFirstRevision),
        _ if !machine.updated => Some(Move::StageJoin),
        _ if machine.is_on_hold && is_turn => Some(Move::Join),
        // The join target went down during the join, so the failed join is staged again for a later attempt.
        _ if !is_turn && has_failed(machine) => Some(Move::StageJoin),
        _ => None,
    };
    let is_activating = machine.configuration != ConfigurationState::Absent
        && !machine.is_on_hold
        && step.is_none();
    (step, blocker.filter(|_| !is_activating))
}

fn has_failed(machine: &MachineState) -> bool {
    !machine.is_on_hold && machine.progress().is_some_and(|it| it.error.is_failure())
}

/// Blocks a control plane node until it is its turn to join.
fn turn(cluster: &ClusterState<'_>, machine: &MachineState) -> Option<Blocker> {
    let input = cluster.input;
    if machine.disk.initializes {
        return None;
    }
    let earlier = disruption::earlier_installation(cluster, machine);
    if machine.role == Role::Worker || earlier.is_some() {
        return earlier;
    }
    let view = match input.workload {
        Workload::Reachable(view) => view,
        Workload::Unreachable { message, .. } => {
            return Some(Blocker::StateUnknown(message.clone()));
        }
        Workload::NotQueried => {
            let init = input.machines.iter().find(|other| other.disk.initializes);
            return Some(Blocker::ApiNotStarted(init.map(|it| it.machine.clone())));
        }
    };
    let control_planes = cluster.of_role(Role::ControlPlane);
    let mut earlier = control_planes.take_while(|node| !node.is(machine));
    let mut others = cluster.others(Role::ControlPlane, machine);
    let first = earlier
        .find(|node| is_about_to_join(node.machine))
        .or_else(|| {
            others.find(|node| node.active == Some(Change::Join) || is_joining(input, node.machine))
        })
        .map(|node| Blocker::AnotherChangeFirst(Change::Join, vec![node.machine.machine.clone()]));
    let is_activating = |node: &&RolloutNode<'_>| matches!(node.stage, Stage::Changing { .. });
    let update = cluster.of_role(Role::ControlPlane).find(is_activating);
    let update = update.map(|node| {
        Blocker::AnotherChangeFirst(Change::Update, vec![node.machine.machine.clone()])
    });
    input
        .api_not_ready()
        .or(first)
        .or(update)
        .or_else(|| admission(cluster, view, machine))
}

/// Blocks a control plane node while etcd would refuse it: a member is unhealthy, is still a learner,
/// has just been promoted, or is left over from the machine's last attempt. If no members are visible,
/// the status of the Nodes is used instead.
pub(super) fn admission(
    cluster: &ClusterState<'_>,
    view: &View,
    machine: &MachineState,
) -> Option<Blocker> {
    let input = cluster.input;
    let Some(etcd) = input.etcd else {
        return cluster
            .others(Role::ControlPlane, machine)
            .filter(|node| node.stage != Stage::Joining)
            .find(|node| {
                node.machine.is_registered()
                    && node.machine.facts.is_down()
                    && !node.machine.join.is_needed
            })
            .map(|node| Blocker::ControlPlaneUnhealthy(vec![node.machine.machine.clone()]));
    };
    let own = input.peer_of(machine);
    let remains = own
        .filter(|own| membership::is_left_behind(cluster, own))
        .map(|_| Blocker::EtcdMemberRemains(None));
    // k3s and RKE2 publish the time of a promotion on the Node some seconds after etcd lists the member as a
    // voter. Until they do, the promotion is treated as recent.
    let is_unpublished = |peer: &Peer| {
        let mut machines = input.machines.iter();
        let node = machines
            .find(|it| peer.is_of(&it.machine))
            .and_then(|it| it.observed_node.as_ref());
        let published = match (&view.etcd, node) {
            (Etcd::Members(members), Some(node)) => members.get(&node.name),
            _ => None,
        };
        !peer.is_of(&machine.machine) && published == Some(&EtcdMember::Joining)
    };
    let is_settling = etcd.quorum().voters > 1
        && view.promoted_at.is_some_and(|promoted_at| {
            is_recent(promoted_at, input.now) || etcd.peers.iter().any(is_unpublished)
        });
    let unhealthy = disruption::unhealthy_peers(cluster, machine, |_| false);
    remains
        .or(unhealthy.into_iter().next())
        .or(is_settling.then_some(Blocker::EtcdSettling))
}

/// Blocks the join of a machine that has no configuration in an existing cluster. During an outage, NICO
/// cannot tell a new machine from a working node that has lost its configuration. The repair rule for a
/// long outage readopts a stopped control plane node that may have data, because the cluster may need it.
fn without_configuration(
    input: &RolloutInput<'_>,
    machine: &MachineState,
) -> Option<(Option<Move>, Blocker)> {
    let initializes = machine.disk.initializes;
    match input.workload {
        Workload::NotQueried => None,
        Workload::Reachable(_) => initializes.then(|| {
            let cause =
                "the workload cluster is running, but none of its control plane nodes is known";
            (None, Blocker::StateUnknown(cause.to_owned()))
        }),
        Workload::Unreachable { message, .. } => {
            let host = &machine.host;
            let is_stopped =
                machine.role == Role::ControlPlane && host.api_server != ApiServer::Ready;
            let may_have_data = machine.facts.has_data != No && host.error.is_none();
            let is_needed = is_stopped
                && (initializes || may_have_data)
                && input.workload.is_long_unreachable(input.now);
            let blocker = Blocker::StateUnknown(message.clone());
            Some((is_needed.then_some(Move::Readopt), blocker))
        }
    }
}

/// Whether a promotion is so recent that etcd refuses the next member. A time in the future comes
/// from a clock that is ahead, and is ignored.
fn is_recent(promoted_at: Timestamp, now: Timestamp) -> bool {
    let elapsed = now.duration_since(promoted_at);
    !elapsed.is_negative() && elapsed < PROMOTION_COOLDOWN
}

/// Whether a machine is also waiting for its turn to join, and has no error.
fn is_about_to_join(machine: &MachineState) -> bool {
    match &machine.configuration {
        ConfigurationState::Absent => true,
        ConfigurationState::New(progress) => progress.error == ApplyError::None,
        _ => false,
    }
}

/// Whether a control plane node has been admitted and is not a voter yet. One that has failed or is
/// unreachable does not block the others.
pub(super) fn is_joining(input: &RolloutInput<'_>, machine: &MachineState) -> bool {
    match &machine.configuration {
        ConfigurationState::New(progress) => {
            !machine.is_on_hold && progress.error == ApplyError::None
        }
        ConfigurationState::Applied if machine.join.is_needed => machine.join.is_running,
        ConfigurationState::Applied => {
            !machine.is_registered() || input.peer_of(machine).is_some_and(|peer| peer.is_learner)
        }
        _ => false,
    }
}
