//! Follows the objects that a sync reads, so that a poll can skip its comparison while they stay as they are.

use std::collections::HashMap;
use std::future::ready;
use std::hash::{BuildHasher, RandomState};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use futures::{Stream, StreamExt, stream};
use kube::api::{DynamicObject, PartialObjectMeta};
use kube::runtime::reflector::ObjectRef;
use kube::runtime::watcher::Event;
use kube::runtime::{WatchStreamExt, watcher};
use kube::{Api, Client, ResourceExt};
use nico_api::{GitSync, git_sync};
use nico_runtime::paging::small_pages;

use crate::object::Kind;

type Manager = ObjectRef<PartialObjectMeta<GitSync>>;

/// Counts the changes to anything but a status.
#[derive(Clone, Default)]
pub(crate) struct Changes(Arc<AtomicU64>);

impl Changes {
    pub(crate) fn count(&self) -> u64 {
        self.0.load(Ordering::Relaxed)
    }

    /// Yields the GitSync of each object that is deleted or released, which ends a pending removal or is drift.
    pub(crate) fn follow(&self, client: &Client) -> impl Stream<Item = Manager> + Send + 'static {
        stream::select_all(Kind::ALL.map(|kind| {
            let (count, mut known) = (self.0.clone(), Known::default());
            let events = watcher(
                Api::all_with(client.clone(), &kind.resource()),
                small_pages(),
            )
            .default_backoff();
            events
                .filter_map(move |event| {
                    let (has_changed, manager) = known.update(event.ok());
                    count.fetch_add(has_changed.into(), Ordering::Relaxed);
                    ready(manager)
                })
                .boxed()
        }))
    }
}

/// The hash and the manager of each object of one kind, by UID.
#[derive(Default)]
struct Known(HashMap<Option<String>, (u64, Option<String>)>, RandomState);

impl Known {
    /// Returns whether anything may have changed, and the GitSync that has lost an object.
    fn update(
        &mut self,
        event: Option<Event<PartialObjectMeta<DynamicObject>>>,
    ) -> (bool, Option<Manager>) {
        let (object, exists) = match event {
            Some(Event::Apply(it) | Event::InitApply(it)) => (it, true),
            Some(Event::Delete(it)) => (it, false),
            Some(Event::Init) => {
                self.0.clear();
                return (true, None);
            }
            Some(Event::InitDone) | None => return (true, None),
        };
        let metadata = &object.metadata;
        // A Secret has no generation.
        let version = metadata.generation.ok_or(&metadata.resource_version);
        let hash = self.1.hash_one((
            version,
            &metadata.labels,
            &metadata.annotations,
            metadata.deletion_timestamp.is_some(),
        ));
        let manager = git_sync::managed_by(metadata)
            .filter(|_| exists)
            .map(str::to_owned);
        let before = match exists {
            true => self.0.insert(object.uid(), (hash, manager.clone())),
            false => self.0.remove(&object.uid()),
        };
        let has_changed = !exists || before.as_ref().is_none_or(|it| it.0 != hash);
        let former = before.and_then(|it| it.1).filter(|_| manager.is_none());
        (
            has_changed,
            former.map(|it| ObjectRef::new(&it).within(&object.namespace().unwrap_or_default())),
        )
    }
}

#[cfg(test)]
mod tests {
    use nico_api::labels::SYNC;
    use serde_json::{from_value, json};

    use super::*;

    #[test]
    fn every_change_counts_except_that_of_a_status() {
        let mut known = Known::default();
        for (metadata, expected) in [
            (json!({"resourceVersion": "1"}), (true, false)),
            (json!({"resourceVersion": "2"}), (true, false)),
            (
                json!({"resourceVersion": "3", "generation": 1}),
                (true, false),
            ),
            (
                json!({"resourceVersion": "4", "generation": 1}),
                (false, false),
            ),
            (
                json!({"generation": 1, "labels": {SYNC: "main"}}),
                (true, false),
            ),
            (json!({"generation": 1}), (true, true)),
            (json!({"generation": 2}), (true, false)),
            (
                json!({"generation": 2, "annotations": {"a": "b"}}),
                (true, false),
            ),
        ] {
            let (has_changed, former) = known.update(Some(Event::Apply(
                from_value(json!({"metadata": metadata})).unwrap(),
            )));
            assert_eq!((has_changed, former.is_some()), expected, "{metadata}");
        }
    }
}
