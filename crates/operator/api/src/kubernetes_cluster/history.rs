//! The commits that a cluster has deployed, and the rollback to one of them.

use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// The deployment of one commit.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct HistoryEntry {
    /// Git commit.
    pub commit: String,
    /// Result of the deployment.
    pub result: HistoryResult,
    /// Time at which the commit became the desired one. Absent if that was before NICO kept a
    /// history.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub started_at: Option<Time>,
    /// Time at which the deployment succeeded, failed or was superseded.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub finished_at: Option<Time>,
    /// The commit that this deployment rolled back. Absent unless it is a rollback.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub rollback_of: Option<String>,
    /// Highest Kubernetes version on the control plane nodes when the deployment finished.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub kubernetes_version: Option<String>,
}

/// The result of deploying a commit.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub enum HistoryResult {
    /// Some nodes do not run the commit yet.
    #[default]
    InProgress,
    /// Every node ran the commit.
    Succeeded,
    /// The rollout failed or was refused.
    Failed,
    /// Another commit became the desired one before every node ran this one.
    Superseded,
}

/// A rollback: the cluster runs an earlier commit until its `ref` resolves to a new one.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Rollback {
    /// The commit that the cluster is pinned to.
    pub commit: String,
    /// The commit that the cluster's `ref` resolves to. The rollback ends when that changes.
    pub instead_of: String,
    /// Whether the rollback may downgrade Kubernetes on the control plane nodes.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub allow_downgrade: bool,
}
