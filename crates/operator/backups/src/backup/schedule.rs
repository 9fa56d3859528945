//! Decides when the storage of a cluster is listed: after a change of its spec, the claim of a control plane machine or the
//! deletion of an EtcdBackup, and every hour.

use std::collections::{BTreeMap, BTreeSet};
use std::time::{Duration, Instant};

use kube::api::ObjectMeta;

const INTERVAL: Duration = Duration::from_hours(1);
const RETRY: Duration = Duration::from_secs(30);
/// The delay while a node is down or full.
const NODE_RETRY: Duration = Duration::from_mins(2);

/// The deletions of one command arrive within this time, and cause one listing.
const DEBOUNCE: Duration = Duration::from_secs(1);

/// The namespace and the name of a cluster.
pub(super) type Key = (String, String);

/// The result of listing the storage of a cluster.
#[derive(Clone, Copy, Debug)]
pub(super) enum Listing {
    Complete,
    /// The storage was listed, but the copies on a node could not be read or written.
    Partial,
    Failed,
    NoCluster,
}

#[derive(Default)]
pub(super) struct Schedule {
    clusters: BTreeMap<Key, Entry>,
    /// The UIDs of the control plane machines.
    claimed: BTreeSet<Option<String>>,
}

struct Entry {
    /// The UID and the generation of the cluster.
    version: (Option<String>, Option<i64>),
    due: Instant,
}

impl Schedule {
    /// Makes a cluster due if it is new, or its spec has changed.
    pub(super) fn observe(&mut self, cluster: &ObjectMeta, now: Instant) {
        let text = |it: &Option<String>| it.clone().unwrap_or_default();
        let key = (text(&cluster.namespace), text(&cluster.name));
        let version = (cluster.uid.clone(), cluster.generation);
        if self
            .clusters
            .get(&key)
            .is_none_or(|it| it.version != version)
        {
            self.clusters.insert(key, Entry { version, due: now });
        }
    }

    /// Makes every cluster of a namespace due, because the metadata of a deleted EtcdBackup need not name its cluster.
    pub(super) fn refresh(&mut self, namespace: &str, now: Instant) {
        for (_, entry) in self
            .clusters
            .iter_mut()
            .filter(|(key, _)| key.0 == namespace)
        {
            entry.due = now + DEBOUNCE;
        }
    }

    /// Makes the clusters of a new control plane machine's namespace due, because the machine may have copies.
    pub(super) fn claim(&mut self, machine: &ObjectMeta, now: Instant) {
        if self.claimed.insert(machine.uid.clone()) {
            self.refresh(machine.namespace.as_deref().unwrap_or_default(), now);
        }
    }

    pub(super) fn release(&mut self, machine: &ObjectMeta) {
        self.claimed.remove(&machine.uid);
    }

    pub(super) fn next(&self, now: Instant) -> Instant {
        let times = self.clusters.values().map(|it| it.due);
        times.min().unwrap_or(now + INTERVAL)
    }

    pub(super) fn due(&self, now: Instant) -> Vec<Key> {
        let due = self.clusters.iter().filter(|(_, it)| it.due <= now);
        due.map(|(key, _)| key.clone()).collect()
    }

    pub(super) fn record(&mut self, cluster: &Key, listing: Listing, now: Instant) {
        match (listing, self.clusters.get_mut(cluster)) {
            (Listing::Complete, Some(entry)) => entry.due = now + INTERVAL,
            (Listing::Partial, Some(entry)) => entry.due = now + NODE_RETRY,
            (Listing::Failed, Some(entry)) => entry.due = now + RETRY,
            (Listing::NoCluster, _) | (_, None) => drop(self.clusters.remove(cluster)),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_storage_is_listed_after_a_change_and_not_after_a_status_update() {
        let (mut schedule, now) = (Schedule::default(), Instant::now());
        let key = ("default".to_owned(), "home".to_owned());
        let cluster = |uid: &str, generation| ObjectMeta {
            namespace: Some(key.0.clone()),
            name: Some(key.1.clone()),
            uid: Some(uid.to_owned()),
            generation: Some(generation),
            ..ObjectMeta::default()
        };
        for (uid, generation, is_due) in [
            ("a", 1, true),
            ("a", 1, false),
            ("a", 2, true),
            ("b", 2, true),
        ] {
            schedule.observe(&cluster(uid, generation), now);
            assert_eq!(
                schedule.due(now).contains(&key),
                is_due,
                "{uid} {generation}"
            );
            schedule.record(&key, Listing::Complete, now);
        }
        for (namespace, delay) in [("other", INTERVAL), ("default", DEBOUNCE)] {
            schedule.refresh(namespace, now);
            assert_eq!(schedule.next(now), now + delay);
        }
        for delay in [DEBOUNCE, NODE_RETRY] {
            schedule.record(&key, Listing::Partial, now);
            schedule.claim(&cluster("machine", 1), now);
            assert_eq!(schedule.next(now), now + delay);
        }
        schedule.record(&key, Listing::Failed, now);
        assert_eq!(schedule.next(now), now + RETRY);
        schedule.record(&key, Listing::NoCluster, now);
        assert!(schedule.due(now + INTERVAL).is_empty());
    }
}
