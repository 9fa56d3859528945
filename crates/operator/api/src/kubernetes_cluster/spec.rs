//! The spec of a `KubernetesCluster`, and the definition of the resource.

use k8s_openapi::apimachinery::pkg::apis::meta::v1::LabelSelector;
use k8s_openapi::apimachinery::pkg::util::intstr::IntOrString;
use kube::core::Duration;
use kube::{CustomResource, KubeSchema};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::drain::{Drain, HarmlessChanges};
use super::gates::Gate;
use super::groups::WorkerGroup;
use super::maintenance::Maintenance;
use super::notifications::Provider;
use super::restart::Before;
use super::status::KubernetesClusterStatus;
use crate::etcd_backup::BackupPolicy;
use crate::nixos_configuration::RebootPolicy;
use crate::references::LocalReference;
use crate::remediation::Remediation;

/// The desired state of a workload cluster.
#[derive(CustomResource, KubeSchema, Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[kube(
    group = "nico.homystack.com",
    version = "v1alpha1",
    kind = "KubernetesCluster",
    plural = "kubernetesclusters",
    shortname = "kcluster",
    shortname = "k8scluster",
    category = "nico",
    namespaced,
    status = "KubernetesClusterStatus",
    derive = "Default",
    derive = "PartialEq",
    doc = "KubernetesCluster is a workload cluster whose nodes are Machines configured from a NixOS flake.",
    printcolumn(
        name = "Phase",
        type_ = "string",
        json_path = ".status.phase",
        description = "Lifecycle phase of the cluster"
    ),
    printcolumn(
        name = "Control Plane",
        type_ = "string",
        json_path = ".status.controlPlaneReady",
        description = "Ready and desired control plane nodes"
    ),
    printcolumn(
        name = "Data Plane",
        type_ = "string",
        json_path = ".status.dataPlaneReady",
        description = "Ready and desired workers"
    ),
    printcolumn(
        name = "Kubeconfig",
        type_ = "string",
        json_path = ".status.kubeconfigSecret",
        description = "Name of the Secret that contains the kubeconfig"
    ),
    printcolumn(
        name = "Revision",
        type_ = "string",
        json_path = ".status.revision.shortCommit",
        description = "Git commit that every node runs"
    ),
    printcolumn(
        name = "Endpoint",
        type_ = "string",
        json_path = ".spec.controlPlaneEndpoint.host",
        description = "Address of the cluster's API server",
        priority = 1
    ),
    printcolumn(
        name = "Rollout",
        type_ = "string",
        json_path = ".status.rollout.message",
        description = "Progress of the rollout",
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
    validation = Rule::new("!has(self.dataPlane) || !has(self.dataPlane.machines) || !has(self.controlPlane.machines) || !self.dataPlane.machines.exists(machine, machine in self.controlPlane.machines)")
        .message("a machine cannot be listed in both controlPlane and dataPlane"),
    validation = Rule::new("(has(self.adopted) && self.adopted) == (has(oldSelf.adopted) && oldSelf.adopted)")
        .message("adopted cannot be changed; use `nico release` to stop managing an adopted cluster"),
    validation = Rule::new("!has(self.adopted) || !self.adopted || (self.installMode == 'Never' && !has(self.unsafeSecretsInNixStore))")
        .message("an adopted cluster requires installMode: Never, and cannot have unsafeSecretsInNixStore"),
    validation = Rule::new("!has(self.adopted) || !self.adopted || (!has(self.controlPlane.machineSelector) && (!has(self.dataPlane) || !has(self.dataPlane.machineSelector)))")
        .message("an adopted cluster must list its machines by name, without machineSelector")
)]
#[serde(rename_all = "camelCase")]
pub struct KubernetesClusterSpec {
    /// URL of the Git repository that contains the flake. Defaults to the operator's
    /// `NICO_DEFAULT_GIT_REPO`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(
        length(max = 2048),
        regex(pattern = r"^((https?|ssh|file)://[^\s]+|[A-Za-z0-9._-]+@[A-Za-z0-9._-]+:[^\s]+)?$")
    )]
    pub git_repo: Option<String>,
    /// Git branch, tag or full commit hash. Defaults to the repository's default branch.
    #[serde(rename = "ref", default, skip_serializing_if = "Option::is_none")]
    #[schemars(
        length(max = 255),
        regex(pattern = r"^([^\s~^:?*\[\\-][^\s~^:?*\[\\]*)?$")
    )]
    pub reference: Option<String>,
    /// Directory in the repository that contains `flake.nix`. Must be a relative path without `..`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[x_kube(validation = ("!self.startsWith('/') && !self.split('/').exists(part, part == '..')", "configurationSubdir must be relative and must not contain '..'"))]
    #[schemars(length(max = 1024))]
    pub configuration_subdir: Option<String>,
    /// Whether the repository's submodules are fetched. Defaults to true. Without them, their directories are
    /// empty, as they are for Nix.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub recurse_submodules: Option<bool>,
    /// Files and directories that the flake does not read, relative to the root of the repository. `*` matches any text,
    /// including `/`. A commit that changes only these is not evaluated.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 64), inner(length(min = 1, max = 256)))]
    pub ignored_paths: Vec<String>,
    /// Secret with the credentials for the Git repository. It must contain either `token`, or
    /// `username` and `password`, or `ssh-privatekey` and optionally `known_hosts`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub credentials_ref: Option<LocalReference>,
    /// If set, the cluster gets a commit only after another cluster has run it. Manifests still apply at once.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub promotion: Option<Box<super::Promotion>>,
    /// The Machines that run the control plane. At least one is required.
    #[x_kube(validation = ("(has(self.machines) && size(self.machines) > 0) || (has(self.count) && self.count > 0)", "controlPlane requires either machines, or machineSelector with a count of at least 1"))]
    #[x_kube(validation = ("(has(self.machines) && size(self.machines) > 0) || has(self.machineSelector)", "controlPlane requires machineSelector if machines is not set"))]
    pub control_plane: Plane,
    /// The Machines that run as workers.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[x_kube(validation = ("!has(self.count) || self.count == 0 || (has(self.machines) && size(self.machines) > 0) || has(self.machineSelector)", "dataPlane.count requires machines or machineSelector"))]
    #[x_kube(validation = ("!has(self.machineSelector) || (has(self.machines) && size(self.machines) > 0) || has(self.count)", "dataPlane.machineSelector requires count"))]
    pub data_plane: Option<Plane>,

    /// The label of Machines that names their failure domain, such as a rack. New control plane machines are spread over
    /// the domains, workers are disrupted in one domain at a time, and Nodes get the label `topology.kubernetes.io/zone`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = 317))]
    pub failure_domain_label: Option<String>,

    /// Whether new Nodes register with a taint that keeps Pods away until NICO has applied their Machine's `spec.node`.
    /// Defaults to true. The flake receives the taint in `cluster.nix`, so changing this field starts a rollout.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub startup_taint: Option<bool>,
    /// Stable address of the cluster's API server, such as a virtual IP or a load balancer.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    // A pattern, because Kubernetes accepts `isIP` in a CRD only from version 1.31.
    #[x_kube(validation = ("!has(self.virtualIP) || !self.virtualIP || self.host.matches('^((25[0-5]|2[0-4][0-9]|1[0-9][0-9]|[1-9]?[0-9])[.]){3}(25[0-5]|2[0-4][0-9]|1[0-9][0-9]|[1-9]?[0-9])$|^([0-9A-Fa-f]{0,4}:){2,7}[0-9A-Fa-f]{0,4}$')", "controlPlaneEndpoint.host must be an IP address if virtualIP is true"))]
    #[x_kube(validation = ("!has(self.virtualIP) || !self.virtualIP || self.port == 6443", "controlPlaneEndpoint.port must be 6443, the port of the API server, if virtualIP is true"))]
    pub control_plane_endpoint: Option<Endpoint>,
    /// The secrets that are added to the flake's source instead of being written to the hosts. Every user of
    /// the operator's host can then read them in the Nix store.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 3))]
    pub unsafe_secrets_in_nix_store: Vec<SecretFile>,
    /// Deprecated: has no effect.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(extend("enum" = ["Flake", "Host"]))]
    pub secret_delivery: Option<String>,
    /// Deprecated: `false` leaves out the files `machine-ssh-key` and `machine-ssh-key.pub`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub deliver_ssh_key: Option<bool>,
    /// Controls which machines get a full install, which erases the disk. `Auto`: only machines
    /// that are running an installer from RAM. `Never`: none. `Always`: every machine that has not
    /// had a full install yet.
    #[serde(default)]
    pub install_mode: InstallMode,
    /// Whether the cluster was already running when NICO took it over. NICO adds no files to the
    /// flake of such a cluster, never initializes it, and never resets its machines, not even when
    /// the cluster is deleted. Nothing is changed until `nico adopt` has confirmed the adoption.
    /// This field cannot be changed.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub adopted: bool,
    /// Whether only `nico delete` can delete the cluster. Without this field, `kubectl delete` also resets the
    /// hosts, but only after a backup, and only if no volume is claimed.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub deletion_protection: bool,
    /// Pauses the rollout. Updates in progress are completed.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub paused: bool,
    /// Strategy for rolling out changes to the nodes.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub rollout: Option<RolloutStrategy>,
    /// The schedule, the storage and the key of the etcd backups. Without this field, its defaults apply.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub backup: Option<Box<BackupPolicy>>,
    /// Whether NICO defragments an etcd member that is full or has much unused space, at most once a day. If the
    /// cluster has maintenance windows, it waits for one. Defaults to true.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub defragment_etcd: Option<bool>,

    /// Whether a host reboots once if NICO cannot log in after its rollback, and its network still differs from before the
    /// change. With power control, NICO cycles a host that stays silent. A host that may need a passphrase is spared.
    /// Defaults to true.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub reboot_after_lockout: Option<bool>,

    /// If set, even to `{}`, NICO repairs a node that stays unhealthy: it restarts Kubernetes, reboots, power-cycles, and
    /// finally replaces it with a spare.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub remediation: Option<Box<Remediation>>,

    /// Software whose end of life is not reported, neither by the condition `Supported` nor by a metric.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 3))]
    pub exempt_from_support_check: Vec<super::Software>,

    /// The services that receive notifications and commit statuses.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 8), extend("x-kubernetes-list-type" = "map", "x-kubernetes-list-map-keys" = ["name"]))]
    pub notifications: Vec<Provider>,
    /// The Flux installation that `nico bootstrap` sets up in the cluster. The operator ignores
    /// this field.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub flux: Option<Box<Flux>>,
}

