//! Follows the workloads that a drain moves, until their Pods have started elsewhere.
//!
//! Only a workload that was Ready on the drained Node is followed: if its new Pod cannot start, the Pod's spec is not the cause.

use std::collections::{BTreeMap, BTreeSet};

use futures::future::try_join_all;
use k8s_openapi::api::core::v1::{ContainerStatus, Event, Pod};
use k8s_openapi::jiff::{SignedDuration, Timestamp};
use kube::api::ListParams;
use kube::{Api, Client, ResourceExt};
use nico_cluster_plan::observed::{Node, StartingPod};
use nico_drain::pods::is_ready;

use crate::examinations::SANDBOX_FAILURES;

/// The time that a controller has to replace a Pod that has left a Node.
const REPLACEMENT_TIMEOUT: SignedDuration = SignedDuration::from_secs(10);

/// The labels by which Deployments and StatefulSets identify the template of a Pod.
const TEMPLATE_LABELS: [&str; 2] = ["pod-template-hash", "controller-revision-hash"];

/// The reasons for which a container waits that a node can cause.
const CONTAINER_FAILURES: [&str; 4] = [
    "ErrImagePull",
    "ImagePullBackOff",
    "CreateContainerError",
    "RunContainerError",
];

/// The Pods that one controller creates from one template.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct Template {
    namespace: String,
    /// The label selector; empty if the controller does not label its Pods with their template.
    selector: String,
    controller_uid: String,
    name: String,
}

impl Template {
    fn of(pod: &Pod) -> Option<Self> {
        let mut owners = pod.owner_references().iter();
        let owner = owners.find(|it| it.controller == Some(true))?;
        if matches!(owner.kind.as_str(), "DaemonSet" | "Node") {
            return None;
        }
        let label = |key: &&str| pod.labels().get_key_value(*key);
        let label = TEMPLATE_LABELS.iter().find_map(label);
        // A ReplicaSet has the name of its Deployment, followed by the hash.
        let name = label.and_then(|(_, hash)| owner.name.strip_suffix(hash)?.strip_suffix('-'));
        Some(Self {
            namespace: pod.namespace()?,
            selector: label.map_or_else(String::new, |(key, hash)| format!("{key}={hash}")),
            controller_uid: owner.uid.clone(),
            name: name.unwrap_or(&owner.name).to_owned(),
        })
    }
}

/// The workloads that are followed in one cluster.
#[derive(Default)]
pub(super) struct Evicted {
    /// The last time at which each workload had a Pod on a Node that is being drained.
    followed: BTreeMap<Template, Timestamp>,
    starting: Vec<StartingPod>,
}

impl Evicted {
    /// Reads the Pods of the followed workloads that have not started.
    pub(super) async fn read(
        &mut self,
        client: &Client,
        nodes: &[Node],
        now: Timestamp,
    ) -> Result<Vec<StartingPod>, kube::Error> {
        for node in nodes.iter().filter(|it| it.drain.is_some()) {
            let of_node = ListParams::default().fields(&format!("spec.nodeName={}", node.name));
            let pods = Api::<Pod>::all(client.clone()).list(&of_node).await?;
            self.follow(&pods.items, now);
        }
        let pods = self.followed.keys().map(|it| not_started(client, it));
        let pods = try_join_all(pods).await?;
        Ok(self.record(pods, now))
    }

    /// The followed workloads, including those whose Pods find no Node.
    pub(super) fn displaced(&self) -> BTreeSet<String> {
        self.followed
            .keys()
            .map(|it| format!("{}/{}", it.namespace, it.name))
            .collect()
    }

    /// Follows the workloads that run on a Node that is being drained, and forgets those that cannot start there.
    fn follow(&mut self, pods: &[Pod], now: Timestamp) {
        let broken = pods.iter().filter(|it| is_starting(it));
        for template in broken.filter_map(Template::of) {
            self.followed.remove(&template);
        }
        for pod in pods {
            if let Some(template) = Template::of(pod)
                && (is_ready(pod) || self.followed.contains_key(&template))
            {
                self.followed.insert(template, now);
            }
        }
    }

