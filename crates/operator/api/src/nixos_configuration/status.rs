//! The status of a NixosConfiguration.

use std::collections::BTreeMap;

use k8s_openapi::apimachinery::pkg::apis::meta::v1::{Condition, Time};
use kube::KubeSchema;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::labels;
use crate::settings::SettingChange;

/// The observed state of a NixosConfiguration.
#[derive(KubeSchema, Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct NixosConfigurationStatus {
    /// Generation of the spec that this status describes.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub observed_generation: Option<i64>,
    /// Name of the Machine to which the configuration is applied.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub target_machine: Option<String>,
    /// Git commit that is applied.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub applied_commit: Option<String>,
    /// Time at which the configuration was last applied.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub last_applied_time: Option<Time>,
    /// Hash (`sha256:…`) of all inputs that determine the desired system, except the commit.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub configuration_hash: Option<String>,
    /// Hash (`sha256:…`) of the paths and contents of the additional files.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub additional_files_hash: Option<String>,
    /// True once a full install has succeeded. The full install is then never repeated.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub full_disk_install_completed: Option<bool>,
    /// Time at which the full install started. The disk may have been erased since then. NICO
    /// starts another full install only if the annotation `nio.homystack.com/repeat-full-install`
    /// is set to exactly this time.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub full_install_started_time: Option<Time>,
    /// Nix store path of the system that is applied.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub system_path: Option<String>,
    /// Nix store path of the system that runs until the next reboot. Absent if it equals
    /// `systemPath`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub running_system_path: Option<String>,
    /// Generation number of the system profile on the host.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub generation: Option<i64>,
    /// Whether a reboot is required for the configuration, or its kernel, initrd or kernel modules,
    /// to take effect.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub reboot_required: Option<bool>,
    /// Set while the system has booted on trial, and becomes the boot default only once its Node is healthy.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub trial: Option<Trial>,
    /// Time at which NICO rebooted the host into a new system. It stays until an apply succeeds or is rolled back.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub rebooted_at: Option<Time>,
    /// The activation after which NICO could not log in.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub lockout: Option<Box<super::Lockout>>,
    /// systemd units that were failing both before and after the activation, and so caused no
    /// rollback. After a rollback, also the units that did not come back.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub failed_units: Vec<String>,
    /// Warning about an activation that had problems but was not rolled back.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub remark: Option<String>,
    /// Paths of the files that were delivered to the host, relative to `/var/lib/nio/files`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub host_files: Vec<String>,
    /// Whether NICO has stopped Kubernetes on the machine. A control plane node that is leaving its
    /// cluster must stay stopped until the configuration has been removed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub kubernetes_stopped: Option<bool>,
    /// The system that is staged on the host and awaits activation while `spec.hold` is true.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub staged: Option<StagedSystem>,
    /// The system that was applied before the current update. A rollback to it needs no source.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub previous: Option<StagedSystem>,
    /// The system from before `previous`, if the rollout of that one was superseded. A rollback to it needs no source either.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub before_previous: Option<StagedSystem>,
    /// The system of `onRemoveFlake`, which is staged before the machine leaves its cluster. Empty until then.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub reset: Option<StagedReset>,
    /// True if the reported drift is a join token that the host does not use.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub outdated_token: Option<bool>,
    /// The most recent attempt to apply the configuration.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub last_attempt: Option<Attempt>,
    /// Conditions `Ready`, `SourceReady`, `Evaluated`, `Built`, `Copied`, `Activated`, `Stalled`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(schema_with = "crate::schema::conditions")]
    pub conditions: Vec<Condition>,
}

