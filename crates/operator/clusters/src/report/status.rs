//! Builds the report of `nico status` from a snapshot. Performs no I/O.

use k8s_openapi::apimachinery::pkg::apis::meta::v1::{Condition, Time};
use k8s_openapi::jiff::Timestamp;
use kube::ResourceExt;
use nico_api::condition;
use nico_api::git_sync::Summary;
use nico_api::kubernetes_cluster::{
    BlockerStatus, EtcdClusterStatus, KubernetesClusterStatus, Phase, Revision, Rollback,
    RolloutStatus, conditions as kind,
};
use nico_api::reason::ClusterReason;
use nico_api::{GitSync, KubernetesCluster};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::role::Role;

use super::activity;
use super::machine_state::{self, MachineState};
use super::members::ClusterInputs;
use super::snapshot::Snapshot;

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
}

/// A cluster.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct ClusterReport {
    /// Namespace of the cluster.
    pub namespace: String,
    /// Name of the cluster.
    pub name: String,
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
    /// The rollout that is in progress or has stopped.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub rollout: Option<RolloutStatus>,
    /// The rollback that pins the cluster to an earlier commit.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub rollback: Option<Rollback>,
    /// Blockers that currently delay changes.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub blockers: Vec<BlockerStatus>,
    /// The Kubernetes distribution, once it is detected.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub distribution: Option<String>,
    /// The etcd members, if NICO can observe them.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub etcd: Option<EtcdClusterStatus>,
    /// Number of machines at each step of applying a configuration. Absent if no apply is in
    /// progress.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub activity: Option<String>,
    /// Conditions that differ from those of a healthy, idle cluster.
    pub waits_for: Vec<Concern>,
    /// Warnings about the settings and credentials of the cluster. They do not affect `ready`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub warnings: Vec<String>,
    /// The control plane.
    pub control_plane: PlaneReport,
    /// The workers.
    pub data_plane: PlaneReport,
    /// Machines that are still claimed, but are being removed from the cluster.
    pub leaving: Vec<MachineReport>,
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

impl ClusterReport {
    /// Returns all machines: control plane nodes, workers, and machines that are being removed.
    pub fn machines(&self) -> impl Iterator<Item = &MachineReport> {
        let planes = [
            &self.control_plane.machines,
            &self.data_plane.machines,
            &self.leaving,
        ];
        planes.into_iter().flatten()
    }

    /// Returns the cluster's state in one word. This is its phase, with these exceptions: `Pending`
    /// if there is no status yet, `Unknown` if the workload cluster is unreachable, and `Paused` or
    /// `Changing` if the phase is `Ready` but a change is paused or in progress.
    pub fn state(&self) -> String {
        let is_paused = |concern: &Concern| {
            concern.condition == kind::ROLLING_OUT
                && concern.reason == ClusterReason::Paused.as_str()
        };
        match self.phase {
            None => "Pending".to_owned(),
            Some(Phase::Ready | Phase::ControlPlaneReady) if self.silent => "Unknown".to_owned(),
            Some(Phase::Ready) if self.waits_for.iter().any(is_paused) => "Paused".to_owned(),
            Some(Phase::Ready) if !self.ready => "Changing".to_owned(),
            Some(phase) => format!("{phase:?}"),
        }
    }
}

/// Builds the status report for the clusters in a snapshot.
pub fn report(snapshot: &Snapshot, now: Timestamp) -> StatusReport {
    StatusReport {
        observed_at: Time(now),
        api: None,
        clusters: snapshot
            .clusters
            .iter()
            .map(|cluster| of_cluster(snapshot, cluster))
            .collect(),
        unread: snapshot.unread(),
        operator: snapshot.operator_absence(now),
        syncs: snapshot.syncs.iter().map(GitSync::summary).collect(),
        server_failure: snapshot.server.failure.clone(),
        server_warnings: snapshot.server.warnings.clone(),
    }
}