    /// Takes the Pods that have not started, each with its problem, in the order of `followed`.
    fn record(
        &mut self,
        pods: Vec<Vec<(Pod, Option<String>)>>,
        now: Timestamp,
    ) -> Vec<StartingPod> {
        let mut starting = vec![];
        for ((template, seen), pods) in std::mem::take(&mut self.followed).into_iter().zip(pods) {
            let workload = format!("{}/{}", template.namespace, template.name);
            if !pods.is_empty() || now.duration_since(seen) < REPLACEMENT_TIMEOUT {
                self.followed.insert(template, seen);
            }
            starting.extend(pods.into_iter().filter_map(|(pod, problem)| {
                let name = format!("{}/{}", pod.namespace()?, pod.name_any());
                let node = pod.spec?.node_name?;
                let is_same = |it: &&StartingPod| {
                    (&it.workload, &it.node) == (&workload, &node)
                        && it.problem.is_some() == problem.is_some()
                };
                Some(StartingPod {
                    since: self
                        .starting
                        .iter()
                        .find(is_same)
                        .map_or(now, |it| it.since),
                    workload: workload.clone(),
                    name,
                    node,
                    problem,
                })
            }));
        }
        self.starting.clone_from(&starting);
        starting
    }
}

async fn not_started(
    client: &Client,
    template: &Template,
) -> Result<Vec<(Pod, Option<String>)>, kube::Error> {
    let pods = Api::<Pod>::namespaced(client.clone(), &template.namespace);
    let pods = pods
        .list(&ListParams::default().labels(&template.selector))
        .await?;
    let is_wanted = |pod: &Pod| is_starting(pod) && Template::of(pod).as_ref() == Some(template);
    let with_problem = async |pod: Pod| {
        let mut problem = containers(&pod).find_map(container_problem);
        if problem.is_none() && pod.spec.as_ref().is_some_and(|it| it.node_name.is_some()) {
            let of_pod = format!("involvedObject.uid={}", pod.uid().unwrap_or_default());
            let events = Api::<Event>::namespaced(client.clone(), &template.namespace);
            let events = events.list(&ListParams::default().fields(&of_pod)).await?;
            problem = reported_problem(&events.items);
        }
        Ok((pod, problem))
    };
    try_join_all(pods.into_iter().filter(is_wanted).map(with_problem)).await
}

fn containers(pod: &Pod) -> impl Iterator<Item = &ContainerStatus> {
    let status = pod.status.iter();
    let lists = status.flat_map(|it| [&it.init_container_statuses, &it.container_statuses]);
    lists.flatten().flatten()
}

fn is_starting(pod: &Pod) -> bool {
    pod.metadata.deletion_timestamp.is_none()
        && match pod.status.as_ref().and_then(|it| it.phase.as_deref()) {
            Some("Pending") => true,
            Some("Running") => containers(pod).any(|it| container_problem(it).is_some()),
            _ => false,
        }
}

/// The reason why the runtime cannot start a container. One that starts and then exits has none.
fn container_problem(container: &ContainerStatus) -> Option<String> {
    let state = container.state.as_ref().filter(|it| it.running.is_none())?;
    let last = container.last_state.as_ref();
    let exit = (state.terminated.as_ref()).or(last.and_then(|it| it.terminated.as_ref()));
    let exit = exit.filter(|it| it.reason.as_deref() == Some("StartError"));
    let waiting = state.waiting.as_ref();
    let waiting =
        waiting.filter(|it| CONTAINER_FAILURES.contains(&it.reason.as_deref().unwrap_or_default()));
    let cause = (exit.and_then(|it| it.message.as_ref()))
        .or(waiting.and_then(|it| it.message.as_ref().or(it.reason.as_ref())))?;
    Some(format!("container {}: {cause}", container.name))
}

