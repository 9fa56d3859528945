//! Reads the other clusters of a namespace, and whether the namespace is being deleted.

use std::collections::BTreeSet;

use k8s_openapi::jiff::Timestamp;
use kube::api::ListParams;
use kube::core::DeserializeGuard;
use kube::{Api, Resource, ResourceExt};
use nico_api::KubernetesCluster;
use nico_cluster_plan::observed::{Observed, OtherCluster};
use nico_cluster_plan::plan::promotion;
use nico_runtime::deletion;

use super::{ObserveError, Observer, reading};

impl Observer {
    /// Returns whether the namespace or the CRD of clusters is being deleted.
    pub(super) async fn is_deleted_indirectly(
        &self,
        namespace: &str,
    ) -> Result<bool, ObserveError> {
        match deletion::is_indirect::<KubernetesCluster>(&self.client, namespace, self.is_limited)
            .await
        {
            // `nico plan` changes nothing, and works without these permissions.
            Err(_) if self.hosts.is_none() => Ok(false),
            result => result.map_err(reading("the cluster's namespace and CRD")),
        }
    }

    /// Returns the `uids` that do not belong to an existing cluster.
    pub(super) async fn deleted_clusters(
        &self,
        namespace: &str,
        cluster: &KubernetesCluster,
        uids: impl Iterator<Item = &str>,
    ) -> Result<BTreeSet<String>, ObserveError> {
        let known: BTreeSet<String> = self
            .clusters
            .state()
            .iter()
            .filter_map(|cluster| cluster.meta().uid.clone())
            .chain(cluster.metadata.uid.clone())
            .collect();
        let mut unknown: BTreeSet<String> = uids
            .filter(|uid| !known.contains(*uid))
            .map(ToOwned::to_owned)
            .collect();
        if !unknown.is_empty() {
            // The cache can be stale, so confirm with the API server before treating a claim as
            // orphaned.
            let clusters: Api<KubernetesCluster> = Api::namespaced(self.client.clone(), namespace);
            let list = clusters
                .list_metadata(&ListParams::default())
                .await
                .map_err(reading(format!(
                    "the KubernetesClusters in namespace {namespace}"
                )))?;
            for uid in list
                .items
                .iter()
                .filter_map(|item| item.metadata.uid.as_ref())
            {
                unknown.remove(uid);
            }
        }
        Ok(unknown)
    }

    /// The cluster that this one follows is read from the API, because its change may have reached only the trigger.
    pub(super) async fn add_promotion(
        &self,
        observed: &mut Observed,
        now: Timestamp,
    ) -> Result<(), ObserveError> {
        let (cluster, mut all) = (&observed.cluster, self.clusters.state());
        let namespace = cluster.namespace().unwrap_or_default();
        all.retain(|it| {
            it.meta().namespace == cluster.metadata.namespace
                && it.meta().name != cluster.metadata.name
        });
        if let Some(from) = cluster.spec.promotion.as_ref().map(|it| &it.from)
            && let Some(cached) = all.iter_mut().find(|it| it.name_any() == *from)
        {
            let api = Api::<DeserializeGuard<KubernetesCluster>>::namespaced(
                self.client.clone(),
                &namespace,
            );
            if let Some(current) = api
                .get_opt(from)
                .await
                .map_err(reading(format!("KubernetesCluster {namespace}/{from}")))?
            {
                *cached = current.into();
            }
        }
        let others = all
            .iter()
            .flat_map(|it| &it.0)
            .filter(|it| it.metadata.deletion_timestamp.is_none());
        promotion::apply(observed, &Vec::from_iter(others), now);
        Ok(())
    }

    pub(super) fn other_clusters(
        &self,
        namespace: &str,
        cluster: &KubernetesCluster,
    ) -> Vec<OtherCluster> {
        self.clusters
            .state()
            .iter()
            .filter_map(|guard| guard.0.as_ref().ok())
            .filter(|other| other.metadata.namespace.as_deref() == Some(namespace))
            .filter(|other| other.metadata.uid != cluster.metadata.uid)
            .filter(|other| other.metadata.deletion_timestamp.is_none())
            .filter_map(|other| {
                Some(OtherCluster {
                    name: other.name_any(),
                    uid: other.metadata.uid.clone()?,
                    created: other.metadata.creation_timestamp.as_ref()?.0,
                    control_plane: other.spec.control_plane.clone(),
                    data_plane: other.spec.data_plane(),
                    started: other
                        .status
                        .as_ref()
                        .is_some_and(|status| !status.applied_machines.is_empty()),
                })
            })
            .collect()
    }
}
