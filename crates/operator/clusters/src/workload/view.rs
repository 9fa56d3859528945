//! Reads a workload cluster's Nodes and its API readiness, and collects the rest of its state.

use std::collections::BTreeMap;

use http::Request;
use k8s_openapi::api::coordination::v1::Lease;
use k8s_openapi::api::core::v1::{Node as KubernetesNode, NodeCondition, Secret};
use k8s_openapi::jiff::Timestamp;
use kube::api::ListParams;
use kube::{Api, Client, ResourceExt};
use nico_api::machine::NodeSettings;
use nico_api::node_change::Drain;
use nico_cluster_plan::observed::{Node, View};

use nico_distribution::Distribution;

use super::watched::Watched;
use super::{Detail, Query, drains, etcd, k0s, volumes};

/// The watch caches of the kinds that have an object for each node.
#[derive(Default)]
pub(super) struct Watches {
    nodes: Watched<KubernetesNode>,
    leases: Watched<Lease>,
}

impl Watches {
    /// Whether they served a part of the last view.
    pub(super) fn were_used(&self) -> bool {
        self.nodes.was_cached || self.leases.was_cached
    }
}

/// Reads the state that `query` requests.
pub(super) async fn read(
    client: &Client,
    query: &Query<'_>,
    watches: &mut Watches,
    now: Timestamp,
) -> Result<View, kube::Error> {
    let nodes: Api<KubernetesNode> = Api::all(client.clone());
    let list = watches.nodes.read(&nodes).await?;
    if watches.nodes.was_cached {
        // An open watch survives both the loss of etcd's quorum and the expiry of its credentials.
        nodes.list_metadata(&ListParams::default().limit(1)).await?;
    }
    let mut view = View {
        nodes: list.iter().map(summary).collect(),
        ..View::default()
    };
    if query.distribution == Some(Distribution::K0s) {
        let members = k0s::members(client).await?;
        view.etcd_objects = members.iter().filter_map(k0s::summary).collect();
    }
    if query.reads_volumes {
        volumes::read(client, &list, &mut view).await?;
    }
    if query.detail == Detail::Rollout {
        view.not_ready = not_ready(client).await?;
        view.etcd = etcd::read(client, &list).await?;
        view.promoted_at = etcd::promoted_at(&list);
        let leases = leases(client, &mut watches.leases).await?;
        for node in &mut view.nodes {
            node.lease = leases.get(&node.name).copied();
        }
        if let Some(suffix) = query
            .distribution
            .and_then(Distribution::node_password_suffix)
        {
            match node_passwords(client, suffix).await {
                Ok(passwords) => view.node_passwords = passwords,
                // The cluster has just responded. This blocks disruptions, but is no outage.
                Err(kube::Error::Api(status)) => {
                    view.not_ready = Some(format!("it cannot list Secrets: {}", status.message));
                }
                Err(error) => return Err(error),
            }
        }
        drains::read(client, query, &list, &mut view, now).await?;
    }
    Ok(view)
}

/// Returns the `renewTime` of each kubelet's Lease, by Node name.
async fn leases(
    client: &Client,
    watched: &mut Watched<Lease>,
) -> Result<BTreeMap<String, Timestamp>, kube::Error> {
    let leases: Api<Lease> = Api::namespaced(client.clone(), "kube-node-lease");
    let leases = watched.read(&leases).await?.into_iter();
    let renewal = |lease: Lease| Some((lease.name_any(), lease.spec?.renew_time?.0));
    Ok(leases.filter_map(renewal).collect())
}

/// Returns the UIDs of the node password Secrets, by name. Their content is not read.
async fn node_passwords(
    client: &Client,
    suffix: &str,
) -> Result<BTreeMap<String, String>, kube::Error> {
    let secrets: Api<Secret> = Api::namespaced(client.clone(), "kube-system");
    let secrets = secrets.list_metadata(&ListParams::default()).await?;
    Ok(secrets
        .into_iter()
        .filter_map(|secret| secret.metadata.name.zip(secret.metadata.uid))
        .filter(|(name, _)| name.ends_with(suffix))
        .collect())
}

