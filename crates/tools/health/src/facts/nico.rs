//! The objects of NICO, as far as their health goes.

use nico_api::kubernetes_cluster::conditions::ETCD_HEALTHY;
use nico_api::labels;
use nico_api::node_change::NodeChange;
use nico_api::reason::{ClusterReason, ConfigurationReason as Reason};
use serde::Deserialize;

use super::meta::{Condition, Object, condition, null_is_default};

/// A Machine.
pub(crate) type Machine = Object<MachineSpec, NicoStatus>;

/// A NixosConfiguration.
pub(crate) type Configuration = Object<ConfigurationSpec, NicoStatus>;

/// A KubernetesCluster.
pub(crate) type Cluster = Object<ClusterSpec, NicoStatus>;

/// A computer.
#[derive(Clone, Debug, Default, Deserialize)]
#[serde(default)]
pub struct MachineSpec {
    /// Whether somebody works on it.
    pub maintenance: bool,
}

/// What a machine runs.
#[derive(Clone, Debug, Default, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct ConfigurationSpec {
    /// The machine.
    pub machine_ref: MachineReference,
}

/// A machine by its name.
#[derive(Clone, Debug, Default, Deserialize)]
#[serde(default)]
pub struct MachineReference {
    /// The name.
    pub name: String,
}

/// Many machines as one cluster.
#[derive(Clone, Debug, Default, Deserialize)]
#[serde(default)]
pub struct ClusterSpec {
    /// Whether nothing is to be begun.
    pub paused: bool,
}

/// How an object of NICO is.
#[derive(Clone, Debug, Default, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct NicoStatus {
    /// For which generation of the spec.
    pub observed_generation: Option<i64>,
    /// Its conditions.
    #[serde(deserialize_with = "null_is_default")]
    pub conditions: Vec<Condition>,
    /// Whether a configuration is on the machine.
    pub has_configuration: bool,
    /// The reasons for which a cluster's changes are waiting.
    #[serde(deserialize_with = "null_is_default")]
    pub blockers: Vec<Blocker>,
    /// The API servers of a cluster's control planes.
    #[serde(deserialize_with = "null_is_default")]
    pub api_servers: Vec<ApiServer>,
    /// A cluster's etcd, if the operator can observe it.
    pub etcd: Option<Etcd>,
}

/// A reason for which a change is waiting.
#[derive(Clone, Debug, Default, Deserialize)]
#[serde(default)]
pub struct Blocker {
    /// The machine whose change is waiting.
    pub machine: Option<String>,
    /// The reason in one word.
    pub reason: String,
}

/// The API server of one control plane.
#[derive(Clone, Debug, Default, Deserialize)]
#[serde(default)]
pub struct ApiServer {
    /// The control plane.
    pub machine: String,
    /// Whether `/readyz` succeeds.
    pub ready: bool,
}

/// The etcd of a cluster.
#[derive(Clone, Debug, Default, Deserialize)]
#[serde(default)]
pub struct Etcd {
    /// The member list.
    #[serde(deserialize_with = "null_is_default")]
    pub members: Vec<EtcdMember>,
    /// The types of the active alarms.
    #[serde(deserialize_with = "null_is_default")]
    pub alarms: Vec<String>,
}

/// A member of a cluster's etcd.
#[derive(Clone, Debug, Default, Deserialize)]
#[serde(default)]
pub struct EtcdMember {
    /// The Machine that runs the member, if any does.
    pub machine: Option<String>,
    /// Whether the member does not vote yet.
    pub learner: bool,
    /// Whether the member is healthy.
    pub healthy: bool,
}

impl<P> Object<P, NicoStatus> {
    /// Whether the controller has seen the newest spec.
    pub(crate) fn is_observed(&self) -> bool {
        self.metadata.generation.unwrap_or(0) <= self.status.observed_generation.unwrap_or(i64::MAX)
    }
}

impl Machine {
    /// Whether `spec.maintenance` or the equivalent annotation is set.
    pub fn is_in_maintenance(&self) -> bool {
        self.spec.maintenance || self.metadata.annotation(labels::MAINTENANCE) == Some("true")
    }
}

impl Cluster {
    /// Whether `spec.paused` or the equivalent annotation is set.
    pub fn is_paused(&self) -> bool {
        self.spec.paused || self.metadata.annotation(labels::PAUSED) == Some("true")
    }

    /// The condition `EtcdHealthy`, if it says that etcd has lost its quorum.
    pub(crate) fn lost_quorum(&self) -> Option<&Condition> {
        condition(&self.status.conditions, ETCD_HEALTHY)
            .filter(|etcd| etcd.is_false() && etcd.has_reason(&[ClusterReason::EtcdQuorumLost]))
    }

    /// Whether the machine is one of this cluster's control planes.
    pub(crate) fn has_control_plane(&self, machine: &Machine) -> bool {
        let metadata = &machine.metadata;
        metadata.namespace == self.metadata.namespace
            && metadata.label(labels::CLUSTER) == Some(self.metadata.name.as_str())
            && metadata.label(labels::ROLE) == Some("control-plane")
    }
}

impl Configuration {
    /// Whether nothing more is tried, or a rollout failed on it.
    pub(crate) fn is_given_up(&self) -> bool {
        let stalled = condition(&self.status.conditions, "Stalled");
        let failed = NodeChange::in_annotations(&self.metadata.annotations).failure;
        stalled.is_some_and(Condition::is_true) || failed.is_some()
    }

    /// Whether its machine is being changed now, and may restart for that.
    pub(crate) fn is_changing_its_machine(&self) -> bool {
        let is_taken = NodeChange::in_annotations(&self.metadata.annotations)
            .changing_since
            .is_some();
        let ready = condition(&self.status.conditions, "Ready");
        let is_applied = ready.is_some_and(|ready| ready.has_reason(&[Reason::InProgress]));
        !self.is_given_up() && (is_taken || is_applied)
    }

    /// Whether it is on its way to what it should be.
    pub(crate) fn is_under_way(&self) -> bool {
        const REASONS: &[Reason] = &[
            Reason::Pending,
            Reason::InProgress,
            Reason::Resolved,
            Reason::Evaluated,
            Reason::Built,
            Reason::Copied,
            Reason::Activated,
            Reason::Staged,
            Reason::Removing,
            Reason::MachineInMaintenance,
            Reason::ClusterPaused,
            Reason::PermitExpired,
        ];
        let ready = condition(&self.status.conditions, "Ready");
        !self.is_given_up() && ready.is_some_and(|ready| ready.has_reason(REASONS))
    }
}
