//! Control plane machines that register no Node, such as k0s controllers without a worker.
//!
//! The machine's etcd member takes the place of its Node, so that the rules of a rollout apply
//! unchanged. If no etcd is visible, the machine's own API server does.

use nico_api::names::MachineName;
use nico_distribution::{ApiServer, Inspection};

use super::disruptive_operation::is_defragmenting;
use crate::observed::{Node, Observed};

use super::identity::node_of;
use super::inventory::Inventory;
use super::readiness::NodeState;

/// Whether a machine runs without a Node. A Ready Node proves the opposite. The last status decides
/// for a host that cannot be inspected or has lost its system.
pub(crate) fn is_nodeless(observed: &Observed, name: &MachineName, node: Option<&Node>) -> bool {
    let inspection = observed.inspections.get(name);
    let inspection = inspection.and_then(|it| it.as_ref().ok());
    let was_nodeless = || {
        let status = observed.cluster.status.iter();
        let mut known = status.flat_map(|status| &status.machines_without_node);
        known.any(|it| it == name.as_str())
    };
    let has_system = |host: &&Inspection| !host.is_empty();
    !node.is_some_and(|node| node.ready)
        && (inspection.filter(has_system)).map_or_else(was_nodeless, |host| host.has_no_node)
}

/// The state that takes the place of the Node's.
pub(crate) fn state(inventory: &Inventory<'_>, name: &MachineName) -> NodeState {
    if let Some(etcd) = inventory.etcd.as_ref().filter(|etcd| etcd.is_observed()) {
        let Some(peer) = etcd.peer_of(name) else {
            return NodeState::Missing("has no etcd member".to_owned());
        };
        // A member that NICO only defragments needs no repair.
        let is_busy = inventory
            .get(name)
            .operations
            .iter()
            .any(|it| is_defragmenting(it))
            && inventory.api_server(name) == ApiServer::Ready;
        return match (
            (peer.is_up || is_busy) && !peer.is_learner,
            peer.describe_problem(),
        ) {
            (true, _) => NodeState::Ready,
            (false, Some(problem)) => NodeState::NotReady(problem),
            (false, None) => NodeState::NotReady("etcd has no leader".to_owned()),
        };
    }
    if inventory.get(name).configuration.is_none() && inventory.has_control_plane_nodes() {
        return NodeState::Missing("may run the API server of another cluster".to_owned());
    }
    let error = inventory.get(name).inspection;
    NodeState::NotReady(match (inventory.api_server(name), error) {
        (ApiServer::Ready, _) => return NodeState::Ready,
        (ApiServer::NotReady(cause), _) => format!("its API server is not ready: {cause}"),
        (ApiServer::Unknown, Some(Err(error))) => {
            format!("its API server cannot be checked: {error}")
        }
        (ApiServer::Unknown, _) => {
            "its API server cannot be checked; install curl, or provide /etc/nico/kubernetes/ready"
                .to_owned()
        }
    })
}

/// The version of the machine's API server. `nico plan` inspects no hosts, and uses the last status.
pub(crate) fn version(inventory: &Inventory<'_>, name: &MachineName) -> Option<String> {
    if !inventory.observed.inspections.is_empty() {
        return inventory.inspected(name)?.version.clone();
    }
    let mut servers = inventory
        .observed
        .cluster
        .status
        .as_ref()?
        .api_servers
        .iter();
    let own = servers.find(|server| server.machine == name.as_str());
    own?.version.clone()
}

/// Whether the cluster's control plane runs without Nodes: there are `machines`, and none has a Node.
/// Right after a restore, no host has been inspected and this is the only evidence.
pub(crate) fn have_no_nodes<'a>(
    inventory: &Inventory<'_>,
    machines: impl IntoIterator<Item = &'a MachineName>,
) -> bool {
    let Some(nodes) = inventory.nodes else {
        return false;
    };
    let mut machines = machines.into_iter().peekable();
    machines.peek().is_some()
        && machines.all(|name| node_of(inventory.observed, nodes, name).is_none())
}
