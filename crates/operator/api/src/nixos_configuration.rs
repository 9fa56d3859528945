//! `NixosConfiguration`: a NixOS flake output applied to one Machine.

use std::collections::BTreeMap;

use k8s_openapi::apimachinery::pkg::apis::meta::v1::{Condition, OwnerReference, Time};
use kube::core::Duration;
use kube::{CustomResource, KubeSchema, ResourceExt};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::labels;
use crate::references::{LocalReference, SecretKeyReference};

/// The desired NixOS configuration of one Machine.
#[derive(CustomResource, KubeSchema, Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[kube(
    group = "nio.homystack.com",
    version = "v1alpha1",
    kind = "NixosConfiguration",
    plural = "nixosconfigurations",
    shortname = "nixconf",
    category = "nico",
    namespaced,
    status = "NixosConfigurationStatus",
    derive = "Default",
    derive = "PartialEq",
    doc = "NixosConfiguration applies a NixOS configuration from a flake in Git to one Machine, and \
     keeps it up to date.",
    printcolumn(
        name = "Machine",
        type_ = "string",
        json_path = ".spec.machineRef.name",
        description = "The Machine to which the configuration is applied"
    ),
    printcolumn(
        name = "Flake",
        type_ = "string",
        json_path = ".spec.flake",
        description = "The flake output"
    ),
    printcolumn(
        name = "Ready",
        type_ = "string",
        json_path = r#".status.conditions[?(@.type=="Ready")].status"#,
        description = "Whether the machine runs the desired configuration"
    ),
    printcolumn(
        name = "Reason",
        type_ = "string",
        json_path = r#".status.conditions[?(@.type=="Ready")].reason"#,
        description = "Reason of the Ready condition"
    ),
    printcolumn(
        name = "Commit",
        type_ = "string",
        json_path = ".status.appliedCommit",
        description = "The Git commit that is applied",
        priority = 1
    ),
    printcolumn(
        name = "System",
        type_ = "string",
        json_path = ".status.systemPath",
        description = "Nix store path of the applied system",
        priority = 1
    ),
    printcolumn(
        name = "Age",
        type_ = "date",
        json_path = ".metadata.creationTimestamp",
        description = "Time since creation"
    )
)]
#[x_kube(
    validation = Rule::new("(has(self.gitRepo) && size(self.gitRepo) > 0) || !self.flake.startsWith('#') && !self.flake.startsWith('.#')")
        .message("gitRepo is required unless flake is a full reference such as github:owner/repo#name")
)]
#[serde(rename_all = "camelCase")]
pub struct NixosConfigurationSpec {
    /// URL of the Git repository that contains the flake: `https`, `http`, `ssh`, `file`, or
    /// `user@host:path`. `file` URLs require the operator to run with `NIO_ALLOW_FILE_URLS=true`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(
        length(max = 2048),
        regex(pattern = r"^((https?|ssh|file)://[^\s]+|[A-Za-z0-9._-]+@[A-Za-z0-9._-]+:[^\s]+)?$")
    )]
    pub git_repo: Option<String>,
    /// Git branch, tag or full commit hash.
    #[serde(rename = "ref", default = "default_ref")]
    #[schemars(
        length(min = 1, max = 255),
        regex(pattern = r"^[^\s~^:?*\[\\-][^\s~^:?*\[\\]*$")
    )]
    pub reference: String,
    /// Secret with the credentials for the Git repository. It must contain either `token`, or
    /// `username` and `password`, or `ssh-privatekey` and optionally `known_hosts`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub credentials_ref: Option<LocalReference>,
    /// Flake output to apply: `#name` or `.#name` for an output in `gitRepo`, or a full flake
    /// reference such as `github:owner/repo/ref#name`, which overrides `gitRepo` and `ref`.
    #[schemars(
        length(min = 2, max = 1024),
        regex(pattern = r"^[^\s#]*#[A-Za-z0-9_][A-Za-z0-9_.-]*$")
    )]
    pub flake: String,
    /// Flake output to apply when this object is deleted, in the same format as `flake`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(
        length(max = 1024),
        regex(pattern = r"^([^\s#]*#[A-Za-z0-9_][A-Za-z0-9_.-]*)?$")
    )]
    pub on_remove_flake: Option<String>,
    /// Directory in the repository that contains `flake.nix`. Must be a relative path without `..`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[x_kube(validation = ("!self.startsWith('/') && !self.split('/').exists(part, part == '..')", "configurationSubdir must be relative and must not contain '..'"))]
    #[schemars(length(max = 1024))]
    pub configuration_subdir: Option<String>,
    /// Whether the repository's submodules are fetched. Defaults to true. Without them, their directories are
    /// empty, as they are for Nix.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub recurse_submodules: Option<bool>,
    /// Performs a one-time full install with `nixos-anywhere`. This erases the disk.
    #[serde(default)]
    pub full_install: bool,
    /// The Machine to configure, in the same namespace.
    pub machine_ref: LocalReference,
    /// Files to add to the flake's source or to write to the host.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 64))]
    pub additional_files: Vec<AdditionalFile>,
    /// Settings for activating, confirming and rolling back the configuration.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub activation: Option<Activation>,
    /// Stages the configuration without activating it: the system is evaluated, built and copied to
    /// the host, and reported in `status.staged`. Setting this field to false activates the system.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub hold: bool,
}

