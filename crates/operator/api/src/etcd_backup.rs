//! `EtcdBackup`: the request for one backup of a cluster's etcd, and then its record.

use k8s_openapi::apimachinery::pkg::apis::meta::v1::{Condition, Time};
use k8s_openapi::jiff::Timestamp;
use kube::core::Duration;
use kube::{CustomResource, KubeSchema, ResourceExt};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::KubernetesCluster;
use crate::machine_operation::OperationPhase;
use crate::references::LocalReference;

/// The cluster to back up.
#[derive(CustomResource, KubeSchema, Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[kube(
    group = "nico.homystack.com",
    version = "v1alpha1",
    kind = "EtcdBackup",
    plural = "etcdbackups",
    category = "nico",
    namespaced,
    status = "EtcdBackupStatus",
    derive = "Default",
    derive = "PartialEq",
    doc = "EtcdBackup is one backup of a cluster's etcd, with its CAs and token. Deleting the object does \
     not delete the backup.",
    printcolumn(
        name = "Cluster",
        type_ = "string",
        json_path = ".spec.clusterRef.name",
        description = "The cluster that is backed up"
    ),
    printcolumn(
        name = "Trigger",
        type_ = "string",
        json_path = ".spec.trigger",
        description = "The reason for the backup"
    ),
    printcolumn(
        name = "Phase",
        type_ = "string",
        json_path = ".status.phase",
        description = "The progress of the backup"
    ),
    printcolumn(
        name = "Taken",
        type_ = "date",
        json_path = ".status.startedAt",
        description = "Time since the snapshot"
    )
)]
#[x_kube(validation = Rule::new("self == oldSelf").message("the spec cannot be changed; create another EtcdBackup"))]
#[serde(rename_all = "camelCase")]
pub struct EtcdBackupSpec {
    /// The KubernetesCluster, in the same namespace.
    pub cluster_ref: LocalReference,
    /// The reason for the backup. Retention counts the backups of each trigger separately.
    #[serde(default)]
    pub trigger: Trigger,
}

/// The reason for a backup.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize, JsonSchema)]
pub enum Trigger {
    /// A user asked for it.
    #[default]
    Manual,
    /// `backup.interval` has passed.
    Schedule,
    /// A control plane node is about to get another version of Kubernetes, or another critical setting.
    Upgrade,
    /// The cluster is about to be deleted.
    Deletion,
    /// A control plane node is about to leave.
    Removal,
    /// A restore is about to replace the data.
    Restore,
    /// The cluster is about to be stopped.
    Stop,
}

/// The progress of a backup, and then its contents and location.
#[derive(KubeSchema, Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct EtcdBackupStatus {
    /// The progress of the backup. It has succeeded once the stored file has been read back and verified.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub phase: Option<OperationPhase>,
    /// The cause of a failure, or the reason for waiting.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub message: Option<String>,
    /// Time at which the snapshot was started.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub started_at: Option<Time>,
    /// Time at which the backup succeeded or failed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub finished_at: Option<Time>,
    /// The path or the URL of the file. Absent if the operator has no storage of its own.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub location: Option<String>,
    /// The Machines that had a copy of the file when NICO last reached them.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub copies: Vec<String>,
    /// The SHA-256 of the file, by which NICO checks a copy.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub sha256: Option<String>,
    /// The fingerprints of the SSH keys that open the backup.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub ssh_keys: Vec<String>,
    /// An age key that opens only this backup, encrypted to those SSH keys.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub sealed_key: Option<String>,
    /// The size of the file in bytes.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub size: Option<i64>,
    /// The Kubernetes distribution. Absent if NICO does not know it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub distribution: Option<String>,
    /// The version of Kubernetes on the control plane node that took the snapshot.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub kubernetes_version: Option<String>,
    /// The last Git commit that every node ran.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub commit: Option<String>,
    /// Tells clusters with the same name apart. It is derived from the cluster's CA, so a restore keeps it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub incarnation: Option<String>,
    /// The cluster's settings at the time of the backup.
    #[serde(flatten)]
    pub storage: Storage,
    /// Conditions `Complete` and `Failed`, as for a Job. Their reason is the phase.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(schema_with = "crate::schema::conditions")]
    pub conditions: Vec<Condition>,
}

/// When a cluster's etcd is backed up, and where the backups are stored.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct BackupPolicy {
    /// Time between scheduled backups, at least one minute. `0s` switches the schedule off.
    #[serde(default = "default_interval")]
    #[serde(deserialize_with = "crate::duration::deserialize")]
    #[schemars(schema_with = "crate::schema::duration")]
    pub interval: Duration,
    /// Number of successful backups to keep for each trigger: schedule, upgrade, removal, restore, stop, deletion and manual.
    /// Those of an earlier cluster with the same name are counted separately.
    #[serde(default = "default_keep")]
    #[schemars(range(min = 1, max = 1000))]
    pub keep: i32,
    /// The storage and the key.
    #[serde(flatten)]
    pub storage: Storage,
}

/// Where backups are stored, and how they are encrypted.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Storage {
    /// An S3 bucket for the backups. By default, they are in the operator's backup directory, and the newest on nodes too.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub s3: Option<S3>,
    /// Secret with the age keys that encrypt the backups. The name of each key must end with `.agekey`.
    /// Defaults to the Secret `nico-backup-key`, which NICO creates and never deletes.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub key_ref: Option<LocalReference>,
}