/// A file with a secret that a cluster delivers to its machines.
#[derive(
    Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, JsonSchema,
)]
#[serde(rename_all = "kebab-case")]
pub enum SecretFile {
    /// The token with which nodes of k3s and RKE2 join.
    JoinToken,
    /// A token in kubeadm's format.
    BootstrapToken,
    /// The machine's own private SSH key.
    MachineSshKey,
}

impl SecretFile {
    /// The name of the file.
    pub const fn path(self) -> &'static str {
        match self {
            Self::JoinToken => "join-token",
            Self::BootstrapToken => "bootstrap-token",
            Self::MachineSshKey => "machine-ssh-key",
        }
    }
}

/// The Git repository that Flux syncs to the cluster, and the Secrets that Flux needs.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Flux {
    /// Directory that Flux applies first, relative to the root of the repository.
    #[schemars(length(min = 1, max = 1024))]
    pub path: String,
    /// URL of the Git repository. Defaults to the cluster's `gitRepo` and `ref`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 2048))]
    pub git_repo: Option<String>,
    /// Git branch, or a full reference name such as `refs/tags/v1`.
    #[serde(rename = "ref", default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 255))]
    pub reference: Option<String>,
    /// Secret with the credentials for the Git repository, in the same format as the cluster's
    /// `credentialsRef`. The Secret is copied to the workload cluster.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub credentials_ref: Option<LocalReference>,
    /// Secret with age keys for SOPS. The name of each key must end with `.agekey`. The Secret is
    /// copied to the workload cluster as `sops-age`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub decryption_ref: Option<LocalReference>,
    /// Flux version or version range. Defaults to `2.x`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 64))]
    pub version: Option<String>,
}

