//! The confirmations that a deletion, a removal and a critical setting need.

use std::collections::BTreeSet;

use kube::ResourceExt;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::KubernetesCluster;
use crate::labels;
use crate::settings::{Approval, SettingChange};
use crate::stored::Stored;

/// A machine whose removal waits for `nico approve`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct PendingRemoval {
    /// Name of the Machine.
    pub machine: String,
    /// The local volumes that would be lost: a claim as `NAMESPACE/NAME`, or a path on the host.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub volumes: Vec<String>,
    /// The reason why the removal needs an approval.
    pub message: String,
    /// Whether the machine still serves.
    #[serde(default)]
    pub ready: bool,
}

impl KubernetesCluster {
    /// Whether a user has confirmed the deletion of this object. A copy of the annotation does not count.
    pub fn is_deletion_confirmed(&self) -> bool {
        let confirmed = self.annotations().get(labels::DELETION_CONFIRMED);
        confirmed.is_some() && confirmed == self.metadata.uid.as_ref()
    }

    /// Whether a deletion is refused, and leaves the hosts running if it gets through.
    pub fn is_protected(&self) -> bool {
        self.spec.deletion_protection && !self.is_deletion_confirmed()
    }

    /// Whether the cluster is being deleted without a confirmation, and a pause keeps its hosts from being reset.
    pub fn is_deletion_paused(&self) -> bool {
        self.metadata.deletion_timestamp.is_some()
            && self.is_paused()
            && !self.spec.adopted
            && !self.is_deletion_confirmed()
    }

    /// The Machines, and their taints, in the annotation [`labels::APPROVED_REMOVALS`].
    pub fn approved_removals(&self) -> BTreeSet<&str> {
        let names = self.annotations().get(labels::APPROVED_REMOVALS);
        names
            .into_iter()
            .flat_map(|it| it.split_whitespace())
            .collect()
    }

    /// Returns an approval of these changes. It also covers later commits, until a rollout has finished.
    pub fn approval_of(&self, changes: &[SettingChange]) -> Approval {
        let revision = self.status.as_ref().and_then(|it| it.revision.as_ref());
        Approval {
            uid: self.uid(),
            since: revision.map(|it| it.applied().clone()),
            changes: changes.iter().map(|it| it.summary.clone()).collect(),
            skip_backup: false,
        }
    }

    /// The approval in the annotation [`labels::APPROVED_SETTINGS`], if it covers all of these changes.
    pub fn approved(&self, changes: &[SettingChange]) -> Option<Approval> {
        let given: Approval = Stored::read(self.annotations()).valid()?;
        let needed = self.approval_of(changes);
        let is_current = (&given.uid, &given.since) == (&needed.uid, &needed.since);
        (is_current && needed.changes.iter().all(|it| given.changes.contains(it))).then_some(given)
    }

    /// Returns the value of the annotation [`labels::SKIP_BACKUP`] that lets the current rollout go on without a backup.
    pub fn backup_waiver(&self) -> Option<String> {
        let rollout = self.status.as_ref()?.rollout.as_ref()?;
        Some(format!("{:.0}", rollout.started_at.as_ref()?.0))
    }

    /// Returns a `nico` command line about the cluster, in backticks.
    pub fn command(&self, verb: &str) -> String {
        let name = self.name_any();
        match self.metadata.namespace.as_deref() {
            None | Some("default") => format!("`nico {verb} {name}`"),
            Some(namespace) => format!("`nico {verb} {name} --namespace {namespace}`"),
        }
    }
}
