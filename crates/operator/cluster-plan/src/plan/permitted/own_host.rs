//! The place of NICO's own host in a rollout. A bad commit there takes NICO down too, so other nodes try it first.

use nico_api::kubernetes_cluster::{RolloutOrder, RolloutStrategy};

use super::cluster::{ClusterState, RolloutNode};
use super::gates;
use super::stage::Stage;
use crate::plan::known::readiness::MachineState;

impl MachineState {
    /// Whether NICO runs on this worker, and neither the user nor a downgrade requires it to precede the control plane.
    pub fn follows_control_plane(&self, strategy: &RolloutStrategy) -> bool {
        self.host.runs_nico
            && !self.is_control_plane()
            && strategy.order == RolloutOrder::Auto
            && self.version_change().is_none_or(|(from, to)| to >= from)
    }
}

/// Whether the node is NICO's own, and lets the others go first. One that needs a repair does not, because the others wait for it.
pub(crate) fn goes_last(cluster: &ClusterState<'_>, node: &RolloutNode<'_>) -> bool {
    let machine = node.machine;
    machine.host.runs_nico
        && node.stage == Stage::Staged
        && machine.facts.is_serving()
        && !gates::is_suspect(machine)
        && (cluster.input.peer_of(machine)).is_none_or(|peer| peer.problem.is_none())
}

/// Whether the update of a machine waits until that of another has ended. A host that is down holds up nothing.
pub(crate) fn awaits_others(cluster: &ClusterState<'_>, machine: &MachineState) -> bool {
    let follows_all = machine.follows_control_plane(cluster.input.strategy);
    let is_earlier = |other: &RolloutNode<'_>| {
        (other.is_beside(machine) || (follows_all && !other.is(machine)))
            && other.stage.is_part_of_rollout()
            && other.stage != Stage::Staging
    };
    cluster
        .node(machine)
        .is_some_and(|node| goes_last(cluster, node))
        && cluster.nodes.iter().any(is_earlier)
}