/// The Machines of one role, given either as a list of names or as a label selector and a count.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Plane {
    /// Names of the Machines, in the order in which they are used. Takes precedence over
    /// `machineSelector` and `count`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(schema_with = "crate::schema::machine_names")]
    pub machines: Option<Vec<String>>,
    /// Label selector for the Machines that are eligible for this role.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(schema_with = "crate::schema::label_selector")]
    pub machine_selector: Option<LabelSelector>,
    /// Number of Machines to select. Ignored if `machines` is set.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(range(min = 0, max = 5000))]
    pub count: Option<i32>,
}

/// Address of a Kubernetes API server.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Endpoint {
    /// DNS name or IP address.
    #[schemars(length(min = 1, max = 253), regex(pattern = r"^[A-Za-z0-9.:-]+$"))]
    pub host: String,
    /// TCP port.
    #[serde(default = "default_api_port")]
    #[schemars(range(min = 1, max = 65535))]
    pub port: i32,
    /// Whether `host` is a virtual IP that the control plane nodes hold themselves. It must be a
    /// free address in their subnet, and `port` must be 6443. The flake receives this field in
    /// `cluster.nix` and provides the address. Leave it unset for your own load balancer.
    #[serde(
        rename = "virtualIP",
        default,
        skip_serializing_if = "std::ops::Not::not"
    )]
    pub virtual_ip: bool,
}