/// The kubelet's last complaint about the volumes or the sandbox of a Pod, unless it has got past them.
fn reported_problem(events: &[Event]) -> Option<String> {
    let reason = |event: &Event| event.reason.clone().unwrap_or_default();
    if events.iter().any(|it| reason(it).starts_with("Pull")) {
        return None;
    }
    let is_failure = |event: &&Event| match reason(event).as_str() {
        // A missing Secret or ConfigMap is missing on every node.
        "FailedMount" | "FailedMapVolume" => {
            !(event.message.iter()).any(|it| it.ends_with("\" not found"))
        }
        other => SANDBOX_FAILURES.contains(&other),
    };
    let message = events.iter().rfind(is_failure)?.message.as_ref()?;
    Some(Vec::from_iter(message.split_whitespace()).join(" "))
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;

    fn pod(status: &Value) -> Pod {
        let owner = json!({"apiVersion": "apps/v1", "kind": "ReplicaSet", "name": "web-5d9c", "uid": "u", "controller": true});
        let metadata = json!({"namespace": "a", "name": "web-5d9c-x7k2p", "labels": {"pod-template-hash": "5d9c"}, "ownerReferences": [owner]});
        let pod = json!({"metadata": metadata, "spec": {"nodeName": "w-01", "containers": []}, "status": status});
        serde_json::from_value(pod).unwrap()
    }

    fn ready() -> Pod {
        pod(&json!({"phase": "Running", "conditions": [{"type": "Ready", "status": "True"}]}))
    }

    fn pending() -> Pod {
        pod(&json!({"phase": "Pending"}))
    }

    fn at(second: i64) -> Timestamp {
        Timestamp::from_second(second).unwrap()
    }

    #[test]
    fn a_workload_is_followed_from_its_drain_until_it_has_started() {
        let mut evicted = Evicted::default();
        evicted.follow(&[ready()], at(0));
        assert_eq!(evicted.record(vec![vec![]], at(9)), []);
        let mut since = |problem: Option<&str>, now| {
            let pods = vec![vec![(pending(), problem.map(str::to_owned))]];
            let starting = evicted.record(pods, at(now));
            assert_eq!(starting[0].workload, "a/web");
            starting[0].since.as_second()
        };
        assert_eq!([since(None, 20), since(None, 21)], [20, 20]);
        assert_eq!([since(Some("x"), 22), since(Some("y"), 90)], [22, 22]);
        evicted.record(vec![vec![]], at(91));
        assert!(evicted.followed.is_empty());
    }

    #[test]
    fn a_workload_that_did_not_run_before_its_eviction_is_not_followed() {
        let mut evicted = Evicted::default();
        evicted.follow(&[pod(&json!({"phase": "Running"}))], at(0));
        assert!(evicted.followed.is_empty());
        evicted.follow(&[ready()], at(1));
        evicted.follow(&[pending()], at(2));
        assert!(evicted.followed.is_empty());
    }

    #[test]
    fn only_what_a_node_can_cause_is_a_problem_of_a_container() {
        let waiting = |reason| json!({"waiting": {"reason": reason, "message": "waits"}});
        let exit =
            |reason| json!({"terminated": {"exitCode": 128, "reason": reason, "message": "exits"}});
        for (state, last, expected) in [
            (waiting("ImagePullBackOff"), json!({}), Some("waits")),
            (
                waiting("CrashLoopBackOff"),
                exit("StartError"),
                Some("exits"),
            ),
            (waiting("CrashLoopBackOff"), exit("Error"), None),
            (waiting("CreateContainerConfigError"), json!({}), None),
            (json!({"running": {}}), exit("StartError"), None),
        ] {
            let status = json!({"name": "main", "image": "", "imageID": "", "ready": false, "restartCount": 0, "state": state, "lastState": last});
            assert_eq!(
                container_problem(&serde_json::from_value(status).unwrap()),
                expected.map(|it| format!("container main: {it}")),
                "{state}"
            );
        }
    }

    #[test]
    fn a_complaint_counts_until_the_kubelet_has_got_past_it() {
        let problem = |events: &[(&str, &str)]| {
            let event = |&(reason, message): &(&str, &str)| Event {
                reason: Some(reason.to_owned()),
                message: Some(message.to_owned()),
                ..Event::default()
            };
            reported_problem(&Vec::from_iter(events.iter().map(event)))
        };
        let nfs = ("FailedMount", "mount failed:\nbad option");
        assert_eq!(problem(&[nfs]).unwrap(), "mount failed: bad option");
        assert_eq!(problem(&[nfs, ("Pulling", "")]), None);
        assert_eq!(problem(&[("FailedMount", "secret \"a\" not found")]), None);
        assert_eq!(
            problem(&[("FailedAttachVolume", "Multi-Attach error")]),
            None
        );
    }
}
