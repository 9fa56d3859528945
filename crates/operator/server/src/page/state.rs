//! Watches the objects and Events that the page shows.

use std::collections::BTreeMap;
use std::time::Duration;

use futures::StreamExt;
use jiff::Timestamp;
use k8s_openapi::api::core::v1::Event;
use kube::runtime::{WatchStreamExt, watcher};
use kube::{Api, Client, ResourceExt};
use nico_clusters::report::snapshot::{Known, Scope, Snapshot};
use tokio::sync::watch;
use tokio::task::JoinSet;

use crate::login::Logins;

/// How many Events are held for the page; the API has those of seven days.
const EVENTS: usize = 5000;

/// How long the watches may be behind a write.
const LAG: Duration = Duration::from_secs(10);

/// What all requests share.
pub(super) struct Page {
    pub(super) client: Client,
    pub(super) logins: Logins,
    pub(super) settings: nico_clusters::Settings,
    pub(super) seen: watch::Receiver<Seen>,
}

/// What the watches have seen.
#[derive(Default)]
pub(super) struct Seen {
    /// `None` until all kinds were listed.
    pub(super) snapshot: Option<Snapshot>,
    /// By the time of creation and the uid.
    log: BTreeMap<(Option<Timestamp>, Option<String>), Record>,
}

/// An Event, as far as it is shown.
#[derive(Clone)]
pub(super) struct Record {
    pub(super) time: Timestamp,
    pub(super) is_warning: bool,
    pub(super) kind: String,
    pub(super) namespace: String,
    pub(super) name: String,
    pub(super) reason: String,
    pub(super) message: String,
    pub(super) reporter: String,
}

impl Page {
    pub(super) fn watch(
        client: Client,
        settings: nico_clusters::Settings,
        tasks: &mut JoinSet<()>,
    ) -> Self {
        let (tell, seen) = watch::channel(Seen::default());
        let mut snapshots = Snapshot::follow(&client, &Scope::default()).boxed();
        let mut events = watcher(Api::all(client.clone()), watcher::Config::default())
            .default_backoff()
            .boxed();
        tasks.spawn(async move {
            loop {
                tokio::select! {
                    Some(snapshot) = snapshots.next() => tell.send_modify(|seen| seen.snapshot = Some(snapshot)),
                    Some(event) = events.next() => tell.send_modify(|seen| seen.hear(event.ok())),
                    else => return,
                }
            }
        });
        Self {
            logins: Logins::new(client.clone()),
            client,
            settings,
            seen,
        }
    }

    /// The objects, once they were listed.
    pub(super) async fn snapshot(&self) -> Snapshot {
        let mut seen = self.seen.clone();
        let listed = seen.wait_for(|seen| seen.snapshot.is_some()).await;
        listed
            .ok()
            .and_then(|seen| seen.snapshot.clone())
            .unwrap_or_default()
    }

    /// Waits until the watches have seen a write: without script, the next page is not corrected later.
    pub(super) async fn catch_up(&self, is_seen: impl Fn(&Snapshot) -> bool) {
        let mut seen = self.seen.clone();
        let current = seen.wait_for(|seen| seen.snapshot.as_ref().is_some_and(&is_seen));
        tokio::time::timeout(LAG, current).await.ok();
    }

    /// The Events that are wanted, the newest first.
    pub(super) fn log(&self, is_wanted: impl Fn(&Record) -> bool) -> Vec<Record> {
        let mut log: Vec<Record> = self
            .seen
            .borrow()
            .log
            .values()
            .filter(|it| is_wanted(it))
            .cloned()
            .collect();
        log.sort_by_key(|record| std::cmp::Reverse(record.time));
        log
    }
}

/// Whether an object is known as it was written, or newer. The versions of our API server are numbers that grow.
pub(super) fn has_seen<K: ResourceExt>(known: &Known<K>, written: &K) -> bool {
    let version = |object: &K| object.resource_version()?.parse::<u64>().ok();
    let seen = known.get(
        &written.namespace().unwrap_or_default(),
        &written.name_any(),
    );
    seen.and_then(version) >= version(written)
}

impl Seen {
    fn hear(&mut self, event: Option<watcher::Event<Event>>) {
        let key = |event: &Event| (event.creation_timestamp().map(|time| time.0), event.uid());
        match event {
            Some(watcher::Event::Init) => self.log.clear(),
            Some(watcher::Event::Apply(event) | watcher::Event::InitApply(event)) => {
                self.log.insert(key(&event), event.into());
                if self.log.len() > EVENTS {
                    self.log.pop_first();
                }
            }
            Some(watcher::Event::Delete(event)) => drop(self.log.remove(&key(&event))),
            Some(watcher::Event::InitDone) | None => {}
        }
    }
}

impl From<Event> for Record {
    fn from(event: Event) -> Self {
        let repeated = event.series.and_then(|series| series.last_observed_time);
        let exact = repeated.or(event.event_time).map(|time| time.0);
        let rough = event
            .last_timestamp
            .or(event.metadata.creation_timestamp)
            .map(|time| time.0);
        let object = event.involved_object;
        Self {
            time: exact.or(rough).unwrap_or_default(),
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
