//! `MachineOperation`: a one-time operation on a Machine.

use k8s_openapi::apimachinery::pkg::apis::meta::v1::{Condition, Time};
use k8s_openapi::jiff::Timestamp;
use kube::{CustomResource, KubeSchema, ResourceExt};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::references::LocalReference;
use crate::{condition, labels};

/// The operation to run, and its target Machine.
#[derive(CustomResource, KubeSchema, Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[kube(
    group = "nio.homystack.com",
    version = "v1alpha1",
    kind = "MachineOperation",
    plural = "machineoperations",
    shortname = "machop",
    category = "nico",
    namespaced,
    status = "MachineOperationStatus",
    derive = "Default",
    derive = "PartialEq",
    doc = "MachineOperation is a one-time operation on a Machine: a reboot, a restart of Kubernetes, the \
     removal or defragmentation of an etcd member, joining a cluster, a drain for maintenance, a shutdown, or switching its power.",
    printcolumn(
        name = "Machine",
        type_ = "string",
        json_path = ".spec.machineRef.name",
        description = "The machine on which the operation runs"
    ),
    printcolumn(
        name = "Type",
        type_ = "string",
        json_path = ".spec.type",
        description = "The type of the operation"
    ),
    printcolumn(
        name = "Phase",
        type_ = "string",
        json_path = ".status.phase",
        description = "The progress of the operation"
    ),
    printcolumn(
        name = "Message",
        type_ = "string",
        json_path = ".status.message",
        description = "The result, or the reason for waiting"
    ),
    printcolumn(
        name = "Age",
        type_ = "date",
        json_path = ".metadata.creationTimestamp",
        description = "Time since creation"
    )
)]
#[x_kube(
    validation = Rule::new("self == oldSelf").message("the spec cannot be changed; create another MachineOperation"),
    validation = Rule::new("(self.type == 'RemoveEtcdMember') == has(self.etcdMember)")
        .message("etcdMember is required for the type RemoveEtcdMember, and not allowed for other types"),
    validation = Rule::new("(self.type == 'Join') == has(self.join)")
        .message("join is required for the type Join, and not allowed for other types"),
    validation = Rule::new("(self.type == 'ShutDown') == has(self.shutdown)")
        .message("shutdown is required for the type ShutDown, and not allowed for other types"),
    validation = Rule::new("!has(self.join) || self.join.through.name != self.machineRef.name")
        .message("a machine cannot join through itself; join.through must name a control plane that has joined")
)]
#[serde(rename_all = "camelCase")]
pub struct MachineOperationSpec {
    /// The Machine on which the operation runs, in the same namespace.
    pub machine_ref: LocalReference,
    /// Type of the operation. If the Machine belongs to a cluster, every type but `Join` and `PowerOn` waits until
    /// it has passed the disruption check.
    #[serde(rename = "type")]
    pub type_: OperationType,
    /// For `RemoveEtcdMember`: the hexadecimal ID of the member, as shown in the cluster's
    /// `status.etcd`. `machineRef` must name a control plane node that remains in the cluster.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 16), regex(pattern = r"^[0-9a-f]+$"))]
    pub etcd_member: Option<String>,
    /// For `Join`: where the credentials come from, and the role for which they are valid.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub join: Option<Join>,
    /// For `RestartKubernetes`: whether kubeadm first renews the certificates of a control plane node.
    /// The other distributions do that by themselves when they start.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub renew_certificates: bool,

    /// For `PowerOff` and `PowerCycle`: whether the power is cut without shutting the host down first.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub immediate: bool,

    /// For `PowerOn` and `PowerCycle`: whether the BMC boots the machine from the network once.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub netboot: bool,

    /// For `Reboot` and `RestartKubernetes`: whether the Node is drained first.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub drain: bool,

    /// For `PowerOn`: the time at which the host was shut down. If it has not returned although its plug is on, that is cycled.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub halted_at: Option<Time>,

    /// With `haltedAt`: the ID of the boot in which the host hangs instead of powering off. Its power is then cycled also through
    /// a BMC.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 64))]
    pub hanging_boot_id: Option<String>,

    /// For `ShutDown`: the step, and its deadline.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub shutdown: Option<Shutdown>,
}

/// One step in the shutdown of a host.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Shutdown {
    /// The step.
    pub step: ShutdownStep,
    /// For `Schedule`, the time of the shutdown. For the others, the time at which the remaining containers are killed.
    pub deadline: Time,
}

/// The steps in the shutdown of a host.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub enum ShutdownStep {
    /// The host gets a timer, so that it also shuts down without NICO. The other steps act only on a host with that timer.
    Schedule,
    /// Kubernetes stops, and so do the containers apart from those of the network and the storage.
    StopPods,
    /// The remaining containers stop, and the host powers off.
    Halt,
    /// In place of `Halt`: the host drops its timer, and starts Kubernetes again.
    Cancel,
    /// After `Schedule`: the Pods that use a network file system end, and it is unmounted.
    ReleaseShares,
    /// Before `StopPods`: the Pods that use a network block device end, and it is unmounted.
    ReleaseDisks,
}

/// How a machine joins its cluster.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Join {
    /// The control plane Machine that creates the credentials. It must belong to the same cluster
    /// as the Machine that joins.
    pub through: LocalReference,
    /// The role of the Machine that joins. It must be the role that the Machine has in the cluster.
    pub role: JoinRole,
}