/// Controls which machines get a full install, which erases the disk.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize, JsonSchema)]
pub enum InstallMode {
    /// Only machines that are running an installer from RAM.
    #[default]
    Auto,
    /// No machine.
    Never,
    /// Every machine that has not had a full install yet.
    Always,
}

/// Strategy for rolling out changes to the nodes.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct RolloutStrategy {
    /// Order in which the roles are updated. `Auto` updates the control plane first if the rollout
    /// upgrades Kubernetes, and the workers first otherwise. `WorkersFirst` and `ControlPlaneFirst`
    /// set a fixed order. They also let a downgrade or a skipped minor version through, with a warning.
    #[serde(default)]
    pub order: RolloutOrder,
    /// A Kubernetes version, such as `1.31.4`, that is rolled out although it is a downgrade, skips a
    /// minor version, or removes an API that is in use.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub allow_version: Option<String>,
    /// Deprecated: has no effect.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub check_removed_apis: Option<bool>,
    /// Maximum number of workers that can be unavailable at the same time: an integer of at least
    /// 1, or a percentage.
    #[serde(default = "default_max_unavailable")]
    #[schemars(schema_with = "crate::schema::number_or_percentage")]
    pub max_unavailable_workers: IntOrString,

    /// Groups of workers, which are updated in this order. The workers in no group come last.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 32), extend("x-kubernetes-list-type" = "map", "x-kubernetes-list-map-keys" = ["name"]))]
    pub worker_groups: Vec<WorkerGroup>,
    /// Settings for draining a node before it is disrupted.
    #[serde(default)]
    pub drain: Drain,
    /// If set, even to `{}`, a change that cannot affect Pods needs no drain, and reaches the workers in growing waves. The
    /// cluster also stays `Ready` while a commit is staged, until a system turns out to differ.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub harmless_changes: Option<HarmlessChanges>,
    /// Maximum time for a node to become Ready after its update.
    #[serde(default = "default_node_ready_timeout")]
    #[serde(deserialize_with = "crate::duration::deserialize")]
    #[schemars(schema_with = "crate::schema::duration")]
    pub node_ready_timeout: Duration,
    /// Minimum time for which a node must stay healthy after its update before it counts as
    /// updated. The period starts when the node's kubelet has renewed its Lease, and can extend
    /// beyond `nodeReadyTimeout`.
    #[serde(default = "default_min_healthy_time")]
    #[serde(deserialize_with = "crate::duration::deserialize")]
    #[schemars(schema_with = "crate::schema::duration")]
    pub min_healthy_time: Duration,
    /// Time that a workload gets to recover from a drain, after which the rollout stops. Until then, the next node is not
    /// drained, and a drain keeps the last ready replica until another is ready. Defaults to 10 minutes. `0s` switches
    /// this protection off.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[serde(deserialize_with = "crate::duration::deserialize_option")]
    #[schemars(schema_with = "crate::schema::duration")]
    pub wait_for_workloads: Option<Duration>,
    /// Time after the end of a rollout in which an updated node that goes down is still rolled back. Defaults to
    /// 10 minutes. It delays no later commit.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[serde(deserialize_with = "crate::duration::deserialize_option")]
    #[schemars(schema_with = "crate::schema::duration")]
    pub watch_time: Option<Duration>,
    /// Components that the health check does not compare: a workload or static Pod as `NAMESPACE/NAME`, a
    /// systemd unit such as `backup.service`, or the tests `pod-start`, `pod-network`, `kubelet-api`, `workers`
    /// and `k0s-leader`. A final `*` matches any text.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub exempt_from_health_check: Vec<String>,
    /// Checks of the cluster's workloads that have to pass before and after the disruption of each node.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 16), extend("x-kubernetes-list-type" = "map", "x-kubernetes-list-map-keys" = ["name"]))]
    pub gates: Vec<Gate>,
    /// Time for which a node must serve again after its change, with all gates open, before the next node begins.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[serde(deserialize_with = "crate::duration::deserialize_option")]
    #[schemars(schema_with = "crate::schema::duration")]
    pub soak_time: Option<Duration>,
    /// Action to take when the update of a node fails. `RollBackNode` rolls the node back to the
    /// previous revision. `Stop` leaves the node as it is. The rollout stops in both cases.
    #[serde(default)]
    pub on_failure: FailurePolicy,
    /// Reboot policy for updates that take effect only after a reboot, such as a new kernel or a
    /// component that NixOS cannot replace in a running system. With `IfNeeded`, the node is
    /// drained and rebooted, and gets an additional 15 minutes to become Ready. With `Never`, it is
    /// not rebooted.
    #[serde(default, skip_serializing_if = "is_never")]
    pub reboot: RebootPolicy,
    /// Maintenance windows, outside which the disruption of a healthy node does not begin.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub schedule: Option<Maintenance>,
    /// Former name of `schedule`. It applies if that is not set.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub maintenance: Option<Maintenance>,
    /// Number of days before its certificates expire at which a node is restarted to renew them, but
    /// not before the last third of their lifetime. Defaults to 30. The value 0 turns renewal off.
    // Earlier, a restart of k3s and RKE2 would renew nothing.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(range(min = 0, max = 89), extend("format" = "int32"))]
    pub certificate_renewal_days: Option<u16>,
    /// Former place of `certificateRenewalDays`. It applies if that is not set.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub before: Option<Before>,
}

