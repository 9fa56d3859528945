//! Decides whether a cluster's Machines and NixosConfigurations can come from the watch caches.
//!
//! The caches serve a cluster once they have caught up with its last read from the API. A plan that writes anything is compared
//! with the API first, and the next plan reads from there, so that it sees those writes.

use std::collections::{BTreeMap, HashMap};
use std::sync::{Mutex, MutexGuard, PoisonError};

use kube::api::ListParams;
use kube::{Api, Resource, ResourceExt};
use nico_api::{KubernetesCluster, labels};

use super::{ObserveError, Observer, reading};
use crate::naming;
use crate::triggers::{GuardedConfiguration, GuardedMachine};

/// The `resourceVersion` of each object by its UID, if it is a number.
type Versions = BTreeMap<Option<String>, Option<u128>>;

/// The objects that have a cluster's label.
pub(super) struct Members {
    pub(super) machines: Vec<GuardedMachine>,
    pub(super) configurations: Vec<GuardedConfiguration>,
}

/// For each cluster, the versions in its last snapshot, and whether they came from the API.
#[derive(Default)]
pub struct LastReads(Mutex<HashMap<Option<String>, (Versions, bool)>>);

impl LastReads {
    fn lock(&self) -> MutexGuard<'_, HashMap<Option<String>, (Versions, bool)>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Members {
    fn versions(&self) -> Versions {
        let all = self
            .machines
            .iter()
            .map(Resource::meta)
            .chain(self.configurations.iter().map(Resource::meta));
        all.map(|it| {
            (
                it.uid.clone(),
                it.resource_version.as_ref().and_then(|it| it.parse().ok()),
            )
        })
        .collect()
    }
}

fn has_caught_up(cached: &Versions, last: &Versions) -> bool {
    cached.keys().eq(last.keys())
        && cached
            .values()
            .zip(last.values())
            .all(|(cached, last)| last.is_some() && cached >= last)
}

impl Observer {
    pub(super) async fn members(
        &self,
        cluster: &KubernetesCluster,
    ) -> Result<Members, ObserveError> {
        let label = naming::label_value(&cluster.name_any());
        let is_own = |it: &kube::core::ObjectMeta| {
            it.namespace == cluster.metadata.namespace
                && it
                    .labels
                    .iter()
                    .any(|it| it.get(labels::CLUSTER) == Some(&label))
        };
        let mut members = Members {
            machines: self
                .machines
                .state()
                .iter()
                .filter(|it| is_own(it.meta()))
                .map(|it| (**it).clone())
                .collect(),
            configurations: self
                .configurations
                .state()
                .iter()
                .filter(|it| is_own(it.meta()))
                .map(|it| (**it).clone())
                .collect(),
        };
        members.configurations.sort_by_key(ResourceExt::name_any);
        let is_behind = self
            .last_reads
            .lock()
            .get(&cluster.uid())
            .is_none_or(|it| !has_caught_up(&members.versions(), &it.0));
        if is_behind {
            members = self.read_members(cluster).await?;
        }
        self.last_reads
            .lock()
            .insert(cluster.uid(), (members.versions(), is_behind));
        Ok(members)
    }

    /// Returns whether a plan from the last snapshot may be executed. Either way, the next snapshot comes from the API.
    pub(crate) async fn confirm(&self, cluster: &KubernetesCluster) -> Result<bool, ObserveError> {
        let last = self.last_reads.lock().remove(&cluster.uid());
        // Leases change too often for a comparison to succeed.
        if self
            .workloads
            .expire(&cluster.uid().unwrap_or_default())
            .await
        {
            return Ok(false);
        }
        Ok(match last {
            Some((cached, false)) => self.read_members(cluster).await?.versions() == cached,
            _ => true,
        })
    }

    async fn read_members(&self, cluster: &KubernetesCluster) -> Result<Members, ObserveError> {
        let (namespace, label) = (
            cluster.namespace().unwrap_or_default(),
            naming::label_value(&cluster.name_any()),
        );
        let labeled = ListParams::default().labels(&format!("{}={label}", labels::CLUSTER));
        let failed = |kind| reading(format!("the {kind} of cluster {label}"));
        Ok(Members {
            machines: Api::namespaced(self.client.clone(), &namespace)
                .list(&labeled)
                .await
                .map_err(failed("Machines"))?
                .items,
            configurations: Api::namespaced(self.client.clone(), &namespace)
                .list(&labeled)
                .await
                .map_err(failed("NixosConfigurations"))?
                .items,
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_snapshot_never_goes_back_in_time() {
        let versions = |text: &str| {
            Versions::from_iter(
                text.split(' ')
                    .map(|it| (Some(it[..1].to_owned()), it[1..].parse().ok())),
            )
        };
        for (cached, last, expected) in [
            ("a10 b9", "a9 b9", true),
            ("a10 b8", "a9 b9", false),
            ("a9", "a9 b9", false),
            ("a9 b1", "a9", false),
            ("a?", "a?", false),
        ] {
            assert_eq!(
                has_caught_up(&versions(cached), &versions(last)),
                expected,
                "{cached}"
            );
        }
    }
}
