//! Configurations that Talos would accept, but that are not safe to send.

use nico_talos_config::Effect;

use crate::cluster::{Cluster, Host, Node};
use crate::request::{Goal, Request};
use crate::way::Way;

pub(super) fn of_apply(
    cluster: &Cluster,
    request: &Request,
    node: &Node,
    host: &Host,
) -> Vec<String> {
    let mut reasons = Vec::new();
    let Some(drift) = host
        .drift
        .as_ref()
        .filter(|_| request.goal.covers(Goal::Apply))
    else {
        return reasons;
    };
    // Also if the node is not selected: a new control plane node would bring the change along.
    if drift.has(Effect::ClusterNetwork)
        && !cluster.has_no_etcd()
        && !request.changes_cluster_network
    {
        reasons.push(
            "changing the CNI or the subnets of a running cluster breaks the network of its Pods \
             and Services; if this is intended, run `nico talos apply --change-cluster-network`"
                .to_owned(),
        );
    }
    if !request.selects(node) || request.keeps_configurations {
        return reasons;
    }
    let advice = match node.version.series() > host.version.series() {
        true => (request.goal == Goal::Apply).then_some("run `nico talos upgrade` first"),
        false => {
            Some("raise the Talos version in the repository and run `nico talos upgrade` first")
        }
    };
    if let Some(advice) = advice.filter(|_| !drift.postponed.is_empty()) {
        reasons.push(format!(
            "its Talos {} does not know {}, and would get defaults in place of these settings; {advice}",
            host.version,
            drift.postponed.join(", ")
        ));
    }
    if drift.changes_link_form && Way::of(drift) == Some(Way::Reboot) {
        reasons.push(
            "the move between machine.network.interfaces and link documents must be tried first, \
             but another change needs a reboot; take that change out, apply, and put it back"
                .to_owned(),
        );
    }
    reasons
}
