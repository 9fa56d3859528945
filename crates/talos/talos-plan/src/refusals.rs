//! Changes that are refused before anything begins.

mod boot;
mod sending;

use std::collections::BTreeMap;
use std::fmt;

use nico_talos_config::compatibility::{self, Path};
use nico_talos_config::{Component, Effect, Role, Version};
use serde::Serialize;

use crate::cluster::{Cluster, Host, Machine, NextBoot, Node, NodeObject, is_same_host};
use crate::note::Work;
use crate::request::{Goal, Request};

/// A reason not to begin.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Refusal {
    /// The node; `None` for the cluster as a whole.
    pub node: Option<String>,
    /// What is wrong, and what to do.
    pub reason: String,
}

impl fmt::Display for Refusal {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.node {
            Some(node) => write!(formatter, "{node}: {}", self.reason),
            None => formatter.write_str(&self.reason),
        }
    }
}

/// Everything that is refused.
pub fn all(cluster: &Cluster, request: &Request) -> Vec<Refusal> {
    let mut reasons = Vec::new();
    if request.goal.follows_repository() {
        reasons.extend(duplicates(cluster));
        reasons.extend(of_kubernetes(cluster, request));
    }
    let whole = reasons.into_iter();
    let whole = whole.map(|reason| Refusal { node: None, reason });
    let of_nodes = cluster.nodes.iter().flat_map(|node| {
        let reasons = of_node(cluster, request, node).into_iter();
        reasons.map(|reason| Refusal {
            node: Some(node.name.clone()),
            reason,
        })
    });
    whole.chain(of_nodes).collect()
}

fn duplicates(cluster: &Cluster) -> Vec<String> {
    let mut owners: BTreeMap<String, Vec<&str>> = BTreeMap::new();
    for node in &cluster.nodes {
        let name = format!("name {}", node.name.to_lowercase());
        for identifier in node.identifiers.iter().cloned().chain([name]) {
            owners.entry(identifier).or_default().push(&node.name);
        }
    }
    let shared = owners.into_iter().filter(|(_, nodes)| nodes.len() > 1);
    shared
        .map(|(what, nodes)| format!("{} have the same {what}", nodes.join(" and ")))
        .collect()
}

fn of_kubernetes(cluster: &Cluster, request: &Request) -> Vec<String> {
    let wanted = cluster.kubernetes;
    let mut reasons = Vec::from_iter(unsupported(cluster.talos, wanted));
    let running = || cluster.kubernetes_versions();
    let (Some(oldest), Some(newest)) = (running().min(), running().max()) else {
        return reasons;
    };
    if wanted < newest {
        reasons.push(format!(
            "the repository's Kubernetes {wanted} is older than the running {newest}"
        ));
    }
    let control_planes = cluster.control_planes().filter_map(Node::host);
    let servers = control_planes.filter_map(|host| host.components.get(&Component::ApiServer));
    if let Some(&server) = servers.min()
        && let Path::Via(step) = compatibility::kubernetes_upgrade(server, wanted)
    {
        reasons.push(format!(
            "Kubernetes must be upgraded one minor version at a time: go from {server} to {step} \
             first"
        ));
    }
    let is_upgraded = cluster.nodes.iter().all(Node::is_upgraded);
    if request.goal.covers(Goal::Upgrade) && !is_upgraded && oldest < wanted {
        let reason = unsupported(cluster.talos, oldest);
        reasons.extend(reason.map(|it| format!("{it}: upgrade Kubernetes before Talos")));
    }
    reasons
}

fn unsupported(talos: Version, kubernetes: Version) -> Option<String> {
    let series = compatibility::kubernetes(talos)?;
    let (oldest, newest) = (series.start(), series.end());
    (!series.contains(&kubernetes.series())).then(|| {
        format!("Talos {talos} supports Kubernetes {oldest} to {newest}, not {kubernetes}")
    })
}

