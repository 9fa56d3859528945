//! The result of a preview, which `--output json` prints.

use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;
use nico_api::kubernetes_cluster::Change;
use nico_clusters::report::plan_report::OrderReport;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// The output of `nico plan --ref` and `nico plan --working-tree`.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Preview {
    /// Time at which the state was read.
    pub observed_at: Time,
    /// URL of the API from which the state was read.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub api: Option<String>,
    /// The previewed clusters.
    pub clusters: Vec<ClusterPreview>,
}

/// The effect of a revision on one cluster.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct ClusterPreview {
    /// Namespace of the cluster.
    pub namespace: String,
    /// Name of the cluster.
    pub name: String,
    /// The previewed revision.
    pub revision: PreviewedRevision,
    /// The changes to the manifests of the cluster and of Machines that the preview includes.
    pub manifests: Vec<String>,
    /// The machines, control plane nodes first.
    pub machines: Vec<MachinePreview>,
    /// The changes to the labels, annotations and taints of Nodes. Empty unless the workload cluster was queried.
    #[serde(default)]
    pub nodes: Vec<String>,
    /// The expected rollout.
    pub rollout: Rollout,
    /// Additional notes.
    pub remarks: Vec<String>,
}

/// The origin of the previewed files.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct PreviewedRevision {
    /// The branch, tag or commit that was requested. Absent for the working tree.
    #[serde(rename = "ref", skip_serializing_if = "Option::is_none")]
    pub reference: Option<String>,
    /// The commit. For the working tree, this is `HEAD`.
    pub commit: String,
    /// Files of the working tree whose uncommitted changes are included.
    pub uncommitted: Vec<String>,
    /// Files of the working tree that Git does not track, and that Nix therefore cannot see.
    pub untracked: Vec<String>,
}

/// The effect of a revision on one machine.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct MachinePreview {
    /// Name of the Machine.
    pub name: String,
    /// `control-plane` or `worker`.
    pub role: String,
    /// The kind of change.
    pub outcome: Outcome,
    /// The commit that the machine runs. Absent for a new machine.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub running_commit: Option<String>,
    /// Store path of the new system. Absent if it depends on a secret or on a commit that does not exist yet.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub system_path: Option<String>,
    /// Whether the machine's Node is drained.
    pub drain: bool,
    /// The reason why the Node of an updated machine is drained or not.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub drain_reason: Option<String>,
    /// The changes.
    #[serde(flatten)]
    pub changes: Changes,
}

/// The kind of change to a machine.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub enum Outcome {
    /// The machine keeps its system.
    #[default]
    Unchanged,
    /// The machine activates a system.
    Update,
    /// The machine joins the cluster, and keeps its disks.
    Join,
    /// The machine's disks are erased to install NixOS, and it joins the cluster.
    Install,
    /// The machine leaves the cluster, and is reset.
    Remove,
    /// NICO stops managing the machine of an adopted cluster, and does not change it.
    Release,
    /// The machine's new system does not evaluate.
    Error,
}

/// The differences between the running and the new system of a machine.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Changes {
    /// The evaluation error, starting with the message from Nix.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub error: Option<String>,
    /// Whether the machine reboots.
    pub reboot: Reboot,
    /// The changes that need a reboot.
    pub reboot_reasons: Vec<String>,
    /// Whether the running system stays as it is until the next boot.
    pub deferred: bool,
    /// The packages whose versions change: those that the system refers to directly, then their dependencies.
    pub packages: Vec<PackageChange>,
    /// The packages that keep their version but get another store path, for example because of a dependency.
    pub rebuilt: Vec<String>,
    /// The systemd units that the activation affects.
    pub units: Vec<UnitChange>,
    /// The files and directories in `/etc` that change.
    pub files: Vec<FileChange>,
    /// Additional notes.
    pub remarks: Vec<String>,
}

/// Whether a machine reboots.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub enum Reboot {
    /// No reboot is needed.
    #[default]
    No,
    /// NICO reboots the machine.
    Yes,
    /// A reboot is needed, but `rollout.reboot` does not allow it.
    Required,
}

/// A package that is added or removed, or whose version changes.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct PackageChange {
    /// Name of the package.
    pub name: String,
    /// The kind of change.
    pub change: VersionChange,
    /// The versions in the running system, lowest first.
    pub from: Vec<String>,
    /// The versions in the new system, lowest first.
    pub to: Vec<String>,
    /// Whether only other packages refer to this one.
    pub dependency: bool,
}

/// The kind of change to a package.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub enum VersionChange {
    /// The highest version increases.
    Upgraded,
    /// The highest version decreases.
    Downgraded,
    /// The system has several versions, and one other than the highest changes.
    Changed,
    /// The package is new.
    Added,
    /// The package is removed.
    Removed,
}

/// The effect of an activation on a systemd unit.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct UnitChange {
    /// Name of the unit.
    pub name: String,
    /// The action.
    pub action: UnitAction,
    /// Whether the action depends on the unit being active, which the configuration does not determine.
    pub if_active: bool,
    /// The cause. Names the settings that change, but never their values.
    pub why: String,
}

/// An action on a systemd unit.
#[derive(
    Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, JsonSchema,
)]
pub enum UnitAction {
    /// The unit is stopped.
    Stop,
    /// The unit is restarted, or stopped and then started.
    Restart,
    /// The unit is reloaded.
    Reload,
    /// The unit is started.
    Start,
    /// The unit changes, but keeps running as it is.
    Skip,
}

/// A change to a file or directory in `/etc`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct FileChange {
    /// The absolute path.
    pub path: String,
    /// The kind of change.
    pub change: FileAction,
}

/// The kind of change to a file.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub enum FileAction {
    /// The file is new.
    Added,
    /// The file's store path, mode or owner changes.
    Changed,
    /// The file is removed.
    Removed,
}

/// The expected rollout, provided that each of its steps succeeds.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Rollout {
    /// The order in which the roles are updated. Absent if no machine is updated.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub order: Option<OrderReport>,
    /// The steps, in order.
    pub steps: Vec<Step>,
    /// The reasons why the rollout would not start, or would not finish.
    pub blockers: Vec<String>,
    /// The machines whose change the blockers prevent.
    pub waiting: Vec<String>,
    /// The reason why the change of the Kubernetes version would not be made. It is also among the blockers.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub refusal: Option<String>,
}

/// Machines that are changed at the same time.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Step {
    /// `Update`, `Join` or `Remove`.
    pub change: Change,
    /// The machines.
    pub machines: Vec<String>,
}

impl Preview {
    /// Whether the new system of a machine does not evaluate.
    pub fn has_errors(&self) -> bool {
        let mut machines = self.clusters.iter().flat_map(|it| &it.machines);
        machines.any(|it| it.outcome == Outcome::Error)
    }

    /// Whether a machine or a manifest would change, or a rollout would be blocked.
    pub fn has_changes(&self) -> bool {
        self.clusters.iter().any(|cluster| {
            let mut machines = cluster.machines.iter();
            machines.any(|it| it.outcome != Outcome::Unchanged)
                || !cluster.manifests.is_empty()
                || !cluster.nodes.is_empty()
                || !cluster.rollout.blockers.is_empty()
        })
    }
}
