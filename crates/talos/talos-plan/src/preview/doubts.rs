//! Doubts and remarks about a plan as a whole.

use std::collections::BTreeMap;

use nico_talos_config::Role;

use super::Way;
use super::plan::{Kind, NodePlan, Plan};
use crate::cluster::Cluster;
use crate::gate::{self, Disruption};
use crate::request::{Goal, Request};

/// What keeps the gate closed for any node of the plan, so that no rollout begins that cannot end.
pub(super) fn doubts(cluster: &Cluster, request: &Request, plan: &Plan) -> Vec<String> {
    let mut doubts = Vec::new();
    if request.goal == Goal::ResetCluster {
        return doubts;
    }
    let is_formed = plan.has(Kind::Install) || plan.has(Kind::Bootstrap);
    // Nodes that are about to be finished or installed are in doubt until then.
    let will_change = is_formed || plan.has(Kind::Resume);
    // Without the Nodes, unfinished work cannot be seen.
    let mut needs_api = !request.goal.covers(Goal::Apply);
    let control_planes = cluster
        .control_planes()
        .filter(|it| !gate::has_left(cluster, request, it));
    let mut control_planes = control_planes.count();
    for planned in &plan.nodes {
        let (Some(node), Some(disruption)) = (cluster.node(&planned.name), disruption(planned))
        else {
            continue;
        };
        needs_api |= gate::needs_api(request, node, disruption);
        if node.is_control_plane() && disruption == Disruption::Node {
            let others =
                control_planes.saturating_sub(usize::from(!gate::has_left(cluster, request, node)));
            doubts.extend(gate::outage(request, others));
            if request.goal == Goal::Reset {
                control_planes = others;
            }
        }
        if !will_change {
            doubts.extend(gate::doubts(cluster, request, node, disruption));
            let must_be_well = planned.way(Kind::Upgrade).or(planned.way(Kind::Kubernetes));
            let trouble = must_be_well.and_then(|_| gate::trouble(cluster, node));
            doubts.extend(trouble.map(|trouble| format!("{} {trouble}", node.name)));
        }
    }
    let error = cluster
        .api_error
        .as_ref()
        .filter(|_| needs_api && !is_formed);
    doubts.extend(error.map(|error| format!("the Kubernetes API is unreachable: {error}")));
    doubts.sort();
    doubts.dedup();
    doubts
}

fn disruption(planned: &NodePlan) -> Option<Disruption> {
    let steps = planned.steps.iter();
    let disruptions = steps.filter_map(|step| match step.kind {
        Kind::Resume | Kind::Install | Kind::Bootstrap => None,
        Kind::Kubernetes => Some(Disruption::Kubernetes),
        _ => Some(step.way.disruption()),
    });
    disruptions.max()
}

pub(super) fn remarks(cluster: &Cluster, request: &Request, plan: &Plan) -> Vec<String> {
    let mut remarks = Vec::new();
    let goes_down = |it: &NodePlan| it.steps.iter().any(|step| step.way == Way::Reboot);
    let mut control_planes = plan.nodes.iter().filter(|it| it.role == Role::ControlPlane);
    if cluster.control_planes().count() == 1 && control_planes.any(goes_down) {
        remarks.push(
            "The only control plane node is not drained, and the Kubernetes API is down while it \
             reboots."
                .to_owned(),
        );
    }
    let is_taken_care_of = request.bootstrap || request.keeps_configurations;
    if request.goal.covers(Goal::Apply) && cluster.has_no_etcd() && !is_taken_care_of {
        remarks
            .push("etcd is not bootstrapped yet: run `nico talos apply --bootstrap`.".to_owned());
    }
    for object in &cluster.undeclared {
        remarks.push(format!(
            "The Node {} is not in the repository.",
            object.name
        ));
    }
    let mut postponed: BTreeMap<String, Vec<&str>> = BTreeMap::new();
    let hosts = cluster.nodes.iter().filter_map(|it| Some((it, it.host()?)));
    for (node, host) in hosts.filter(|_| request.goal.follows_repository()) {
        let name = &node.name;
        let is_unknown = cluster.extensions_of(node).is_none() && !host.extensions.is_empty();
        if is_unknown && plan.way(name, Kind::Upgrade).is_some() {
            remarks.push(
                "The repository has only the ID of the new schematic, so its extensions are \
                 compared once the first node runs it."
                    .to_owned(),
            );
        }
        let Some(drift) = &host.drift else {
            remarks.push(
                "Configurations were not compared: this requires the role os:admin.".to_owned(),
            );
            continue;
        };
        if let Some(new) = drift
            .new_hostname
            .as_ref()
            .filter(|_| !node.is_control_plane())
        {
            remarks.push(format!(
                "{name} will join as {new}; its old Node is not deleted."
            ));
        }
        if !drift.postponed.is_empty() && request.goal != Goal::Apply && !node.is_upgraded() {
            postponed
                .entry(drift.postponed.join(", "))
                .or_default()
                .push(name);
        }
    }
    remarks.extend(postponed.iter().map(|(documents, nodes)| {
        format!(
            "The configuration of {} is compared and applied only after the upgrade, because the \
             running Talos does not know {documents}.",
            nodes.join(", ")
        )
    }));
    remarks.sort();
    remarks.dedup();
    remarks
}