fn summary(node: &KubernetesNode) -> Node {
    let status = node.status.as_ref();
    let spec = node.spec.as_ref();
    let addresses = status
        .and_then(|status| status.addresses.as_ref())
        .into_iter()
        .flatten()
        .map(|address| address.address.clone());
    let repels = |effect: &str| matches!(effect, "NoSchedule" | "NoExecute");
    // Kubernetes taints a Node while it is cordoned or down. Those taints are temporary.
    let is_permanent = |key: &str| !key.starts_with("node.kubernetes.io/");

    Node {
        name: node.name_any(),
        uid: node.uid().unwrap_or_default(),
        addresses: addresses.collect(),
        ready: is_up(node),
        ready_changed: condition(node, "Ready")
            .and_then(|it| Some(it.last_transition_time.as_ref()?.0)),
        message: condition(node, "Ready")
            .and_then(|ready| ready.message.clone().or_else(|| ready.reason.clone()))
            .unwrap_or_else(|| "the Node has no Ready condition".to_owned()),
        unschedulable: spec.and_then(|spec| spec.unschedulable) == Some(true),
        is_tainted: spec
            .and_then(|spec| spec.taints.as_ref())
            .into_iter()
            .flatten()
            .any(|taint| repels(&taint.effect) && is_permanent(&taint.key)),
        kubelet_version: status
            .and_then(|status| status.node_info.as_ref())
            .map(|info| info.kubelet_version.clone())
            .filter(|version| !version.is_empty()),
        has_runtime: status
            .and_then(|status| status.node_info.as_ref())
            .is_some_and(|info| !info.container_runtime_version.is_empty()),
        machine_id: status
            .and_then(|status| status.node_info.as_ref())
            .map(|info| info.machine_id.clone())
            .filter(|id| !id.is_empty()),
        boot_id: status
            .and_then(|status| status.node_info.as_ref())
            .map(|info| info.boot_id.clone())
            .filter(|id| !id.is_empty()),
        settings: NodeSettings {
            labels: node.labels().clone(),
            annotations: node.annotations().clone(),
            taints: spec
                .into_iter()
                .flat_map(|it| it.taints.iter().flatten())
                .filter_map(|it| serde_json::from_value(serde_json::json!(it)).ok())
                .collect(),
        }
        .into(),
        lease: None,
        is_deleted: node.metadata.deletion_timestamp.is_some(),
        drain: Drain::in_annotations(node.annotations()),
    }
}

/// Returns a Node's condition of type `kind`.
pub(super) fn condition<'a>(node: &'a KubernetesNode, kind: &str) -> Option<&'a NodeCondition> {
    let conditions = node.status.as_ref()?.conditions.as_ref()?;
    conditions.iter().find(|condition| condition.type_ == kind)
}

/// Whether a Node is Ready.
pub(super) fn is_up(node: &KubernetesNode) -> bool {
    condition(node, "Ready").is_some_and(|ready| ready.status == "True")
}

/// Returns the API server's explanation if `/readyz` fails.
async fn not_ready(client: &Client) -> Result<Option<String>, kube::Error> {
    let request = Request::get("/readyz")
        .body(vec![])
        .map_err(kube::Error::HttpError)?;
    match client.request_text(request).await {
        Ok(_) => Ok(None),
        Err(kube::Error::Api(status)) => Ok(Some(status.message.clone())),
        Err(error) => Err(error),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use nico_api::labels::{CORDONED, DRAINING_FOR, DRAINING_SINCE};
    use serde_json::{Value, json};

    fn node(node: Value) -> Node {
        summary(&serde_json::from_value(node).unwrap())
    }

    #[test]
    fn a_node_without_a_condition_is_not_ready() {
        let with = |conditions: Value| {
            node(
                json!({"metadata": {"name": "cp-01"}, "status": {"conditions": conditions,
                "addresses": [{"type": "InternalIP", "address": "10.0.0.1"}]}}),
            )
        };
        assert!(!with(json!([])).ready);
        let ready = with(json!([{"type": "Ready", "status": "True"}]));
        assert!(ready.ready);
        assert_eq!(ready.addresses, ["10.0.0.1"]);
        let unknown =
            with(json!([{"type": "Ready", "status": "Unknown", "message": "no heartbeat"}]));
        assert_eq!(
            (unknown.ready, unknown.message.as_str()),
            (false, "no heartbeat")
        );
    }

    #[test]
    fn only_a_permanent_taint_repels_pods() {
        let with = |key: &str, effect: &str| {
            node(json!({"metadata": {"name": "cp-01"},
                "spec": {"taints": [{"key": key, "effect": effect}]}}))
            .is_tainted
        };
        assert!(with("node-role.kubernetes.io/control-plane", "NoSchedule"));
        assert!(with("CriticalAddonsOnly", "NoExecute"));
        assert!(!with("node.kubernetes.io/unschedulable", "NoSchedule"));
        assert!(!with("soft", "PreferNoSchedule"));
    }

    #[test]
    fn a_drain_by_nico_is_distinguished_from_a_cordon_by_someone_else() {
        let with = |annotations: Value| {
            node(
                json!({"metadata": {"name": "w-01", "annotations": annotations},
                "spec": {"unschedulable": true}}),
            )
            .drain
        };
        assert_eq!(with(json!({})), None);
        let since = "2026-01-01T00:00:00Z";
        let drain = |cordoned| {
            Some(Drain {
                since: since.parse().unwrap(),
                attempt: "this".to_owned(),
                cordoned,
            })
        };
        assert_eq!(
            with(json!({DRAINING_SINCE: since, DRAINING_FOR: "this"})),
            drain(false)
        );
        let ours = json!({DRAINING_SINCE: since, DRAINING_FOR: "this", CORDONED: "true"});
        assert_eq!(with(ours), drain(true));
    }
}
