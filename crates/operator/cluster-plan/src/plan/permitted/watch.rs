//! The watch over updated nodes, which lasts until `rollout.watchTime` after their rollout. A system may fail long after its health check.

use std::time::Duration;

use nico_api::kubernetes_cluster::FailurePolicy;
use nico_api::node_change::health_check::Undo;
use nico_distribution::Service;

use super::blocker::{Blocker, names};
use super::cluster::{ClusterState, RolloutNode};
use super::input::RolloutInput;
use super::stage::Stage;
use crate::plan::known::etcd::Membership;
use crate::plan::known::readiness::MachineState;
use crate::plan::known::reversibility::{Occasion, can_roll_back};
use crate::role::Role;

/// The time in which systemd restarts a service that has stopped.
const RESTART: Duration = Duration::from_secs(10);

/// The time in which a running Kubernetes recovers from an outage of the network.
const RECONNECTION: Duration = Duration::from_secs(60);

/// The time for which a node stays under watch after its rollout; `None` if no earlier commit could replace its system.
pub(crate) fn extension(input: &RolloutInput<'_>, machine: &MachineState) -> Option<Duration> {
    let time = input.strategy.watch_time();
    let previous = machine.record.previous.as_ref()?;
    let is_reversible = input.strategy.on_failure == FailurePolicy::RollBackNode
        && machine.watch().is_some()
        && can_roll_back(machine, Occasion::Later)
        && machine.record.failure.is_none()
        && input.commit != Some(previous.reference.as_str());
    (is_reversible && !time.is_zero()).then_some(time)
}

/// Whether the node has passed its update, and no user has taken it out of service.
pub(crate) fn is_watched(node: &RolloutNode<'_>) -> bool {
    node.stage == Stage::Current
        && node.machine.watch().is_some()
        && !node.machine.host.power.is_left_alone()
        && !(node.machine.is_watched_after_rollout() && node.machine.host.is_emptied)
}

/// Whether another node of the machine's role has passed the commit as a harmless change. A late failure shows there first.
pub(crate) fn covers(cluster: &ClusterState<'_>, machine: &MachineState) -> bool {
    let mut peers = cluster
        .nodes
        .iter()
        .filter(|it| it.is_beside(machine) && is_watched(it) && it.machine.record.has_own_update());
    peers.any(|peer| (peer.machine.watch()).is_some_and(|it| it.undo == Undo::Harmless))
}

fn is_silent(input: &RolloutInput<'_>, machine: &MachineState) -> bool {
    let node = machine
        .observed_node
        .as_ref()
        .filter(|it| it.ready && !machine.host.is_nodeless);
    node.zip(input.workload.view())
        .is_some_and(|(node, view)| view.silent.contains(&node.name))
}

/// Blocks the update of a serving node while an updated one is down. Any other node may need the update as its repair.
pub(super) fn blocker(cluster: &ClusterState<'_>, machine: &MachineState) -> Option<Blocker> {
    let down = cluster.that(|it| {
        is_watched(it) && (!it.machine.facts.is_serving() || is_silent(cluster.input, it.machine))
    });
    names(down)
        .filter(|_| machine.facts.is_serving() && !machine.keeps_its_system())
        .map(Blocker::UpdatedNodesDown)
}

/// Whether NICO may undo the machine's update after others have followed it.
pub(crate) fn can_undo(input: &RolloutInput<'_>, machine: &MachineState) -> bool {
    input.strategy.on_failure == FailurePolicy::RollBackNode
        && can_roll_back(machine, Occasion::Later)
        && machine.is_up_to_date()
        && machine.host.is_available
        && machine.watch().is_some()
}

/// The time after which a node that is down is rolled back; `None` unless its host responds and its system may be the cause.
pub(crate) fn timeout(cluster: &ClusterState<'_>, node: &RolloutNode<'_>) -> Option<Duration> {
    let (input, machine) = (cluster.input, node.machine);
    let is_stopped = machine.host.service? == Service::Stopped;
    let is_own_fault = match input.is_reachable() {
        true => is_stopped || input.uncertainty().is_none(),
        // Every API server fails without a quorum, whatever has become of the other members.
        false => {
            machine.is_control_plane()
                && (is_stopped
                    || machine.facts.has_stopped_etcd()
                    || input.etcd.is_some_and(Membership::has_leader))
                && cluster
                    .of_role(Role::ControlPlane)
                    .all(|it| it.machine.host.service.is_some())
        }
    };
    let timeout = if machine.watch()?.boot_id != machine.host.boot_id {
        RECONNECTION.max(input.strategy.node_ready_timeout.into())
    } else if is_stopped && input.is_reachable() {
        RESTART
    } else {
        RECONNECTION
    };
    (machine.facts.needs_repair()
        && is_own_fault
        && node.active.is_none()
        && can_undo(input, machine))
    .then_some(timeout)
}

/// Whether an updated node may be about to be rolled back, so that its watch cannot end.
pub(crate) fn may_be_rolled_back(cluster: &ClusterState<'_>, node: &RolloutNode<'_>) -> bool {
    is_watched(node) && (timeout(cluster, node).is_some() || is_silent(cluster.input, node.machine))
}

/// Whether the rollout cannot end because of such a node. One that has ended stays so until a node is rolled back.
pub(crate) fn is_undecided(cluster: &ClusterState<'_>) -> bool {
    let mut nodes = cluster.nodes.iter();
    nodes.any(|it| may_be_rolled_back(cluster, it) && !it.machine.is_watched_after_rollout())
}
