//! The report of `nico status`. Its JSON form is part of the API.

mod build;

use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;
use nico_api::etcd_backup::LastBackup;
use nico_api::explanation::Explanation;
use nico_api::git_sync::Summary;
use nico_api::kubernetes_cluster::{
    BlockerStatus, CertificateStatus, EtcdClusterStatus, Phase, RestartStatus, Revision, Rollback,
    RolloutStatus, SourceStatus, conditions as kind,
};
use nico_api::reason::ClusterReason;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::machine_state::MachineState;

pub use build::report;

/// The output of `nico status`.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct StatusReport {
    /// Time at which the state was read.
    pub observed_at: Time,
    /// URL of the API that the report is about.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub api: Option<String>,
    /// The clusters, by namespace and name.
    pub clusters: Vec<ClusterReport>,
    /// One message for each kind or object that could not be read. Information that depends on it
    /// is missing from the report.
    pub unread: Vec<String>,
    /// Warning that no operator is active, with advice. Absent if one is active, or if the user
    /// cannot read its Lease.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub operator: Option<String>,
    /// The state of each Git sync of the NICO server.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub syncs: Vec<Summary>,
    /// The reason why the NICO server cannot store changes, such as a full disk.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub server_failure: Option<String>,
    /// Problems that do not stop the NICO server, such as a missing tool.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub server_warnings: Vec<String>,
    /// Settings without an effect, of the objects that belong to no cluster.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub warnings: Vec<String>,
}

/// A cluster.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct ClusterReport {
    /// Namespace of the cluster.
    pub namespace: String,
    /// Name of the cluster.
    pub name: String,
    /// The state of the cluster in words.
    #[serde(default)]
    pub explanation: Explanation,
    /// Lifecycle phase. Absent until the operator has reconciled the cluster.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub phase: Option<Phase>,
    /// Whether the `Ready` condition is `True` for the current generation.
    pub ready: bool,
    /// Whether the workload cluster is unreachable, so that its state is unknown.
    pub silent: bool,
    /// Last transition time of the `Ready` condition.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub since: Option<Time>,
    /// The most recent revision that every node ran.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub revision: Option<Revision>,
    /// The commit that the cluster should run. Absent until the Git source is resolved.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub desired_commit: Option<String>,
    /// The commits that have the current systems.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub source: Option<SourceStatus>,
    /// The rollout that is in progress or has stopped.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub rollout: Option<RolloutStatus>,
    /// The rollback that pins the cluster to an earlier commit.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub rollback: Option<Rollback>,
    /// The restart that was requested last.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub restart: Option<RestartStatus>,
    /// The certificate of a node that expires first.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub certificate: Option<CertificateStatus>,
    /// Blockers that currently delay changes.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub blockers: Vec<BlockerStatus>,
    /// The Kubernetes distribution, once it is detected.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub distribution: Option<String>,
    /// The etcd members, if NICO can observe them.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub etcd: Option<EtcdClusterStatus>,
    /// The last successful backup of etcd.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub last_backup: Option<LastBackup>,
    /// Number of machines at each step of applying a configuration. Absent if no apply is in
    /// progress.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub activity: Option<String>,
    /// Conditions that differ from those of a healthy, idle cluster.
    pub waits_for: Vec<Concern>,
    /// Warnings about the settings and credentials of the cluster. They do not affect `ready`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub warnings: Vec<String>,
    /// Whether the last backup would be lost together with the disk of NICO's host.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub has_only_local_backups: bool,
    /// The progress of the promotion, if the cluster follows another.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub promotion: Option<nico_api::kubernetes_cluster::PromotionStatus>,
    /// The machine on which NICO itself runs, if it belongs to the cluster.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub own_host: Option<OwnHost>,
    /// The control plane.
    pub control_plane: PlaneReport,
    /// The workers.
    pub data_plane: PlaneReport,
    /// Machines that are still claimed, but are being removed from the cluster.
    pub leaving: Vec<MachineReport>,
}

/// The machine on which NICO itself runs.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
pub struct OwnHost {
    /// Name of the Machine.
    pub machine: String,
    /// What that means for its updates.
    pub message: String,
}

/// A condition that differs from that of a healthy, idle cluster.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Concern {
    /// Type of the condition.
    pub condition: String,
    /// Reason of the condition.
    pub reason: String,
    /// Message of the condition.
    pub message: String,
    /// Last transition time of the condition.
    pub since: Time,
}

/// The machines of one role.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct PlaneReport {
    /// Number of ready machines.
    pub ready: i32,
    /// Number of machines that are ready, or are being updated while their Node is Ready.
    #[serde(default)]
    pub ready_nodes: i32,
    /// Number of machines that run the desired revision.
    pub updated: i32,
    /// Desired number of machines.
    pub total: i32,
    /// The machines, in order of selection.
    pub machines: Vec<MachineReport>,
}

