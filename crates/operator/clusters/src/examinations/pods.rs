//! The Pods that belong to a node: its static Pods, and those of DaemonSets.

use k8s_openapi::api::core::v1::{ContainerStatus, Pod};
use k8s_openapi::jiff::Timestamp;
use kube::api::ListParams;
use kube::{Api, Client, ResourceExt};
use nico_clock as clock;
use nico_cluster_plan::observed::Node;
use nico_cluster_plan::observed::components::{Component, Kind, State};

pub(super) async fn read(client: &Client, node: &Node) -> Result<Vec<Component>, kube::Error> {
    let of_node = ListParams::default().fields(&format!("spec.nodeName={}", node.name));
    let pods = Api::<Pod>::all(client.clone()).list(&of_node).await?;
    // The times in a Pod's status are those of the node's clock, as is that of its Lease.
    let now = node.lease.unwrap_or_else(clock::now);
    Ok(pods
        .iter()
        .filter_map(|pod| component(pod, &node.name, now))
        .collect())
}

fn component(pod: &Pod, node: &str, now: Timestamp) -> Option<Component> {
    let own_name = pod.name_any();
    let mut owners = pod.owner_references().iter();
    let (kind, name) = match owners.find(|it| it.controller == Some(true) && it.kind == "DaemonSet")
    {
        Some(owner) => (Kind::DaemonSet, owner.name.as_str()),
        None => {
            pod.annotations().get("kubernetes.io/config.mirror")?;
            (
                Kind::StaticPod,
                own_name.strip_suffix(node)?.strip_suffix('-')?,
            )
        }
    };
    state(pod, kind, name, now)
}

/// The state of a Pod that has not run to completion.
pub(super) fn state(pod: &Pod, kind: Kind, name: &str, now: Timestamp) -> Option<Component> {
    let status = pod.status.clone().unwrap_or_default();
    if status.phase.as_deref() == Some("Succeeded") {
        return None;
    }
    let containers = [&status.init_container_statuses, &status.container_statuses];
    let containers = || containers.into_iter().flatten().flatten();
    let restarts: i32 = containers().map(|it| it.restart_count).sum();
    let started =
        |it: &ContainerStatus| Some(it.state.as_ref()?.running.as_ref()?.started_at.as_ref()?.0);
    let last_restart = containers()
        .filter(|it| it.restart_count > 0)
        .filter_map(started)
        .max();
    let state = if pod.metadata.deletion_timestamp.is_some() {
        State::Down("is terminating".to_owned())
    } else if nico_drain::pods::is_ready(pod) {
        State::Up(format!("{:.8}.{restarts}", pod.uid().unwrap_or_default()))
    } else {
        let cause = containers()
            .filter(|it| !it.ready)
            .find_map(problem)
            .or(status.message.clone());
        State::Down(cause.map_or("is not ready".to_owned(), |it| {
            format!("is not ready: {it}")
        }))
    };
    Some(Component {
        kind,
        name: format!("{}/{name}", pod.namespace()?),
        state,
        restarted: last_restart.map(|at| now.duration_since(at).try_into().unwrap_or_default()),
    })
}

fn problem(container: &ContainerStatus) -> Option<String> {
    let (name, state) = (&container.name, container.state.as_ref()?);
    let waiting = state.waiting.as_ref();
    let waiting = waiting.filter(|it| it.reason.as_deref() != Some("CrashLoopBackOff"));
    let last_exit = container
        .last_state
        .as_ref()
        .and_then(|it| it.terminated.as_ref());
    let exit = state.terminated.as_ref().or(last_exit);
    Some(match (waiting, exit) {
        (Some(waiting), _) => {
            let cause = waiting.message.as_ref().or(waiting.reason.as_ref())?;
            format!("container {name} is waiting: {cause}")
        }
        _ if state.running.is_some() => format!("container {name} fails its probes"),
        (None, Some(exit)) => match exit.reason.as_deref() {
            None | Some("Error" | "Completed") => {
                format!("container {name} exits with code {}", exit.exit_code)
            }
            Some(reason) => format!(
                "container {name} exits with code {} ({reason})",
                exit.exit_code
            ),
        },
        (None, None) => return None,
    })
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use serde_json::{Value, json};

    use super::*;

    fn read(metadata: &Value, ready: &str, container: &Value) -> Option<Component> {
        let mut status =
            json!({"name": "main", "image": "", "imageID": "", "ready": false, "restartCount": 2});
        status
            .as_object_mut()
            .unwrap()
            .extend(container.as_object().unwrap().clone());
        let pod = json!({"metadata": metadata, "status": {
            "conditions": [{"type": "Ready", "status": ready}], "containerStatuses": [status],
        }});
        let now = "2026-01-01T00:01:00Z".parse().unwrap();
        component(&serde_json::from_value(pod).unwrap(), "cp-01", now)
    }

    #[test]
    fn a_pod_is_named_independently_of_its_node_and_its_run() {
        let running = json!({"state": {"running": {"startedAt": "2026-01-01T00:00:00Z"}}});
        let owned = |kind: &str| {
            json!({"namespace": "a", "name": "b-x7k2p", "uid": "0123456789", "ownerReferences": [
                {"apiVersion": "apps/v1", "kind": kind, "name": "b", "uid": "u", "controller": true}]})
        };
        let expected = Component {
            kind: Kind::DaemonSet,
            name: "a/b".to_owned(),
            state: State::Up("01234567.2".to_owned()),
            restarted: Some(Duration::from_secs(60)),
        };
        assert_eq!(read(&owned("DaemonSet"), "True", &running), Some(expected));
        assert_eq!(read(&owned("ReplicaSet"), "True", &running), None);
    }

    #[test]
    fn the_cause_is_the_containers_own() {
        let mirror = json!({"namespace": "a", "name": "etcd-cp-01", "annotations": {"kubernetes.io/config.mirror": "x"}});
        let crashed = json!({"terminated": {"exitCode": 137, "reason": "OOMKilled"}});
        for (container, cause) in [
            (
                json!({"state": {"running": {}}, "lastState": crashed}),
                "fails its probes",
            ),
            (
                json!({"state": {"terminated": {"exitCode": 1, "reason": "Error"}}}),
                "exits with code 1",
            ),
            (
                json!({"state": {"waiting": {"reason": "CrashLoopBackOff"}}, "lastState": crashed}),
                "exits with code 137 (OOMKilled)",
            ),
            (
                json!({"state": {"waiting": {"reason": "ErrImagePull", "message": "not found"}}}),
                "is waiting: not found",
            ),
        ] {
            let pod = read(&mirror, "False", &container).unwrap();
            assert_eq!(pod.name, "a/etcd");
            assert_eq!(
                pod.state,
                State::Down(format!("is not ready: container main {cause}"))
            );
        }
    }
}