impl RolloutStrategy {
    /// Returns the maintenance windows, under either of their names.
    pub fn schedule(&self) -> Option<&Maintenance> {
        self.schedule.as_ref().or(self.maintenance.as_ref())
    }

    /// Returns `certificateRenewalDays`, under either of its names, or its default.
    pub fn certificate_renewal_days(&self) -> u16 {
        self.certificate_renewal_days
            .unwrap_or(self.before.unwrap_or_default().certificates_expiry_days)
    }

    /// Returns `waitForWorkloads`, or its default; `None` if it is switched off.
    pub fn workload_timeout(&self) -> Option<std::time::Duration> {
        let timeout =
            (self.wait_for_workloads).map_or(std::time::Duration::from_mins(10), Into::into);
        (!timeout.is_zero()).then_some(timeout)
    }

    /// Returns `watchTime`, or its default.
    pub fn watch_time(&self) -> std::time::Duration {
        self.watch_time
            .map_or(std::time::Duration::from_mins(10), Into::into)
    }
}

impl Default for RolloutStrategy {
    fn default() -> Self {
        Self {
            order: RolloutOrder::default(),
            allow_version: None,
            check_removed_apis: None,
            max_unavailable_workers: default_max_unavailable(),
            drain: Drain::default(),
            harmless_changes: None,
            node_ready_timeout: default_node_ready_timeout(),
            min_healthy_time: default_min_healthy_time(),
            exempt_from_health_check: vec![],
            gates: vec![],
            worker_groups: vec![],
            soak_time: None,
            wait_for_workloads: None,
            watch_time: None,
            on_failure: FailurePolicy::default(),
            reboot: RebootPolicy::default(),
            schedule: None,
            maintenance: None,
            certificate_renewal_days: None,
            before: None,
        }
    }
}