/// A machine of a cluster.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct MachineReport {
    /// Name of the Machine.
    pub name: String,
    /// State of the machine.
    pub state: MachineState,
    /// The worker group of the machine.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub group: Option<String>,
    /// The failure domain of the machine.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub failure_domain: Option<String>,
    /// Time at which the machine entered the state, if known.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub since: Option<Time>,
    /// Git commit that is applied to the machine.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub revision: Option<String>,
    /// Explanations of what the machine is waiting for.
    pub waits_for: Vec<String>,
    /// The machine's NixosConfiguration. Absent if there is none, or if it could not be read.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub configuration: Option<ConfigurationReport>,
}

/// A NixosConfiguration.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct ConfigurationReport {
    /// Name of the NixosConfiguration.
    pub name: String,
    /// Reason of the `Ready` condition, or `Pending` until the operator has observed the current
    /// generation.
    pub state: String,
    /// Last transition time of the `Ready` condition.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub since: Option<Time>,
    /// Git commit in the spec.
    pub revision: String,
    /// Whether the configuration is only staged, not activated (`spec.hold`).
    pub hold: bool,
    /// Message of the `Ready` condition, if that is not `True`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub waits_for: Option<String>,
}

impl MachineReport {
    /// Describes the group and the failure domain, if the machine has either.
    pub(super) fn placement(&self) -> Option<String> {
        let group = self.group.iter().map(|it| format!("group {it}"));
        let parts = Vec::from_iter(
            group.chain(
                self.failure_domain
                    .iter()
                    .map(|it| format!("failure domain {it}")),
            ),
        );
        (!parts.is_empty()).then(|| parts.join(", "))
    }
}

impl ClusterReport {
    /// Whether a removal waits for `nico approve`, so that nothing changes.
    pub fn awaits_approval(&self) -> bool {
        self.explanation
            .notices
            .iter()
            .any(|it| it.reason == ClusterReason::RemovalNotApproved.as_str())
    }

    /// Returns all machines: control plane nodes, workers, and machines that are being removed.
    pub fn machines(&self) -> impl Iterator<Item = &MachineReport> {
        self.members().chain(&self.leaving)
    }

    /// Returns the control plane nodes and the workers.
    pub fn members(&self) -> impl Iterator<Item = &MachineReport> {
        (self.control_plane.machines.iter()).chain(&self.data_plane.machines)
    }

    /// Returns the last commit that every node ran.
    pub fn running(&self) -> Option<&str> {
        self.revision.as_ref().map(|it| &**it.applied())
    }

    /// Returns the commit that introduced the systems of `commit`, as far as that is known.
    pub(super) fn origin_of<'a>(&'a self, commit: &'a str) -> &'a str {
        let source = self.source.as_ref().filter(|it| it.commit == commit);
        source.map_or(commit, |it| &it.introduced_by)
    }

    /// Returns the commit that the cluster should run.
    pub fn target(&self) -> Option<&str> {
        let rollout = self.rollout.as_ref().map(|it| &*it.target_commit);
        let source = self.source.as_ref().filter(|_| self.rollback.is_none());
        rollout
            .or(source.map(|it| &*it.commit))
            .or(self.desired_commit.as_deref())
            .or(self.running())
    }

    /// Returns the number of ready nodes, and of all nodes.
    pub fn nodes(&self) -> (i32, i32) {
        let (control_plane, workers) = (&self.control_plane, &self.data_plane);
        (
            control_plane.ready_nodes + workers.ready_nodes,
            control_plane.total + workers.total,
        )
    }

    /// Returns the cluster's state in one word. This is its phase, with these exceptions: `Pending`
    /// if there is no status yet, `Unknown` if the workload cluster is unreachable, `Degraded` if a cluster
    /// that has been ready has a node that is down, and `Paused`, `Waiting` or `Changing` if a change is paused,
    /// waits for approval, or is in progress.
    pub fn state(&self) -> String {
        let is_paused = |concern: &Concern| {
            concern.condition == kind::ROLLING_OUT
                && concern.reason == ClusterReason::Paused.as_str()
        };
        let is_down = |it: &MachineReport| it.state == MachineState::NotReady;
        match self.phase {
            None => "Pending".to_owned(),
            Some(Phase::Ready | Phase::ControlPlaneReady) if self.silent => "Unknown".to_owned(),
            Some(Phase::Ready) if self.waits_for.iter().any(is_paused) => "Paused".to_owned(),
            Some(Phase::Ready | Phase::ControlPlaneReady | Phase::Provisioning)
                if self.awaits_approval() && !self.members().any(is_down) =>
            {
                "Waiting".to_owned()
            }
            Some(Phase::Ready) if !self.ready => "Changing".to_owned(),
            Some(Phase::ControlPlaneReady | Phase::Provisioning)
                if self.revision.is_some() && self.members().any(is_down) =>
            {
                "Degraded".to_owned()
            }
            Some(Phase::ControlPlaneReady | Phase::Provisioning) if self.revision.is_some() => {
                "Changing".to_owned()
            }
            Some(phase) => format!("{phase:?}"),
        }
    }
}
