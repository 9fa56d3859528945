//! `GitSync`: a directory of manifests in Git that `nico server` keeps applied.

mod summary;

use std::collections::BTreeMap;

use k8s_openapi::apimachinery::pkg::apis::meta::v1::{Condition, ObjectMeta, Time};
use kube::core::Duration;
use kube::{CustomResource, KubeSchema};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::labels;
use crate::names::CommitId;
use crate::references::LocalReference;
pub use summary::{Severity, Summary};

/// The name of the GitSync that `nico init` and `nico sync enable` create.
pub const DEFAULT_NAME: &str = "main";

/// The type of a GitSync's only condition: the latest commit is applied.
pub const READY: &str = "Ready";

/// The Git repository and directory to sync.
#[derive(CustomResource, KubeSchema, Clone, Debug, PartialEq, Serialize, Deserialize)]
#[kube(
    group = "nico.homystack.com",
    version = "v1alpha1",
    kind = "GitSync",
    plural = "gitsyncs",
    shortname = "gsync",
    category = "nico",
    namespaced,
    status = "GitSyncStatus",
    derive = "PartialEq",
    doc = "GitSync applies the manifests in a directory of a Git repository to its own namespace. Only `nico server` has this resource.",
    printcolumn(
        name = "Ready",
        type_ = "string",
        json_path = r#".status.conditions[?(@.type=="Ready")].status"#,
        description = "Whether the latest commit is applied"
    ),
    printcolumn(
        name = "Status",
        type_ = "string",
        json_path = r#".status.conditions[?(@.type=="Ready")].message"#,
        description = "Message of the Ready condition"
    ),
    printcolumn(
        name = "Age",
        type_ = "date",
        json_path = ".metadata.creationTimestamp",
        description = "Time since creation"
    )
)]
#[serde(rename_all = "camelCase")]
pub struct GitSyncSpec {
    /// URL of the Git repository.
    #[schemars(
        length(max = 2048),
        regex(pattern = r"^((https?|ssh|file)://[^\s]+|[A-Za-z0-9._-]+@[A-Za-z0-9._-]+:[^\s]+)$")
    )]
    pub git_repo: String,
    /// Git branch, tag or full commit hash.
    #[serde(rename = "ref", default = "default_ref")]
    #[schemars(
        length(min = 1, max = 255),
        regex(pattern = r"^[^\s~^:?*\[\\-][^\s~^:?*\[\\]*$")
    )]
    pub reference: String,
    /// Directory in the repository that contains the manifests. Subdirectories are included.
    #[serde(default = "default_path")]
    #[x_kube(validation = ("!self.startsWith('/') && !self.split('/').exists(part, part == '..')", "path must be relative and must not contain '..'"))]
    #[schemars(length(max = 1024))]
    pub path: String,
    /// Secret with the credentials for the Git repository, in the same format as a cluster's
    /// `credentialsRef`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub credentials_ref: Option<LocalReference>,
    /// Interval at which the repository is polled and drift is corrected. Values below one second
    /// count as one second.
    #[serde(default = "default_interval")]
    #[serde(deserialize_with = "crate::duration::deserialize")]
    #[schemars(schema_with = "crate::schema::duration")]
    pub interval: Duration,
    /// Suspends the sync. Synced clusters stay at their commit, and drift is not corrected.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub suspend: bool,
    /// Decryption of manifests that are encrypted with SOPS.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub decryption: Option<Decryption>,
    /// Enables the webhook at `/hook/NAMESPACE/NAME`, which starts a sync immediately.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub webhook: Option<Webhook>,
    /// Requires commits to be signed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub verify: Option<Verification>,
    /// Branches that the server previews, such as `renovate/*`. It reports each result as a commit status, and deploys nothing.
    /// Whoever can push such a branch has the server evaluate a flake, unless `verify` prevents that.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(
        length(max = 16),
        inner(length(min = 1, max = 255), regex(pattern = r"^[^\s~^:?\[\\]+$"))
    )]
    pub preview_branches: Vec<String>,
}

/// Decryption of manifests that are encrypted with SOPS.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Decryption {
    /// Secret with age keys. The name of each key must end with `.agekey`.
    pub secret_ref: LocalReference,
}

/// The webhook that a Git server calls after a push.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Webhook {
    /// Secret that contains the webhook's shared secret under the key `token`.
    pub secret_ref: LocalReference,
}

/// The keys with which commits must be signed.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Verification {
    /// SSH public keys (`ssh-ed25519 AAAA…`) and ASCII-armored OpenPGP public keys. A commit is
    /// applied only if one of them has signed it.
    #[schemars(length(min = 1, max = 64))]
    pub public_keys: Vec<String>,
}

