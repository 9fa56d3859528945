//! The watch cache of one kind of a workload cluster.
//!
//! Unlike a reflector, it never serves objects while it reconnects: they are gone as soon as the watch ends, and the next read
//! lists them. Rollouts restart API servers, so that is the normal case.

use std::collections::BTreeMap;
use std::fmt::Debug;
use std::pin::pin;
use std::sync::{Arc, Mutex, PoisonError, Weak};
use std::time::Duration;

use futures::StreamExt;
use kube::api::{ListParams, WatchEvent, WatchParams};
use kube::{Api, Resource, ResourceExt};
use serde::de::DeserializeOwned;
use tokio::task::JoinSet;

/// How long a watch is trusted. One whose server has lost power stays open, and looks like a cluster without changes.
const LIFETIME: Duration = Duration::from_secs(30);

type Objects<K> = Mutex<BTreeMap<String, K>>;

/// The objects of the last list, for as long as a watch keeps them current.
#[derive(Default)]
pub(super) struct Watched<K> {
    objects: Weak<Objects<K>>,
    /// Owns the objects, and is aborted when it is dropped.
    watch: JoinSet<()>,
    /// Whether the last read was served without a list.
    pub(super) was_cached: bool,
}

impl<K: Resource + Clone + Debug + DeserializeOwned + Send + 'static> Watched<K> {
    /// Returns all objects, ordered by name.
    pub(super) async fn read(&mut self, api: &Api<K>) -> Result<Vec<K>, kube::Error> {
        let cached = self.objects.upgrade();
        self.was_cached = cached.is_some();
        if let Some(objects) = cached {
            let objects = objects.lock().unwrap_or_else(PoisonError::into_inner);
            return Ok(objects.values().cloned().collect());
        }
        let list = api.list(&ListParams::default()).await?;
        if let Some(version) = list.metadata.resource_version {
            let by_name = list.items.iter().map(|it| (it.name_any(), it.clone()));
            let objects = Arc::new(Mutex::new(by_name.collect()));
            self.objects = Arc::downgrade(&objects);
            let api = api.clone();
            self.watch = JoinSet::new();
            self.watch.spawn(async move {
                let _ = tokio::time::timeout(LIFETIME, follow(&api, &version, &objects)).await;
            });
        }
        Ok(list.items)
    }
}

/// Applies the changes since `version`, until the watch ends or fails. The next list reports a failure that lasts.
async fn follow<K: Resource + Clone + Debug + DeserializeOwned>(
    api: &Api<K>,
    version: &str,
    objects: &Objects<K>,
) {
    let Ok(events) = api.watch(&WatchParams::default(), version).await else {
        return;
    };
    let mut events = pin!(events);
    while let Some(Ok(event)) = events.next().await {
        let mut objects = objects.lock().unwrap_or_else(PoisonError::into_inner);
        match event {
            WatchEvent::Added(it) | WatchEvent::Modified(it) => objects.insert(it.name_any(), it),
            WatchEvent::Deleted(it) => objects.remove(&it.name_any()),
            WatchEvent::Bookmark(_) => continue,
            WatchEvent::Error(_) => return,
        };
    }
}
