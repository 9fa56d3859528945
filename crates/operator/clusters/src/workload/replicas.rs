//! Reads the state of one workload: what its owner wants, and its Pods.

use std::collections::BTreeSet;
use std::time::Duration;

use k8s_openapi::api::core::v1::{ContainerStatus, Pod, PodCondition};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::LabelSelector;
use k8s_openapi::jiff::Timestamp;
use kube::api::{ApiResource, DynamicObject, ListParams};
use kube::core::{GroupVersion, Selector};
use kube::{Api, Client, ResourceExt, discovery};
use nico_api::duration::has_elapsed;
use nico_api::kubernetes_cluster::PodController;
use nico_cluster_plan::observed::pods::{Owner, Replica, ReplicaState, Replicas};
use nico_drain::pods::is_ready;
use nico_terminal::text::{abridge, printable};

use super::drains::claims_of;

/// The time for which a container has to run after a restart. One without a probe is ready between its crashes.
const STEADY: Duration = Duration::from_secs(30);

/// The reasons for which a container waits in every start.
const STARTING: [&str; 2] = ["ContainerCreating", "PodInitializing"];

const MAX_CAUSE_BYTES: usize = 300;

/// The workload of a Pod that is meant to keep running.
pub(super) fn owner_of(pod: &Pod) -> Option<Owner> {
    let policy = pod.spec.as_ref()?.restart_policy.as_deref();
    let mut owners = pod.owner_references().iter();
    let owner =
        owners.find(|it| it.controller == Some(true) && policy.is_none_or(|it| it == "Always"))?;
    // A ReplicaSet has the name of its Deployment or Argo Rollout, followed by the hash.
    let labels = ["pod-template-hash", "rollouts-pod-template-hash"];
    let hash = labels.iter().find_map(|it| pod.labels().get(*it));
    let name = hash.and_then(|hash| owner.name.strip_suffix(hash)?.strip_suffix('-'));
    let namespace = pod.namespace()?;
    Some(Owner {
        name: format!("{namespace}/{}", name.unwrap_or(&owner.name)),
        controller: PodController {
            api_version: owner.api_version.clone(),
            kind: owner.kind.clone(),
            name: owner.name.clone(),
            uid: owner.uid.clone(),
            namespace,
        },
    })
}

pub(super) async fn read(
    client: &Client,
    controller: &PodController,
    now: Timestamp,
) -> Result<Replicas, kube::Error> {
    let (replicas, selector) = match object_of(client, controller).await {
        Ok(Some(object)) => wanted_by(&object, &controller.kind),
        Ok(None) => {
            return Ok(Replicas {
                desired: Some(0),
                ..Replicas::default()
            });
        }
        // The Pods alone tell enough about a custom kind whose API does not work.
        Err(kube::Error::Api(_) | kube::Error::Discovery(_))
            if controller.api_version != "apps/v1" =>
        {
            Default::default()
        }
        Err(error) => return Err(error),
    };
    let pods = Api::<Pod>::namespaced(client.clone(), &controller.namespace);
    let pods = pods
        .list(&ListParams::default().labels_from(&selector))
        .await?;
    let is_own = |pod: &&Pod| (pod.owner_references().iter()).any(|it| it.uid == controller.uid);
    Ok(with_pods(replicas, pods.iter().filter(is_own), now))
}

fn with_pods<'a>(
    mut replicas: Replicas,
    pods: impl Iterator<Item = &'a Pod>,
    now: Timestamp,
) -> Replicas {
    let mut claims = BTreeSet::new();
    for (pod, replica) in pods.filter_map(|pod| Some((pod, replica(pod, now)?))) {
        let is_new = pod.labels().get("controller-revision-hash") == Some(&replicas.revision);
        replicas.is_unproven &= !(is_new && replica.state == ReplicaState::Ready);
        replicas.pods.push(replica);
        for claim in BTreeSet::from_iter(claims_of(pod)) {
            let claim = format!("{}/{claim}", pod.namespace().unwrap_or_default());
            replicas.shared_claims.extend(claims.replace(claim));
        }
    }
    replicas
}