/// The observed state of a GitSync.
#[derive(KubeSchema, Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct GitSyncStatus {
    /// Generation of the spec that this status describes.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub observed_generation: Option<i64>,
    /// Value of the annotation `nio.homystack.com/reconcile-at` that this status answers.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub last_handled_reconcile_at: Option<String>,
    /// The latest commit that was found in the repository.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub last_attempted_commit: Option<String>,
    /// The latest commit that passed all checks. It is recorded before the first object is written,
    /// so that an interrupted sync is completed even if a later commit is rejected.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub accepted: Option<AcceptedCommit>,
    /// The commit that was last applied completely.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub last_applied_commit: Option<String>,
    /// First line of the message of `lastAppliedCommit`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub last_applied_subject: Option<String>,
    /// Time at which `lastAppliedCommit` was first applied.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub last_applied_time: Option<Time>,
    /// The objects in `lastAppliedCommit`, each as `Kind/name`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub inventory: Vec<String>,
    /// The errors for which `lastAttemptedCommit` was rejected, each as `file:line: message`. At
    /// most 20 are listed.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub errors: Vec<String>,
    /// Machines whose installed system `lastAttemptedCommit` would erase. The commit is not applied
    /// until `nico sync approve` confirms this.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub pending_erasures: Vec<String>,
    /// Objects that were removed from Git and exist until their deletion is confirmed, each as
    /// `Kind/name`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub pending_removals: Vec<String>,
    /// The new name of each cluster among `pendingRemovals` whose manifest seems to have been renamed.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub renamed_clusters: BTreeMap<String, String>,
    /// Changes outside Git that were reverted in the last 24 hours. At most 20 are listed.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub drift: Vec<Drift>,
    /// Clusters and configurations that follow a branch by themselves although commits must be signed,
    /// each as `Kind/name`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub unverified: Vec<String>,
    /// The previews of the branches in `spec.previewBranches`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub previews: Vec<BranchPreview>,
    /// The condition `Ready`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(schema_with = "crate::schema::conditions")]
    pub conditions: Vec<Condition>,
}

/// The preview of a branch for one cluster.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct BranchPreview {
    /// Name of the branch.
    pub branch: String,
    /// The head of the branch.
    pub commit: String,
    /// Name of the cluster.
    pub cluster: String,
    /// Whether the commit can be rolled out. Absent until the preview has finished.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub passed: Option<bool>,
    /// The changes, or the cause of the failure, in one line.
    pub message: String,
}

/// A commit that passed all checks.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct AcceptedCommit {
    /// Git commit.
    pub commit: String,
    /// The `gitRepo`, `ref` and `path` for which the commit was accepted, separated by spaces.
    pub source: String,
    /// The repository's default branch at that time.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub default_branch: Option<String>,
}

/// A change outside Git that was reverted.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Drift {
    /// The object, as `Kind/name`.
    pub object: String,
    /// Paths of the fields that differed. Empty if the object had been deleted.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub fields: Vec<String>,
    /// Time of the correction.
    pub corrected_time: Time,
}

impl GitSyncSpec {
    /// Returns a spec for `git_repo` with all defaults.
    pub fn new(git_repo: impl Into<String>) -> Self {
        Self {
            git_repo: git_repo.into(),
            reference: default_ref(),
            path: default_path(),
            credentials_ref: None,
            interval: default_interval(),
            suspend: false,
            decryption: None,
            webhook: None,
            verify: None,
            preview_branches: vec![],
        }
    }
}

impl GitSync {
    /// Whether an object is still in Git as of the last sync. `kind` is, for example, `Machine`.
    pub fn contains(&self, kind: &str, name: &str) -> bool {
        let mut inventory = self.status.iter().flat_map(|status| &status.inventory);
        inventory.any(|entry| entry.split_once('/') == Some((kind, name)))
    }
}

/// Returns the name of the GitSync, in the object's namespace, that manages an object.
pub fn managed_by(metadata: &ObjectMeta) -> Option<&str> {
    let labels = metadata.labels.as_ref()?;
    labels.get(labels::SYNC).map(String::as_str)
}

/// The commit that a GitSync has assigned to a cluster or a configuration.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum SyncedCommit {
    /// The commit to run in place of the head of `spec.ref`.
    Known(CommitId),
    /// The commit was outdated by a restore from a backup, and the next sync has not set a new one.
    Pending,
}

impl SyncedCommit {
    /// Explains [`Self::Pending`] in a condition.
    pub const PENDING_MESSAGE: &str =
        "waiting for the first Git sync after the restore; see `nico sync status`";

    /// Returns the commit of an object, or `None` if the object follows `spec.ref` by itself.
    pub fn of(metadata: &ObjectMeta) -> Option<Self> {
        let text = metadata.annotations.as_ref()?.get(labels::SYNCED_COMMIT)?;
        Some(text.parse().map_or(Self::Pending, Self::Known))
    }
}

fn default_ref() -> String {
    "main".to_owned()
}

fn default_path() -> String {
    "manifests".to_owned()
}

fn default_interval() -> Duration {
    Duration::from(std::time::Duration::from_secs(60))
}