fn of_cluster(snapshot: &Snapshot, cluster: &KubernetesCluster) -> ClusterReport {
    let status = cluster.status.clone().unwrap_or_default();
    let ready = condition::find(&status.conditions, kind::READY);
    let is_current = status.observed_generation == cluster.metadata.generation;
    let inputs = ClusterInputs {
        snapshot,
        cluster,
        status: &status,
    };
    let (control_plane, data_plane) = (
        inputs.plane(Role::ControlPlane, &status.selected_control_plane_machines),
        inputs.plane(Role::Worker, &status.selected_data_plane_machines),
    );
    let shown: Vec<String> = [&control_plane, &data_plane]
        .into_iter()
        .flat_map(|plane| plane.machines.iter().map(|machine| machine.name.clone()))
        .collect();
    ClusterReport {
        namespace: cluster.namespace().unwrap_or_default(),
        name: cluster.name_any(),
        phase: match cluster.metadata.deletion_timestamp {
            Some(_) => Some(Phase::Deleting),
            None => status.phase,
        },
        ready: is_current && ready.is_some_and(|ready| ready.status == "True"),
        silent: machine_state::is_unreachable(&status),
        since: ready.map(|ready| ready.last_transition_time.clone()),
        revision: status.revision.clone(),
        rollout: status.rollout.clone().filter(|_| is_rolling_out(&status)),
        rollback: status.rollback.clone(),
        blockers: status.blockers.clone(),
        distribution: status.distribution.clone(),
        etcd: status.etcd.clone(),
        activity: activity::summary(inputs.configurations()),
        waits_for: concerns(&status),
        warnings: warnings(&status),
        leaving: inputs.leaving(&shown),
        control_plane,
        data_plane,
    }
}

/// The messages of the conditions that need attention although the cluster works.
fn warnings(status: &KubernetesClusterStatus) -> Vec<String> {
    let is_warning = |condition: &&Condition| match condition.type_.as_str() {
        kind::SECRETS_PROTECTED => condition.status == "False",
        kind::KUBECONFIG_AVAILABLE => condition.reason == ClusterReason::KubeconfigEnding.as_str(),
        _ => false,
    };
    let warnings = status.conditions.iter().filter(is_warning);
    warnings.map(|it| it.message.clone()).collect()
}

/// Whether a rollout is in progress, or stopped before it finished.
fn is_rolling_out(status: &KubernetesClusterStatus) -> bool {
    condition::find(&status.conditions, kind::ROLLING_OUT).is_some_and(|rolling| {
        !matches!(
            ClusterReason::parse(&rolling.reason),
            Some(ClusterReason::Finished | ClusterReason::NotStarted)
        )
    })
}

/// Returns the conditions that differ from those of a healthy, idle cluster. Omits conditions that
/// repeat another one's message, and those that only wait for the control plane, which
/// `ControlPlaneReady` already explains. For a cluster that is being deleted, only `Ready` is kept.
fn concerns(status: &KubernetesClusterStatus) -> Vec<Concern> {
    let control_plane = condition::find(&status.conditions, kind::CONTROL_PLANE_READY);
    let control_plane_is_ready = control_plane.is_some_and(|plane| plane.status == "True");
    let is_deleted = status.phase == Some(Phase::Deleting);
    let waits_for_control_plane = |condition: &Condition| {
        !control_plane_is_ready
            && condition.type_ != kind::CONTROL_PLANE_READY
            && condition.reason == ClusterReason::WaitingForControlPlane.as_str()
    };
    let is_healthy = |condition: &Condition| match condition.type_.as_str() {
        kind::PAUSED => condition.status == "False",
        kind::SECRETS_PROTECTED => true,
        kind::ETCD_HEALTHY => condition.status != "False",
        kind::ROLLING_OUT => !is_rolling_out(status),
        _ => condition.status == "True",
    };
    let mut concerns: Vec<Concern> = vec![];
    let unhealthy = status
        .conditions
        .iter()
        .filter(|condition| !is_healthy(condition) && !waits_for_control_plane(condition))
        .filter(|condition| !is_deleted || condition.type_ == kind::READY);
    // `Ready` repeats the message of the first failing condition, so it is considered last.
    let (ready, others): (Vec<_>, Vec<_>) =
        unhealthy.partition(|condition| condition.type_ == kind::READY);
    for condition in others.into_iter().chain(ready) {
        let is_duplicate = concerns
            .iter()
            .any(|concern| concern.message == condition.message);
        if !is_duplicate {
            concerns.push(Concern {
                condition: condition.type_.clone(),
                reason: condition.reason.clone(),
                message: condition.message.clone(),
                since: condition.last_transition_time.clone(),
            });
        }
    }
    concerns
}
