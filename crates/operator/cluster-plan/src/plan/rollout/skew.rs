//! Keeps a machine from joining with a newer minor version of Kubernetes than the control plane runs.

use crate::plan::readiness::MachineState;
use crate::role::Role;

use super::blocker::Blocker;
use super::cluster::{ClusterState, RolloutNode};
use super::stage::Stage;

/// Blocks all joins while a control plane node's Kubernetes version might be older than the one in
/// the desired commit.
pub(super) fn blocker(cluster: &ClusterState<'_>) -> Option<Blocker> {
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
    let change = machine.version_change().filter(|_| machine.updated);
    !machine.runs_commit && change.is_none_or(|(from, to)| from.minor() < to.minor())
}
