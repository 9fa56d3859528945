//! Decides which of a cluster's Machines and NixosConfigurations can come from the watch caches.
//!
//! A snapshot takes each object from the cache or from the last snapshot, whichever is newer. Before a plan is executed, all that it
//! depends on is read from the API. Afterwards, so is all that it has written.

use std::collections::{BTreeSet, HashMap};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use kube::api::ListParams;
use kube::{Api, Resource, ResourceExt};
use nico_api::{KubernetesCluster, labels};
use nico_cluster_plan::action::Action;
use nico_cluster_plan::naming;

use super::{ObserveError, Observer, reading};
use crate::triggers::{self, GuardedConfiguration, GuardedMachine};

/// The objects that have a cluster's label.
#[derive(Clone)]
pub(super) struct Members {
    pub(super) machines: Vec<GuardedMachine>,
    pub(super) configurations: Vec<GuardedConfiguration>,
}

/// The names of some configurations, or `None` for all members.
type Scope = Option<BTreeSet<String>>;

struct LastRead {
    members: Members,
    /// The part that came from the API.
    fresh: Scope,
    /// The configurations that the next snapshot reads from the API.
    outdated: BTreeSet<String>,
}

/// The last snapshot of each cluster, unless the next one has to list all members.
#[derive(Default)]
pub struct LastReads(Mutex<HashMap<Option<String>, LastRead>>);

impl LastReads {
    fn lock(&self) -> MutexGuard<'_, HashMap<Option<String>, LastRead>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// The members that actions write.
fn written(actions: &[Action]) -> Scope {
    let mut names = BTreeSet::new();
    for action in actions {
        names.extend(match action {
            Action::UpdateConfiguration(it)
            | Action::RenewPermit(it)
            | Action::RecordHealth(it)
            | Action::CompleteUpdate(it) => Some(it.name_any()),
            Action::DrainNode { .. } | Action::EvictPod { .. } | Action::RestoreNode { .. } => None,
            _ => return None,
        });
    }
    Some(names)
}

/// The members on which actions depend. The progress of a health check concerns only its own node.
fn needed(actions: &[Action]) -> Scope {
    written(actions).filter(|_| {
        actions
            .iter()
            .all(|it| matches!(it, Action::RecordHealth(_) | Action::CompleteUpdate(_)))
    })
}

/// Replaces the objects of which the cache has a newer version. Fails if it has other objects with the cluster's label.
fn catch_up<K: Resource + Clone>(
    known: &mut [K],
    cached: &[Arc<K>],
    cluster: &KubernetesCluster,
) -> Option<()> {
    let label = naming::label_value(&cluster.name_any());
    let own = cached.iter().filter(|it| {
        it.meta().namespace == cluster.metadata.namespace
            && it.labels().get(labels::CLUSTER) == Some(&label)
    });
    let mut own = HashMap::<_, _>::from_iter(own.map(|it| (it.uid(), &**it)));
    let version = |it: &K| it.resource_version()?.parse::<u128>().ok();
    for object in known {
        let cached = own.remove(&object.uid())?;
        if version(cached)? > version(object)? {
            object.clone_from(cached);
        }
    }
    own.is_empty().then_some(())
}

impl Observer {
    pub(super) async fn members(
        &self,
        cluster: &KubernetesCluster,
    ) -> Result<Members, ObserveError> {
        let (mut members, fresh) = match self.update_members(cluster).await {
            Some(it) => (it.members, Some(it.outdated)),
            None => (self.read_members(cluster).await?, None),
        };
        members
            .machines
            .iter_mut()
            .for_each(triggers::strip_machine);
        members
            .configurations
            .iter_mut()
            .for_each(triggers::strip_configuration);
        let read = LastRead {
            members: members.clone(),
            fresh,
            outdated: BTreeSet::new(),
        };
        self.last_reads.lock().insert(cluster.uid(), read);
        Ok(members)
    }

    async fn update_members(&self, cluster: &KubernetesCluster) -> Option<LastRead> {
        let mut last = self.last_reads.lock().remove(&cluster.uid())?;
        let api = Api::namespaced(self.client.clone(), &cluster.namespace()?);
        for configuration in &mut last.members.configurations {
            if let Some(name) = last.outdated.get(&configuration.name_any()) {
                *configuration = api.get(name).await.ok()?;
            }
        }
        catch_up(&mut last.members.machines, &self.machines.state(), cluster)?;
        catch_up(
            &mut last.members.configurations,
            &self.configurations.state(),
            cluster,
        )?;
        Some(last)
    }

    /// Returns whether a plan from the last snapshot may be executed. If not, the next snapshot reads what the plan depends on.
    pub(crate) async fn confirm(
        &self,
        cluster: &KubernetesCluster,
        actions: &[Action],
        has_events: bool,
    ) -> bool {
        let has_fresh_nodes = !self
            .workloads
            .expire(&cluster.uid().unwrap_or_default())
            .await;
        let mut reads = self.last_reads.lock();
        let Some(last) = reads.remove(&cluster.uid()) else {
            return has_fresh_nodes;
        };
        let needed = needed(actions)
            .filter(|_| !has_events)
            .zip(last.fresh.as_ref())
            .map(|(needed, fresh)| &needed | fresh);
        let is_confirmed = has_fresh_nodes && needed == last.fresh;
        if let Some(outdated) = if is_confirmed {
            written(actions)
        } else {
            needed
        } {
            reads.insert(cluster.uid(), LastRead { outdated, ..last });
        }
        is_confirmed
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
    use k8s_openapi::api::core::v1::Secret;
    use nico_api::NixosConfiguration;
    use serde_json::{from_value, json};

    use super::*;

    #[test]
    fn a_snapshot_never_goes_back_in_time() {
        let cluster =
            KubernetesCluster::new("home", from_value(json!({"controlPlane": {}})).unwrap());
        let object = |it: &str| json!({"metadata": {"uid": it[..1], "resourceVersion": it[1..], "labels": {labels::CLUSTER: "home"}}});
        let objects = |text: &str| {
            Vec::<Secret>::from_iter(text.split(' ').map(|it| from_value(object(it)).unwrap()))
        };
        for (cached, last, expected) in [
            ("a10 b8", "a9 b9", Some("a10 b9")),
            ("a9", "a9 b9", None),
            ("a9 b1", "a9", None),
            ("a?", "a?", None),
        ] {
            let (mut known, cache) = (
                objects(last),
                Vec::from_iter(objects(cached).into_iter().map(Arc::new)),
            );
            assert_eq!(
                catch_up(&mut known, &cache, &cluster).and(Some(known)),
                expected.map(objects),
                "{cached}"
            );
        }
    }

    #[test]
    fn a_disruption_depends_on_all_members() {
        let it = Box::new(NixosConfiguration::new("a", Default::default()));
        let actions = [
            Action::RecordHealth(it.clone()),
            Action::UpdateConfiguration(it),
            Action::AddFinalizer,
        ];
        let sizes = [1, 2, 3].map(|count| {
            [needed, written].map(|scope| scope(&actions[..count]).map(|it| it.len()))
        });
        assert_eq!(sizes, [[Some(1), Some(1)], [None, Some(1)], [None, None]]);
    }
}
