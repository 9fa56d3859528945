//! Infers the etcd members from Nodes and Pods. The planner uses this as a fallback when the member
//! list cannot be read on the hosts.

use std::collections::BTreeMap;

use k8s_openapi::api::core::v1::{Node, Pod};
use k8s_openapi::jiff::Timestamp;
use kube::api::ListParams;
use kube::{Api, Client, ResourceExt};
use nico_cluster_plan::observed::{Etcd, EtcdMember};
use nico_drain::pods::is_ready;

use super::k0s;
use super::view::{condition, is_up};

/// The Node condition in which k3s and RKE2 report the state of the Node's etcd member.
const ETCD_IS_VOTER: &str = "EtcdIsVoter";
/// The label that k3s and RKE2 put on a Node with an etcd member.
const ETCD_ROLE: &str = "node-role.kubernetes.io/etcd";
/// The label that kubeadm puts on a Node of the control plane.
const CONTROL_PLANE_ROLE: &str = "node-role.kubernetes.io/control-plane";

/// Reads the etcd members from where the distribution reports them: Node conditions for k3s and
/// RKE2, Pods for kubeadm, and `EtcdMember` objects for k0s.
pub(super) async fn read(client: &Client, nodes: &[Node]) -> Result<Etcd, kube::Error> {
    let on_nodes = members_on_nodes(nodes);
    if !on_nodes.is_empty() {
        return Ok(Etcd::Members(on_nodes));
    }
    let pods: Api<Pod> = Api::namespaced(client.clone(), "kube-system");
    let etcd_pods = ListParams::default().labels("component=etcd");
    let in_pods = members_in_pods(nodes, &pods.list(&etcd_pods).await?.items);
    if !in_pods.is_empty() {
        return Ok(Etcd::Members(in_pods));
    }
    k0s_etcd(client, nodes).await
}

/// Returns the members that k3s and RKE2 report in Node conditions. A joining Node gets the role
/// label first; the etcd leader writes the condition a few seconds later.
fn members_on_nodes(nodes: &[Node]) -> BTreeMap<String, EtcdMember> {
    let has_condition = |node: &Node| condition(node, ETCD_IS_VOTER).is_some();
    if !nodes.iter().any(has_condition) {
        return BTreeMap::new();
    }
    let has_role = |node: &&Node| has_condition(node) || node.labels().contains_key(ETCD_ROLE);
    let state = |node| match condition(node, ETCD_IS_VOTER) {
        None => EtcdMember::Joining,
        Some(voter) if voter.status == "True" => healthy_if(is_up(node)),
        Some(voter) => match voter.reason.as_deref() {
            Some("MemberIsLearner" | "NotAMember") => EtcdMember::Joining,
            _ => EtcdMember::Unhealthy,
        },
    };
    let members = nodes.iter().filter(has_role);
    members.map(|node| (node.name_any(), state(node))).collect()
}

/// Returns the most recent time at which a k3s or RKE2 member became a voter.
pub(super) fn promoted_at(nodes: &[Node]) -> Option<Timestamp> {
    let voters = nodes
        .iter()
        .filter_map(|node| condition(node, ETCD_IS_VOTER));
    let voters = voters.filter(|voter| voter.status == "True");
    let since = voters.filter_map(|voter| voter.last_transition_time.as_ref());
    since.map(|since| since.0).max()
}

/// Returns the members that kubeadm runs as Pods. A joining Node gets the role label before its
/// etcd Pod appears.
fn members_in_pods(nodes: &[Node], pods: &[Pod]) -> BTreeMap<String, EtcdMember> {
    let from_pods: BTreeMap<String, EtcdMember> = pods
        .iter()
        .filter_map(|pod| {
            let node = pod.spec.as_ref()?.node_name.clone()?;
            let is_up = !is_known_to_be_down(nodes, &node);
            Some((node, healthy_if(is_ready(pod) && is_up)))
        })
        .collect();
    if from_pods.is_empty() {
        return from_pods;
    }
    let has_role = |node: &&Node| node.labels().contains_key(CONTROL_PLANE_ROLE);
    let mut members: BTreeMap<String, EtcdMember> = nodes
        .iter()
        .filter(has_role)
        .map(|node| (node.name_any(), EtcdMember::Joining))
        .collect();
    members.extend(from_pods);
    members
}

