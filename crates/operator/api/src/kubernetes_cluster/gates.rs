//! Health gates: checks of a cluster's workloads before and after the disruption of each node.

use k8s_openapi::apimachinery::pkg::apis::meta::v1::LabelSelector;
use kube::core::Duration;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::Value;

/// A check that has to pass before a node is disrupted, and again afterwards.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
#[schemars(extend("x-kubernetes-validations" = [
    {"rule": "has(self.objects) != has(self.job)", "message": "a gate requires either objects or job"}
]))]
pub struct Gate {
    /// Name of the gate.
    #[schemars(length(min = 1, max = 30), pattern("^[a-z0-9]([-a-z0-9]*[a-z0-9])?$"))]
    pub name: String,
    /// Objects of the workload cluster that have to satisfy an expression.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub objects: Option<GateObjects>,
    /// Job that has to succeed in the workload cluster.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub job: Option<GateJob>,
    /// Maximum time for which the gate may be closed after the change of a node. Before a change, NICO waits
    /// without a limit.
    #[serde(default = "default_timeout")]
    #[serde(deserialize_with = "crate::duration::deserialize")]
    #[schemars(schema_with = "crate::schema::duration")]
    pub timeout: Duration,
}

/// Objects that have to satisfy an expression. The gate is closed if there are none.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct GateObjects {
    /// API version of the objects, such as `apps/v1`.
    pub api_version: String,
    /// Kind of the objects. It cannot be `Secret`.
    pub kind: String,
    /// Namespace of the objects. Defaults to all namespaces.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub namespace: Option<String>,
    /// Name of the object. Defaults to any name.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub name: Option<String>,
    /// Label selector for the objects.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(schema_with = "crate::schema::label_selector")]
    pub selector: Option<LabelSelector>,
    /// CEL expression that has to be true for each object. It can use `metadata`, `spec`, `status` and `data`, or
    /// the whole `object`.
    pub expression: String,
}

/// A Job that has to succeed.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
pub struct GateJob {
    /// Namespace in which the Job runs.
    pub namespace: String,
    /// Spec of the Job. By default its Pod runs once, and for at most the gate's timeout.
    #[schemars(schema_with = "crate::schema::free_form")]
    pub spec: Value,
}

fn default_timeout() -> Duration {
    Duration::from(std::time::Duration::from_secs(600))
}
