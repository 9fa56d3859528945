//! Watches the objects and Events that the web UI shows.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use futures::StreamExt;
use jiff::Timestamp;
use k8s_openapi::api::core::v1::Event;
use kube::runtime::{WatchStreamExt, watcher};
use kube::{Api, Client, ResourceExt};
use nico_clusters::report::snapshot::{Known, Scope, Snapshot};
use nico_runtime::server_status::ServerStatus;
use tokio::sync::watch;
use tokio::task::JoinSet;

use super::creation::Creation;
use super::revisions::Revisions;
use crate::access::Manager;
use crate::sessions::Sessions;

/// Maximum number of Events in memory. The API server keeps Events for seven days.
const MAX_EVENTS: usize = 5000;

/// Maximum time to wait for the watches to catch up with a write.
const CATCH_UP_TIMEOUT: Duration = Duration::from_secs(10);

/// The state that all requests share.
pub(super) struct WebUi {
    pub(super) client: Client,
    pub(super) sessions: Arc<Sessions>,
    pub(super) access: Arc<Manager>,
    pub(super) revisions: watch::Sender<Revisions>,
    pub(super) creation: watch::Sender<Creation>,
    pub(super) settings: nico_clusters::Settings,
    pub(super) cache: watch::Receiver<Cache>,
}

/// The objects and Events that the watches have delivered.
#[derive(Default)]
pub(super) struct Cache {
    /// `None` until all kinds have been listed.
    pub(super) snapshot: Option<Snapshot>,
    /// The server's own problems.
    pub(super) server: ServerStatus,
    /// Events, keyed by creation time and UID.
    log: BTreeMap<(Option<Timestamp>, Option<String>), EventRecord>,
}

/// The fields of an Event that the web UI shows.
#[derive(Clone)]
pub(super) struct EventRecord {
    pub(super) time: Timestamp,
    pub(super) is_warning: bool,
    pub(super) kind: String,
    pub(super) namespace: String,
    pub(super) name: String,
    pub(super) reason: String,
    pub(super) message: String,
    pub(super) reporter: String,
}

impl WebUi {
    pub(super) fn watch(
        client: Client,
        settings: nico_clusters::Settings,
        access: Arc<Manager>,
        mut status: watch::Receiver<ServerStatus>,
        tasks: &mut JoinSet<()>,
    ) -> Self {
        let (sender, cache) = watch::channel(Cache::default());
        let mut snapshots = Snapshot::follow(&client, &Scope::default()).boxed();
        let mut events = watcher(Api::all(client.clone()), watcher::Config::default())
            .default_backoff()
            .boxed();
        status.mark_changed();
        tasks.spawn(async move {
            loop {
                tokio::select! {
                    Some(snapshot) = snapshots.next() => sender.send_modify(|cache| cache.snapshot = Some(snapshot)),
                    Some(event) = events.next() => sender.send_modify(|cache| cache.apply_event(event.ok())),
                    Ok(()) = status.changed() => sender.send_modify(|cache| cache.server = status.borrow().clone()),
                    else => return,
                }
            }
        });
        Self {
            sessions: access.sessions.clone(),
            access,
            revisions: watch::Sender::default(),
            creation: watch::Sender::default(),
            client,
            settings,
            cache,
        }
    }

    /// Returns the current snapshot, after waiting for the initial list.
    pub(super) async fn snapshot(&self) -> Snapshot {
        let mut cache = self.cache.clone();
        let listed = cache.wait_for(|cache| cache.snapshot.is_some()).await;
        listed
            .ok()
            .and_then(|cache| cache.snapshot.clone())
            .unwrap_or_default()
    }

    /// Waits until the watches reflect a write, so that the next page shows the change. A browser without
    /// JavaScript gets no live updates, and would keep showing the stale page.
    pub(super) async fn catch_up(&self, is_current: impl Fn(&Snapshot) -> bool) {
        let mut cache = self.cache.clone();
        let current = cache.wait_for(|cache| cache.snapshot.as_ref().is_some_and(&is_current));
        tokio::time::timeout(CATCH_UP_TIMEOUT, current).await.ok();
    }

    /// Returns the Events that match a filter, newest first.
    pub(super) fn log(&self, filter: impl Fn(&EventRecord) -> bool) -> Vec<EventRecord> {
        let mut log: Vec<EventRecord> = self
            .cache
            .borrow()
            .log
            .values()
            .filter(|it| filter(it))
            .cloned()
            .collect();
        log.sort_by_key(|record| std::cmp::Reverse(record.time));
        log
    }
}

/// Whether the cache has the object `written` at the same resource version or a newer one. This relies on
/// the NICO server's resource versions being increasing integers.
pub(super) fn is_cached<K: ResourceExt>(known: &Known<K>, written: &K) -> bool {
    let version = |object: &K| object.resource_version()?.parse::<u64>().ok();
    let cache = known.get(
        &written.namespace().unwrap_or_default(),
        &written.name_any(),
    );
    cache.and_then(version) >= version(written)
}

impl Cache {
    fn apply_event(&mut self, event: Option<watcher::Event<Event>>) {
        let key = |event: &Event| (event.creation_timestamp().map(|time| time.0), event.uid());
        match event {
            Some(watcher::Event::Init) => self.log.clear(),
            Some(watcher::Event::Apply(event) | watcher::Event::InitApply(event)) => {
                self.log.insert(key(&event), event.into());
                if self.log.len() > MAX_EVENTS {
                    self.log.pop_first();
                }
            }
            Some(watcher::Event::Delete(event)) => drop(self.log.remove(&key(&event))),
            Some(watcher::Event::InitDone) | None => {}
        }
    }
}

impl From<Event> for EventRecord {
    fn from(event: Event) -> Self {
        let repeated = event.series.and_then(|series| series.last_observed_time);
        let exact = repeated.or(event.event_time).map(|time| time.0);
        let coarse = event
            .last_timestamp
            .or(event.metadata.creation_timestamp)
            .map(|time| time.0);
        let object = event.involved_object;
        Self {
            time: exact.or(coarse).unwrap_or_default(),
            is_warning: event.type_.as_deref() == Some("Warning"),
            kind: object.kind.unwrap_or_default(),
            namespace: object.namespace.unwrap_or_default(),
            name: object.name.unwrap_or_default(),
            reason: event.reason.unwrap_or_default(),
            message: event.message.unwrap_or_default(),
            reporter: event.reporting_component.unwrap_or_default(),
        }
    }
}
