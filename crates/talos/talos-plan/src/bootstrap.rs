//! The stages of a new cluster, and when each is done. The calls between them are those of `apply`.

use crate::cluster::{Cluster, Etcd, Host, Machine, Node};
use crate::gate;
use crate::request::{Goal, Request};

/// What has to be true of the machines before the next thing is done.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Stage {
    /// Every control plane answers.
    Seen,
    /// Every node has a configuration of this cluster.
    Installed,
    /// One control plane runs etcd, or all wait for it. Until then, one may have data that it does not tell.
    Started,
    /// One control plane runs etcd.
    Founded,
    /// Every control plane votes, and every node has its Node.
    Joined,
}

/// Why a stage is not reached, without the nodes that the request leaves out.
pub fn missing(cluster: &Cluster, request: &Request, stage: Stage) -> Option<String> {
    let first = |trouble: &dyn Fn(&Node) -> Option<String>| {
        let mut nodes = cluster.nodes.iter().filter(|it| !request.accepts(&it.name));
        nodes.find_map(|node| Some(format!("{} {}", node.name, trouble(node)?)))
    };
    let trouble_if = |is_due: bool, node: &Node| is_due.then(|| gate::trouble(cluster, node))?;
    let not_voting = |node: &Node| gate::not_voting(cluster, node);
    match stage {
        Stage::Seen => first(&|node| trouble_if(node.is_control_plane() && node.is_off(), node)),
        Stage::Installed => {
            first(&|node| trouble_if(node.host().is_none_or(Host::is_going_down), node))
        }
        Stage::Started | Stage::Founded if !cluster.members().is_empty() => None,
        Stage::Started => {
            let waits = |node: &Node| {
                node.host()
                    .is_some_and(|it| matches!(it.etcd, Etcd::Preparing))
            };
            first(&|node| not_voting(node).filter(|_| node.is_control_plane() && !waits(node)))
        }
        Stage::Founded => first(&not_voting),
        Stage::Joined => {
            let unregistered = |node: &Node| {
                let is_missing = node.object.is_none();
                is_missing.then(|| "has no Node in Kubernetes".to_owned())
            };
            let error = cluster.api_error.as_ref();
            first(&not_voting)
                .or_else(|| error.map(|it| format!("the Kubernetes API is unreachable: {it}")))
                .or_else(|| first(&unregistered))
        }
    }
}

/// Why nothing is begun: a machine has the configuration of another cluster. Without the secrets, that
/// cannot be told from one of this cluster, whose secrets must never be made a second time.
pub fn refusal(cluster: &Cluster, has_secrets: bool) -> Option<String> {
    let foreign = cluster.nodes.iter();
    let foreign = foreign.filter(|node| matches!(node.machine, Machine::Foreign));
    let names = Vec::from_iter(foreign.map(|node| node.name.as_str())).join(", ");
    let advice = match has_secrets {
        true => "configured with secrets that differ from this repository's. Check the address",
        false => {
            "already configured, but this repository has no secrets file. If the machine belongs \
             to this cluster, restore the secrets file; otherwise check the address"
        }
    };
    (!names.is_empty()).then(|| format!("{names}: {advice}, or reset the machine"))
}

/// The request that installs what is in maintenance mode and changes nothing else. Workers that do not
/// answer are left for the next run.
pub fn installation(cluster: &Cluster) -> Request {
    let names = |are_away: bool| {
        let nodes = cluster.nodes.iter();
        let nodes = nodes.filter(|it| (it.is_off() && !it.is_control_plane()) == are_away);
        nodes.map(|node| node.name.clone()).collect()
    };
    Request {
        goal: Goal::Apply,
        nodes: names(false),
        accepted: names(true),
        keeps_configurations: true,
        ..Request::default()
    }
}

/// Waits again for the workers that were left out, and have come back as nodes of this cluster.
pub fn take_back(request: &mut Request, cluster: &Cluster) {
    let is_back = |name: &str| cluster.node(name).is_some_and(|it| it.host().is_some());
    request.accepted.retain(|name| !is_back(name));
}
