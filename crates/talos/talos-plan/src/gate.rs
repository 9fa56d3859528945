//! The gate before every disruption of a node: etcd keeps its quorum, and no other node is in doubt.
//!
//! Since Talos 1.13 neither the node nor talosctl checks etcd before a reboot.

use nico_etcd::{Effect, Health, Quorum};

use crate::cluster::{Cluster, Etcd, EtcdView, Machine, Node, NodeObject};
use crate::request::{Goal, Request};

/// What an action does to a node.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Disruption {
    /// Its services may restart; etcd does not.
    Services,
    /// Its kubelet or API server restarts, and etcd has to be well for that.
    Kubernetes,
    /// It goes down, or may be cut off.
    Node,
}

/// The reasons not to disrupt `target` now. Its own state is none: it counts as gone already.
pub fn doubts(
    cluster: &Cluster,
    request: &Request,
    target: &Node,
    disruption: Disruption,
) -> Vec<String> {
    let needs_etcd = match disruption {
        Disruption::Services => false,
        Disruption::Kubernetes => true,
        Disruption::Node => target.is_control_plane(),
    };
    let mut doubts = Vec::new();
    let others = || {
        let others = cluster.nodes.iter().filter(|node| node.name != target.name);
        others.filter(|node| !has_left(cluster, request, node))
    };
    for node in others() {
        let is_accepted = request.accepts(&node.name);
        let is_needed = needs_etcd && node.is_control_plane();
        let object = node.object.as_ref();
        // A node that only has an image installed works as before, and must not block a repair.
        let work = node.note().filter(|note| note.rebooting || note.cordoned);
        if let Some(note) = work.filter(|_| is_needed || !is_accepted) {
            let command = note.work.command(&node.name);
            doubts.push(format!("`{command}` has not finished on {}", node.name));
        } else if let Some(trouble) = trouble(cluster, node).filter(|_| is_needed || !is_accepted) {
            doubts.push(format!("{} {trouble}", node.name));
        } else if !is_accepted && object.is_some_and(|object| object.is_unschedulable) {
            doubts.push(cordoned(&node.name));
        }
    }
    let undeclared = cluster.undeclared.iter();
    let undeclared = undeclared.filter(|it| it.is_unschedulable && !request.accepts(&it.name));
    doubts.extend(undeclared.map(|object| cordoned(&object.name)));
    let is_cordoned = |it: &NodeObject| it.is_unschedulable && it.note.is_none();
    let is_rebooted = disruption == Disruption::Node && request.goal.follows_repository();
    if is_rebooted
        && target.object.as_ref().is_some_and(is_cordoned)
        && !request.accepts(&target.name)
    {
        doubts.push(cordoned(&target.name));
    }
    if needs_etcd && doubts.is_empty() {
        let peers = Vec::from_iter(others().filter(|node| node.is_control_plane()));
        doubts = of_etcd(cluster, target, &peers);
        if disruption == Disruption::Node {
            doubts.extend(outage(request, peers.len()));
        }
    }
    doubts
}

/// The refusal to take down one of two control planes.
pub fn outage(request: &Request, other_control_planes: usize) -> Option<String> {
    // The gate has already refused if any other control plane is unhealthy.
    let voters = other_control_planes + 1;
    let quorum = Quorum {
        voters,
        healthy: voters,
    };
    // The owner of a single control plane expects the outage, and the plan has a remark on it.
    let is_interrupted = voters > 1 && quorum.stopping(true) != Effect::Kept;
    (is_interrupted && !request.accepts_outage).then(|| {
        "with two control plane nodes, etcd loses quorum while one is down; add a third, or pass \
         --accept-outage"
            .to_owned()
    })
}

/// Whether a disruption needs the Kubernetes API. An accepted node gets a configuration without it,
/// since that may be what brings the API back.
pub(crate) fn needs_api(request: &Request, target: &Node, disruption: Disruption) -> bool {
    disruption != Disruption::Services || !request.accepts(&target.name)
}

/// Whether a node was reset or removed from etcd before, and is not missed by a reset of the next one.
pub(crate) fn has_left(cluster: &Cluster, request: &Request, node: &Node) -> bool {
    let is_out = match &node.machine {
        Machine::Maintenance { .. } => true,
        Machine::Configured(host) => {
            matches!(host.etcd, Etcd::Silent(_)) && !cluster.members().is_empty()
        }
        Machine::Foreign | Machine::Off(_) => false,
    };
    matches!(request.goal, Goal::Reset | Goal::Rejoin)
        && is_out
        && node.note().is_none()
        && !cluster.members().iter().any(|member| node.is(member))
}

