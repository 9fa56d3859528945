//! The Pods that a drain has to move, as `kubectl drain` and the eviction API see them.

use k8s_openapi::api::core::v1::Pod;
use k8s_openapi::api::policy::v1::PodDisruptionBudget;
use kube::api::{ListParams, PostParams};
use kube::core::{Selector, SelectorExt};
use kube::{Api, Client, ResourceExt};
use serde_json::{Value, json};

use crate::rules::DrainedPod;

/// Whether a Pod is ready.
pub fn is_ready(pod: &Pod) -> bool {
    pod.status
        .as_ref()
        .and_then(|status| status.conditions.as_ref())
        .into_iter()
        .flatten()
        .any(|condition| condition.type_ == "Ready" && condition.status == "True")
}

/// The Pods to move from a Node.
///
/// # Errors
/// Those of the API.
pub async fn to_move(client: &Client, node: &str) -> Result<Vec<DrainedPod>, kube::Error> {
    moved(client, &on_node(client, node).await?).await
}

/// All Pods of a Node.
///
/// # Errors
/// Those of the API.
pub async fn on_node(client: &Client, node: &str) -> Result<Vec<Pod>, kube::Error> {
    let of_node = ListParams::default().fields(&format!("spec.nodeName={node}"));
    Ok(Api::<Pod>::all(client.clone()).list(&of_node).await?.items)
}

/// Those of the Pods that a drain has to move.
///
/// # Errors
/// Those of the API.
pub async fn moved(client: &Client, pods: &[Pod]) -> Result<Vec<DrainedPod>, kube::Error> {
    let budgets: Api<PodDisruptionBudget> = Api::all(client.clone());
    let budgets = budgets.list(&ListParams::default()).await?.items;
    let moved = pods.iter().filter(|pod| has_to_move(pod));
    Ok(moved.map(|pod| drained(pod, &budgets)).collect())
}

/// Asks the API to end the Pod of that uid. That a budget does not allow it is no failure: the next
/// look names the budget and asks again.
///
/// # Errors
/// Those of the API.
pub async fn evict(
    client: &Client,
    namespace: &str,
    name: &str,
    uid: &str,
) -> Result<(), kube::Error> {
    let pods: Api<Pod> = Api::namespaced(client.clone(), namespace);
    let eviction = json!({
        "apiVersion": "policy/v1",
        "kind": "Eviction",
        "metadata": {"name": name, "namespace": namespace},
        "deleteOptions": {"preconditions": {"uid": uid}},
    });
    let evicted: Result<Value, kube::Error> = pods
        .create_subresource("eviction", name, &PostParams::default(), &eviction)
        .await;
    match evicted {
        Err(kube::Error::Api(status)) if [404, 409, 429].contains(&status.code) => Ok(()),
        other => other.map(drop),
    }
}

/// Whether a drain has to move the Pod. Mirror Pods and those of DaemonSets would come back, and
/// finished ones do no harm.
pub fn has_to_move(pod: &Pod) -> bool {
    let is_mirror = pod
        .annotations()
        .contains_key("kubernetes.io/config.mirror");
    let is_of_daemon_set = pod
        .owner_references()
        .iter()
        .any(|owner| owner.controller == Some(true) && owner.kind == "DaemonSet");
    let is_finished = matches!(phase(pod), Some("Succeeded" | "Failed"));
    !is_mirror && !is_of_daemon_set && !is_finished
}

fn phase(pod: &Pod) -> Option<&str> {
    pod.status.as_ref()?.phase.as_deref()
}

fn drained(pod: &Pod, budgets: &[PodDisruptionBudget]) -> DrainedPod {
    let volumes = pod.spec.as_ref().and_then(|spec| spec.volumes.as_ref());
    DrainedPod {
        namespace: pod.namespace().unwrap_or_default(),
        name: pod.name_any(),
        uid: pod.uid().unwrap_or_default(),
        is_leaving: pod.metadata.deletion_timestamp.is_some(),
        has_controller: pod
            .owner_references()
            .iter()
            .any(|owner| owner.controller == Some(true)),
        has_empty_dir: volumes
            .into_iter()
            .flatten()
            .any(|volume| volume.empty_dir.is_some()),
        held_by: held_by(pod, budgets),
    }
}

