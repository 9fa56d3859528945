//! Groups of workers, which a rollout updates one after another.

use k8s_openapi::apimachinery::pkg::apis::meta::v1::LabelSelector;
use k8s_openapi::apimachinery::pkg::util::intstr::IntOrString;
use kube::core::Duration;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// Workers with their own place in a rollout.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct WorkerGroup {
    /// Name of the group.
    #[schemars(length(min = 1, max = 63))]
    pub name: String,
    /// Label selector for the group's Machines. A worker belongs to the first group that matches it.
    #[schemars(schema_with = "crate::schema::label_selector")]
    pub machine_selector: LabelSelector,
    /// Maximum number or percentage of the group's workers that are changed or down at the same time. Defaults to
    /// `maxUnavailableWorkers`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(schema_with = "crate::schema::number_or_percentage")]
    pub max_unavailable: Option<IntOrString>,
    /// Soak time of each of the group's workers. Defaults to the rollout's `soakTime`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[serde(deserialize_with = "crate::duration::deserialize_option")]
    #[schemars(schema_with = "crate::schema::duration")]
    pub soak_time: Option<Duration>,
}