fn of_node(cluster: &Cluster, request: &Request, node: &Node) -> Vec<String> {
    let goal = request.goal;
    let (is_concerned, way_out) = match goal.follows_repository() {
        true => (
            !request.accepts(&node.name),
            format!("; pass --accept {} to skip it", node.name),
        ),
        false => (request.selects(node), String::new()),
    };
    let is_continued = request.continues(node) || (goal == Goal::Plan && node.note().is_some());
    let is_in_the_way = is_concerned && !is_continued && goal != Goal::ResetCluster;
    let mut reasons = Vec::new();
    if let Some(note) = node
        .note()
        .filter(|_| is_in_the_way && node.awaits_reboot())
    {
        let command = note.work.command(&node.name);
        reasons.push(format!(
            "an earlier operation is unfinished; run `{command}` to resume it{way_out}"
        ));
    }
    match &node.machine {
        Machine::Configured(host) if goal.follows_repository() => {
            reasons.extend(of_image(cluster, request, node, host));
            reasons.extend(boot::of_upgrade(request, node, host));
            reasons.extend(of_configuration(cluster, request, node, host));
            reasons.extend(sending::of_apply(cluster, request, node, host));
        }
        Machine::Configured(host) if is_concerned => {
            reasons.extend(of_repair(cluster, request, node, host));
        }
        Machine::Maintenance { disk } if goal.covers(Goal::Apply) && request.selects(node) => {
            reasons.extend(disk.clone().err());
            reasons.extend(of_joining(cluster, node));
        }
        Machine::Maintenance { .. }
            if is_concerned && matches!(goal, Goal::Rollback | Goal::Rejoin) =>
        {
            reasons.push("it is in maintenance mode".to_owned());
        }
        Machine::Foreign if is_concerned => reasons.push(
            "it is not in maintenance mode, and is configured with secrets that differ from this \
             cluster's"
                .to_owned(),
        ),
        Machine::Off(reason) if is_in_the_way => {
            reasons.push(format!("it is unreachable: {reason}{way_out}"));
        }
        _ => {}
    }
    reasons
}

fn of_image(cluster: &Cluster, request: &Request, node: &Node, host: &Host) -> Vec<String> {
    if node.is_upgraded() {
        return Vec::new();
    }
    let (running, wanted) = (host.version, node.version);
    let mut reasons = Vec::new();
    match compatibility::upgrade(running, wanted) {
        Path::Downgrade => reasons.push(format!(
            "the repository's Talos {wanted} is older than the running {running}"
        )),
        Path::Via(step) => reasons.push(format!(
            "Talos must be upgraded one minor version at a time: go from {running} to {step} first"
        )),
        Path::Unknown => reasons.push(format!(
            "this version of nico supports Talos up to {}, not {wanted}",
            compatibility::NEWEST
        )),
        Path::Same | Path::Supported => {}
    }
    let Some(kept) = cluster.extensions_of(node) else {
        return reasons;
    };
    let has = |names: &[String], extension: &str| {
        let mut names = names.iter().filter_map(|name| name.rsplit('/').next());
        names.any(|name| name == extension)
    };
    let gone = host.extensions.iter().map(String::as_str);
    let gone = gone.filter(|it| !has(kept, it) && !has(&request.dropped_extensions, it));
    let gone = Vec::from_iter(gone).join(",");
    if !gone.is_empty() && node.schematic() != Some(host.schematic()) {
        reasons.push(format!(
            "the new image is missing extensions that the node runs: {gone} (schematic {} instead \
             of {}); if this is intended, pass --drop-extension {gone}",
            abbreviated(node.schematic().unwrap_or_default()),
            abbreviated(host.schematic())
        ));
    }
    reasons
}

fn of_configuration(cluster: &Cluster, request: &Request, node: &Node, host: &Host) -> Vec<String> {
    let mut reasons = Vec::new();
    if host.role != node.role {
        reasons.push("its role differs from the one in the repository; reset it first".to_owned());
    }
    if request.goal == Goal::UpgradeKubernetes {
        let is_old = host.components.values().any(|it| *it != cluster.kubernetes);
        if is_old && node.is_control_plane() && !request.selects(node) {
            reasons.push("a Kubernetes upgrade cannot skip a control plane node".to_owned());
        }
        let reason = unsupported(host.version, cluster.kubernetes);
        reasons.extend(reason.map(|it| format!("{it}; run `nico talos upgrade` first")));
    }
    let Some(drift) = &host.drift else {
        return reasons;
    };
    if drift.has(Effect::ClusterSecrets) {
        reasons.push("the repository's secrets differ from the cluster's".to_owned());
    }
    if let Some(new) = drift
        .new_hostname
        .as_ref()
        .filter(|_| host.role == Role::ControlPlane)
    {
        reasons.push(format!(
            "cannot rename a control plane node from {} to {new}: etcd identifies it by name",
            host.hostname
        ));
    }
    if request.goal.covers(Goal::Apply) {
        reasons.extend(drift.errors.iter().cloned());
    }
    if request.goal.covers(Goal::UpgradeKubernetes) {
        reasons.extend(drift.removed.iter().cloned());
    }
    // A reboot would activate it unseen, and another version of a component would overwrite it.
    let is_in_the_way = match request.goal {
        Goal::Upgrade => drift.next_boot == Some(NextBoot::Other) && !node.is_upgraded(),
        Goal::UpgradeKubernetes => drift.next_boot.is_some(),
        _ => false,
    };
    if is_in_the_way {
        reasons.push("it has a staged configuration; run `nico talos apply` first".to_owned());
    }
    reasons
}

