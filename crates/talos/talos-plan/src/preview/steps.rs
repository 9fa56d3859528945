//! The steps of each node, and the order of the nodes.

use nico_talos_config::{Edit, Role};

use super::Way;
use super::plan::{Kind, NodePlan, Step};
use crate::cluster::{Cluster, Drift, Machine, NextBoot, Node};
use crate::gate;
use crate::note::Work;
use crate::refusals::abbreviated;
use crate::request::{Goal, Request};

/// Unfinished work; then one worker as a trial, the control planes with the leader last, the other
/// workers. Kubernetes and installations begin with the control planes, resets with the workers.
pub(super) fn in_order(cluster: &Cluster, request: &Request) -> Vec<NodePlan> {
    let planned = cluster.nodes.iter().map(|node| {
        let steps = steps(cluster, request, node);
        let drift = node
            .drift()
            .filter(|_| steps.iter().any(|it| it.kind == Kind::Config));
        NodePlan {
            name: node.name.clone(),
            role: node.role,
            is_leader: node.is_leader(),
            is_drained: cluster.drains(node),
            notes: drift.map_or_default(|it| it.network_notes.clone()),
            steps,
        }
    });
    let mut nodes = Vec::from_iter(planned.filter(|node| !node.steps.is_empty()));
    let has = |node: &NodePlan, kind| node.way(kind).is_some();
    let mut workers = cluster.nodes.iter().filter(|node| !node.is_control_plane());
    let was_tried = workers.any(|it| it.is_upgraded() || it.note().is_some());
    let trial = nodes.iter().filter(|it| it.role == Role::Worker);
    let trial = trial
        .filter(|it| has(it, Kind::Config) || (has(it, Kind::Upgrade) && !was_tried))
        .map(|it| it.name.clone())
        .next();
    nodes.sort_by_key(|node| {
        let is_early = trial.as_ref() == Some(&node.name) || has(node, Kind::Reset);
        let rank = match node.role {
            Role::Worker if is_early => 0,
            Role::ControlPlane => 1 + u8::from(node.is_leader),
            Role::Worker => 3,
        };
        (!has(node, Kind::Resume), !has(node, Kind::Install), rank)
    });
    nodes
}

fn steps(cluster: &Cluster, request: &Request, node: &Node) -> Vec<Step> {
    let goal = request.goal;
    let mut steps = Vec::from_iter(resumption(cluster, request, node));
    // A node that is down in the middle of this command is expected back.
    let is_expected = node.is_off() && request.continues(node);
    if !request.selects(node) {
        return steps;
    }
    if let Machine::Maintenance { disk: Ok(disk) } = &node.machine
        && goal.covers(Goal::Apply)
    {
        let change = describe_installation(node, disk);
        steps.push(step(Kind::Install, change, Way::Wipe));
    }
    steps.extend(bootstrap(cluster, request, node));
    if node.host().is_none() && !is_expected {
        return steps;
    }
    let is_taken = |by| goal.covers(by) && !is_left_out(cluster, request, node);
    steps.extend(upgrade(node).filter(|_| is_taken(Goal::Upgrade)));
    let configures = goal.covers(Goal::Apply) && !request.keeps_configurations;
    if let Some(drift) = node.drift().filter(|_| configures) {
        steps.extend(configuration(drift));
    }
    if is_taken(Goal::UpgradeKubernetes) {
        steps.extend(kubernetes(cluster, goal, node));
    }
    steps.extend(repair(request, node));
    steps
}

fn is_left_out(cluster: &Cluster, request: &Request, node: &Node) -> bool {
    request.accepts(&node.name) && gate::trouble(cluster, node).is_some()
}

/// Whether a command finishes the work that is noted on a node.
fn resumes(cluster: &Cluster, request: &Request, node: &Node) -> bool {
    match request.goal {
        Goal::Plan => true,
        Goal::ResetCluster => false,
        _ if is_left_out(cluster, request, node) => false,
        _ if request.continues(node) => true,
        // A reboot that lies ahead belongs to the command that began it.
        _ if node.awaits_reboot() => false,
        // A repair does not wait for its own node to be well: it takes the note over.
        Goal::Rollback | Goal::Reset | Goal::Rejoin => !request.selects(node),
        Goal::Apply | Goal::Upgrade | Goal::UpgradeKubernetes => true,
    }
}

