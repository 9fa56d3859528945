//! The labels, annotations and taints that a Machine declares for its Node.

use std::collections::BTreeMap;
use std::fmt;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// Labels, annotations and taints of a Node.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct NodeSettings {
    /// Labels, including roles such as `node-role.kubernetes.io/storage`.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub labels: BTreeMap<String, String>,
    /// Annotations.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub annotations: BTreeMap<String, String>,
    /// Taints. A Node is drained before it gets one with the effect `NoExecute`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 64))]
    pub taints: Vec<Taint>,
}

/// A taint of a Node.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Taint {
    /// Key of the taint.
    pub key: String,
    /// Value of the taint.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub value: String,
    /// Effect on the Pods that do not tolerate the taint.
    pub effect: TaintEffect,
}

/// Effect of a taint on the Pods that do not tolerate it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub enum TaintEffect {
    /// They are not scheduled to the Node.
    NoSchedule,
    /// They are scheduled to another Node if possible.
    PreferNoSchedule,
    /// They are also evicted from the Node.
    NoExecute,
}

impl Taint {
    /// The key and the effect, which identify a taint on its Node.
    pub fn id(&self) -> String {
        format!("{}:{:?}", self.key, self.effect)
    }
}

impl fmt::Display for Taint {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.value.as_str() {
            "" => out.write_str(&self.id()),
            value => write!(out, "{}={value}:{:?}", self.key, self.effect),
        }
    }
}
