//! Describes the Pods that drains have to move, with their workloads and the webhooks that they serve.
//!
//! The operator reads the Pods of the drained Nodes, and of the workloads that have one there. Only `nico plan` lists all.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use futures::{StreamExt, TryStreamExt, stream};
use k8s_openapi::api::batch::v1::Job;
use k8s_openapi::api::core::v1::{Node, PersistentVolume, Pod};
use k8s_openapi::jiff::Timestamp;
use kube::api::ListParams;
use kube::{Api, Client, ResourceExt};
use nico_api::duration::has_elapsed;
use nico_api::kubernetes_cluster::DisturbedWorkload;
use nico_api::node_change::Drain;
use nico_cluster_plan::observed::pods::{Pods, Replicas, Resident};
use nico_drain::pods::{has_to_move, is_ready};

use super::drains::claims_of;
use super::placement::{self, Volumes};
use super::webhooks::Needed;
use super::{list_if_served, replicas};

/// The number of workloads that are read at once.
const CONCURRENCY: usize = 16;

/// The time after a cordon in which the scheduler may not have seen it.
const SCHEDULER_DELAY: Duration = Duration::from_secs(10);

/// The number of Nodes on which room for a webhook's Pod is looked for. Each costs a request.
const MAX_CANDIDATES: usize = 10;

/// Describes the Pods of the `drained` Nodes. With `disturbed`, also reads their workloads, and those that have to recover.
pub(super) async fn read(
    client: &Client,
    nodes: &[Node],
    drained: &BTreeMap<String, Vec<Pod>>,
    disturbed: Option<&[DisturbedWorkload]>,
    now: Timestamp,
) -> Result<Pods, kube::Error> {
    let mut pods = describe(client, nodes, drained).await?;
    let Some(disturbed) = disturbed else {
        return Ok(pods);
    };
    let residents = pods.residents.values().flatten();
    let owners = residents.filter_map(|it| Some(&it.owner.as_ref()?.controller));
    // Nothing depends on the workloads of a Node that is empty, until it is back.
    let awaited = disturbed
        .iter()
        .filter(|it| !drained.contains_key(&it.node));
    let controllers = BTreeSet::from_iter(owners.chain(awaited.map(|it| &it.controller)));
    let reads = Vec::from_iter(controllers.into_iter().map(|controller| async move {
        let replicas = replicas::read(client, controller, now).await?;
        Ok::<_, kube::Error>((controller.uid.clone(), replicas))
    }));
    let workloads = stream::iter(reads)
        .buffer_unordered(CONCURRENCY)
        .try_collect()
        .await?;
    pods.workloads = workloads;
    Ok(pods)
}

/// Describes the Pods of all Nodes.
pub(crate) async fn read_all(client: &Client, now: Timestamp) -> Result<Pods, kube::Error> {
    let all = ListParams::default();
    let nodes = Api::<Node>::all(client.clone()).list(&all).await?.items;
    let (mut by_node, mut workloads) =
        (BTreeMap::<_, Vec<_>>::new(), BTreeMap::<_, Replicas>::new());
    for pod in Api::<Pod>::all(client.clone()).list(&all).await? {
        if let Some((owner, replica)) = replicas::owner_of(&pod).zip(replicas::replica(&pod, now)) {
            workloads
                .entry(owner.controller.uid)
                .or_default()
                .pods
                .push(replica);
        }
        if let Some(node) = pod.spec.as_ref().and_then(|it| it.node_name.clone()) {
            by_node.entry(node).or_default().push(pod);
        }
    }
    let pods = describe(client, &nodes, &by_node).await?;
    // Only the object of a StatefulSet tells whether its deployment is stuck.
    let owners = pods
        .residents
        .values()
        .flatten()
        .filter_map(|it| it.owner.as_ref());
    for controller in BTreeSet::from_iter(owners.map(|it| &it.controller)) {
        let is_short = |it: &Replicas| it.pods.len() > it.steady() as usize;
        if controller.kind == "StatefulSet" && workloads.get(&controller.uid).is_some_and(is_short)
        {
            let replicas = replicas::read(client, controller, now).await?;
            workloads.insert(controller.uid.clone(), replicas);
        }
    }
    Ok(Pods { workloads, ..pods })
}