/// A file that is added to the flake's source or written to the host.
#[derive(KubeSchema, Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[x_kube(validation = ("self.valueType != 'Inline' || has(self.inline)", "inline is required if valueType is Inline"))]
#[x_kube(validation = ("self.valueType != 'SecretRef' || has(self.secretRef)", "secretRef is required if valueType is SecretRef"))]
#[serde(rename_all = "camelCase")]
pub struct AdditionalFile {
    /// Relative path of the file, without `..`. The base directory is `configurationSubdir` for
    /// `deliver: Flake`, and `/var/lib/nio/files/` for `deliver: Host`.
    #[x_kube(validation = ("!self.startsWith('/') && !self.split('/').exists(part, part == '..' || part == '' || part == '.')", "path must be relative and must not contain '..', '.' or empty parts"))]
    #[schemars(length(min = 1, max = 1024))]
    pub path: String,
    /// Source of the file's content: the `inline` field (`Inline`), a Secret (`SecretRef`), or the
    /// machine's `nixos-facter` report (`NixosFacter`).
    pub value_type: ValueType,
    /// The file's content, if `valueType` is `Inline`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 524288))]
    pub inline: Option<String>,
    /// The Secret that contains the file's content, if `valueType` is `SecretRef`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub secret_ref: Option<SecretKeyReference>,
    /// Delivery method. `Flake` adds the file to the flake's source, which puts it in the
    /// world-readable Nix store. `Host` writes it directly to the host, and never to a Nix store.
    #[serde(default)]
    pub deliver: Delivery,
    /// Octal permissions of a file that is delivered to the host. Defaults to `0400`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(regex(pattern = r"^0?[0-7]{3}$"))]
    pub mode: Option<String>,
    /// Owner of a file that is delivered to the host, as `user` or `user:group`. Defaults to
    /// `root:root`. If the configuration itself creates the owner, ownership is set after the
    /// activation.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(regex(pattern = r"^[A-Za-z_][A-Za-z0-9._-]*(:[A-Za-z_][A-Za-z0-9._-]*)?$"))]
    pub owner: Option<String>,
}

/// Source of an additional file's content.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize, JsonSchema)]
pub enum ValueType {
    /// From the field `inline`.
    #[default]
    Inline,
    /// From a key of a Secret.
    SecretRef,
    /// From the `nixos-facter` report of the machine.
    NixosFacter,
}

/// Delivery method of an additional file.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize, JsonSchema)]
pub enum Delivery {
    /// Added to the flake's source.
    #[default]
    Flake,
    /// Written directly to the host.
    Host,
}

/// Settings for activating, confirming and rolling back a configuration.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Activation {
    /// Action passed to `switch-to-configuration`. `Switch` activates the system now and makes it
    /// the boot default. `Boot` only makes it the boot default. `Test` only activates it now.
    #[serde(default, skip_serializing_if = "is_default")]
    pub action: ActivationAction,
    /// Time that the host waits for NICO to confirm the activation over a new SSH connection before
    /// it rolls back.
    #[serde(
        default = "default_confirm_timeout",
        skip_serializing_if = "is_default_timeout"
    )]
    #[serde(deserialize_with = "crate::duration::deserialize")]
    #[schemars(schema_with = "crate::schema::duration")]
    pub confirm_timeout: Duration,
    /// Time for which the host watches the services that the activation starts. One that crashes
    /// within this time, and does not recover, fails the activation. The default is 10 seconds.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[serde(deserialize_with = "crate::duration::deserialize_option")]
    #[schemars(schema_with = "crate::schema::duration")]
    pub min_healthy_time: Option<Duration>,
    /// Time after which a trial boot that hangs or has no network ends in the previous system. The default is 5
    /// minutes. With `0s`, a new kernel becomes the boot default without a trial.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[serde(deserialize_with = "crate::duration::deserialize_option")]
    #[schemars(schema_with = "crate::schema::duration")]
    pub boot_timeout: Option<Duration>,
    /// Whether the host rolls back to the previous generation if the activation is not confirmed.
    #[serde(default = "default_true", skip_serializing_if = "Clone::clone")]
    pub rollback: bool,
    /// Reboot policy. `Never` only reports the need for a reboot in `status.rebootRequired`.
    /// `IfNeeded` reboots after `action: Boot`, after a change to the kernel, initrd or kernel
    /// modules, and if the change cannot be applied to the running system.
    #[serde(default, skip_serializing_if = "is_default")]
    pub reboot: RebootPolicy,
}

