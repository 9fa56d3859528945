//! Changes the labels, annotations and taints of a Node.

use k8s_openapi::api::core::v1::Node;
use kube::Api;
use kube::api::Patch;
use nico_cluster_plan::action::NodeEdit;
use serde_json::json;

use super::requests::{is_status, parameters};
use super::{ExecuteError, Executor, failed_to};

/// The kubelet and several controllers write to a new Node at the same time.
const ATTEMPTS: usize = 5;

impl Executor<'_> {
    pub(super) async fn edit_node(&self, name: &str, edit: &NodeEdit) -> Result<(), ExecuteError> {
        let nodes = Api::all(self.workload_cluster()?);
        let mut result = Ok(());
        for _ in 0..ATTEMPTS {
            result = Box::pin(patch(&nodes, name, edit)).await;
            if !result.as_ref().is_err_and(|it| is_status(it, 409)) {
                break;
            }
        }
        result.map_err(failed_to(format!("update Node {name}")))
    }
}

/// Taints can only be written as a whole list, so the patch fails if the Node has changed since it was read.
async fn patch(nodes: &Api<Node>, name: &str, edit: &NodeEdit) -> kube::Result<()> {
    let Some(node) = nodes.get_opt(name).await? else {
        return Ok(());
    };
    let actual = node.spec.iter().flat_map(|it| it.taints.iter().flatten());
    let kept = actual.filter(|it| {
        !edit
            .taints
            .contains_key(&format!("{}:{}", it.key, it.effect))
    });
    let taints = Vec::from_iter(
        kept.map(|it| json!(it))
            .chain(edit.taints.values().flatten().map(|it| json!(it))),
    );
    let version = &node.metadata.resource_version;
    let metadata =
        json!({"resourceVersion": version, "labels": edit.labels, "annotations": edit.annotations});
    let patch = Patch::Merge(json!({"metadata": metadata, "spec": {"taints": taints}}));
    nodes.patch(name, &parameters(), &patch).await.map(drop)
}
