//! Deployments and budgets for tests, and waiting for Pods.

use std::time::Duration;

use serde_json::{Value, json};

use crate::api::Api;

const DEPLOYMENTS: &str = "/apis/apps/v1/namespaces/default/deployments";
const BUDGETS: &str = "/apis/policy/v1/namespaces/default/poddisruptionbudgets";
const POLL: Duration = Duration::from_millis(10);

impl Api {
    /// Waits until an object is missing or fulfils a condition. The caller has the deadline.
    async fn until(
        &self,
        path: &str,
        condition: &(dyn Fn(&Value) -> bool + Sync),
    ) -> kube::Result<()> {
        while self.get(path).await?.is_some_and(|it| !condition(&it)) {
            tokio::time::sleep(POLL).await;
        }
        Ok(())
    }

    /// Waits until kube-proxy, if there is one, is on `nodes` Nodes, and all Pods of kube-system are
    /// Ready.
    pub(crate) async fn until_system_runs(&self, nodes: usize) -> kube::Result<()> {
        let proxy = "/apis/apps/v1/namespaces/kube-system/daemonsets/kube-proxy";
        self.until(proxy, &|proxy| proxy["status"]["numberReady"] == nodes)
            .await?;
        let is_ready = |pod: &Value| {
            let mut conditions = pod["status"]["conditions"].as_array().into_iter().flatten();
            conditions.any(|it| it["type"] == "Ready" && it["status"] == "True")
        };
        let all_are = |pods: &Value| pods["items"].as_array().into_iter().flatten().all(is_ready);
        self.until("/api/v1/namespaces/kube-system/pods", &all_are)
            .await
    }

    /// The Pods are led to their Nodes one by one, by a label that in the end all Nodes have.
    pub(crate) async fn deploy(
        &self,
        name: &str,
        nodes: &[&str],
        on_control_planes: bool,
    ) -> kube::Result<()> {
        let (labels, allowed) = (json!({"app": name}), format!("sandbox.invalid/{name}"));
        let toleration =
            json!({"key": "node-role.kubernetes.io/control-plane", "operator": "Exists"});
        let deployment = json!({
            "apiVersion": "apps/v1",
            "kind": "Deployment",
            "metadata": {"name": name},
            "spec": {"replicas": 0, "selector": {"matchLabels": labels}, "template": {
                "metadata": {"labels": labels},
                "spec": {
                    "nodeSelector": {&allowed: "yes"},
                    "tolerations": Vec::from_iter(on_control_planes.then_some(toleration)),
                    "containers": [{"name": name, "image": format!("registry.invalid/{name}:1")}],
                },
            }},
        });
        self.create(DEPLOYMENTS, &deployment).await?;
        let path = format!("{DEPLOYMENTS}/{name}");
        for (node, count) in nodes.iter().zip(1..) {
            self.label(node, &allowed, Some("yes")).await?;
            self.patch(&path, &json!({"spec": {"replicas": count}}))
                .await?;
            self.until(&path, &|it| it["status"]["readyReplicas"] == count)
                .await?;
            self.label(node, &allowed, None).await?;
        }
        for node in self.list("/api/v1/nodes").await? {
            let node = node["metadata"]["name"].as_str().unwrap_or_default();
            self.label(node, &allowed, Some("yes")).await?;
        }
        Ok(())
    }

    async fn label(&self, node: &str, key: &str, value: Option<&str>) -> kube::Result<()> {
        let patch = json!({"metadata": {"labels": {key: value}}});
        self.patch(&format!("/api/v1/nodes/{node}"), &patch)
            .await
            .map(drop)
    }

    pub(crate) async fn add_budget(&self, name: &str) -> kube::Result<()> {
        let budget = json!({
            "apiVersion": "policy/v1",
            "kind": "PodDisruptionBudget",
            "metadata": {"name": name},
            "spec": {"maxUnavailable": 0, "selector": {"matchLabels": {"app": name}}},
        });
        self.create(BUDGETS, &budget).await?;
        let is_counted = |budget: &Value| budget["status"]["observedGeneration"] == 1;
        self.until(&format!("{BUDGETS}/{name}"), &is_counted).await
    }

    pub(crate) async fn remove_budget(&self, name: &str) -> kube::Result<()> {
        self.delete(&format!("{BUDGETS}/{name}")).await
    }
}
