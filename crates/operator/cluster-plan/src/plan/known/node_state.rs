//! The state of a machine's Node.

use nico_api::condition;
use nico_api::kubernetes_cluster::conditions::NODES_HEALTHY;
use nico_api::names::MachineName;
use nico_distribution::{Inspection, Service};

use crate::observed::{Observed, Workload};
use crate::role::Role;

use super::identity::describe_search;
use super::inventory::Inventory;
use super::nodeless;
use super::progress::has_run;

/// The state of a machine's Node. For a control plane that registers none, the state of its etcd member
/// or its API server takes the place of the Node's.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum NodeState {
    /// The workload cluster cannot be queried yet.
    NotQueried,
    /// The Node is Ready.
    Ready,
    /// The machine has no Node. The text lists the names that NICO looked for, and the Nodes that are
    /// not named after any Machine.
    Missing(String),
    /// The Node is not Ready, for the given reason.
    NotReady(String),
    /// The workload cluster is unreachable, and this process has never seen the Node.
    Unknown {
        /// Whether the machine is presumed to be ready, according to the last status.
        was_ready: bool,
    },
}

pub(crate) fn node_state(inventory: &Inventory<'_>, name: &MachineName) -> NodeState {
    let observed = inventory.observed;
    // During an outage, the host itself is the only current source for the state of a worker.
    let is_down = |host: &Inspection| host.service == Service::Stopped;
    if matches!(observed.workload, Workload::Unreachable { .. })
        && observed.worker_inspections.get(name).is_some_and(is_down)
    {
        return NodeState::NotReady("Kubernetes is not running on the host".to_owned());
    }
    let is_new = matches!(observed.workload, Workload::NotQueried);
    if inventory.get(name).is_nodeless && !is_new {
        return nodeless::state(inventory, name);
    }
    let Some(nodes) = inventory.nodes else {
        return match observed.workload {
            Workload::NotQueried => NodeState::NotQueried,
            _ => NodeState::Unknown {
                // A long outage or a waiting configuration also keeps a machine from being listed as ready.
                was_ready: was_ready(observed, name)
                    || reported_no_failed_node(observed)
                        && inventory.get(name).configuration.is_some_and(has_run),
            },
        };
    };
    match inventory.get(name).node {
        None => NodeState::Missing(describe_search(observed, nodes, name)),
        Some(node) if node.ready => NodeState::Ready,
        Some(node) if inventory.get(name).has_new_machine_id() => {
            let advice = match inventory.get(name).claim {
                Some(Role::Worker) => "; if the cluster rejects its kubelet, delete the Node",
                _ => "",
            };
            NodeState::NotReady(format!(
                "{} (the host has a new /etc/machine-id, but NICO keeps the Node unless the host has no data of the cluster{advice})",
                node.message
            ))
        }
        Some(node) => NodeState::NotReady(node.message.clone()),
    }
}

fn reported_no_failed_node(observed: &Observed) -> bool {
    let status = observed.cluster.status.as_ref();
    let nodes = status.and_then(|status| condition::find(&status.conditions, NODES_HEALTHY));
    nodes.is_some_and(|nodes| nodes.status != "False")
}

fn was_ready(observed: &Observed, name: &MachineName) -> bool {
    observed.cluster.status.as_ref().is_some_and(|status| {
        [&status.control_plane, &status.data_plane]
            .into_iter()
            .flatten()
            .any(|plane| {
                plane
                    .ready_machines
                    .iter()
                    .any(|ready| ready == name.as_str())
            })
    })
}