/// Why a node is not a working part of the cluster, to follow its name.
pub(crate) fn trouble(cluster: &Cluster, node: &Node) -> Option<String> {
    let host = match &node.machine {
        Machine::Configured(host) => host,
        Machine::Maintenance { .. } => return Some("is in maintenance mode".to_owned()),
        Machine::Foreign => return Some("does not have this cluster's secrets".to_owned()),
        Machine::Off(reason) => return Some(format!("is unreachable: {reason}")),
    };
    if host.is_going_down() {
        return Some(format!("is {}", host.stage));
    }
    if let Some(trouble) = member_trouble(cluster, node) {
        return Some(trouble);
    }
    if !host.unmet.is_empty() {
        return Some(format!("is not ready: {}", host.unmet.join("; ")));
    }
    if host.stage != "running" {
        return Some(format!("is {}", host.stage));
    }
    let Some(object) = &node.object else {
        let is_known = cluster.api_error.is_none();
        return is_known.then(|| "has no Node in Kubernetes".to_owned());
    };
    // A Node stays Ready for a while after its machine has gone.
    let is_current = host.boot_id.as_ref().is_none_or(|id| *id == object.boot_id);
    (!object.is_ready || !is_current).then(|| "has a Node that is not Ready".to_owned())
}

/// Why a node of a new cluster is not there yet, to follow its name. Nodes are not Ready before there
/// is a CNI, so only etcd counts.
pub(crate) fn not_voting(cluster: &Cluster, node: &Node) -> Option<String> {
    match node.host() {
        Some(host) if node.is_control_plane() && matches!(host.etcd, Etcd::Absent) => {
            Some("has not started etcd".to_owned())
        }
        Some(_) => member_trouble(cluster, node),
        None => trouble(cluster, node),
    }
}

/// Why a control plane is not a voting member of etcd that keeps up, to follow its name.
pub(crate) fn member_trouble(cluster: &Cluster, node: &Node) -> Option<String> {
    let members = node.etcd().map_or(cluster.members(), |view| &view.members);
    let member = members.iter().find(|member| node.is(member));
    let view = match &node.host()?.etcd {
        Etcd::Absent => return None,
        Etcd::Preparing => return Some("has not joined etcd".to_owned()),
        _ if member.is_some_and(|member| member.is_learner) => {
            return Some("is an etcd learner and does not vote yet".to_owned());
        }
        Etcd::Silent(_) if member.is_none() && !members.is_empty() => {
            return Some(format!(
                "was removed from etcd and cannot start etcd with its old data; run `nico talos \
                 reset --rejoin {}` to wipe the data",
                node.name
            ));
        }
        Etcd::Silent(reason) => {
            return Some(format!(
                "has an etcd member that does not respond: {reason}"
            ));
        }
        Etcd::Answers(view) => view,
    };
    let mut views = cluster.control_planes().filter_map(Node::etcd);
    let leader = views.find(|other| other.id == view.leader);
    match view.report().health(leader.map(EtcdView::report).as_ref()) {
        Health::Healthy => None,
        Health::NoAnswer => Some("has an etcd member that does not respond".to_owned()),
        Health::NoLeader => Some("reports no etcd leader".to_owned()),
        Health::Alarm(alarm) => Some(format!("has the etcd alarm {alarm}")),
        Health::Lagging(lag) => Some(format!("is {lag} entries behind the etcd leader")),
    }
}

/// Disagreement among members that are each well: on the leader, the term, or who they are.
fn of_etcd(cluster: &Cluster, target: &Node, peers: &[&Node]) -> Vec<String> {
    let witnesses = match peers {
        [] => &[target],
        peers => peers,
    };
    let views: Vec<(&str, &EtcdView)> = witnesses
        .iter()
        .filter_map(|node| Some((node.name.as_str(), node.etcd()?)))
        .collect();
    let Some((first, reference)) = views.first() else {
        return Vec::new();
    };
    let mut doubts = Vec::new();
    for (name, view) in &views {
        let knows = |id| view.members.iter().any(|member| member.id == id);
        if !knows(reference.id) {
            doubts.push(format!(
                "{first} and {name} are members of different etcd clusters"
            ));
        } else if view.members != reference.members {
            doubts.push(format!("{first} and {name} list different etcd members"));
        } else if (view.leader, view.term) != (reference.leader, reference.term) {
            doubts.push(format!("{first} and {name} report different etcd leaders"));
        }
    }
    let is_declared = |member: &&_| cluster.control_planes().any(|node| node.is(member));
    for member in reference.members.iter().filter(|it| !is_declared(it)) {
        doubts.push(format!(
            "etcd member {:x} ({}) is not a control plane node in the repository",
            member.id, member.hostname
        ));
    }
    doubts
}

fn cordoned(name: &str) -> String {
    format!("{name} was cordoned by someone else; uncordon it, or pass --accept {name}")
}