async fn object_of(
    client: &Client,
    controller: &PodController,
) -> Result<Option<DynamicObject>, kube::Error> {
    let Ok(version) = controller.api_version.parse::<GroupVersion>() else {
        return Ok(None);
    };
    let kind = version.with_kind(&controller.kind);
    let resource = match kind.group.as_str() {
        "" | "apps" => ApiResource::from_gvk(&kind),
        _ => discovery::pinned_kind(client, &kind).await?.0,
    };
    let objects =
        Api::<DynamicObject>::namespaced_with(client.clone(), &controller.namespace, &resource);
    let object = objects.get_opt(&controller.name).await?;
    Ok(object.filter(|it| {
        it.metadata.uid.as_ref() == Some(&controller.uid)
            && it.metadata.deletion_timestamp.is_none()
    }))
}

/// A Deployment replaces its ReplicaSet, which then wants fewer Pods. Of an unknown kind, any change of the spec counts as a
/// new revision.
fn wanted_by(object: &DynamicObject, kind: &str) -> (Replicas, Selector) {
    let (spec, status) = (&object.data["spec"], &object.data["status"]);
    let revision = match kind {
        "ReplicaSet" | "ReplicationController" => String::new(),
        "StatefulSet" => status["updateRevision"]
            .as_str()
            .unwrap_or_default()
            .to_owned(),
        _ => object.metadata.generation.unwrap_or_default().to_string(),
    };
    let strategy = &spec["updateStrategy"];
    let replaces_all = strategy["type"] != "OnDelete"
        && strategy["rollingUpdate"]["partition"].as_u64().unwrap_or(0) == 0;
    let selector = serde_json::from_value::<LabelSelector>(spec["selector"].clone()).ok();
    let replicas = Replicas {
        desired: spec["replicas"].as_u64().and_then(|it| it.try_into().ok()),
        is_unproven: kind == "StatefulSet"
            && replaces_all
            && status["currentRevision"] != status["updateRevision"],
        revision,
        ..Replicas::default()
    };
    let selector = selector.and_then(|it| it.try_into().ok());
    (replicas, selector.unwrap_or_default())
}

/// Returns `None` for a Pod that is terminating or has finished.
pub(super) fn replica(pod: &Pod, now: Timestamp) -> Option<Replica> {
    let status = pod.status.clone().unwrap_or_default();
    let is_over = matches!(status.phase.as_deref(), Some("Succeeded" | "Failed"));
    if is_over || pod.metadata.deletion_timestamp.is_some() {
        return None;
    }
    let condition = |kind: &str| -> Option<&PodCondition> {
        status
            .conditions
            .iter()
            .flatten()
            .find(|it| it.type_ == kind)
    };
    let containers = [&status.init_container_statuses, &status.container_statuses];
    let mut containers = containers.into_iter().flatten().flatten();
    let unscheduled =
        condition("PodScheduled").filter(|it| it.reason.as_deref() == Some("Unschedulable"));
    let shorten = |cause: &str| abridge(printable(cause), MAX_CAUSE_BYTES);
    let state = if is_ready(pod) {
        match containers.any(|it| has_just_restarted(it, now)) {
            true => ReplicaState::Restarted,
            false => ReplicaState::Ready,
        }
    } else if let Some(condition) = unscheduled {
        ReplicaState::Unschedulable(shorten(condition.message.as_deref().unwrap_or_default()))
    } else if let Some(cause) = containers.find_map(failure) {
        ReplicaState::Failing(shorten(&cause))
    } else {
        let changed = condition("Ready").and_then(|it| it.last_transition_time.clone());
        ReplicaState::Starting(changed.or(pod.creation_timestamp()).map_or(now, |it| it.0))
    };
    Some(Replica {
        name: pod.name_any(),
        node: pod.spec.as_ref().and_then(|it| it.node_name.clone()),
        state,
    })
}