/// The role in which a machine joins a cluster.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize, JsonSchema)]
pub enum JoinRole {
    /// The machine runs an API server, and receives the cluster's certificate authorities.
    ControlPlane,
    /// The machine runs only workloads.
    Worker,
}

/// Type of an operation.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize, JsonSchema)]
pub enum OperationType {
    /// Reboots the host and waits until it is back.
    #[default]
    Reboot,
    /// Restarts the systemd units of the host's Kubernetes distribution.
    RestartKubernetes,
    /// Removes a member from the etcd cluster to which the host belongs.
    RemoveEtcdMember,
    /// Creates short-lived join credentials on a control plane, and passes them to the host's
    /// `/etc/nico/kubernetes/join`. The credentials are not stored.
    Join,
    /// Compacts etcd, defragments the host's member, and disarms the alarm `NOSPACE`.
    DefragmentEtcd,
    /// Switches the machine on.
    PowerOn,
    /// Switches the machine off. A cluster drains its Node first.
    PowerOff,
    /// Switches the machine off, and on again.
    PowerCycle,
    /// Drains the machine's Node, and puts the Machine in maintenance. The Node is uncordoned when that has ended.
    Maintenance,
    /// Takes one step in the shutdown of the host. A cluster creates these for `nico stop`, and approves no others.
    ShutDown,
}

/// The progress and the result of an operation.
#[derive(KubeSchema, Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct MachineOperationStatus {
    /// The progress of the operation.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub phase: Option<OperationPhase>,
    /// The result, or the reason for waiting.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub message: Option<String>,
    /// Time at which the operation started.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub started_at: Option<Time>,
    /// Time at which the operation succeeded or failed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub finished_at: Option<Time>,
    /// The host's boot ID when the operation started. After a restart, the operator uses it to
    /// determine whether the host has already rebooted.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub boot_id: Option<String>,
    /// Time at which the machine was seen off, or at which a `ShutDown` told it to power off.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub powered_off_at: Option<Time>,
    /// Whether NICO itself runs on the host.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub own_host: bool,
    /// Conditions `Complete` and `Failed`, as for a Job. Their reason is the phase.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(schema_with = "crate::schema::conditions")]
    pub conditions: Vec<Condition>,
}

/// The progress of an operation.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize, JsonSchema)]
pub enum OperationPhase {
    /// Nothing has been done on the host yet.
    #[default]
    Pending,
    /// The operation has started.
    Running,
    /// The operation is complete.
    Succeeded,
    /// The operation failed, and is not retried.
    Failed,
}

impl OperationPhase {
    /// Returns the conditions of an operation, a backup or a restore in this phase.
    pub fn conditions(
        self,
        previous: Option<&Vec<Condition>>,
        message: Option<&str>,
        generation: Option<i64>,
        now: Timestamp,
    ) -> Vec<Condition> {
        let mut conditions = previous.cloned().unwrap_or_default();
        for (kind, phase) in [("Complete", Self::Succeeded), ("Failed", Self::Failed)] {
            let message = message.filter(|_| self == phase).unwrap_or_default();
            condition::set(
                &mut conditions,
                kind,
                (self == phase).into(),
                format!("{self:?}"),
                message,
                generation,
                now,
            );
        }
        conditions
    }
}

impl MachineOperationSpec {
    /// Returns the spec that defragments the etcd member of a Machine.
    pub fn defragmentation(machine: &str) -> Self {
        Self::new(machine, OperationType::DefragmentEtcd)
    }

    /// Returns the spec of an operation without options.
    pub fn new(machine: &str, type_: OperationType) -> Self {
        Self {
            machine_ref: LocalReference {
                name: machine.to_owned(),
            },
            type_,
            ..Self::default()
        }
    }
}

impl OperationType {
    /// Whether the operation uses the machine's power control.
    pub fn is_power(self) -> bool {
        matches!(self, Self::PowerOn | Self::PowerOff | Self::PowerCycle)
    }

    /// Whether the operation takes the host's node down.
    pub fn is_disruptive(self) -> bool {
        match self {
            Self::Reboot
            | Self::RestartKubernetes
            | Self::PowerOff
            | Self::PowerCycle
            | Self::Maintenance => true,
            Self::RemoveEtcdMember
            | Self::Join
            | Self::DefragmentEtcd
            | Self::PowerOn
            | Self::ShutDown => false,
        }
    }
}

impl MachineOperation {
    /// Whether the host has accepted the step `Halt`, and has not been seen to power off.
    pub fn awaits_power_off(&self) -> bool {
        let has_accepted = self.status.iter().any(|it| it.powered_off_at.is_some());
        self.spec.shutdown.is_some() && has_accepted && !self.is_finished()
    }

    /// Returns the phase, which is `Pending` if there is no status yet.
    pub fn phase(&self) -> OperationPhase {
        let status = self.status.as_ref();
        status.and_then(|status| status.phase).unwrap_or_default()
    }

    /// Whether the operation has succeeded or failed.
    pub fn is_finished(&self) -> bool {
        matches!(
            self.phase(),
            OperationPhase::Succeeded | OperationPhase::Failed
        )
    }

    /// Whether the operation has been approved, possibly with a permit that has expired: see [`labels::APPROVED`].
    pub fn is_approved(&self) -> bool {
        self.annotations().get(labels::APPROVED).map(String::as_str) == Some("true")
    }
}
