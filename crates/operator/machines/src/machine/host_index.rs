//! An index of the IDs of all hosts, so that a probe compares its Machine with few others.
//!
//! Both the watch and the probes update the index. A probe enters its result before it is written to
//! the API, so of two Machines that are first probed at the same time, one always sees the other.

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::hash::{DefaultHasher, Hash, Hasher};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use super::duplicates::{Host, Standing};

/// The hosts of all Machines. Kept in memory only.
#[derive(Default)]
pub(super) struct HostIndex(Mutex<Entries>);

#[derive(Default)]
struct Entries {
    by_uid: HashMap<Arc<str>, Arc<Host>>,
    by_mark: BTreeSet<(u64, Arc<str>)>,
    /// For each UID, a hash of the watched fields that affect other Machines.
    watched: HashMap<String, u64>,
}

/// A value under which a host can be found.
#[derive(Hash)]
enum Mark<'a> {
    /// A boot ID, a machine ID, a host key or an endpoint.
    Id(&'a str),
    Duplicate,
}

impl HostIndex {
    /// Enters a Machine from the watch. Returns the Machines whose standing may change as a result.
    pub(super) fn update(&self, mut host: Host) -> Vec<Arc<Host>> {
        let mut entries = self.lock();
        let in_use = (host.is_claimed, host.is_configured);
        let watched = hash(&(&host.ids.boot_id, host.standing, in_use));
        let is_changed = entries.watched.insert(host.uid.clone(), watched) != Some(watched);
        let may_win = is_changed && host.standing == Standing::Unique;
        let mut affected = entries.find(&host, boot_mark(&host).filter(|_| may_win));
        affected.retain(|other| {
            host.ids.is_same_host(&other.ids)
                && (other.standing != Standing::Duplicate || other.outranks(&host, None))
        });
        let before = entries.by_uid.get(host.uid.as_str());
        if let Some(probed) = before.filter(|_| host.standing == Standing::Unknown) {
            // The result of the first probe has not been written yet.
            (host.ids, host.standing) = (probed.ids.clone(), probed.standing);
        }
        entries.insert(host);
        affected
    }

    /// Enters the result of a probe, and returns the Machines that may refer to the same host. A new
    /// Machine that outranks them all counts as unique from now on.
    pub(super) fn probed(&self, host: &Host) -> Vec<Arc<Host>> {
        let mut entries = self.lock();
        let others = match host.standing {
            Standing::Unique => entries.find(host, boot_mark(host)),
            Standing::Unknown | Standing::Duplicate => entries.find(host, marks(host)),
        };
        let mut host = host.clone();
        if host.standing == Standing::Unknown && others.iter().all(|it| host.outranks(it, None)) {
            host.standing = Standing::Unique;
        }
        entries.insert(host);
        others
    }

    /// Removes a deleted Machine. Returns the Machines that may have been its duplicates.
    pub(super) fn remove(&self, uid: &str) -> Vec<Arc<Host>> {
        let mut entries = self.lock();
        entries.watched.remove(uid);
        let Some(host) = entries.remove(uid) else {
            return Vec::new();
        };
        let marks = marks(&host).chain([Mark::Duplicate]);
        let mut affected = entries.find(&host, marks);
        affected.retain(|other| other.standing != Standing::Unique && other.ids.boot_id.is_some());
        affected
    }

    fn lock(&self) -> MutexGuard<'_, Entries> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Entries {
    /// Returns the hosts other than `host` that have one of `marks`.
    fn find<'a>(&self, host: &Host, marks: impl IntoIterator<Item = Mark<'a>>) -> Vec<Arc<Host>> {
        let mut found = BTreeMap::new();
        for hash in marks.into_iter().map(|mark| hash(&mark)) {
            let entries = self.by_mark.range((hash, Arc::from(""))..);
            for (_, uid) in entries.take_while(|(other, _)| *other == hash) {
                let other = self.by_uid.get(uid).filter(|other| other.uid != host.uid);
                found.extend(other.map(|other| (uid, Arc::clone(other))));
            }
        }
        found.into_values().collect()
    }

    fn insert(&mut self, host: Host) {
        self.remove(&host.uid);
        let uid: Arc<str> = host.uid.as_str().into();
        self.by_mark
            .extend(hashes(&host).map(|hash| (hash, Arc::clone(&uid))));
        self.by_uid.insert(uid, Arc::new(host));
    }

    fn remove(&mut self, uid: &str) -> Option<Arc<Host>> {
        let (uid, host) = self.by_uid.remove_entry(uid)?;
        for hash in hashes(&host) {
            self.by_mark.remove(&(hash, Arc::clone(&uid)));
        }
        Some(host)
    }
}

fn boot_mark(host: &Host) -> Option<Mark<'_>> {
    host.ids.boot_id.as_deref().map(Mark::Id)
}

fn marks(host: &Host) -> impl Iterator<Item = Mark<'_>> {
    let ids = host.ids.boot_id.iter().chain(&host.ids.machine_id);
    let ids = ids.chain(&host.ids.host_keys).chain([&host.endpoint]);
    ids.map(|id| Mark::Id(id))
}

/// Returns the hashes under which `host` is stored.
fn hashes(host: &Host) -> impl Iterator<Item = u64> {
    let duplicate = (host.standing == Standing::Duplicate).then_some(Mark::Duplicate);
    marks(host).chain(duplicate).map(|mark| hash(&mark))
}

fn hash(value: &impl Hash) -> u64 {
    let mut hasher = DefaultHasher::new();
    value.hash(&mut hasher);
    hasher.finish()
}