/// A bucket on Amazon S3 or a compatible server.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct S3 {
    /// Name of the bucket, which must exist.
    #[schemars(length(min = 3, max = 63), regex(pattern = r"^[A-Za-z0-9._-]+$"))]
    pub bucket: String,
    /// Directory in the bucket. The backups are in `PREFIX/NAMESPACE/CLUSTER`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 512))]
    pub prefix: Option<String>,
    /// URL of the server. Defaults to that of Amazon S3.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 2048), regex(pattern = r"^https?://[^\s@]+$"))]
    pub endpoint: Option<String>,
    /// Region of the bucket. Defaults to `us-east-1`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 64), regex(pattern = r"^[A-Za-z0-9._-]+$"))]
    pub region: Option<String>,
    /// Secret with the keys `AWS_ACCESS_KEY_ID` and `AWS_SECRET_ACCESS_KEY`.
    pub credentials_ref: LocalReference,
}

/// The last successful backup of a cluster.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct LastBackup {
    /// Name of the EtcdBackup.
    pub name: String,
    /// Time at which its snapshot was started.
    pub time: Time,
    /// The size of its file in bytes.
    pub size: i64,
    /// The path or the URL of its file. Absent if the operator has no storage of its own.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub location: Option<String>,
    /// The Machines that have a copy of the file.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub copies: Vec<String>,
    /// Whether an SSH key opens the backup.
    #[serde(default)]
    pub opens_with_ssh_key: bool,
}

impl LastBackup {
    /// Whether the backup would be lost with the disk of NICO's host.
    pub fn is_only_local(&self) -> bool {
        self.copies.is_empty() && self.location.iter().any(|it| !it.starts_with("s3://"))
    }

    /// Says where the backup is, such as `on cp-01, cp-02, and in PATH`.
    pub fn places(&self) -> String {
        let file = self.location.iter().map(|it| format!("in {it}"));
        let copies = (!self.copies.is_empty()).then(|| format!("on {}", self.copies.join(", ")));
        Vec::from_iter(copies.into_iter().chain(file)).join(", and ")
    }
}

impl From<&EtcdBackup> for LastBackup {
    fn from(backup: &EtcdBackup) -> Self {
        let status = backup.status.clone().unwrap_or_default();
        Self {
            name: backup.name_any(),
            time: Time(backup.time()),
            size: status.size.unwrap_or(0),
            location: status.location,
            copies: status.copies,
            opens_with_ssh_key: !status.ssh_keys.is_empty(),
        }
    }
}

impl Default for BackupPolicy {
    fn default() -> Self {
        Self {
            interval: default_interval(),
            keep: default_keep(),
            storage: Storage::default(),
        }
    }
}

impl EtcdBackup {
    /// Returns the request for a backup, named after the cluster and the time in UTC.
    pub fn request(cluster: &KubernetesCluster, trigger: Trigger, now: Timestamp) -> Self {
        let name = cluster.name_any();
        let spec = EtcdBackupSpec {
            cluster_ref: LocalReference { name: name.clone() },
            trigger,
        };
        let mut backup = Self::new(&dated(&name, now), spec);
        backup.metadata.namespace = cluster.namespace();
        backup
    }

    /// Returns the phase, which is `Pending` if there is no status yet.
    pub fn phase(&self) -> OperationPhase {
        let status = self.status.as_ref();
        status.and_then(|status| status.phase).unwrap_or_default()
    }

    /// Whether the backup is stored and verified.
    pub fn is_good(&self) -> bool {
        self.phase() == OperationPhase::Succeeded
    }

    /// Returns the incarnation of the cluster that was backed up, if it is known.
    pub fn incarnation(&self) -> Option<&str> {
        self.status.as_ref()?.incarnation.as_deref()
    }

    /// Returns the name of the Secret in which `nico etcd restore --ssh-key` puts the key of this backup.
    pub fn key_secret(&self) -> String {
        format!("{}-key", self.name_any())
    }

    /// Whether the backup has succeeded or failed.
    pub fn is_finished(&self) -> bool {
        self.is_good() || self.phase() == OperationPhase::Failed
    }

    /// Returns the time of the snapshot, or of the request until the snapshot has started.
    pub fn time(&self) -> Timestamp {
        let started = self.status.as_ref().and_then(|it| it.started_at.clone());
        let time = started.or_else(|| self.creation_timestamp());
        time.map_or(Timestamp::UNIX_EPOCH, |it| it.0)
    }

    /// Returns whether the backup has ended at a time that has not come yet, so that its age is unknown.
    pub fn is_from_the_future(&self, now: Timestamp) -> bool {
        let finished = self.status.as_ref().and_then(|it| it.finished_at.as_ref());
        finished.is_some_and(|it| it.0.duration_since(now).as_secs() > 10)
    }

    /// Returns a key that sorts backups from the newest to the oldest. Those from the future count as the oldest.
    pub fn rank(&self, now: Timestamp) -> impl Ord + use<> {
        let newest_first = std::cmp::Reverse((self.time(), self.name_any()));
        (self.is_from_the_future(now), newest_first)
    }
}

/// Returns a valid object name that ends with the time.
pub(crate) fn dated(name: &str, now: Timestamp) -> String {
    let start = String::from_iter(name.chars().take(220));
    let time = now.strftime("%Y%m%d-%H%M%S");
    format!("{}-{time}", start.trim_end_matches(['-', '.']))
}

fn default_interval() -> Duration {
    Duration::from(std::time::Duration::from_hours(6))
}

fn default_keep() -> i32 {
    28
}
