//! The tests that show whether a node that has joined can run Pods.

use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// The Pod tests of a cluster's nodes.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct PodTests {
    /// Machines that have passed. They are tested again only with a new Node.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub passed: Vec<String>,
    /// Machines that are being tested.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub pending: Vec<PodTest>,
}

/// The Pod tests of a node that has not passed them yet.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct PodTest {
    /// Name of the Machine.
    pub machine: String,
    /// Time of the first attempt.
    pub since: Time,
    /// Whether the node has started the test Pod. Absent if the API refuses that Pod.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub starts_pods: Option<bool>,
    /// What does not work. Empty for the first 30 seconds.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub problems: Vec<String>,
}
