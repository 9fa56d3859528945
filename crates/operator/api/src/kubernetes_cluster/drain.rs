//! The settings for the drains of a cluster.

use k8s_openapi::apimachinery::pkg::apis::meta::v1::LabelSelector;
use kube::core::Duration;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// Settings for draining a node before it is disrupted.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Drain {
    /// Whether nodes are cordoned and drained.
    #[serde(default = "default_true")]
    pub enabled: bool,
    /// Maximum duration of a drain.
    #[serde(default = "default_drain_timeout")]
    #[serde(deserialize_with = "crate::duration::deserialize")]
    #[schemars(schema_with = "crate::schema::duration")]
    pub timeout: Duration,
    /// Action to take when a drain exceeds its timeout. `Fail` stops the rollout, unless only volumes remain. `Wait`
    /// keeps the node cordoned until its Pods are evicted and its volumes are detached.
    #[serde(default, skip_serializing_if = "DrainTimeoutPolicy::is_fail")]
    pub on_timeout: DrainTimeoutPolicy,
    /// Pods that stay on a node during its update or restart. The removal of a machine still evicts them.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub skip: Vec<PodSelection>,
    /// Whether to evict Pods that have `emptyDir` volumes. The data in those volumes is lost.
    #[serde(default = "default_true")]
    pub delete_empty_dir_data: bool,
    /// Whether to evict Pods that are not managed by a controller. Such Pods are not recreated.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub force: bool,
}

impl Default for Drain {
    fn default() -> Self {
        Self {
            enabled: true,
            timeout: default_drain_timeout(),
            on_timeout: DrainTimeoutPolicy::Fail,
            skip: vec![],
            delete_empty_dir_data: true,
            force: false,
        }
    }
}

/// Action to take when a drain exceeds its timeout.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub enum DrainTimeoutPolicy {
    /// Uncordon the node, and stop the rollout.
    #[default]
    Fail,
    /// Keep waiting.
    Wait,
}

impl DrainTimeoutPolicy {
    fn is_fail(&self) -> bool {
        *self == Self::Fail
    }
}

/// Pods in one namespace.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
pub struct PodSelection {
    /// Namespace of the Pods.
    pub namespace: String,
    /// Label selector for the Pods. Defaults to all Pods in the namespace.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(schema_with = "crate::schema::label_selector")]
    pub selector: Option<LabelSelector>,
}

fn default_drain_timeout() -> Duration {
    Duration::from(std::time::Duration::from_secs(300))
}

fn default_true() -> bool {
    true
}

/// The parts of a system that may change without a drain, in addition to those that NICO knows.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct HarmlessChanges {
    /// systemd units, such as `backup.service`. A final `*` matches any text.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub units: Vec<String>,
    /// Paths in `/etc`, such as `/etc/backup.conf`. A final `*` matches any text.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub files: Vec<String>,
    /// Names of `environment.systemPackages` that may be removed or replaced, such as `restic`. A final `*` matches any text.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub packages: Vec<String>,
}