/// A system that has been evaluated, built and copied to the host, but not activated.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct StagedSystem {
    /// Git commit.
    pub commit: String,
    /// Nix store path of the system.
    pub system_path: String,
    /// Kubernetes version in the closure, such as `1.31.4`. Absent if it cannot be determined.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub kubernetes_version: Option<String>,
    /// Whether the system and its host files are those that are applied, so that only the commit has to be recorded.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub unchanged: bool,
    /// The parts that differ from the running system: units, paths in `/etc`, and others such as `kernel`. Absent if
    /// that is unknown, or if there are more than 64.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub differences: Option<Vec<String>>,
    /// The settings of a control plane node that differ from the running system, and act on the whole cluster.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub settings: Vec<SettingChange>,
    /// The changed files that Kubernetes reads only when it starts. It restarts for them in the node's turn.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub startup_files: Vec<String>,
    /// Hash (`sha256:…`) of all inputs that determine the system, except the commit.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub configuration_hash: Option<String>,
}

/// A trial boot that waits for the verdict of the machine's cluster.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Trial {
    /// The kernel's ID of the boot.
    pub boot_id: String,
    /// Time at which NICO found the host in this boot.
    pub since: Time,
}

/// The system with which a machine can be reset while Git is unavailable.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct StagedReset {
    /// Generation of the spec for which the system was requested.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub generation: Option<i64>,
    /// Nix store path of the system. Absent if the flake was fetched, but the system could not be staged.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub system_path: Option<String>,
}

/// One attempt to apply a configuration.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Attempt {
    /// Git commit that was attempted.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub commit: Option<String>,
    /// Time at which the attempt started.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub started_at: Option<Time>,
    /// Time at which the attempt finished. Absent while it is in progress.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub finished_at: Option<Time>,
    /// The step that was reached.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub step: Option<Step>,
    /// Human-readable progress of a long-running step, such as the derivation being built, the
    /// amount copied, or the phase of a full install.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub progress: Option<String>,
    /// The finished share of a running build or copy.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub percent: Option<i64>,
    /// Set if the host has rebooted during the attempt.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub reboot: Option<Reboot>,
    /// Outcome of the attempt. Absent while it is in progress.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub outcome: Option<Outcome>,
    /// The error, with secrets redacted. Its build log or journal lines are in the Secret
    /// `nico-log-UID`, and in the output of `nico status`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub message: Option<String>,
    /// Number of consecutive failed attempts for the same desired state.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub failures: Option<i64>,
    /// Number of attempts for the same desired state that were rolled back.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub rollbacks: Option<i64>,
    /// Hash (`sha256:…`) of the desired state that was attempted.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub input_hash: Option<String>,
    /// Set if the attempt failed because a disk is full: for each directory that was measured, the
    /// number of bytes that must be available there. The next attempt starts when one of them is
    /// reached.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub awaited_space: BTreeMap<String, i64>,
    /// For each of the steps `Evaluate`, `Build`, `Copy` and `Activate`, the longest time in seconds
    /// that it took in a successful attempt for this commit.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub seconds: BTreeMap<String, i64>,
}

/// The cause of a reboot during an attempt.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub enum Reboot {
    /// NICO has rebooted the host into the new system.
    Requested,
    /// The host went down before the activation was confirmed, for example in a power cut.
    Unexpected,
}

/// The steps of applying a configuration, in order.
#[derive(
    Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize, JsonSchema,
)]
pub enum Step {
    /// The Git reference is resolved and the commit exported.
    Source,
    /// The additional files are gathered.
    Files,
    /// The flake output is evaluated to a derivation.
    Evaluate,
    /// The derivation is built.
    Build,
    /// A full install is performed instead of copying and activating.
    Install,
    /// The closure is copied to the host.
    Copy,
    /// The system profile is set and the configuration is activated.
    Activate,
    /// The activation is confirmed over a new SSH connection.
    Confirm,
    /// The result is recorded.
    Record,
}

/// Outcome of an attempt.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize, JsonSchema)]
pub enum Outcome {
    /// The host runs the desired configuration.
    Succeeded,
    /// A step failed.
    Failed,
    /// The host was rolled back to the previous generation.
    RolledBack,
}

impl StagedSystem {
    /// The maximum length of `differences`.
    pub const MAX_DIFFERENCES: usize = 64;
}

impl Trial {
    /// The annotation for a verdict.
    pub fn annotation(has_passed: bool) -> &'static str {
        if has_passed {
            labels::TRIAL_PASSED
        } else {
            labels::TRIAL_FAILED
        }
    }
}