async fn describe(
    client: &Client,
    nodes: &[Node],
    by_node: &BTreeMap<String, Vec<Pod>>,
) -> Result<Pods, kube::Error> {
    let mut pods = Pods::default();
    let moved = || by_node.values().flatten().filter(|it| has_to_move(it));
    if moved().next().is_none() {
        return Ok(pods);
    }
    let mut volumes = Volumes::default();
    if moved().any(|it| !claims_of(it).is_empty()) {
        let all = Api::<PersistentVolume>::all(client.clone());
        volumes = Volumes::of(list_if_served(all, &ListParams::default()).await?);
    }
    let needed = Needed::read(client).await?;
    pods.webhooks = needed.with_backends(client).await?;
    let backends = pods.webhooks.iter().flat_map(|it| &it.backends);
    let backends = BTreeSet::from_iter(backends.map(|it| it.uid.clone()));
    for node in nodes {
        let (name, cordoned_at) = (node.name_any(), Drain::stored_at(&node.metadata));
        let mut residents = vec![];
        for pod in by_node
            .get(&name)
            .into_iter()
            .flatten()
            .filter(|it| has_to_move(it))
        {
            let others = nodes
                .iter()
                .filter(|it| it.metadata.name != node.metadata.name);
            let candidates = others.filter(|it| placement::accepts(it, pod, &volumes));
            let candidates = Vec::from_iter(candidates.take(MAX_CANDIDATES));
            let mut resident = Resident {
                is_pinned: candidates.is_empty(),
                exclusive_claims: volumes.exclusive_claims(pod),
                ends_job: ended_job(client, pod).await?,
                ..resident(pod, cordoned_at)
            };
            if backends.contains(&resident.uid) {
                resident.is_pinned = !finds_room(client, &candidates, pod).await?;
                resident.admitted_by = needed.of_replacement(client, pod).await?;
            }
            residents.push(resident);
        }
        pods.residents
            .extend((!residents.is_empty()).then_some((name, residents)));
    }
    Ok(pods)
}

fn resident(pod: &Pod, cordoned_at: Option<Timestamp>) -> Resident {
    let ends_at = pod.metadata.deletion_timestamp.as_ref().map(|it| it.0);
    let created = pod.creation_timestamp().map(|it| it.0);
    // A Pod that names its Node needs no toleration.
    let is_late = |(created, cordon): (Timestamp, Timestamp)| {
        created > cordon && placement::tolerates_cordon(pod)
            || has_elapsed(cordon, SCHEDULER_DELAY, created)
    };
    Resident {
        uid: pod.uid().unwrap_or_default(),
        name: format!("{}/{}", pod.namespace().unwrap_or_default(), pod.name_any()),
        owner: replicas::owner_of(pod),
        is_ready: is_ready(pod) && ends_at.is_none(),
        is_late: created.zip(cordoned_at).is_some_and(is_late),
        ends_at,
        ..Resident::default()
    }
}

async fn finds_room(client: &Client, nodes: &[&Node], pod: &Pod) -> Result<bool, kube::Error> {
    for node in nodes {
        let there = nico_drain::pods::on_node(client, &node.name_any()).await?;
        if placement::has_room(node, &there, pod) {
            return Ok(true);
        }
    }
    Ok(false)
}

async fn ended_job(client: &Client, pod: &Pod) -> Result<Option<String>, kube::Error> {
    let mut owners = pod.owner_references().iter();
    let owner = owners.find(|it| it.kind == "Job" && it.api_version == "batch/v1");
    let (Some(owner), Some(namespace)) = (owner, pod.namespace()) else {
        return Ok(None);
    };
    let jobs = Api::<Job>::namespaced(client.clone(), &namespace);
    let job = jobs.get_opt(&owner.name).await?.filter(fails_if_evicted);
    Ok(job.map(|_| format!("{namespace}/{}", owner.name)))
}

/// An eviction counts as a failure of the Job's Pod, unless its `podFailurePolicy` ignores disruptions.
fn fails_if_evicted(job: &Job) -> bool {
    let Some(spec) = &job.spec else {
        return false;
    };
    let rules = spec.pod_failure_policy.iter().flat_map(|it| &it.rules);
    let mut rules = rules.filter(|rule| {
        (rule.on_pod_conditions.iter().flatten()).any(|it| it.type_ == "DisruptionTarget")
    });
    let failed = job.status.as_ref().and_then(|it| it.failed).unwrap_or(0);
    match rules.next().map(|it| it.action.as_str()) {
        Some("Ignore") => false,
        Some("FailJob" | "FailIndex") => true,
        _ => {
            spec.backoff_limit_per_index == Some(0)
                || spec.backoff_limit.is_some_and(|it| failed >= it)
        }
    }
}

#[cfg(test)]
mod tests {
    use serde_json::{from_value, json};

    use super::*;

    #[test]
    fn a_pod_is_late_if_it_came_despite_the_cordon() {
        let at = |second| Timestamp::from_second(second).unwrap();
        let cordon = Some(at(100));
        let all = json!([{"operator": "Exists"}]);
        for (created, tolerations, expected) in [
            (99, &all, false),
            (101, &all, true),
            (101, &json!([]), false),
            (111, &json!([]), true),
        ] {
            let pod = json!({"metadata": {"creationTimestamp": at(created)}, "spec": {"containers": [], "tolerations": tolerations}});
            assert_eq!(
                resident(&from_value(pod).unwrap(), cordon).is_late,
                expected
            );
        }
    }

    #[test]
    fn an_eviction_ends_a_job_that_has_no_retry_left() {
        let rule = |action: &str| json!({"rules": [{"action": action, "onPodConditions": [{"type": "DisruptionTarget"}]}]});
        for (limit, failed, policy, expected) in [
            (0, 0, json!(null), true),
            (6, 5, json!(null), false),
            (6, 6, json!(null), true),
            (0, 0, rule("Ignore"), false),
            (6, 0, rule("FailJob"), true),
        ] {
            let job = json!({"spec": {"template": {}, "backoffLimit": limit, "podFailurePolicy": policy}, "status": {"failed": failed}});
            assert_eq!(fails_if_evicted(&from_value(job).unwrap()), expected);
        }
    }
}
