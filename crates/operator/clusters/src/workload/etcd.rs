//! Infers the etcd members from Nodes and Pods. The planner falls back on this where it cannot read
//! the member list on the hosts.

use std::collections::BTreeMap;

use k8s_openapi::api::core::v1::{Node, Pod};
use k8s_openapi::jiff::Timestamp;
use kube::api::{ApiResource, DynamicObject, ListParams};
use kube::core::GroupVersionKind;
use kube::{Api, Client, ResourceExt};
use nico_drain::pods::is_ready;
use serde_json::{Value, json};

use crate::observed::{Etcd, EtcdMember};

use super::view::{condition, is_up};

/// The condition in which k3s and RKE2 show the etcd member of a Node.
const ETCD_IS_VOTER: &str = "EtcdIsVoter";
/// The label that k3s and RKE2 put on a Node with an etcd member.
const ETCD_ROLE: &str = "node-role.kubernetes.io/etcd";
/// The label that kubeadm puts on a Node of the control plane.
const CONTROL_PLANE_ROLE: &str = "node-role.kubernetes.io/control-plane";

/// The etcd members, wherever the distribution shows them: k3s and RKE2 on their Nodes, kubeadm
/// as Pods, k0s as objects of its own.
pub(super) async fn read(client: &Client, nodes: &[Node]) -> Result<Etcd, kube::Error> {
    let on_nodes = members_on_nodes(nodes);
    if !on_nodes.is_empty() {
        return Ok(Etcd::Members(on_nodes));
    }
    let pods: Api<Pod> = Api::namespaced(client.clone(), "kube-system");
    let of_etcd = ListParams::default().labels("component=etcd");
    let in_pods = members_in_pods(nodes, &pods.list(&of_etcd).await?.items);
    if !in_pods.is_empty() {
        return Ok(Etcd::Members(in_pods));
    }
    k0s_etcd(client, nodes).await
}

/// The members that k3s and RKE2 show in a condition of their Nodes. A Node has the role before
/// its member has the condition, which the leader of etcd writes every few seconds.
fn members_on_nodes(nodes: &[Node]) -> BTreeMap<String, EtcdMember> {
    let is_shown = |node: &Node| condition(node, ETCD_IS_VOTER).is_some();
    if !nodes.iter().any(is_shown) {
        return BTreeMap::new();
    }
    let has_role = |node: &&Node| is_shown(node) || node.labels().contains_key(ETCD_ROLE);
    let how = |node| match condition(node, ETCD_IS_VOTER) {
        None => EtcdMember::Joining,
        Some(voter) if voter.status == "True" => healthy_if(is_up(node)),
        Some(voter) => match voter.reason.as_deref() {
            Some("MemberIsLearner" | "NotAMember") => EtcdMember::Joining,
            _ => EtcdMember::Unhealthy,
        },
    };
    let members = nodes.iter().filter(has_role);
    members.map(|node| (node.name_any(), how(node))).collect()
}

/// When a member got its vote last, as k3s and RKE2 show it.
pub(super) fn voted(nodes: &[Node]) -> Option<Timestamp> {
    let voters = nodes
        .iter()
        .filter_map(|node| condition(node, ETCD_IS_VOTER));
    let voters = voters.filter(|voter| voter.status == "True");
    let since = voters.filter_map(|voter| voter.last_transition_time.as_ref());
    since.map(|since| since.0).max()
}

/// The members that kubeadm runs as Pods. A Node has the role before its Pod is shown.
fn members_in_pods(nodes: &[Node], pods: &[Pod]) -> BTreeMap<String, EtcdMember> {
    let of_pods: BTreeMap<String, EtcdMember> = pods
        .iter()
        .filter_map(|pod| {
            let node = pod.spec.as_ref()?.node_name.clone()?;
            let is_up = !is_known_to_be_down(nodes, &node);
            Some((node, healthy_if(is_ready(pod) && is_up)))
        })
        .collect();
    if of_pods.is_empty() {
        return of_pods;
    }
    let has_role = |node: &&Node| node.labels().contains_key(CONTROL_PLANE_ROLE);
    let mut members: BTreeMap<String, EtcdMember> = nodes
        .iter()
        .filter(has_role)
        .map(|node| (node.name_any(), EtcdMember::Joining))
        .collect();
    members.extend(of_pods);
    members
}

/// A controller of k0s need not be a Node: one that is none is judged by its member alone.
async fn k0s_etcd(client: &Client, nodes: &[Node]) -> Result<Etcd, kube::Error> {
    let kind = GroupVersionKind::gvk("etcd.k0sproject.io", "v1beta1", "EtcdMember");
    let resource = ApiResource::from_gvk_with_plural(&kind, "etcdmembers");
    let members: Api<DynamicObject> = Api::all_with(client.clone(), &resource);
    let list = match members.list(&ListParams::default()).await {
        Err(kube::Error::Api(status)) if status.code == 404 => return Ok(Etcd::Unseen),
        other => other?,
    };
    if list.items.is_empty() {
        return Ok(Etcd::Unseen);
    }
    let members = list.items.iter().map(|member| {
        let name = member.name_any();
        let how = match has_joined(&member.data) {
            true => healthy_if(!is_known_to_be_down(nodes, &name)),
            false => EtcdMember::Joining,
        };
        (name, how)
    });
    Ok(Etcd::Members(members.collect()))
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

fn has_joined(member: &Value) -> bool {
    let conditions = member
        .pointer("/status/conditions")
        .and_then(Value::as_array);
    conditions.into_iter().flatten().any(|condition| {
        condition.get("type") == Some(&json!("Joined"))
            && condition.get("status") == Some(&json!("True"))
    })
}

#[cfg(test)]
mod tests {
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
    fn a_member_that_does_not_vote_yet_is_told_from_one_that_is_lost() {
        let how = |voter, ready| {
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
            assert_eq!(how(voter, ready), expected, "{voter:?} {ready}");
        }
        let unseen = [with_condition("cp-01", None, "True")];
        assert_eq!(
            members_on_nodes(&unseen),
            BTreeMap::new(),
            "of an older k3s"
        );
        let worker = node_without_roles("w-01");
        let nodes = [with_condition("cp-01", Some(("True", "")), "True"), worker];
        assert_eq!(members_on_nodes(&nodes).len(), 1);
    }

    #[test]
    fn a_control_plane_of_kubeadm_joins_until_its_etcd_runs() {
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

    #[test]
    fn a_member_of_k0s_counts_when_it_has_joined() {
        let member =
            |truth: &str| json!({"status": {"conditions": [{"type": "Joined", "status": truth}]}});
        assert!(has_joined(&member("True")));
        assert!(!has_joined(&member("False")));
        assert!(!has_joined(&json!({})));
    }
}
