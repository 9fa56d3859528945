//! The state of a GitSync in words, for `nico status`, `nico health` and the web UI.

use kube::ResourceExt;
use nico_terminal::text::printable;
use serde::Serialize;

use super::{DEFAULT_NAME, GitSync, READY};
use crate::condition;
use crate::reason::SyncReason;

/// The degree to which a GitSync needs attention.
#[derive(
    Clone,
    Copy,
    Debug,
    PartialEq,
    Eq,
    PartialOrd,
    Ord,
    Serialize,
    serde::Deserialize,
    schemars::JsonSchema,
)]
#[serde(rename_all = "camelCase")]
pub enum Severity {
    /// The latest commit is applied.
    Ok,
    /// The sync waits for the first push, is in progress, or is suspended.
    Waiting,
    /// A user has to confirm something.
    Warning,
    /// The latest commit cannot be fetched or was rejected.
    Error,
}

/// The state of a GitSync in words. The text contains no control characters.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, serde::Deserialize, schemars::JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Summary {
    /// Namespace of the GitSync.
    pub namespace: String,
    /// Name of the GitSync.
    pub name: String,
    /// The degree to which the sync needs attention.
    pub severity: Severity,
    /// The commit that was last applied.
    pub commit: Option<String>,
    /// The state in one line.
    pub headline: String,
    /// One line for each error, pending confirmation and corrected drift.
    pub details: Vec<String>,
}

impl GitSync {
    /// Describes the state of the sync.
    pub fn summary(&self) -> Summary {
        let status = self.status.clone().unwrap_or_default();
        let ready = condition::find(&status.conditions, READY);
        let (mut severity, headline) = match ready {
            _ if self.spec.suspend => (
                Severity::Waiting,
                format!("suspended; run `{}`", self.command("sync resume")),
            ),
            None => (Severity::Waiting, "waiting for the first sync".to_owned()),
            Some(ready) => {
                let severity = match SyncReason::parse(&ready.reason) {
                    Some(SyncReason::Synced) => Severity::Ok,
                    Some(SyncReason::WaitingForPush | SyncReason::Progressing) => Severity::Waiting,
                    Some(SyncReason::ErasureNotApproved) => Severity::Warning,
                    _ => Severity::Error,
                };
                (severity, ready.message.clone())
            }
        };
        let mut details = status.errors;
        details.extend(status.pending_erasures.iter().map(|machine| {
            let command = self.command("sync approve");
            format!("the installed system on Machine {machine} would be erased; confirm with `{command}`")
        }));
        details.extend(status.pending_removals.iter().map(|object| {
            let cluster = object.strip_prefix("KubernetesCluster/");
            if let Some((old, new)) = cluster.and_then(|it| status.renamed_clusters.get_key_value(it)) {
                return format!("cluster {old} is named {new} in Git, but a cluster cannot be renamed; revert the commit");
            }
            let (delete, keep) = (
                self.removal_command(object),
                self.command(&format!("sync release {object}")),
            );
            format!(
                "{object} was removed from Git; delete it with `{delete}`, or keep it with `{keep}`"
            )
        }));
        details.extend(status.unverified.iter().map(|object| {
            format!("{object} follows a branch by itself, so its commits are deployed without a signature check")
        }));
        if !details.is_empty() {
            severity = severity.max(Severity::Warning);
        }
        details.extend(status.drift.iter().map(|drift| {
            let (object, time) = (&drift.object, drift.corrected_time.0);
            match drift.fields.join(", ").as_str() {
                "" => {
                    format!("drift: {object} was deleted outside Git, and recreated at {time:.0}")
                }
                fields => format!(
                    "drift: {fields} of {object} changed outside Git, and was reverted at {time:.0}"
                ),
            }
        }));
        Summary {
            namespace: self.namespace().unwrap_or_default(),
            name: self.name_any(),
            severity,
            commit: status.last_applied_commit,
            headline: printable(&headline),
            details: details.iter().map(|line| printable(line)).collect(),
        }
    }

    /// Returns the command that confirms the deletion of `object`, which is given as `Kind/name`.
    pub fn removal_command(&self, object: &str) -> String {
        self.command(&match object.split_once('/') {
            Some(("KubernetesCluster", name)) => format!("delete {name}"),
            Some(("Machine", name)) => format!("machines remove {name}"),
            _ => format!("sync prune {object}"),
        })
    }

    /// Returns a `nico` command line with the options that select this GitSync.
    fn command(&self, words: &str) -> String {
        let mut command = format!("nico {words}");
        if words.starts_with("sync ") && self.name_any() != DEFAULT_NAME {
            command += &format!(" --name {}", self.name_any());
        }
        if let Some(namespace) = self.namespace().filter(|it| it != "default") {
            command += &format!(" --namespace {namespace}");
        }
        command
    }
}
