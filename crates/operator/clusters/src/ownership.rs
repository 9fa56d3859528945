//! Determines which objects belong to a cluster, from owner references and the cluster label. An
//! object whose owner no longer exists can belong to a cluster that was restored from a backup.

use std::collections::BTreeSet;

use k8s_openapi::apimachinery::pkg::apis::meta::v1::ObjectMeta;
use kube::Resource;
use nico_api::{KubernetesCluster, labels};
use nico_cluster_plan::naming;
use nico_cluster_plan::observed::ObjectVersion;
use nico_cluster_plan::secrets::have_owner;

use crate::triggers::GuardedConfiguration;

/// Whether `cluster` owns an object. Compares UIDs, so an earlier cluster of the same name does not
/// count.
pub(crate) fn is_owned_by(metadata: &ObjectMeta, cluster: &KubernetesCluster) -> bool {
    let uid = cluster.metadata.uid.as_deref();
    owners(metadata).any(|owner| Some(owner) == uid)
}

/// Returns the UIDs of an object's owners.
pub(crate) fn owners(metadata: &ObjectMeta) -> impl Iterator<Item = &str> {
    let owners = metadata.owner_references.iter().flatten();
    owners.map(|owner| &*owner.uid)
}

/// Decides which objects belong to one cluster.
pub(crate) struct Ownership<'a> {
    cluster: &'a KubernetesCluster,
    name: &'a str,
    /// UIDs of clusters that no longer exist.
    deleted_clusters: &'a BTreeSet<String>,
}

impl<'a> Ownership<'a> {
    pub(crate) fn new(
        cluster: &'a KubernetesCluster,
        deleted_clusters: &'a BTreeSet<String>,
    ) -> Self {
        let name = cluster.metadata.name.as_deref().unwrap_or_default();
        Self {
            cluster,
            name,
            deleted_clusters,
        }
    }

    /// Whether the cluster owns a NixosConfiguration, or created it before being restored. An
    /// orphan that cannot be deserialized is assumed to belong to the cluster.
    pub(crate) fn has_configuration(&self, configuration: &GuardedConfiguration) -> bool {
        let metadata = configuration.meta();
        let machine = configuration.0.as_ref().ok();
        let machine = machine.map(|it| &*it.spec.machine_ref.name);
        let generated = machine.map(|machine| naming::configuration(self.name, machine));
        is_owned_by(metadata, self.cluster)
            || self.is_orphan(metadata) && (generated.is_none() || generated == metadata.name)
    }

    /// Whether a Secret belongs to the cluster and is deleted with it.
    pub(crate) fn has_secret(&self, metadata: &ObjectMeta) -> bool {
        let generated = [naming::join_token(self.name), naming::kubeconfig(self.name)];
        let is_generated = || {
            metadata
                .name
                .as_ref()
                .is_some_and(|it| generated.contains(it))
        };
        let annotations = metadata.annotations.as_ref();
        let is_copy =
            || annotations.is_some_and(|annotations| annotations.contains_key(labels::COPY_OF));
        is_owned_by(metadata, self.cluster)
            || self.is_orphan(metadata) && (is_generated() || is_copy())
    }

    /// Returns the configurations that belong to the cluster but that it has not adopted yet.
    pub(crate) fn orphans<'b>(
        &self,
        configurations: impl Iterator<Item = &'b ObjectMeta>,
    ) -> Vec<ObjectVersion> {
        let orphans = configurations.filter(|metadata| !is_owned_by(metadata, self.cluster));
        let orphans = orphans.filter(|metadata| metadata.deletion_timestamp.is_none());
        orphans.map(object_version).collect()
    }

    /// Returns those of the cluster's Secrets whose owner reference must be added or removed.
    pub(crate) fn misowned<'b>(
        &self,
        secrets: impl Iterator<Item = &'b ObjectMeta>,
    ) -> Vec<ObjectVersion> {
        let is_correct = |metadata: &ObjectMeta| match have_owner(self.cluster) {
            true => is_owned_by(metadata, self.cluster),
            false => owners(metadata).next().is_none(),
        };
        let misowned = secrets.filter(|metadata| !is_correct(metadata));
        misowned.map(object_version).collect()
    }

    /// Whether an object has the cluster's label and no existing owner. This can also be true of an object
    /// that a user created, so callers must also check that NICO generated the object.
    fn is_orphan(&self, metadata: &ObjectMeta) -> bool {
        let labels = metadata.labels.as_ref();
        let label = labels.and_then(|labels| labels.get(labels::CLUSTER));
        label == Some(&naming::label_value(self.name))
            && owners(metadata).all(|owner| self.deleted_clusters.contains(owner))
    }
}

