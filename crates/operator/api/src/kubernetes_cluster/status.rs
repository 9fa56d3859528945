//! The status of a `KubernetesCluster`, and its condition types.

use std::collections::BTreeMap;

use k8s_openapi::apimachinery::pkg::apis::meta::v1::{Condition, Time};
use kube::KubeSchema;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::SourceStatus;
use super::causes::{Awaited, Outage, RolloutFailure, UnhealthyNode, VersionChange};
use super::history::{HistoryEntry, Rollback};
use super::protection::PendingRemoval;
use super::restart::{CertificateStatus, RestartStatus};
use super::spec::RolloutOrder;
use crate::etcd_backup::LastBackup;
use crate::etcd_restore::RestoreInProgress;
use crate::settings::CriticalSettings;

/// The observed state of a workload cluster.
#[derive(KubeSchema, Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct KubernetesClusterStatus {
    /// Generation of the spec that this status describes. It is -1 until an operator has seen the cluster.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub observed_generation: Option<i64>,
    /// Lifecycle phase of the cluster.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub phase: Option<Phase>,
    /// Status of the control plane nodes.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub control_plane: Option<PlaneStatus>,
    /// Status of the workers.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub data_plane: Option<PlaneStatus>,
    /// Control plane nodes as `ready/total`, for display.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub control_plane_ready: Option<String>,
    /// Workers as `ready/total`, for display.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub data_plane_ready: Option<String>,
    /// Name of the Secret that contains the kubeconfig. Set once the kubeconfig has been verified
    /// to work.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub kubeconfig_secret: Option<String>,
    /// Name of each Machine's NixosConfiguration, keyed by the name of the Machine.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub applied_machines: BTreeMap<String, String>,
    /// Machines selected for the control plane, in order of selection.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub selected_control_plane_machines: Vec<String>,
    /// Machines selected as workers, in order of selection.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub selected_data_plane_machines: Vec<String>,
    /// Machines that no longer run the system that NICO applied. The rollout repairs them in turn,
    /// unless the cluster is paused.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub drifted_machines: Vec<String>,
    /// Control plane machines that register no Node, such as k0s controllers without a worker. Their
    /// health is that of their own API server and etcd member.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub machines_without_node: Vec<String>,
    /// The commits that have the current systems.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub source: Option<Box<SourceStatus>>,
    /// The revision that every node runs.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub revision: Option<Revision>,
    /// The rollout in progress, or the most recent one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub rollout: Option<RolloutStatus>,
    /// The rollback that pins the cluster to an earlier commit. Absent if the cluster follows its
    /// `ref`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub rollback: Option<Rollback>,
    /// The CA by which NICO recognizes the cluster.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub authority: Option<Box<super::Authority>>,
    /// The progress of `spec.promotion`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub promotion: Option<Box<super::PromotionStatus>>,
    /// Time since which every node has run the desired systems and been healthy, without a pending reboot.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub healthy_since: Option<Time>,
    /// The longest `soakTime` of another cluster that each deployment has outlasted, by the commit that introduced it.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub soaked_seconds: BTreeMap<String, i64>,
    /// The end of support for the oldest NixOS, Kubernetes and nixpkgs of the nodes.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub support: Vec<super::Support>,
    /// The restart that `nico restart` has requested last. Absent if it was canceled.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub restart: Option<RestartStatus>,
    /// The certificate of a node that expires first, apart from those of the CAs.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub certificate: Option<CertificateStatus>,
    /// The last 20 deployments, newest first. The first is that of the desired commit. A commit that changes no system adds none.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub history: Vec<HistoryEntry>,
    /// Blockers that currently delay updates, reboots, removals and joins.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub blockers: Vec<BlockerStatus>,
    /// Machines whose Node is missing or not Ready.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub unhealthy_nodes: Vec<UnhealthyNode>,
    /// The tests that each node gets once it has joined.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub pod_tests: Option<Box<super::PodTests>>,
    /// The cause of a condition with the reason `ClusterUnreachable` or `EtcdQuorumLost`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub outage: Option<Outage>,
    /// Removals that wait for `nico approve`. No other change starts in the meantime.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub pending_removals: Vec<PendingRemoval>,
    /// `NoExecute` taints that wait for `nico approve`, each as `MACHINE/KEY:NoExecute`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub pending_taints: Vec<String>,
    /// The Secrets that were in a Nix store, or that hold NICO's SSH key and were on a host, until they are
    /// replaced. Each is named by its copy, whose name changes with the content.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub exposed_secrets: Vec<String>,
    /// The error of the workload cluster for each Machine whose `spec.node` it refuses.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub refused_node_edits: BTreeMap<String, String>,
    /// The workloads that a drain has disturbed, until they have recovered.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub disturbed_workloads: Vec<super::DisturbedWorkload>,
    /// The request to the workload cluster that holds up all later ones.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub failing_request: Option<Box<super::FailingRequest>>,
    /// The error of each provider in `spec.notifications` that does not work.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub failing_providers: BTreeMap<String, String>,
    /// Staged changes of settings that cannot be changed node by node. No update starts until they are approved.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub critical_settings: Option<CriticalSettings>,
    /// The Kubernetes distribution detected on the control plane nodes: `k3s`, `rke2`, `k0s`,
    /// `kubeadm`, or `unknown` for any other.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub distribution: Option<String>,
    /// Readiness of the API server on each control plane node, where NICO can check it.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub api_servers: Vec<ApiServerStatus>,
    /// The etcd cluster, as its members last reported it. Absent if NICO cannot observe it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub etcd: Option<EtcdClusterStatus>,
    /// The last successful backup of etcd.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub last_backup: Option<LastBackup>,
    /// The restore of etcd that is running.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub restore: Option<RestoreInProgress>,
    /// Conditions `Ready`, `MachinesSelected`, `SourceResolved`, `ControlPlaneReady`,
    /// `DataPlaneReady`, `KubeconfigAvailable`, `NodesHealthy`, `EtcdHealthy`, `RollingOut`,
    /// `Paused`, `CertificatesValid` once a certificate is known, `Supported` once a version is, and `BackedUp` if the spec has `backup`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(schema_with = "crate::schema::conditions")]
    pub conditions: Vec<Condition>,
}

