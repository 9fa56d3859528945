//! A follower of the storage: everything at first, then each change.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use serde::de::DeserializeOwned;
use tokio::time::{Instant, sleep_until};

use crate::state::Api;
use nico_apiserver_storage::{Change, Revision, StorageError, Stored};

/// How long to wait before what failed is tried again.
pub(crate) const RETRY: Duration = Duration::from_millis(500);
/// How long a follower waits for more after several writes came at once: to wake all followers costs
/// as much as many writes. As long as they come one by one, each is seen at once.
const PAUSE: Duration = Duration::from_millis(5);

/// What happened to a key. Values are parsed by those who need them, as far as they need them.
#[derive(Debug)]
pub(crate) struct Event {
    /// The key.
    pub key: Arc<str>,
    /// The revision of the write.
    pub revision: Revision,
    before: Option<Bytes>,
    after: Option<Bytes>,
}

impl Event {
    /// What was there.
    pub(crate) fn before<T: DeserializeOwned>(&self) -> Option<T> {
        parse(self.before.as_ref())
    }

    /// What is there.
    pub(crate) fn after<T: DeserializeOwned>(&self) -> Option<T> {
        parse(self.after.as_ref())
    }

    /// Whether the key has a value now.
    pub(crate) fn is_there(&self) -> bool {
        self.after.is_some()
    }

    /// An event for tests.
    #[cfg(test)]
    pub(crate) fn new(
        key: &str,
        before: Option<&serde_json::Value>,
        after: Option<&serde_json::Value>,
    ) -> Self {
        let bytes = |value: &serde_json::Value| value.to_string().into();
        Self {
            key: key.into(),
            revision: 1,
            before: before.map(bytes),
            after: after.map(bytes),
        }
    }
}

fn parse<T: DeserializeOwned>(bytes: Option<&Bytes>) -> Option<T> {
    serde_json::from_slice(bytes?).ok()
}

/// What a follower sees next.
#[derive(Debug)]
pub(crate) enum Seen {
    /// Everything there is: at the beginning, and after changes were missed.
    Everything(Vec<Event>),
    /// What changed; nothing, if it is only time to try again.
    Changes(Vec<Event>),
}

/// Follows all keys, or those that begin with one of some prefixes.
#[derive(Debug)]
pub(crate) struct Follower {
    api: Arc<Api>,
    prefixes: &'static [&'static str],
    seen: Option<Revision>,
    /// Whether it may wait for more when much happens.
    is_patient: bool,
    /// When to look for changes again.
    next_look: Instant,
}

impl Follower {
    /// Follows all keys. Begins with everything there is.
    pub(crate) fn new(api: Arc<Api>) -> Self {
        Self::of(api, &[""])
    }

    /// Follows the keys with these prefixes, of which none begins with another. Begins with
    /// everything there is.
    pub(crate) fn of(api: Arc<Api>, prefixes: &'static [&'static str]) -> Self {
        Self {
            api,
            prefixes,
            seen: None,
            is_patient: true,
            next_look: Instant::now(),
        }
    }

    /// Lets it see every change at once, also when there are many.
    #[cfg(feature = "simulation")]
    pub(crate) fn at_once(self) -> Self {
        Self {
            is_patient: false,
            ..self
        }
    }

    /// Waits for what comes next, but not long if something is to be tried again; none when the
    /// server ends. Cancelling loses nothing.
    pub(crate) async fn next(&mut self, try_again: bool) -> Option<Seen> {
        loop {
            let shutdown = self.api.shutdown.clone();
            let step = tokio::select! {
                () = shutdown.cancelled() => return None,
                () = tokio::time::sleep(RETRY), if try_again => Ok(Seen::Changes(Vec::new())),
                step = self.step() => step,
            };
            match step {
                Ok(seen) => return Some(seen),
                Err(StorageError::Compacted { .. }) => self.seen = None,
                Err(error) => {
                    tracing::debug!(%error, "a controller cannot read the storage");
                    self.seen = None;
                    self.next_look = Instant::now() + RETRY;
                }
            }
        }
    }

    async fn step(&mut self) -> Result<Seen, StorageError> {
        let common = match self.prefixes {
            [prefix] => prefix,
            _ => "",
        };
        loop {
            sleep_until(self.next_look).await;
            let Some(seen) = self.seen else {
                return self.everything().await.map(Seen::Everything);
            };
            let changes = self.api.storage.changes(common, seen).await?;
            if self.is_patient && changes.revision > seen + 1 {
                self.next_look = Instant::now() + PAUSE;
            }
            self.seen = Some(changes.revision);
            let wanted = |key: &str| self.prefixes.iter().any(|prefix| key.starts_with(prefix));
            let events: Vec<Event> = changes
                .changes
                .iter()
                .filter(|change| wanted(&change.key))
                .map(|change| changed(change))
                .collect();
            if !events.is_empty() {
                return Ok(Seen::Changes(events));
            }
        }
    }

    async fn everything(&mut self) -> Result<Vec<Event>, StorageError> {
        let mut at = None;
        let mut events = Vec::new();
        for prefix in self.prefixes {
            let page = self.api.storage.list(prefix, None, at, None).await?;
            at = Some(page.revision);
            events.extend(page.entries.iter().map(existing));
        }
        self.seen = at;
        Ok(events)
    }
}

fn existing(stored: &Stored) -> Event {
    Event {
        key: stored.key.clone(),
        revision: stored.revision,
        before: None,
        after: Some(stored.value.clone()),
    }
}

fn changed(change: &Change) -> Event {
    Event {
        key: change.key.clone(),
        revision: change.revision,
        before: change.before.as_ref().map(|before| before.value.clone()),
        after: change.after.clone(),
    }
}
