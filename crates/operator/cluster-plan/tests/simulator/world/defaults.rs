//! The settings that `nico init` writes, and what they ask of a user.

use kube::ResourceExt;
use nico_api::labels::{APPROVED_REMOVALS, DELETION_CONFIRMED};
use nico_api::{EtcdBackup, KubernetesCluster};
use serde_json::{Map, Value, from_value, json};

use super::{World, at};

const DEFAULTS: &str = include_str!("../../../../enrolment/src/init/defaults.yaml");

impl World {
    pub(super) fn use_defaults(&mut self) {
        let defaults: Map<String, Value> = serde_saphyr::from_str(DEFAULTS).unwrap();
        for cluster in &mut self.clusters {
            let mut spec = json!(cluster.object.spec);
            spec.as_object_mut().unwrap().extend(defaults.clone());
            spec["rollout"]["reboot"] = json!("IfNeeded");
            spec["rollout"]["harmlessChanges"] = json!({});
            cluster.object.spec = from_value(spec).unwrap();
        }
    }

    /// Simulates a user who runs `nico approve` or `nico delete` for whatever waits for that.
    pub(super) fn approve_losses(&mut self) {
        self.confirm_deletions();
        for cluster in self.clusters.iter_mut().map(|it| &mut it.object) {
            let mut approved = cluster.approved_removals();
            if let Some(status) = &cluster.status {
                approved.extend(status.pending_removals.iter().map(|it| &*it.machine));
                approved.extend(status.pending_taints.iter().map(String::as_str));
            }
            let approved = Vec::from_iter(approved).join(" ");
            if !approved.is_empty() {
                cluster
                    .annotations_mut()
                    .insert(APPROVED_REMOVALS.to_owned(), approved);
            }
        }
    }

    /// A protected cluster is deleted with `nico delete`, and so is any other once its status asks for that.
    pub(super) fn confirm_deletions(&mut self) {
        let asks = |cluster: &KubernetesCluster| {
            let mut conditions = cluster.status.iter().flat_map(|it| &it.conditions);
            conditions.any(|it| it.reason == "DeletionNotConfirmed")
        };
        for cluster in self
            .clusters
            .iter_mut()
            .filter(|it| it.is_deleted() && (it.object.is_protected() || asks(&it.object)))
        {
            let uid = cluster.object.uid().unwrap();
            cluster
                .object
                .annotations_mut()
                .insert(DELETION_CONFIRMED.to_owned(), uid);
        }
    }

    /// Backups succeed at once.
    pub(crate) fn back_up(&mut self, number: usize, request: &EtcdBackup) {
        let status =
            from_value(json!({"phase": "Succeeded", "startedAt": at(self.now + 1)})).unwrap();
        self.clusters[number].backup = Some(EtcdBackup {
            status,
            ..request.clone()
        });
    }
}
