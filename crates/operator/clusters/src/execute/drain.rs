//! Drains Nodes of the workload cluster.

use k8s_openapi::api::core::v1::Node;
use k8s_openapi::jiff::Timestamp;
use kube::Api;
use nico_api::node_change::Drain;
use serde_json::{Value, json};

use super::requests::patch_if_exists;
use super::{ExecuteError, Executor, failed_to};

impl Executor<'_> {
    pub(super) async fn drain(
        &self,
        node: &str,
        since: Timestamp,
        attempt: &str,
        cordon: bool,
    ) -> Result<(), ExecuteError> {
        let drain = Drain {
            since,
            attempt: attempt.to_owned(),
            cordoned: cordon,
        };
        let mut patch = json!({"metadata": {"annotations": Drain::patch(Some(&drain))}});
        if cordon {
            patch["spec"] = json!({"unschedulable": true});
        }
        self.patch_node(node, &patch).await
    }

    pub(super) async fn restore(&self, node: &str, uncordon: bool) -> Result<(), ExecuteError> {
        let mut patch = json!({"metadata": {"annotations": Drain::patch(None)}});
        if uncordon {
            patch["spec"] = json!({"unschedulable": null});
        }
        self.patch_node(node, &patch).await
    }

    async fn patch_node(&self, node: &str, patch: &Value) -> Result<(), ExecuteError> {
        let nodes: Api<Node> = Api::all(self.workload_cluster()?);
        let task = format!("update Node {node} in the workload cluster");
        patch_if_exists(&nodes, node, patch, task).await
    }

    pub(super) async fn evict(
        &self,
        namespace: &str,
        name: &str,
        uid: &str,
    ) -> Result<(), ExecuteError> {
        let evicted =
            nico_drain::pods::evict(&self.workload_cluster()?, namespace, name, uid).await;
        evicted.map_err(|error| match error {
            kube::Error::Api(status) => ExecuteError::EvictionRefused {
                uid: uid.to_owned(),
                message: status.message,
            },
            error => failed_to(format!("evict Pod {namespace}/{name}"))(error),
        })
    }
}
