//! Maps changed objects to the clusters that must be reconciled.

mod cache;

use std::collections::HashMap;
use std::future::ready;
use std::hash::{DefaultHasher, Hash, Hasher};
use std::sync::Arc;

use futures::{Stream, TryStreamExt};
use k8s_openapi::api::core::v1::Secret;
use kube::core::{DeserializeGuard, PartialObjectMeta, Selector, SelectorExt};
use kube::runtime::reflector::{ObjectRef, Store};
use kube::runtime::watcher;
use kube::{Resource, ResourceExt};
use nico_api::kubernetes_cluster::{Plane, conditions as kind};
use nico_api::machine::conditions::NEEDS_CLEANUP;
use nico_api::references::LocalReference;
use nico_api::{
    KubernetesCluster, Machine, MachineOperation, NixosConfiguration, condition, labels,
};
use nico_cluster_plan::naming;
use nico_cluster_plan::observed::claimant_uid;

pub(crate) use cache::{strip_configuration, strip_machine};

/// A KubernetesCluster, or the error from deserializing it.
pub(crate) type GuardedCluster = DeserializeGuard<KubernetesCluster>;

/// A Machine, or the error from deserializing it.
pub(crate) type GuardedMachine = DeserializeGuard<Machine>;

/// A NixosConfiguration, or the error from deserializing it.
pub(crate) type GuardedConfiguration = DeserializeGuard<NixosConfiguration>;

/// Returns the clusters whose `status.appliedMachines` contains the Machine that an operation targets.
pub(crate) fn clusters_of_operation(
    clusters: &Store<GuardedCluster>,
    operation: &DeserializeGuard<MachineOperation>,
) -> Vec<ObjectRef<GuardedCluster>> {
    let Ok(operation) = &operation.0 else {
        return vec![];
    };
    let has_machine = |cluster: &KubernetesCluster| {
        let mut statuses = cluster.status.iter();
        cluster.namespace() == operation.namespace()
            && statuses.any(|it| {
                it.applied_machines
                    .contains_key(&operation.spec.machine_ref.name)
            })
    };
    let clusters = clusters.state().into_iter();
    clusters
        .filter(|cluster| cluster.0.as_ref().is_ok_and(has_machine))
        .map(|cluster| ObjectRef::from_obj(cluster.as_ref()))
        .collect()
}

/// The clusters that get their commits from this one.
pub(crate) fn followers(
    clusters: &Store<GuardedCluster>,
    staging: &GuardedCluster,
) -> Vec<ObjectRef<GuardedCluster>> {
    let follows = |it: &KubernetesCluster| {
        it.namespace() == staging.namespace()
            && it
                .spec
                .promotion
                .iter()
                .any(|it| it.from == staging.name_any())
    };
    let all = clusters.state().into_iter();
    all.filter(|it| it.0.iter().any(follows))
        .map(|it| ObjectRef::from_obj(&*it))
        .collect()
}

/// The cluster that an object refers to.
pub(crate) fn cluster_named<K: ResourceExt>(
    object: DeserializeGuard<K>,
    reference: fn(&K) -> &LocalReference,
) -> Option<ObjectRef<GuardedCluster>> {
    let object = object.0.ok()?;
    Some(ObjectRef::new(&reference(&object).name).within(&object.namespace()?))
}

/// Filters Machine events down to deletions and to changes that can affect a cluster. Heartbeats
/// are dropped.
pub(crate) fn relevant_changes(
    events: impl Stream<Item = Result<watcher::Event<GuardedMachine>, watcher::Error>>,
) -> impl Stream<Item = Result<GuardedMachine, watcher::Error>> {
    let mut known: HashMap<ObjectRef<GuardedMachine>, u64> = HashMap::new();
    events.try_filter_map(move |event| {
        let changed = match event {
            watcher::Event::Apply(machine) | watcher::Event::InitApply(machine) => {
                let now = fingerprint(&machine);
                let before = known.insert(ObjectRef::from_obj(&machine), now);
                (before != Some(now)).then_some(machine)
            }
            watcher::Event::Delete(machine) => {
                known.remove(&ObjectRef::from_obj(&machine));
                Some(machine)
            }
            watcher::Event::Init | watcher::Event::InitDone => None,
        };
        ready(Ok(changed))
    })
}

/// Hashes the fields of a Machine that affect machine selection.
fn fingerprint(guard: &GuardedMachine) -> u64 {
    let mut hasher = DefaultHasher::new();
    let metadata = guard.meta();
    metadata.labels.hash(&mut hasher);
    metadata.generation.hash(&mut hasher);
    metadata.deletion_timestamp.is_some().hash(&mut hasher);
    if let Ok(machine) = &guard.0 {
        let conditions = machine
            .status
            .as_ref()
            .map_or(&[][..], |status| &status.conditions);
        claimant_uid(machine).hash(&mut hasher);
        machine.is_discoverable().hash(&mut hasher);
        machine.moved_to().hash(&mut hasher);
        (
            machine.power_state(),
            machine.power_trust(),
            machine.responds(),
        )
            .hash(&mut hasher);
        [
            labels::CONFIRMED_OFF,
            labels::REMEDIATION,
            labels::POWER_SWITCH,
        ]
        .map(|it| machine.annotations().get(it))
        .hash(&mut hasher);
        machine.is_in_maintenance().hash(&mut hasher);
        machine.has_configuration().hash(&mut hasher);
        condition::is_true(conditions, NEEDS_CLEANUP).hash(&mut hasher);
        machine.duplicate().hash(&mut hasher);
        machine.runs_nico().hash(&mut hasher);
        machine.facts().operating_system().hash(&mut hasher);
        machine.facts().machine_id().hash(&mut hasher);
    }
    hasher.finish()
}

