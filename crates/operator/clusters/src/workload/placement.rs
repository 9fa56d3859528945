//! Tells whether a Node could run a Pod, by the scheduler's rules for taints, affinity to Nodes, volumes and resources.
//!
//! Affinity between Pods is left out. The scheduler reports such a Pod as unschedulable once it tries.

use std::collections::{BTreeMap, BTreeSet};

use k8s_openapi::api::core::v1::{
    Container, Node, NodeSelectorRequirement, NodeSelectorTerm, PersistentVolume,
    PersistentVolumeSpec, Pod, Toleration,
};
use kube::ResourceExt;
use nico_objects::{quantity, selectors};

use super::drains::claims_of;
use super::view::is_up;

/// The key of the taint that a cordon stands for.
const CORDON: &str = "node.kubernetes.io/unschedulable";

/// The volumes, by the namespace and name of their claim.
#[derive(Default)]
pub(super) struct Volumes(BTreeMap<(String, String), PersistentVolumeSpec>);

impl Volumes {
    pub(super) fn of(volumes: Vec<PersistentVolume>) -> Self {
        let bound = |volume: PersistentVolume| {
            let spec = volume.spec?;
            let claim = spec.claim_ref.clone()?;
            Some(((claim.namespace?, claim.name?), spec))
        };
        Self(volumes.into_iter().filter_map(bound).collect())
    }

    /// The claims of a Pod whose volume only one Node can attach, as `NAMESPACE/NAME`.
    pub(super) fn exclusive_claims(&self, pod: &Pod) -> BTreeSet<String> {
        let namespace = pod.namespace().unwrap_or_default();
        let exclusive = claims_of(pod).into_iter().filter_map(|claim| {
            let volume = self.0.get(&(namespace.clone(), claim.clone()))?;
            let mut modes = volume.access_modes.iter().flatten();
            (!modes.any(|it| it.ends_with("Many"))).then(|| format!("{namespace}/{claim}"))
        });
        exclusive.collect()
    }
}

/// Whether the Node would take the Pod if it had room.
pub(super) fn accepts(node: &Node, pod: &Pod, volumes: &Volumes) -> bool {
    let (Some(spec), namespace) = (&pod.spec, pod.namespace().unwrap_or_default()) else {
        return false;
    };
    let is_cordoned = node.spec.iter().any(|it| it.unschedulable == Some(true));
    let mut taints = node.spec.iter().flat_map(|it| it.taints.iter().flatten());
    let mut labels = spec.node_selector.iter().flatten();
    let affinity = (spec.affinity.iter()).filter_map(|it| {
        let of_nodes = it.node_affinity.as_ref()?;
        of_nodes
            .required_during_scheduling_ignored_during_execution
            .as_ref()
    });
    let of_volumes = claims_of(pod).into_iter();
    let of_volumes = of_volumes.filter_map(|claim| {
        let volume = volumes.0.get(&(namespace.clone(), claim))?;
        volume.node_affinity.as_ref()?.required.as_ref()
    });
    let mut selectors = affinity.chain(of_volumes);
    is_up(node)
        && (!is_cordoned || tolerates_cordon(pod))
        && taints.all(|it| {
            it.effect == "PreferNoSchedule"
                || tolerates(pod, &it.key, it.value.as_deref(), &it.effect)
        })
        && labels.all(|(key, value)| node.labels().get(key) == Some(value))
        && selectors.all(|it| it.node_selector_terms.iter().any(|it| selects(it, node)))
}

pub(super) fn tolerates_cordon(pod: &Pod) -> bool {
    tolerates(pod, CORDON, None, "NoSchedule")
}

fn tolerates(pod: &Pod, key: &str, value: Option<&str>, effect: &str) -> bool {
    let covers =
        |own: &Option<String>, text: &str| own.iter().all(|it| it.is_empty() || it == text);
    let matches = |it: &Toleration| {
        let has_value = it.operator.as_deref() == Some("Exists")
            || it.value.as_deref().unwrap_or_default() == value.unwrap_or_default();
        covers(&it.key, key) && covers(&it.effect, effect) && has_value
    };
    (pod.spec
        .iter()
        .flat_map(|it| it.tolerations.iter().flatten()))
    .any(matches)
}

pub(super) fn selects(term: &NodeSelectorTerm, node: &Node) -> bool {
    let meets = |requirement: &NodeSelectorRequirement, value: Option<&String>| {
        selectors::holds(
            &requirement.operator,
            requirement.values.iter().flatten(),
            value.map(String::as_str),
        )
    };
    let (mut labels, mut fields) = (
        term.match_expressions.iter().flatten(),
        term.match_fields.iter().flatten(),
    );
    labels.all(|it| meets(it, node.labels().get(&it.key)))
        && fields.all(|it| meets(it, node.metadata.name.as_ref()))
}

