//! The promotion of commits from one cluster to another.

use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;
use kube::core::Duration;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// The cluster that has to run each commit first.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Promotion {
    /// Name of a cluster in the same namespace, with the same `gitRepo` and `ref`.
    #[schemars(length(min = 1, max = 253))]
    pub from: String,
    /// Time for which that cluster has to run a commit's systems, with every node healthy and no reboot pending.
    #[serde(
        default = "default_soak_time",
        deserialize_with = "crate::duration::deserialize"
    )]
    #[schemars(schema_with = "crate::schema::duration")]
    pub soak_time: Duration,
}

fn default_soak_time() -> Duration {
    std::time::Duration::from_hours(24).into()
}

/// The progress of a cluster that follows another.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", default)]
pub struct PromotionStatus {
    /// Whether the cluster is behind the other one, and why.
    pub state: PromotionState,
    /// Human-readable explanation of `state`.
    pub message: String,
    /// The commit that takes the place of the head of `ref`. Absent until a new cluster has one.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub commit: Option<String>,
    /// The commit that introduced the systems of `commit` on the other cluster.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub introduced_by: Option<String>,
    /// Deployments that the other cluster began before this time are older than `commit`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub not_before: Option<Time>,
    /// The deployment that had passed its soak when a user promoted another commit. It is not promoted again.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub passed_over: Option<String>,
    /// The head of `ref`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub latest_commit: Option<String>,
    /// The commit that introduced the other cluster's current systems, unless it is promoted.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub pending_commit: Option<String>,
    /// Time at which `pendingCommit` is promoted, if the other cluster stays healthy.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub due_at: Option<Time>,
    /// Time since which a commit has been pending, and none was promoted.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub waiting_since: Option<Time>,
    /// The last `pendingCommit` that was not promoted.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub dropped_commit: Option<String>,
    /// The value of the annotation `nico.homystack.com/promote` that was handled last.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub last_request: Option<String>,
}

/// The state of a promotion.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub enum PromotionState {
    /// The other cluster has no newer systems.
    #[default]
    Current,
    /// The other cluster has newer systems, and has not run them for long enough.
    Waiting,
    /// No commit has qualified for three soak times.
    Overdue,
    /// The other cluster has failed with the promoted commit, or has rolled it back.
    Withdrawn,
    /// The other cluster is missing or stopped, has another source, or follows this one.
    Unusable,
}
