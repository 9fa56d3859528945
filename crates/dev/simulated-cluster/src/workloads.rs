//! The status of Deployments, StatefulSets and DaemonSets, for an API server that simulates no Pods.
//!
//! A workload is ready if its Pod could run: a Node matches its selector and has only taints that it
//! tolerates; that Node is Ready, or lacks only a network that the Pod does not need; and its
//! ServiceAccount, Secrets and ConfigMaps exist. No Pods and no ReplicaSets are made.

use std::sync::Arc;
use std::time::Duration;

use serde_json::{Value, json};
use tokio::sync::Notify;

use crate::api::{Api, collection, condition, items, name, namespace, new_condition, text};

/// The message of a kubelet without a CNI.
pub(crate) const NO_NETWORK: &str = "container runtime network not ready: NetworkReady=false \
    reason:NetworkPluginNotReady message:Network plugin returns error: cni plugin not initialized";

const APPS: &str = "apis/apps/v1";
const WORKLOADS: [&str; 3] = ["daemonsets", "deployments", "statefulsets"];

/// Changes come in bursts; one round is made for each.
const BURST: Duration = Duration::from_millis(30);

/// Runs for ever.
pub(crate) async fn run(api: Api) {
    let wake = Arc::new(Notify::new());
    for resource in WORKLOADS {
        api.watch(&collection(APPS, "", resource), &wake);
    }
    for resource in ["nodes", "secrets", "configmaps", "serviceaccounts"] {
        api.watch(&collection("api/v1", "", resource), &wake);
    }
    loop {
        wake.notified().await;
        tokio::time::sleep(BURST).await;
        if let Err(error) = round(&api).await {
            tracing::debug!(%error, "cannot write the status of a workload");
            wake.notify_one();
        }
    }
}

async fn round(api: &Api) -> kube::Result<()> {
    let nodes = api.list("/api/v1/nodes").await?;
    for resource in WORKLOADS {
        for workload in api.list(&collection(APPS, "", resource)).await? {
            let (pod, namespace) = (&workload["spec"]["template"]["spec"], namespace(&workload));
            let fitting: Vec<&Value> = nodes.iter().filter(|node| fits(pod, node)).collect();
            let mut running = fitting.iter().filter(|node| runs(pod, node)).count() as u64;
            // Containers that have started do not look for these again.
            if !is_ready(&workload) {
                for (resource, name) in needs(pod) {
                    let path = format!("{}/{name}", collection("api/v1", namespace, resource));
                    running *= u64::from(api.get(&path).await?.is_some());
                }
            }
            let status = status(resource, &workload, fitting.len() as u64, running);
            let is_known = |(key, value): (&String, &Value)| {
                let old = &workload["status"][key];
                old == value || old.is_null() && value == 0
            };
            if !status.as_object().into_iter().flatten().all(is_known) {
                let path = collection(APPS, namespace, resource);
                let path = format!("{path}/{}/status", name(&workload));
                api.patch(&path, &json!({"status": status})).await?;
            }
        }
    }
    Ok(())
}

/// Whether a Pod of the newest template is ready.
pub(crate) fn is_ready(workload: &Value) -> bool {
    let status = &workload["status"];
    let ready = status["readyReplicas"]
        .as_u64()
        .or(status["numberReady"].as_u64());
    status["observedGeneration"] == workload["metadata"]["generation"] && ready > Some(0)
}

fn fits(pod: &Value, node: &Value) -> bool {
    let tolerates = |taint: &Value| {
        items(&pod["tolerations"]).iter().any(|it| {
            let any = |key| text(&it[key]).is_empty() || it[key] == taint[key];
            let value = it["operator"] == "Exists" || text(&it["value"]) == text(&taint["value"]);
            any("key") && any("effect") && value
        })
    };
    let taints = items(&node["spec"]["taints"]).iter();
    let mut selector = pod["nodeSelector"].as_object().into_iter().flatten();
    selector.all(|(key, value)| node["metadata"]["labels"][key] == *value)
        && taints
            .filter(|it| it["effect"] == "NoSchedule")
            .all(tolerates)
}

fn runs(pod: &Value, node: &Value) -> bool {
    let ready = condition(node, "Ready");
    ready["status"] == "True" || pod["hostNetwork"] == true && ready["message"] == NO_NETWORK
}

/// The resources and names of the objects without which a Pod does not start.
fn needs(pod: &Value) -> Vec<(&'static str, &str)> {
    let mut references = vec![("serviceaccounts", pod, "serviceAccountName")];
    for volume in items(&pod["volumes"]) {
        references.push(("secrets", &volume["secret"], "secretName"));
        references.push(("configmaps", &volume["configMap"], "name"));
    }
    for container in items(&pod["initContainers"])
        .iter()
        .chain(items(&pod["containers"]))
    {
        for variable in items(&container["env"]) {
            references.push(("secrets", &variable["valueFrom"]["secretKeyRef"], "name"));
            references.push((
                "configmaps",
                &variable["valueFrom"]["configMapKeyRef"],
                "name",
            ));
        }
        for source in items(&container["envFrom"]) {
            references.push(("secrets", &source["secretRef"], "name"));
            references.push(("configmaps", &source["configMapRef"], "name"));
        }
    }
    references.retain(|(_, reference, _)| reference["optional"] != true);
    let named = references.into_iter();
    named
        .filter_map(|(resource, reference, key)| Some((resource, reference[key].as_str()?)))
        .collect()
}

/// `fitting` Nodes would take the Pod, and on `running` of them it would run.
fn status(resource: &str, workload: &Value, fitting: u64, running: u64) -> Value {
    let generation = &workload["metadata"]["generation"];
    if resource == "daemonsets" {
        return json!({"observedGeneration": generation, "desiredNumberScheduled": fitting,
            "currentNumberScheduled": fitting, "updatedNumberScheduled": fitting,
            "numberReady": running, "numberAvailable": running, "numberUnavailable": fitting - running});
    }
    let wanted = workload["spec"]["replicas"].as_u64().unwrap_or(1);
    let ready = wanted * running.min(1);
    let mut status = json!({"observedGeneration": generation, "replicas": wanted,
        "updatedReplicas": wanted, "readyReplicas": ready, "availableReplicas": ready});
    if resource == "statefulsets" {
        status["currentReplicas"] = wanted.into();
        return status;
    }
    let conditions = match ready == wanted {
        true => [
            [
                "Available",
                "True",
                "MinimumReplicasAvailable",
                "Deployment has minimum availability.",
            ],
            [
                "Progressing",
                "True",
                "NewReplicaSetAvailable",
                "ReplicaSet has successfully progressed.",
            ],
        ],
        false => [
            [
                "Available",
                "False",
                "MinimumReplicasUnavailable",
                "Deployment does not have minimum availability.",
            ],
            [
                "Progressing",
                "True",
                "ReplicaSetUpdated",
                "ReplicaSet is progressing.",
            ],
        ],
    };
    let conditions = conditions.map(|it| {
        let mut condition = new_condition(workload, it);
        condition["lastUpdateTime"] = condition["lastTransitionTime"].clone();
        condition
    });
    status["unavailableReplicas"] = (wanted - ready).into();
    status["conditions"] = conditions.to_vec().into();
    status
}