/// Whether the Node has the resources that the Pod requests, beside the Pods that are there.
pub(super) fn has_room(node: &Node, there: &[Pod], pod: &Pod) -> bool {
    let is_finished = |it: &&Pod| {
        let phase = it.status.as_ref().and_then(|it| it.phase.as_deref());
        matches!(phase, Some("Succeeded" | "Failed"))
    };
    let used = Vec::from_iter(there.iter().filter(|it| !is_finished(it)).map(requests));
    requests(pod).into_iter().all(|(resource, wanted)| {
        let allocatable = node.status.as_ref().and_then(|it| it.allocatable.as_ref());
        let total = allocatable.and_then(|it| quantity::number(&it.get(resource)?.0));
        let used: f64 = used.iter().filter_map(|it| it.get(resource)).sum();
        used + wanted <= total.unwrap_or_default()
    })
}

/// The requests of a Pod's containers, and its own place among the Node's `pods`.
fn requests(pod: &Pod) -> BTreeMap<&str, f64> {
    let is_sidecar = |it: &&Container| it.restart_policy.as_deref() == Some("Always");
    let containers = pod.spec.iter().flat_map(|spec| {
        let sidecars = spec.init_containers.iter().flatten().filter(is_sidecar);
        spec.containers.iter().chain(sidecars)
    });
    let mut sums = BTreeMap::from([("pods", 1.0)]);
    for (name, amount) in containers
        .filter_map(|it| it.resources.as_ref()?.requests.as_ref())
        .flatten()
    {
        *sums.entry(name).or_default() += quantity::number(&amount.0).unwrap_or_default();
    }
    sums
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, from_value, json};

    use super::*;

    fn node(spec: &Value) -> Node {
        let status = json!({
            "conditions": [{"type": "Ready", "status": "True"}],
            "allocatable": {"pods": "3", "memory": "1Gi"},
        });
        let metadata = json!({"name": "w-02", "labels": {"disk": "ssd", "cores": "8"}});
        from_value(json!({"metadata": metadata, "spec": spec, "status": status})).unwrap()
    }

    fn pod(mut spec: Value) -> Pod {
        spec["containers"] = spec.get("containers").cloned().unwrap_or(json!([]));
        from_value(json!({"metadata": {"namespace": "a"}, "spec": spec})).unwrap()
    }

    #[test]
    fn a_node_accepts_a_pod_that_its_taints_labels_and_volumes_allow() {
        let terms = |key: &str, operator: &str, value: &str| json!({"nodeSelectorTerms": [{"matchExpressions": [{"key": key, "operator": operator, "values": [value]}]}]});
        let affinity = |terms| json!({"affinity": {"nodeAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": terms}}});
        let volume = json!({"spec": {"claimRef": {"namespace": "a", "name": "local"}, "nodeAffinity": {"required": terms("disk", "In", "hdd")}}});
        let volumes = Volumes::of(vec![from_value(volume).unwrap()]);
        let claim = |name: &str| json!({"volumes": [{"name": "v", "persistentVolumeClaim": {"claimName": name}}]});
        let taint =
            |effect: &str| json!({"taints": [{"key": "gpu", "value": "a", "effect": effect}]});
        let toleration = |value: &str| json!({"tolerations": [{"key": "gpu", "value": value}]});
        let (plain, cordon) = (json!({}), json!({"unschedulable": true}));
        for (of_node, of_pod, expected) in [
            (&plain, json!({}), true),
            (&cordon, json!({}), false),
            (
                &cordon,
                json!({"tolerations": [{"operator": "Exists"}]}),
                true,
            ),
            (&taint("PreferNoSchedule"), json!({}), true),
            (&taint("NoSchedule"), toleration("a"), true),
            (&taint("NoSchedule"), toleration("b"), false),
            (&plain, json!({"nodeSelector": {"disk": "ssd"}}), true),
            (&plain, json!({"nodeSelector": {"disk": "hdd"}}), false),
            (&plain, affinity(terms("cores", "Gt", "4")), true),
            (&plain, affinity(terms("cores", "Lt", "4")), false),
            (&plain, claim("shared"), true),
            (&plain, claim("local"), false),
        ] {
            let is_accepted = accepts(&node(of_node), &pod(of_pod.clone()), &volumes);
            assert_eq!(is_accepted, expected, "{of_node} {of_pod}");
        }
    }

    #[test]
    fn a_pod_needs_a_place_and_each_resource_that_it_requests() {
        let asks = |requests: Value| {
            pod(json!({"containers": [{"name": "c", "resources": {"requests": requests}}]}))
        };
        let (node, half) = (node(&json!({})), asks(json!({"memory": "512Mi"})));
        assert!(has_room(&node, std::slice::from_ref(&half), &half));
        assert!(!has_room(&node, &[half.clone(), half.clone()], &half));
        assert!(!has_room(
            &node,
            &vec![asks(json!({})); 3],
            &asks(json!({}))
        ));
        assert!(!has_room(
            &node,
            &[],
            &asks(json!({"example.org/gpu": "1"}))
        ));
    }
}
