//! `NixosConfiguration`: a NixOS flake output applied to one Machine.

mod lockout;
mod status;

use k8s_openapi::apimachinery::pkg::apis::meta::v1::OwnerReference;
use kube::core::Duration;
use kube::{CustomResource, KubeSchema, ResourceExt};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::labels;
use crate::references::{LocalReference, SecretKeyReference};
use crate::stored;

pub use lockout::Lockout;
pub use status::{
    Attempt, NixosConfigurationStatus, Outcome, Reboot, StagedReset, StagedSystem, Step, Trial,
};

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

impl stored::Record for NixosConfigurationSpec {
    const KIND: stored::Kind = stored::Kind::PreviousSpec;
}

/// A file that is added to the flake's source or written to the host.
#[derive(KubeSchema, Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[x_kube(validation = ("self.valueType != 'Inline' || has(self.inline)", "inline is required if valueType is Inline"))]
#[x_kube(validation = ("self.valueType != 'SecretRef' || has(self.secretRef)", "secretRef is required if valueType is SecretRef"))]
#[serde(rename_all = "camelCase")]
pub struct AdditionalFile {
    /// Relative path of the file, without `..`. The base directory is `/var/lib/nio/files/` for
    /// a file that is written to the host, and `configurationSubdir` for any other.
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
    /// world-readable Nix store. `Host` writes it directly to the host, where a Secret always goes.
    #[serde(default)]
    pub deliver: Delivery,
    /// Adds a Secret to the flake's source instead of writing it to the host. Every user of the
    /// operator's host can then read it in the Nix store.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub unsafe_in_nix_store: bool,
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

impl AdditionalFile {
    /// Whether the file is written to the host, and not added to the flake's source.
    pub fn is_for_host(&self) -> bool {
        match self.value_type {
            ValueType::SecretRef if !self.unsafe_in_nix_store => true,
            _ => self.deliver == Delivery::Host,
        }
    }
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
    /// Whether the host reboots once if NICO cannot log in after a rollback, and its network still differs from before the
    /// change. For the nodes of a cluster, set the cluster's field of this name. Defaults to true.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub reboot_after_lockout: Option<bool>,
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
            reboot_after_lockout: None,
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

    /// The commit of the reset system, unless [`labels::RESET_COMMIT`] names another. A staged commit may be broken, so the
    /// applied one takes its place.
    pub fn own_reset_commit(&self) -> &str {
        let applied = self
            .status
            .as_ref()
            .and_then(|it| it.applied_commit.as_ref());
        applied
            .filter(|_| self.spec.hold)
            .unwrap_or(&self.spec.reference)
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