/// Returns the clusters that a change to `machine` affects: those that have claimed it, those that
/// list it by name, and those that need more Machines and have a selector that matches it.
pub(crate) fn affected_clusters(
    clusters: &Store<GuardedCluster>,
    machine: &GuardedMachine,
) -> Vec<ObjectRef<GuardedCluster>> {
    let name = machine.name_any();
    let claimant = machine.0.as_ref().ok().and_then(claimant_uid);
    let is_affected = |cluster: &KubernetesCluster| {
        let has_claimed = claimant.is_some() && claimant == cluster.metadata.uid.as_deref();
        let data_plane = cluster.spec.data_plane();
        let planes = [&cluster.spec.control_plane, &data_plane];
        has_claimed
            || planes.iter().any(|plane| lists_machine(plane, &name))
            || (!has_all_machines(cluster)
                && planes.iter().any(|plane| selector_matches(plane, machine)))
    };
    clusters
        .state()
        .iter()
        .filter(|cluster| cluster.meta().namespace == machine.meta().namespace)
        .filter(|cluster| cluster.0.as_ref().is_ok_and(is_affected))
        .map(|cluster| ObjectRef::from_obj(cluster.as_ref()))
        .collect()
}

fn lists_machine(plane: &Plane, machine: &str) -> bool {
    plane
        .named_machines()
        .is_some_and(|list| list.iter().any(|name| name == machine))
}

fn selector_matches(plane: &Plane, machine: &GuardedMachine) -> bool {
    plane
        .machine_selector
        .clone()
        .and_then(|selector| Selector::try_from(selector).ok())
        .is_some_and(|selector| selector.matches(machine.labels()))
}

fn has_all_machines(cluster: &KubernetesCluster) -> bool {
    cluster
        .status
        .as_ref()
        .is_some_and(|status| condition::is_true(&status.conditions, kind::MACHINES_SELECTED))
}

/// Returns the cluster that a Secret belongs to, according to the Secret's cluster label.
pub(crate) fn cluster_of_secret(
    clusters: &Store<GuardedCluster>,
    secret: &PartialObjectMeta<Secret>,
) -> Option<ObjectRef<GuardedCluster>> {
    let label = secret.labels().get(labels::CLUSTER)?;
    let is_its_cluster = |cluster: &&Arc<GuardedCluster>| {
        cluster.meta().namespace == secret.metadata.namespace
            && naming::label_value(&cluster.name_any()) == *label
    };
    let clusters = clusters.state();
    let cluster = clusters.iter().find(is_its_cluster)?;
    Some(ObjectRef::from_obj(cluster.as_ref()))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::fixtures::machine;
    use futures::{FutureExt, StreamExt, stream};
    use watcher::Event;

    fn count_changes(events: Vec<Event<GuardedMachine>>) -> usize {
        let events = stream::iter(events.into_iter().map(Ok));
        relevant_changes(events).count().now_or_never().unwrap()
    }

    fn guarded(machine: &Machine) -> GuardedMachine {
        DeserializeGuard(Ok(machine.clone()))
    }

    #[test]
    fn a_heartbeat_is_filtered_out_but_a_deletion_is_not() {
        let mut machine = machine("m-01");
        let first = guarded(&machine);
        machine.metadata.resource_version = Some("2".to_owned());
        let heartbeat = guarded(&machine);
        machine.status.as_mut().unwrap().discoverable = Some(false);
        let lost = guarded(&machine);
        assert_eq!(count_changes(vec![Event::InitApply(first.clone())]), 1);
        assert_eq!(
            count_changes(vec![
                Event::Apply(first.clone()),
                Event::Apply(heartbeat.clone())
            ]),
            1
        );
        assert_eq!(
            count_changes(vec![Event::Apply(first.clone()), Event::Apply(lost)]),
            2
        );
        assert_eq!(
            count_changes(vec![Event::Apply(first), Event::Delete(heartbeat)]),
            2
        );
    }

    #[test]
    fn unused_facts_are_stripped_from_a_cached_machine() {
        let mut machine = machine("m-01");
        let facts = machine
            .status
            .as_mut()
            .unwrap()
            .hardware_facts
            .as_mut()
            .unwrap();
        facts.insert("storage".to_owned(), serde_json::json!({"disks": []}));
        let mut guard = guarded(&machine);
        strip_machine(&mut guard);
        let kept = guard.0.unwrap();
        assert_eq!(kept.fact("os.id").unwrap(), "nixos");
        assert_eq!(kept.fact("storage"), None);
    }
}
