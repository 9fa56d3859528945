//! What a change of a control plane node can break elsewhere: the workers, and the Pods in `kube-system`.

use std::collections::BTreeMap;

use k8s_openapi::api::core::v1::Pod;
use k8s_openapi::jiff::Timestamp;
use kube::api::ListParams;
use kube::{Api, Client, ResourceExt};
use nico_clock as clock;
use nico_cluster_plan::observed::components::{Component, Kind, ON_OTHER_NODES, State};
use nico_cluster_plan::plan::queries::Dependents;
use nico_cluster_plan::role::Role;

use super::{pods, test_result};

/// The Lease of each worker when it was first seen after the change.
#[derive(Default)]
pub(super) struct Heartbeats(BTreeMap<String, Option<Timestamp>>);

impl Heartbeats {
    /// One worker is enough: a control plane treats all alike, and a single one may fail for its own reasons.
    pub(super) fn test(&mut self, others: &Dependents, is_baseline: bool) -> Option<Component> {
        let workers = others
            .nodes
            .iter()
            .filter(|(node, role)| *role == Role::Worker && node.lease.is_some());
        let works = workers.map(|(node, _)| {
            let first = self.0.entry(node.name.clone()).or_insert(node.lease);
            node.ready && (is_baseline || *first != node.lease)
        });
        let outcome = works
            .max()?
            .then_some(())
            .ok_or_else(|| "no worker has reported since the change".to_owned());
        Some(test_result("workers", outcome))
    }
}

pub(super) async fn addons(
    client: &Client,
    others: &Dependents,
) -> Result<Vec<Component>, kube::Error> {
    let pods = Api::<Pod>::namespaced(client.clone(), "kube-system");
    Ok(summarize(
        &pods.list(&ListParams::default()).await?.items,
        others,
    ))
}

/// One Pod of a DaemonSet or a Deployment.
struct Replica<'a> {
    pod: &'a Pod,
    node: &'a str,
    revision: &'a str,
    component: Component,
}

impl<'a> Replica<'a> {
    fn of(pod: &'a Pod, others: &'a Dependents) -> Option<Self> {
        let on = pod.spec.as_ref()?.node_name.as_ref()?;
        let (node, _) = others
            .nodes
            .iter()
            .find(|(it, _)| it.name == *on && it.ready)?;
        let owner = pod
            .owner_references()
            .iter()
            .find(|it| it.controller == Some(true))?;
        let (name, revision) = match &*owner.kind {
            "DaemonSet" => (
                &*owner.name,
                &**pod.labels().get("controller-revision-hash")?,
            ),
            "ReplicaSet" => owner.name.rsplit_once('-')?,
            _ => return None,
        };
        // A Pod that a node has evicted stays until it is collected.
        pod.status
            .as_ref()
            .filter(|it| it.phase.as_deref() != Some("Failed"))?;
        let now = node.lease.unwrap_or_else(clock::now);
        let component = pods::state(pod, Kind::Addon, &format!("{name}{ON_OTHER_NODES}"), now)?;
        Some(Self {
            pod,
            node: on,
            revision,
            component,
        })
    }

    fn restarts(&self) -> i32 {
        let containers = self
            .pod
            .status
            .iter()
            .flat_map(|it| it.container_statuses.iter().flatten());
        containers.map(|it| it.restart_count).sum()
    }
}

fn summarize(pods: &[Pod], others: &Dependents) -> Vec<Component> {
    let mut addons = BTreeMap::<_, Vec<_>>::new();
    for replica in pods.iter().filter_map(|it| Replica::of(it, others)) {
        addons
            .entry(replica.component.name.clone())
            .or_default()
            .push(replica);
    }
    addons.into_values().filter_map(addon).collect()
}

/// Judges an add-on by its newest revision. A rolling update may take longer than the health check, so a Pod that is
/// only starting does not count once another one of that revision works.
fn addon(mut replicas: Vec<Replica<'_>>) -> Option<Component> {
    let newest = replicas
        .iter()
        .max_by_key(|it| it.pod.creation_timestamp())?
        .revision;
    replicas.retain(|it| it.revision == newest);
    let works = replicas
        .iter()
        .any(|it| matches!(it.component.state, State::Up(_)));
    let down = replicas.iter().find_map(|it| match &it.component.state {
        State::Down(cause)
            if !works || it.restarts() > 0 || it.pod.metadata.deletion_timestamp.is_some() =>
        {
            Some(State::Down(format!("on {} {cause}", it.node)))
        }
        _ => None,
    });
    let restarts: i32 = replicas.iter().map(Replica::restarts).sum();
    Some(Component {
        name: format!("{}{newest}", replicas.first()?.component.name),
        state: down.unwrap_or(State::Up(format!("{newest}.{restarts}"))),
        restarted: replicas
            .iter()
            .filter_map(|it| it.component.restarted)
            .min(),
        ..replicas.pop()?.component
    })
}

#[cfg(test)]
mod tests {
    use nico_cluster_plan::fixtures::at;
    use serde_json::json;

    use super::*;
    use nico_cluster_plan::observed::Node;

    fn workers(lease: i64) -> Dependents {
        let node = |name: &str| Node {
            name: name.to_owned(),
            ready: name != "off",
            lease: Some(at(lease)),
            ..Node::default()
        };
        Dependents {
            nodes: ["a", "b", "off"].map(|it| (node(it), Role::Worker)).into(),
            ..Dependents::default()
        }
    }

    #[test]
    fn an_addon_is_as_good_as_its_newest_revision() {
        let pod = |(node, revision, ready, restarts): (&str, i64, &str, i32)| {
            let pod = json!({
                "metadata": {"namespace": "kube-system", "creationTimestamp": at(revision),
                    "labels": {"controller-revision-hash": revision.to_string()}, "ownerReferences": [
                    {"apiVersion": "apps/v1", "kind": "DaemonSet", "name": "kube-proxy", "uid": "u", "controller": true}]},
                "spec": {"nodeName": node, "containers": []},
                "status": {"conditions": [{"type": "Ready", "status": ready}], "containerStatuses": [
                    {"name": "main", "image": "", "imageID": "", "ready": false, "restartCount": restarts}]},
            });
            serde_json::from_value(pod).unwrap()
        };
        let (up, down) = (
            |run: &str| State::Up(run.to_owned()),
            State::Down("on b is not ready".to_owned()),
        );
        for (second, expected) in [
            (("b", 2, "False", 0), down.clone()),
            (("b", 1, "False", 1), down),
            // Without a probe, a container is ready between two crashes.
            (("b", 2, "True", 3), up("2.3")),
            (("b", 1, "False", 0), up("1.0")),
            (("off", 2, "False", 9), up("1.0")),
        ] {
            let addons = summarize(&[("a", 1, "True", 0), second].map(pod), &workers(0));
            assert_eq!(addons[0].state, expected, "{second:?}");
        }
    }

    #[test]
    fn ready_workers_prove_nothing_until_a_lease_moves() {
        let mut heartbeats = Heartbeats::default();
        let works = [0, 0, 10].map(|it| {
            matches!(
                heartbeats.test(&workers(it), false).unwrap().state,
                State::Up(_)
            )
        });
        assert_eq!(works, [false, false, true]);
        assert_eq!(heartbeats.test(&Dependents::default(), false), None);
    }
}
