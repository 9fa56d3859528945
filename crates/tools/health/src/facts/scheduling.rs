//! The constraints that keep a Pod off a Node: taints, the node selector, CPU and memory.

use nico_objects::quantity;
use serde::{Deserialize, Deserializer};
use serde_json::Value;

use super::meta::null_is_default;
use super::node::{Node, Taint};
use super::pod::Pod;

/// A container in the spec of a Pod.
#[derive(Clone, Debug, Default, Deserialize)]
#[serde(default)]
pub struct Container {
    /// The container's resource requirements.
    #[serde(deserialize_with = "null_is_default")]
    pub resources: Requirements,
}

/// The resource requirements of a container.
#[derive(Clone, Debug, Default, Deserialize)]
#[serde(default)]
pub struct Requirements {
    /// The amounts that the scheduler reserves.
    #[serde(deserialize_with = "null_is_default")]
    pub requests: Resources,
}

/// Amounts of CPU and memory.
#[derive(Clone, Debug, Default, Deserialize)]
#[serde(default)]
pub struct Resources {
    /// In cores.
    #[serde(deserialize_with = "amount")]
    pub cpu: Option<f64>,
    /// In bytes.
    #[serde(deserialize_with = "amount")]
    pub memory: Option<f64>,
}

fn amount<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Option<f64>, D::Error> {
    Ok(match Value::deserialize(deserializer)? {
        Value::String(text) => quantity::number(&text),
        other => other.as_f64(),
    })
}

/// A toleration of a Pod.
#[derive(Clone, Debug, Default, Deserialize)]
#[serde(default)]
pub struct Toleration {
    /// The key of the taint; empty for every key.
    pub key: String,
    /// `Exists`, or `Equal` by default.
    pub operator: String,
    /// The value of the taint, for `Equal`.
    pub value: String,
    /// The effect of the taint; empty for every effect.
    pub effect: String,
}

impl Toleration {
    fn tolerates(&self, taint: &Taint) -> bool {
        (self.key.is_empty() || self.key == taint.key)
            && (self.effect.is_empty() || self.effect == taint.effect)
            && (self.operator == "Exists" || self.value == taint.value)
    }
}

/// Whether the Pod could run on the Node if the Node were healthy, uncordoned and empty. Affinity
/// is not considered.
pub(crate) fn could_run_on(pod: &Pod, node: &Node) -> bool {
    let is_tolerated = |taint: &Taint| {
        // These taints reflect the Node's conditions and its cordon.
        taint.key.starts_with("node.kubernetes.io/")
            || taint.effect == "PreferNoSchedule"
            || pod.spec.tolerations.iter().any(|it| it.tolerates(taint))
    };
    let fits = |amount: fn(&Resources) -> Option<f64>| {
        let containers = pod.spec.containers.iter();
        let requests = containers.filter_map(|it| amount(&it.resources.requests));
        amount(&node.status.allocatable).is_none_or(|available| requests.sum::<f64>() <= available)
    };
    let mut selector = pod.spec.node_selector.iter();
    node.spec.taints.iter().all(is_tolerated)
        && selector.all(|(name, value)| node.metadata.labels.get(name) == Some(value))
        && fits(|it| it.cpu)
        && fits(|it| it.memory)
}