/// A node that joins removes the member of its name, and its kubelet may not be newer than the API.
fn of_joining(cluster: &Cluster, node: &Node) -> Vec<String> {
    let mut reasons = Vec::new();
    let mut hosts = cluster.nodes.iter().filter_map(Node::host);
    let is_alive = |it: &NodeObject| it.is_ready && it.note.is_none();
    if node.object.as_ref().is_some_and(is_alive)
        || hosts.any(|host| is_same_host(&host.hostname, &node.name))
    {
        reasons.push(
            "another machine is Ready under this name and would be displaced from the cluster"
                .to_owned(),
        );
    }
    // Not `upgrade-k8s` first: that may need this very node, or an `apply`.
    let newest = cluster.kubernetes_versions().max();
    if let Some(newest) = newest.filter(|it| it.minor < cluster.kubernetes.minor) {
        reasons.push(format!(
            "its Kubernetes {} would be newer than the cluster's; set {newest} in the repository \
             until the node has joined",
            cluster.kubernetes
        ));
    }
    reasons
}

fn of_repair(cluster: &Cluster, request: &Request, node: &Node, host: &Host) -> Option<String> {
    let goal = request.goal;
    if host.role != node.role {
        let is_safe = host.role == Role::Worker || goal == Goal::ResetCluster;
        return (!is_safe).then(|| {
            "it is a control plane node, but a worker in the repository; change its role in the \
             repository after the reset"
                .to_owned()
        });
    }
    let keeps_data = |other: &Node| {
        let is_reset = goal == Goal::Reset && request.selects(other);
        other.name != node.name && other.etcd().is_some() && !is_reset
    };
    match goal {
        Goal::Reset | Goal::Rejoin if node.is_control_plane() => {
            (!cluster.control_planes().any(keeps_data)).then(|| {
                "no other control plane node would have the etcd data; use `nico talos reset \
                 --cluster` to destroy the cluster"
                    .to_owned()
            })
        }
        // The note of a rollback has replaced the one by which it was allowed.
        Goal::Rollback if !request.continues(node) => of_rollback(cluster, node),
        _ => None,
    }
}

/// Why a node cannot be rolled back, if it cannot. Talos does not tell what the other slot holds:
/// without the note of the upgrade, that is taken to be the minor version before.
pub(crate) fn of_rollback(cluster: &Cluster, node: &Node) -> Option<String> {
    let host = node.host().filter(|_| node.is_control_plane())?;
    let upgrade = node.note().filter(|note| {
        note.work == Work::Upgrade && note.installer().is_some_and(|it| host.runs(&it))
    });
    let noted = upgrade.and_then(|note| note.version.parse().ok());
    let before = Version::new(host.version.major, host.version.minor.saturating_sub(1), 0);
    let previous = noted.unwrap_or(before);
    let new = compatibility::etcd(host.version);
    let mut hosts = cluster.control_planes().filter_map(Node::host);
    let all_have_new = hosts.all(|it| compatibility::etcd(it.version) == new);
    (compatibility::etcd(previous) != new && all_have_new).then(|| {
        format!(
            "every member runs the newer etcd of Talos {}, whose data the etcd of Talos {} cannot \
             read",
            host.version,
            previous.series()
        )
    })
}

/// The beginning of a schematic's id.
pub fn abbreviated(schematic: &str) -> String {
    format!("{}…", String::from_iter(schematic.chars().take(8)))
}