fn has_just_restarted(container: &ContainerStatus, now: Timestamp) -> bool {
    let started = (container.state.iter()).find_map(|it| it.running.as_ref()?.started_at.as_ref());
    container.restart_count > 0 && started.is_some_and(|it| !has_elapsed(it.0, STEADY, now))
}

fn failure(container: &ContainerStatus) -> Option<String> {
    let (name, state) = (&container.name, container.state.as_ref()?);
    if let Some(exit) = state.terminated.as_ref().filter(|it| it.exit_code != 0) {
        return Some(format!(
            "container {name} has exited with code {}",
            exit.exit_code
        ));
    }
    let reason = state.waiting.as_ref()?.reason.as_deref()?;
    (!STARTING.contains(&reason)).then(|| format!("container {name} is in {reason}"))
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, from_value, json};

    use super::*;

    #[test]
    fn a_pod_is_ready_only_while_it_does_not_crash() {
        let at = |second| Timestamp::from_second(second).unwrap();
        let status = |ready: &str, restarts: u8, state: Value| {
            json!({
                "conditions": [{"type": "Ready", "status": ready, "lastTransitionTime": at(50)}],
                "containerStatuses": [{"name": "c", "image": "", "imageID": "", "ready": true, "restartCount": restarts, "state": state}],
            })
        };
        let since = |second| json!({"running": {"startedAt": at(second)}});
        let waiting = |reason: &str| json!({"waiting": {"reason": reason}});
        let unscheduled = json!({"conditions": [{"type": "PodScheduled", "status": "False", "reason": "Unschedulable", "message": "full"}]});
        let crashing = ReplicaState::Failing("container c is in CrashLoopBackOff".to_owned());
        for (status, expected) in [
            (status("True", 0, since(99)), Some(ReplicaState::Ready)),
            (status("True", 3, since(99)), Some(ReplicaState::Restarted)),
            (status("True", 3, since(60)), Some(ReplicaState::Ready)),
            (
                status("False", 0, waiting("ContainerCreating")),
                Some(ReplicaState::Starting(at(50))),
            ),
            (
                status("False", 3, waiting("CrashLoopBackOff")),
                Some(crashing),
            ),
            (
                unscheduled,
                Some(ReplicaState::Unschedulable("full".to_owned())),
            ),
            (json!({"phase": "Failed"}), None),
        ] {
            let pod = from_value(json!({"metadata": {"name": "a"}, "status": status})).unwrap();
            assert_eq!(
                replica(&pod, at(100)).map(|it| it.state),
                expected,
                "{status}"
            );
        }
    }

    #[test]
    fn a_stateful_set_is_unproven_until_a_pod_of_its_new_revision_is_ready() {
        for (strategy, update, of_pod, expected) in [
            (json!({"type": "RollingUpdate"}), "a", "a", false),
            (json!({"type": "RollingUpdate"}), "b", "a", true),
            (json!({"type": "RollingUpdate"}), "b", "b", false),
            (json!({"type": "OnDelete"}), "b", "a", false),
            (json!({"rollingUpdate": {"partition": 1}}), "b", "a", false),
        ] {
            let object = json!({
                "metadata": {}, "spec": {"replicas": 2, "updateStrategy": strategy},
                "status": {"currentRevision": "a", "updateRevision": update},
            });
            let (replicas, _) = wanted_by(&from_value(object).unwrap(), "StatefulSet");
            let pod = |own: &str| {
                let claim =
                    |name| json!({"name": name, "persistentVolumeClaim": {"claimName": name}});
                from_value::<Pod>(json!({
                    "metadata": {"namespace": "n", "labels": {"controller-revision-hash": of_pod}},
                    "spec": {"containers": [], "volumes": [claim(own), claim("files")]},
                    "status": {"conditions": [{"type": "Ready", "status": "True"}]},
                }))
                .unwrap()
            };
            let replicas = with_pods(replicas, [pod("a"), pod("b")].iter(), Timestamp::UNIX_EPOCH);
            assert_eq!(
                (replicas.desired, replicas.is_unproven),
                (Some(2), expected)
            );
            assert_eq!(Vec::from_iter(replicas.shared_claims), ["n/files"]);
        }
    }
}
