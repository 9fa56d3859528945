//! The commits that a cluster has deployed, and the rollback to one of them.

use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::comparison::ChangedFiles;
use crate::node_change::FailedStep;
use crate::stored;

/// The deployment of one set of systems.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct HistoryEntry {
    /// The latest Git commit with these systems.
    pub commit: String,
    /// The commit that introduced these systems. Absent if that is `commit`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub introduced_by: Option<String>,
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
    /// The last failure of the deployment. It stays after a successful retry.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub failure: Option<HistoryFailure>,
    /// Set once the deployment has made a change on the control plane that cannot be rolled back.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub irreversible: Option<Irreversible>,
}

/// A change that cannot be rolled back.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
pub struct Irreversible {
    /// The reason.
    pub cause: IrreversibleCause,
    /// Name of the last EtcdBackup from before the change. Absent if there is none.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub backup: Option<String>,
}

/// The reasons why a change cannot be rolled back.
#[derive(
    Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, JsonSchema,
)]
pub enum IrreversibleCause {
    /// The minor version of Kubernetes has changed, and other nodes may have followed.
    MinorVersion,
    /// A critical setting has changed how the data is stored.
    Setting,
    /// etcd has raised the version of its data.
    EtcdUpgraded,
}

impl Irreversible {
    /// The reason, worded to follow "because".
    pub fn why(&self) -> &'static str {
        match self.cause {
            IrreversibleCause::MinorVersion => {
                "Kubernetes does not support a return to an earlier minor version"
            }
            IrreversibleCause::Setting => {
                "the previous settings cannot read what the new ones have written"
            }
            IrreversibleCause::EtcdUpgraded => {
                "etcd has upgraded its data, with which the previous version cannot start"
            }
        }
    }

    /// A clause that names the backup.
    pub fn way_back(&self) -> String {
        match &self.backup {
            Some(name) => format!("the backup from before the change is {name}"),
            None => "there is no backup from before the change".to_owned(),
        }
    }
}

/// The failure of a deployment.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
pub struct HistoryFailure {
    /// Name of the Machine.
    pub machine: String,
    /// The step that failed.
    pub step: crate::node_change::FailedStep,
    /// The error message, without logs.
    pub message: String,
}

impl HistoryEntry {
    /// The commit that introduced the systems. Unlike `commit`, it never changes.
    pub fn name(&self) -> &String {
        self.introduced_by.as_ref().unwrap_or(&self.commit)
    }
}

/// The commits of the cluster's `ref` that have the current systems.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", default)]
pub struct SourceStatus {
    /// The commit that introduced the systems.
    pub introduced_by: String,
    /// The commit from which the machines get them.
    pub commit: String,
    /// The latest commit that is known to have them.
    pub latest_commit: String,
    /// A newer commit that is still being evaluated.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub pending_commit: Option<String>,
    /// The files that have changed from `commit` to `latestCommit`.
    pub changed_files: ChangedFiles,
    /// Hash (`sha256:…`) of the generated configuration with which the commits were compared.
    pub configuration_hash: String,
    /// The step of the last failure that a commit has retried, because the systems were not at fault.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub retried_step: Option<FailedStep>,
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

/// A rollback: the cluster runs an earlier commit until a new one changes a system.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Rollback {
    /// The commit that the cluster is pinned to.
    pub commit: String,
    /// The commit that was rolled back. The rollback ends when the cluster's `ref` has other systems than this commit.
    pub instead_of: String,
    /// Whether the rollback may downgrade Kubernetes on the control plane nodes.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub allow_downgrade: bool,
}

impl stored::Record for Rollback {
    const KIND: stored::Kind = stored::Kind::Rollback;

    fn validate(&self) -> Result<(), String> {
        let commit = self.commit.parse::<crate::names::CommitId>();
        commit.map(drop).map_err(|error| error.to_string())
    }
}