/// Reads the etcd members of a k0s cluster. A k0s controller does not have to register a Node. If it
/// has none, the state of its member is derived from the `EtcdMember` object alone.
async fn k0s_etcd(client: &Client, nodes: &[Node]) -> Result<Etcd, kube::Error> {
    let objects = k0s::members(client).await?;
    let members = objects.iter().filter_map(|member| {
        let name = member.name_any();
        let state = match k0s::has_joined(member) {
            Some(true) => healthy_if(!is_known_to_be_down(nodes, &name)),
            Some(false) => return None,
            None => EtcdMember::Joining,
        };
        Some((name, state))
    });
    let members = BTreeMap::from_iter(members);
    Ok(match members.is_empty() {
        true => Etcd::NotVisible,
        false => Etcd::Members(members),
    })
}

fn healthy_if(is_healthy: bool) -> EtcdMember {
    match is_healthy {
        true => EtcdMember::Healthy,
        false => EtcdMember::Unhealthy,
    }
}

fn is_known_to_be_down(nodes: &[Node], name: &str) -> bool {
    nodes
        .iter()
        .any(|node| node.name_any() == name && !is_up(node))
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn with_condition(name: &str, voter: Option<(&str, &str)>, ready: &str) -> Node {
        let mut conditions = vec![json!({"type": "Ready", "status": ready})];
        conditions.extend(voter.map(
            |(status, reason)| json!({"type": ETCD_IS_VOTER, "status": status, "reason": reason}),
        ));
        let roles = json!({ETCD_ROLE: "true", CONTROL_PLANE_ROLE: "true"});
        serde_json::from_value(json!({"metadata": {"name": name, "labels": roles},
            "status": {"conditions": conditions}}))
        .unwrap()
    }

    #[test]
    fn a_joining_member_is_distinguished_from_an_unhealthy_one() {
        let state = |voter, ready| {
            let others = with_condition("cp-01", Some(("True", "MemberNotLearner")), "True");
            let nodes = [others, with_condition("cp-02", voter, ready)];
            members_on_nodes(&nodes)["cp-02"]
        };
        for (voter, ready, expected) in [
            (
                Some(("True", "MemberNotLearner")),
                "True",
                EtcdMember::Healthy,
            ),
            (
                Some(("True", "MemberNotLearner")),
                "Unknown",
                EtcdMember::Unhealthy,
            ),
            (Some(("False", "Unhealthy")), "True", EtcdMember::Unhealthy),
            (
                Some(("False", "MemberIsLearner")),
                "True",
                EtcdMember::Joining,
            ),
            (Some(("False", "NotAMember")), "True", EtcdMember::Joining),
            (None, "True", EtcdMember::Joining),
        ] {
            assert_eq!(state(voter, ready), expected, "{voter:?} {ready}");
        }
        let unseen = [with_condition("cp-01", None, "True")];
        assert_eq!(
            members_on_nodes(&unseen),
            BTreeMap::new(),
            "older k3s versions do not set the condition"
        );
        let worker = node_without_roles("w-01");
        let nodes = [with_condition("cp-01", Some(("True", "")), "True"), worker];
        assert_eq!(members_on_nodes(&nodes).len(), 1);
    }

    #[test]
    fn a_kubeadm_member_is_joining_until_its_etcd_pod_exists() {
        let nodes = ["cp-01", "cp-02"].map(|name| with_condition(name, None, "True"));
        let etcd = |name: &str, ready: &str| {
            let pod = json!({"metadata": {"name": format!("etcd-{name}")},
                "spec": {"nodeName": name, "containers": []},
                "status": {"conditions": [{"type": "Ready", "status": ready}]}});
            serde_json::from_value(pod).unwrap()
        };
        let members = |pods: &[Pod]| members_in_pods(&nodes, pods);
        assert_eq!(members(&[]), BTreeMap::new(), "etcd is not in Pods");
        let one = members(&[etcd("cp-01", "True")]);
        assert_eq!(one["cp-01"], EtcdMember::Healthy);
        assert_eq!(one["cp-02"], EtcdMember::Joining);
        let two = members(&[etcd("cp-01", "True"), etcd("cp-02", "False")]);
        assert_eq!(two["cp-02"], EtcdMember::Unhealthy);
    }

    fn node_without_roles(name: &str) -> Node {
        serde_json::from_value(json!({"metadata": {"name": name},
            "status": {"conditions": [{"type": "Ready", "status": "True"}]}}))
        .unwrap()
    }
}