fn is_never(policy: &RebootPolicy) -> bool {
    *policy == RebootPolicy::Never
}

/// Order in which a rollout updates the roles.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize, JsonSchema)]
pub enum RolloutOrder {
    /// Control plane first if the rollout upgrades Kubernetes, workers first otherwise.
    #[default]
    Auto,
    /// Workers, then control plane nodes.
    WorkersFirst,
    /// Control plane nodes, then workers.
    ControlPlaneFirst,
}

/// Action to take when the update of a node fails.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize, JsonSchema)]
pub enum FailurePolicy {
    /// Roll the node back to the previous revision.
    #[default]
    RollBackNode,
    /// Leave the node as it is.
    Stop,
}

impl KubernetesClusterSpec {
    /// Returns the rollout strategy, with defaults applied.
    pub fn rollout(&self) -> RolloutStrategy {
        self.rollout.clone().unwrap_or_default()
    }

    /// Returns `backup`, with defaults applied.
    pub fn backup(&self) -> BackupPolicy {
        self.backup.as_deref().cloned().unwrap_or_default()
    }

    /// Returns whether each machine receives an SSH key of its own.
    pub fn delivers_ssh_key(&self) -> bool {
        !self.adopted && self.deliver_ssh_key != Some(false)
    }

    /// Returns `dataPlane`, or an empty one if the spec has no workers.
    pub fn data_plane(&self) -> Plane {
        self.data_plane.clone().unwrap_or_default()
    }
}

impl Plane {
    /// Returns the Machines listed by name, or `None` if they are selected by label.
    pub fn named_machines(&self) -> Option<&[String]> {
        self.machines
            .as_deref()
            .filter(|machines| !machines.is_empty())
    }

    /// Returns the desired number of Machines.
    pub fn size(&self) -> usize {
        match self.named_machines() {
            Some(machines) => machines.len(),
            None => usize::try_from(self.count.unwrap_or(0)).unwrap_or(0),
        }
    }
}

fn default_api_port() -> i32 {
    6443
}

fn default_max_unavailable() -> IntOrString {
    IntOrString::Int(1)
}

fn default_node_ready_timeout() -> Duration {
    Duration::from(std::time::Duration::from_secs(600))
}

fn default_min_healthy_time() -> Duration {
    Duration::from(std::time::Duration::from_secs(30))
}