fn object_version(metadata: &ObjectMeta) -> ObjectVersion {
    ObjectVersion {
        name: metadata.name.clone().unwrap_or_default(),
        version: metadata.resource_version.clone().unwrap_or_default(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::{Value, json};

    fn cluster() -> KubernetesCluster {
        let mut cluster = crate::fixtures::cluster("edge");
        cluster.metadata.uid = Some("new".to_owned());
        cluster
    }

    fn metadata(name: &str, label: &str, owner: Option<&str>, copy_of: Option<&str>) -> Value {
        let owner = owner.map(|uid| {
            json!({"apiVersion": "nico.homystack.com/v1alpha1", "kind": "KubernetesCluster",
                "name": "edge", "uid": uid})
        });
        let annotations = copy_of.map(|of| (labels::COPY_OF.to_owned(), json!(of)));
        json!({
            "name": name,
            "labels": {labels::CLUSTER: label},
            "ownerReferences": owner.into_iter().collect::<Vec<_>>(),
            "annotations": Value::Object(annotations.into_iter().collect()),
        })
    }

    #[test]
    fn a_restored_cluster_adopts_only_the_configurations_that_it_created() {
        let (cluster, deleted_clusters) = (cluster(), BTreeSet::from(["old".to_owned()]));
        let ownership = Ownership::new(&cluster, &deleted_clusters);
        for (name, label, owner, expected) in [
            ("edge-m1", "edge", None, true),
            ("edge-m1", "edge", Some("old"), true),
            ("edge-m1", "edge", Some("new"), true),
            ("edge-m1", "edge", Some("another"), false),
            ("edge-m1", "other", None, false),
            // A user's copy of the configuration above.
            ("my-m1", "edge", None, false),
            ("edge-m2", "edge", None, false),
        ] {
            let configuration: GuardedConfiguration = serde_json::from_value(json!({
                "apiVersion": "nico.homystack.com/v1alpha1",
                "kind": "NixosConfiguration",
                "metadata": metadata(name, label, owner, None),
                "spec": {"machineRef": {"name": "m1"}, "gitRepo": "https://git.example/a.git",
                    "flake": "#m1"},
            }))
            .unwrap();
            assert!(configuration.0.is_ok(), "{:?}", configuration.0);
            let found = ownership.has_configuration(&configuration);
            assert_eq!(found, expected, "{name} {label} {owner:?}");
        }
    }

    #[test]
    fn a_restored_cluster_adopts_only_the_secrets_that_it_created() {
        let (cluster, deleted_clusters) = (cluster(), BTreeSet::from(["old".to_owned()]));
        let ownership = Ownership::new(&cluster, &deleted_clusters);
        for (name, owner, copy_of, expected) in [
            ("edge-join-token", None, None, true),
            ("edge-kubeconfig", Some("old"), None, true),
            ("ssh.edge.0123456789", None, Some("ssh"), true),
            ("ssh.edge.0123456789", Some("another"), Some("ssh"), false),
            ("password-of-the-registry", None, None, false),
            ("password-of-the-registry", Some("new"), None, true),
        ] {
            let metadata = metadata(name, "edge", owner, copy_of);
            let metadata: ObjectMeta = serde_json::from_value(metadata).unwrap();
            let found = ownership.has_secret(&metadata);
            assert_eq!(found, expected, "{name} {owner:?}");
        }
    }
}