/// The reason why a change is blocked.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct BlockerStatus {
    /// The Machine whose change is blocked. Absent if the whole rollout is blocked.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub machine: Option<String>,
    /// The type of change that is blocked.
    pub change: Change,
    /// Machine-readable reason, such as `EtcdQuorumAtRisk`.
    pub reason: String,
    /// Human-readable explanation.
    pub message: String,
    /// The phase that the change is in.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub phase: Option<crate::node_change::Phase>,
    /// The thing that the change waits for, where `reason` leaves that open.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub awaits: Option<Awaited>,
    /// Name of the gate that the change waits for.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub gate: Option<String>,
    /// The explanation without the machine and its change.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub cause: Option<String>,
}

impl BlockerStatus {
    /// The text to show below a line that names the machine and its change.
    pub fn cause(&self) -> &str {
        self.cause.as_ref().unwrap_or(&self.message)
    }
}

/// A change to a machine of a cluster.
#[derive(
    Clone,
    Copy,
    Debug,
    Default,
    PartialEq,
    Eq,
    PartialOrd,
    Ord,
    Hash,
    Serialize,
    Deserialize,
    JsonSchema,
)]
pub enum Change {
    /// The machine is updated to the desired revision.
    #[default]
    Update,
    /// The machine is rebooted, or Kubernetes is restarted on it.
    Reboot,
    /// The machine leaves the cluster.
    Remove,
    /// The machine joins the cluster.
    Join,
    /// The machine's etcd member is defragmented.
    Defragment,
    /// The machine's Node gets a taint that evicts Pods.
    Taint,
    /// The unhealthy machine is repaired.
    Remediate,
}

/// Status of the API server on one control plane node.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct ApiServerStatus {
    /// Name of the control plane Machine.
    pub machine: String,
    /// Whether `/readyz` succeeds at the machine's own address.
    pub ready: bool,
    /// Kubernetes version of the API server. Reported only for a machine without a Node.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub version: Option<String>,
    /// Problem of the node's controller manager or scheduler, or the reason why the node could not
    /// hold the virtual IP. Checked only while the API server is ready.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub component_problem: Option<String>,
    /// Explanation of why the API server is not ready.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub message: Option<String>,
}

/// Status of the etcd cluster that runs on the control plane nodes.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct EtcdClusterStatus {
    /// The member list.
    pub members: Vec<EtcdMemberStatus>,
    /// Name of the leader. Absent if etcd has no quorum.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub leader: Option<String>,
    /// The types of the active alarms, such as `NOSPACE`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub alarms: Vec<String>,
    /// Size of the database of the member that is closest to its quota.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub size_bytes: Option<i64>,
    /// Size at which that member refuses writes.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub quota_bytes: Option<i64>,
}

/// A member of etcd.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct EtcdMemberStatus {
    /// The member's ID, in hexadecimal.
    pub id: String,
    /// The member's name, or its peer URL if it has never started.
    pub name: String,
    /// The Machine that runs the member. Absent if the member does not belong to any control plane
    /// node of this cluster.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub machine: Option<String>,
    /// Whether the member is a learner, which does not vote.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub learner: bool,
    /// Whether the member responds, has a leader, is not lagging behind and has no alarm.
    pub healthy: bool,
    /// Explanation of why the member is unhealthy.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub message: Option<String>,
}