/// The budget that does not allow the Pod to go. A Pod that more than one budget covers is never
/// evicted by the API, which asks none about a Pod that does not run yet.
fn held_by(pod: &Pod, budgets: &[PodDisruptionBudget]) -> Option<String> {
    if phase(pod) == Some("Pending") {
        return None;
    }
    let covering: Vec<&PodDisruptionBudget> = budgets
        .iter()
        .filter(|budget| budget.namespace() == pod.namespace() && covers(budget, pod))
        .collect();
    match covering[..] {
        [] => None,
        [budget] => (!allows(budget, pod)).then(|| budget.name_any()),
        [..] => {
            let names: Vec<String> = covering.iter().map(|budget| budget.name_any()).collect();
            Some(format!(
                "{} (a Pod cannot be evicted while several budgets select it)",
                names.join(" and ")
            ))
        }
    }
}

fn covers(budget: &PodDisruptionBudget, pod: &Pod) -> bool {
    let selector = budget.spec.as_ref().and_then(|spec| spec.selector.clone());
    selector
        .and_then(|selector| Selector::try_from(selector).ok())
        .is_some_and(|selector| selector.matches(pod.labels()))
}

/// Whether the budget allows the Pod to be evicted now, by `unhealthyPodEvictionPolicy` too.
fn allows(budget: &PodDisruptionBudget, pod: &Pod) -> bool {
    let Some(status) = &budget.status else {
        return false;
    };
    let policy = budget
        .spec
        .as_ref()
        .and_then(|spec| spec.unhealthy_pod_eviction_policy.as_deref());
    let desired = status.desired_healthy.unwrap_or(0);
    let is_healthy_enough = desired > 0 && status.current_healthy.unwrap_or(0) >= desired;
    status.disruptions_allowed.unwrap_or(0) > 0
        || (!is_ready(pod) && (policy == Some("AlwaysAllow") || is_healthy_enough))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn pod(pod: Value) -> Pod {
        serde_json::from_value(pod).unwrap()
    }

    #[test]
    fn pods_that_would_come_back_or_are_over_stay() {
        let moves = |metadata: Value, phase: &str| {
            has_to_move(&pod(
                json!({"metadata": metadata, "status": {"phase": phase}}),
            ))
        };
        let owned = |kind: &str| {
            json!({"ownerReferences": [{"apiVersion": "apps/v1", "kind": kind, "name": "x",
                "uid": "u", "controller": true}]})
        };
        assert!(moves(json!({}), "Running"));
        assert!(moves(owned("ReplicaSet"), "Pending"));
        assert!(!moves(owned("DaemonSet"), "Running"));
        assert!(!moves(json!({}), "Succeeded"));
        assert!(!moves(json!({}), "Failed"));
        let mirror = json!({"annotations": {"kubernetes.io/config.mirror": "x"}});
        assert!(!moves(mirror, "Running"));
    }

    #[test]
    fn the_budget_that_says_no_is_named() {
        let budget = |name: &str, allowed: i32, more: Value| -> PodDisruptionBudget {
            let mut spec = json!({"selector": {"matchLabels": {"app": "db"}}});
            spec.as_object_mut()
                .unwrap()
                .extend(more.as_object().unwrap().clone());
            serde_json::from_value(json!({
                "metadata": {"name": name, "namespace": "default"}, "spec": spec,
                "status": {"disruptionsAllowed": allowed, "currentHealthy": 1,
                    "desiredHealthy": 2, "expectedPods": 2},
            }))
            .unwrap()
        };
        let db = |ready: &str| {
            pod(
                json!({"metadata": {"name": "db-0", "namespace": "default", "labels": {"app": "db"}},
                "status": {"conditions": [{"type": "Ready", "status": ready}]}}),
            )
        };
        let no = budget("db", 0, json!({}));
        assert_eq!(
            held_by(&db("True"), std::slice::from_ref(&no)).as_deref(),
            Some("db")
        );
        assert_eq!(held_by(&db("True"), &[budget("db", 1, json!({}))]), None);
        let always = budget(
            "db",
            0,
            json!({"unhealthyPodEvictionPolicy": "AlwaysAllow"}),
        );
        assert_eq!(held_by(&db("False"), &[always]), None);
        assert_eq!(
            held_by(&db("False"), std::slice::from_ref(&no)).as_deref(),
            Some("db")
        );
        let mut pending = db("False");
        pending.status.as_mut().unwrap().phase = Some("Pending".to_owned());
        assert_eq!(held_by(&pending, std::slice::from_ref(&no)), None);
        let other = pod(json!({"metadata": {"name": "x", "namespace": "default"}}));
        assert_eq!(held_by(&other, std::slice::from_ref(&no)), None);
        let two = held_by(&db("True"), &[no, budget("other", 1, json!({}))]);
        assert!(two.unwrap().starts_with("db and other"));
    }
}
