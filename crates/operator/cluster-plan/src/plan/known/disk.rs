//! How a machine enters the cluster from an empty disk.

use nico_api::NixosConfiguration;
use nico_api::names::MachineName;

use super::inventory::Inventory;
use super::readiness::NodeState;
use super::topology;

/// How a machine is installed, and how it enters the cluster from an empty disk: on its first
/// installation or after a reinstall.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct EmptyDisk {
    /// Whether the machine would initialize the cluster instead of joining it.
    pub initializes: bool,
    /// Whether the machine's configuration would still initialize a cluster, although the machine has to join one.
    pub is_former_init_node: bool,
    /// Whether the machine's configuration needs a new join target: the control plane node through
    /// which the machine joins the cluster.
    pub has_old_join_target: bool,
    /// Whether the machine's first configuration wipes the disk.
    pub is_wiped: bool,
}

/// Determines how a machine would start from an empty disk.
///
/// A join target that differs from the desired one is replaced in only two cases: the machine is down,
/// or the target is the machine itself. In the second case, a reinstall would initialize a second cluster.
pub(crate) fn of(
    inventory: &Inventory<'_>,
    machine: &MachineName,
    desired: Option<&NixosConfiguration>,
    node: &NodeState,
) -> EmptyDisk {
    let view = inventory.get(machine);
    let server = desired.and_then(topology::join_target);
    let current = view.configuration.and_then(topology::join_target);
    let would_initialize = current == Some(machine.as_str());
    let is_down = matches!(node, NodeState::Missing(_) | NodeState::NotReady(_));
    let is_another = current.is_some() && server.is_some() && current != server;
    EmptyDisk {
        initializes: server == Some(machine.as_str()),
        is_former_init_node: is_another && would_initialize,
        has_old_join_target: is_another && (would_initialize || is_down),
        is_wiped: desired.is_some_and(|desired| desired.spec.full_install),
    }
}