fn resumption(cluster: &Cluster, request: &Request, node: &Node) -> Option<Step> {
    // Nothing else is left to do about a machine that has lost its configuration.
    let is_wiped =
        matches!(node.machine, Machine::Maintenance { .. }) && request.goal != Goal::ResetCluster;
    let note = node
        .note()
        .filter(|_| is_wiped || resumes(cluster, request, node))?;
    let mut change = format!("`{}`", note.work.command(&node.name));
    if let Some(installation) = &note.installation {
        let tag = installation.image.rsplit(':').next().unwrap_or_default();
        change += &format!(" with {tag}");
    }
    let way = match note.work {
        _ if !node.awaits_reboot() => Way::NoReboot,
        Work::Reset | Work::Rejoin => Way::Wipe,
        _ => Way::Reboot,
    };
    Some(step(Kind::Resume, change, way))
}

fn upgrade(node: &Node) -> Option<Step> {
    let installed = node.note().filter(|_| node.awaits_reboot());
    let installed = installed.and_then(|note| note.installation.as_ref());
    let boots_another = installed.is_some_and(|it| it.image != node.installer.to_string());
    let change = match node.host() {
        Some(host) if !node.is_upgraded() => {
            let mut change = format!("{} -> {}", host.version, node.version);
            if let Some(new) = node.schematic().filter(|new| *new != host.schematic()) {
                let (old, new) = (abbreviated(host.schematic()), abbreviated(new));
                change += &format!(", schematic {old} -> {new}");
            }
            change
        }
        Some(_) if !boots_another => return None,
        _ => format!("to {}, unless it boots into that version", node.version),
    };
    Some(step(Kind::Upgrade, change, Way::Reboot))
}

fn kubernetes(cluster: &Cluster, goal: Goal, node: &Node) -> Option<Step> {
    let oldest = node.host()?.components.values().min();
    let change = match oldest.filter(|oldest| **oldest != cluster.kubernetes) {
        Some(oldest) => format!("{oldest} -> {}", cluster.kubernetes),
        // Nothing tells whether an earlier run got as far as these.
        None if goal == Goal::UpgradeKubernetes && is_first(cluster, node) => {
            "bootstrap manifests".to_owned()
        }
        None => return None,
    };
    Some(step(Kind::Kubernetes, change, Way::NoReboot))
}

fn repair(request: &Request, node: &Node) -> Option<Step> {
    let was_sent = request.continues(node) && node.note().is_some_and(|note| note.rebooting);
    let is_behind = was_sent && !node.awaits_reboot();
    let (kind, change, way) = match request.goal {
        Goal::Reset | Goal::ResetCluster => (Kind::Reset, "STATE and EPHEMERAL", Way::Wipe),
        _ if is_behind => return None,
        Goal::Rollback => (Kind::Rollback, "to the previous image", Way::Reboot),
        Goal::Rejoin => (Kind::Reset, "EPHEMERAL, then rejoin etcd", Way::Wipe),
        _ => return None,
    };
    Some(step(kind, change.to_owned(), way))
}

pub(crate) fn describe_installation(node: &Node, disk: &str) -> String {
    format!("Talos {} on {disk}", node.version)
}

pub(crate) fn describe_edit(edit: &Edit) -> String {
    let difference = &edit.difference;
    let [from, to] = [&difference.from, &difference.to].map(|it| it.as_deref().unwrap_or("none"));
    let cause = if edit.is_implied { "as a result, " } else { "" };
    match difference.is_secret {
        true => format!("{cause}{} differs", difference.path),
        false => format!("{cause}{}: {from} -> {to}", difference.path),
    }
}

fn configuration(drift: &Drift) -> impl Iterator<Item = Step> {
    let differences = drift.edits.iter().map(|edit| Step {
        origin: edit.difference.origin.as_ref().map(ToString::to_string),
        ..step(
            Kind::Config,
            describe_edit(edit),
            Way::of_one(drift, &edit.difference),
        )
    });
    let replaced = (drift.next_boot == Some(NextBoot::Other)).then(|| {
        let change = "replaces another configuration that is staged for the next boot";
        step(Kind::Config, change.to_owned(), Way::NoReboot)
    });
    differences.chain(replaced)
}

fn bootstrap(cluster: &Cluster, request: &Request, node: &Node) -> Option<Step> {
    let is_due = request.bootstrap && is_first(cluster, node) && cluster.has_no_etcd();
    let change = match request.recovers {
        true => "a new etcd cluster, restored from the snapshot",
        false => "a new, empty etcd cluster",
    };
    is_due.then(|| step(Kind::Bootstrap, change.to_owned(), Way::NoReboot))
}

/// Whether it is the first control plane by name, which two people agree on.
fn is_first(cluster: &Cluster, node: &Node) -> bool {
    cluster.control_planes().map(|it| &it.name).min() == Some(&node.name)
}

fn step(kind: Kind, change: String, way: Way) -> Step {
    Step {
        kind,
        change,
        origin: None,
        way,
    }
}
