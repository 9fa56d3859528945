//! The parts of the status about what runs on a cluster, and about what the cluster refuses.

use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// A workload whose Pods a drain evicts, and that has to be as available again before the next drain.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct DisturbedWorkload {
    /// The workload as `NAMESPACE/NAME`, the name by which `rollout.exemptFromHealthCheck` lists it.
    pub name: String,
    /// The object that owns its Pods.
    pub controller: PodController,
    /// Number of its Pods that were ready before the drain.
    #[schemars(extend("format" = "int32"))]
    pub ready: u32,
    /// Revision of the controller before the drain. Another one means that its owner has changed it.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub revision: String,
    /// Name of the drained Node.
    pub node: String,
    /// Hash that identifies the rollout that waits for the workload. Empty until a rollout that has begun during the wait takes it over.
    pub attempt: String,
    /// Whether the Node is drained for its update, so that the commit may be at fault.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub update: bool,
    /// Time at which the evictions began.
    pub since: Time,
    /// Time since which NICO has waited for the workload.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub awaited_since: Option<Time>,
}

/// A ReplicaSet, a StatefulSet or another owner of Pods.
#[derive(
    Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, JsonSchema,
)]
#[serde(rename_all = "camelCase")]
pub struct PodController {
    /// API version of the object.
    pub api_version: String,
    /// Kind of the object.
    pub kind: String,
    /// Namespace of the object.
    pub namespace: String,
    /// Name of the object.
    pub name: String,
    /// UID of the object.
    pub uid: String,
}

/// A request to the workload cluster that has failed, and that NICO repeats.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct FailingRequest {
    /// The request, such as `uncordon Node w-01`.
    pub request: String,
    /// The error of the workload cluster.
    pub cause: String,
    /// Time of the first failure.
    pub since: Time,
    /// Whether the request has kept failing for ten seconds.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub persistent: bool,
    /// Machines whose Node stays cordoned because of it.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub cordoned: Vec<String>,
}