/// Lifecycle phase of a cluster.
#[derive(
    Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize, JsonSchema,
)]
pub enum Phase {
    /// Machines are being selected and configured.
    Provisioning,
    /// The control plane is ready, but some workers are not.
    ControlPlaneReady,
    /// Every machine is ready.
    Ready,
    /// Reconciliation has failed and is not retried until an input changes.
    Failed,
    /// Machines are being released.
    Deleting,
    /// A user has stopped the cluster. The reason of `Ready` says whether its hosts are still stopping, or starting again.
    Stopped,
}

/// Status of the Machines of one role.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct PlaneStatus {
    /// Number of ready Machines.
    pub ready: i32,
    /// Desired number of Machines.
    pub total: i32,
    /// Number of Machines that run the desired revision.
    pub updated: i32,
    /// Names of the machines that are ready.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub ready_machines: Vec<String>,
    /// Number of Machines that are ready, or are being updated while their Node is Ready.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub ready_nodes: Option<i32>,
}

/// A revision: a Git commit together with the configuration that NICO generates for the nodes.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Revision {
    /// Git commit.
    pub commit: String,
    /// The first seven characters of the commit hash, for display.
    pub short_commit: String,
    /// The earlier commit with the same systems that the machines report. Absent if they report `commit`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub applied_commit: Option<String>,
    /// Hash (`sha256:…`) of the configuration that NICO generates for the nodes.
    pub configuration_hash: String,
}

/// Status of the rollout in progress, or of the most recent one.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct RolloutStatus {
    /// Git commit that is being rolled out.
    pub target_commit: String,
    /// Hash (`sha256:…`) of the generated configuration that is being rolled out.
    pub target_hash: String,
    /// Order in which the roles are updated. Absent until the order has been determined.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub order: Option<RolloutOrder>,
    /// Number of nodes that run the target revision.
    pub updated: i32,
    /// Total number of nodes.
    pub total: i32,
    /// Number of nodes whose system the rollout changes. Absent until the revision is staged.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub changed: Option<i32>,
    /// Machines whose update is in progress.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub current: Vec<String>,
    /// Machines on which the rollout failed.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub failed: Vec<String>,
    /// The failure that has stopped the rollout.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub failure: Option<RolloutFailure>,
    /// A downgrade of Kubernetes, or a skipped minor version, that no user has confirmed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub version_change: Option<VersionChange>,
    /// Time at which the rollout started.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub started_at: Option<Time>,
    /// Human-readable description of what the rollout is doing or waiting for.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub message: Option<String>,
}

/// The condition types of a KubernetesCluster.
pub mod conditions {
    /// The cluster matches its spec and is healthy.
    pub const READY: &str = "Ready";
    /// All Machines are selected and claimed.
    pub const MACHINES_SELECTED: &str = "MachinesSelected";
    /// The Git reference is resolved to a commit.
    pub const SOURCE_RESOLVED: &str = "SourceResolved";
    /// Every control plane node is ready.
    pub const CONTROL_PLANE_READY: &str = "ControlPlaneReady";
    /// Every worker is ready.
    pub const DATA_PLANE_READY: &str = "DataPlaneReady";
    /// A working kubeconfig is stored in the cluster's Secret.
    pub const KUBECONFIG_AVAILABLE: &str = "KubeconfigAvailable";
    /// The workload cluster reports all Nodes as Ready.
    pub const NODES_HEALTHY: &str = "NodesHealthy";
    /// etcd has a quorum, and all its members are healthy.
    pub const ETCD_HEALTHY: &str = "EtcdHealthy";
    /// A change is being rolled out.
    pub const ROLLING_OUT: &str = "RollingOut";
    /// The rollout is paused: no further update is started.
    pub const PAUSED: &str = "Paused";
    /// No secret is delivered through the Nix store, and NICO's SSH key is not delivered to machines
    /// unless the spec requests it. Does not affect `Ready`.
    pub const SECRETS_PROTECTED: &str = "SecretsProtected";
    /// No certificate of a node is at risk of expiring. Does not affect `Ready`.
    pub const CERTIFICATES_VALID: &str = "CertificatesValid";
    /// The last backup of etcd has succeeded, and is not overdue. Does not affect `Ready`.
    pub const BACKED_UP: &str = "BackedUp";
    /// NixOS, Kubernetes and nixpkgs get security fixes for at least 30 more days. Does not affect `Ready`.
    pub const SUPPORTED: &str = "Supported";
    /// The spec cannot be deployed until an input changes, for example after a failed rollout. Absent otherwise.
    pub const STALLED: &str = "Stalled";
    /// The cluster is Ready, and a new commit is being evaluated or staged. Absent otherwise.
    pub const RECONCILING: &str = "Reconciling";
}

impl Revision {
    /// The commit that the machines report.
    pub fn applied(&self) -> &String {
        self.applied_commit.as_ref().unwrap_or(&self.commit)
    }

    /// Creates a revision and derives its short commit hash.
    pub fn new(commit: &str, configuration_hash: &str) -> Self {
        Self {
            commit: commit.to_owned(),
            applied_commit: None,
            short_commit: commit.chars().take(7).collect(),
            configuration_hash: configuration_hash.to_owned(),
        }
    }
}
