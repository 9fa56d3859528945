//! The causes behind a cluster's conditions and blockers, as fields. Views decide by these, and only quote messages.

use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::node_change::Failure;

/// The thing that a blocker waits for, where its reason leaves that open.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub enum Awaited {
    /// The Pods are evicted, but their volumes are still attached.
    Volumes,
    /// A Pod of a webhook on another Node.
    Webhook,
    /// The end of `rollout.soakTime`.
    SoakTime,
    /// A current status of the Nodes, after an outage has ended.
    NodeStatus,
}

/// A machine without a Ready Node.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct UnhealthyNode {
    /// Name of the Machine.
    pub machine: String,
    /// The kind of problem.
    pub cause: NodeProblem,
    /// Time since which the Node has been missing although its host has joined.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub missing_since: Option<Time>,
    /// Message of the Node's `Ready` condition.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub message: Option<String>,
}

/// The reason why a machine has no Ready Node.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub enum NodeProblem {
    /// The machine has no Node.
    Missing,
    /// The Node is not Ready.
    NotReady,
    /// The Node of a worker is not Ready, and its host has a new `/etc/machine-id`.
    NewMachineId,
}

/// A period in which NICO cannot read the workload cluster.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Outage {
    /// The kind of outage.
    pub cause: OutageCause,
    /// The etcd voters that are unreachable or have no data, if the quorum is lost.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub lost_members: Vec<String>,
}

/// The kinds of outages.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub enum OutageCause {
    /// Requests to the API server fail.
    Unreachable,
    /// etcd has no leader.
    QuorumLost,
    /// The API server responds again, but the status of the Nodes may be stale.
    Recovering,
}

/// The failure that has stopped a rollout.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct RolloutFailure {
    /// Name of the Machine.
    pub machine: String,
    /// The failure.
    #[serde(flatten)]
    pub failure: Failure,
}

/// A change of the Kubernetes version that Kubernetes does not support.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct VersionChange {
    /// The first control plane Machine that is affected.
    pub machine: String,
    /// The version that it runs.
    pub from: String,
    /// The version that is staged.
    pub to: String,
    /// True for a downgrade, false for an upgrade that skips a minor version.
    pub downgrade: bool,
    /// The decision.
    pub verdict: VersionVerdict,
}

/// The decision on an unsupported change of the Kubernetes version.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub enum VersionVerdict {
    /// The change waits for `rollout.allowVersion`.
    #[serde(alias = "AllowedByOrder")]
    Refused,
    /// The change waits for `nico rollback --allow-downgrade`.
    RollbackRefused,
}

impl VersionChange {
    /// The change and its risk.
    pub fn risk(&self) -> String {
        let Self {
            machine, from, to, ..
        } = self;
        let (change, risk) = match self.downgrade {
            true => ("downgraded", "may corrupt its etcd data"),
            false => ("upgraded", "is more than one minor version"),
        };
        format!("{machine} would be {change} from Kubernetes {from} to {to}, which {risk}")
    }

    /// The next step for a user.
    pub fn advice(&self) -> String {
        let setting = format!("`rollout.allowVersion: {}`", self.to);
        match self.verdict {
            VersionVerdict::Refused => format!("set {setting} to proceed anyway"),
            VersionVerdict::RollbackRefused => {
                "run `nico rollback` with --allow-downgrade to proceed anyway, or with --cancel"
                    .to_owned()
            }
        }
    }
}

impl std::fmt::Display for VersionChange {
    fn fmt(&self, out: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(out, "{}; {}", self.risk(), self.advice())
    }
}

impl Outage {
    /// The cause of a lost quorum among this number of `voters`.
    pub fn describe_loss(&self, voters: usize) -> String {
        match self.lost_members.len() {
            0 => format!("none of its {voters} members has a leader"),
            count => format!(
                "{count} of {voters} members are unreachable or have no data ({})",
                self.lost_members.join(", ")
            ),
        }
    }

    /// The command that ends the outage if the lost members do not return; `None` if none is lost.
    pub fn remedy(&self, voters: usize) -> Option<&'static str> {
        match self.lost_members.len() {
            0 => None,
            count if count < voters => Some("etcd recover"),
            _ => Some("etcd restore"),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_stored_verdict_of_a_fixed_order_is_a_refusal() {
        let stored: VersionVerdict = serde_json::from_str("\"AllowedByOrder\"").unwrap();
        assert_eq!(stored, VersionVerdict::Refused);
    }
}