/// Default values are not serialized, so that a server-side apply of one field does not take
/// ownership of the others.
fn is_default<T: Default + PartialEq>(value: &T) -> bool {
    *value == T::default()
}

fn is_default_timeout(timeout: &Duration) -> bool {
    *timeout == default_confirm_timeout()
}

impl Activation {
    /// Returns the time limit of a trial boot, with its default applied.
    pub fn boot_timeout(&self) -> std::time::Duration {
        self.boot_timeout
            .map_or(std::time::Duration::from_mins(5), Into::into)
    }
}

impl Default for Activation {
    fn default() -> Self {
        Self {
            action: ActivationAction::default(),
            confirm_timeout: default_confirm_timeout(),
            min_healthy_time: None,
            boot_timeout: None,
            rollback: true,
            reboot: RebootPolicy::default(),
        }
    }
}

/// Action passed to `switch-to-configuration`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub enum ActivationAction {
    /// Activate the system now and make it the boot default.
    #[default]
    Switch,
    /// Make the system the boot default without activating it.
    Boot,
    /// Activate the system now without making it the boot default.
    Test,
}

/// Whether a machine may be rebooted.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub enum RebootPolicy {
    /// Never reboot. `status.rebootRequired` reports when a reboot is needed.
    #[default]
    Never,
    /// Reboot after `action: Boot`, after a change to the kernel, initrd or kernel modules, and if
    /// the change cannot be applied to the running system.
    IfNeeded,
}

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

/// The condition types of a NixosConfiguration.
pub mod conditions {
    /// The machine runs the desired configuration.
    pub const READY: &str = "Ready";
    /// The Git reference is resolved and the commit is exported.
    pub const SOURCE_READY: &str = "SourceReady";
    /// The flake output evaluates.
    pub const EVALUATED: &str = "Evaluated";
    /// The system is built.
    pub const BUILT: &str = "Built";
    /// The closure is on the host.
    pub const COPIED: &str = "Copied";
    /// The system is active and confirmed.
    pub const ACTIVATED: &str = "Activated";
    /// The operator does not retry until an input changes.
    pub const STALLED: &str = "Stalled";
}

impl NixosConfiguration {
    /// Returns the reference to the KubernetesCluster that has created this configuration.
    pub fn owning_cluster(&self) -> Option<&OwnerReference> {
        let mut owners = self.owner_references().iter();
        owners.find(|owner| owner.kind == "KubernetesCluster")
    }

    /// Whether the trial boot in the status has passed; `None` until the cluster has decided.
    pub fn trial_verdict(&self) -> Option<bool> {
        let boot = &self.status.as_ref()?.trial.as_ref()?.boot_id;
        [true, false]
            .into_iter()
            .find(|it| self.annotations().get(Trial::annotation(*it)) == Some(boot))
    }

    /// Whether the controller can stage the reset system for this generation, and has not tried to.
    pub fn lacks_reset(&self) -> bool {
        let reset = self.status.as_ref().and_then(|it| it.reset.as_ref());
        reset.is_some_and(|it| it.generation != self.metadata.generation)
    }

    /// Whether the reset system has been requested for this generation: see [`labels::STAGE_RESET`].
    pub fn is_reset_requested(&self) -> bool {
        self.annotations()
            .get(labels::STAGE_RESET)
            .is_some_and(|it| it.parse().ok() == self.metadata.generation)
    }

    /// Whether the machine leaves its cluster: see [`labels::REMOVAL_APPROVED`].
    pub fn is_removal_approved(&self) -> bool {
        let approved = self.annotations().get(labels::REMOVAL_APPROVED);
        approved.is_some() && approved == self.metadata.uid.as_ref()
    }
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

impl NixosConfigurationSpec {
    /// Returns the activation settings, with defaults applied.
    pub fn activation(&self) -> Activation {
        self.activation.clone().unwrap_or_default()
    }
}

fn default_ref() -> String {
    "main".to_owned()
}

fn default_confirm_timeout() -> Duration {
    Duration::from(std::time::Duration::from_secs(60))
}

fn default_true() -> bool {
    true
}
