//! Publishes Kubernetes Events. A failure to publish an Event never stops a controller.

use std::collections::HashMap;
use std::sync::{Arc, Mutex, PoisonError};

use k8s_openapi::api::core::v1::ObjectReference;
use kube::runtime::events::{EventType, Recorder, Reporter};
use kube::{Client, Resource};
use tracing::{debug, warn};

/// An Event about an object.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Event {
    /// Type of the Event: Normal or Warning.
    pub kind: EventKind,
    /// Stable, documented reason in `PascalCase`.
    pub reason: &'static str,
    /// The action that the controller took, in `PascalCase`.
    pub action: &'static str,
    /// Human-readable message, truncated to 1 kB.
    pub note: String,
}

/// Type of an Event.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum EventKind {
    /// Informational.
    Normal,
    /// A problem that may need attention.
    Warning,
}

/// Publishes Events on behalf of one controller. If an Event is identical to one of the last few hundred,
/// the count of the existing Event is incremented and no new Event is created.
#[derive(Clone)]
pub struct Events {
    client: Client,
    reporter: Reporter,
    recent: Arc<Mutex<Recent>>,
}

/// The recorders of recent Events. A `Recorder` caches each Event for minutes and scans the whole
/// cache for each new one, which dominates the operator's CPU and memory use with thousands of
/// objects. The recorders are therefore discarded after [`Recent::MAX_EVENTS`] Events.
#[derive(Default)]
struct Recent {
    /// One recorder per note, because a recorder treats Events that differ only in their note as
    /// repetitions.
    recorders: HashMap<String, Recorder>,
    published: usize,
}

impl Recent {
    const MAX_EVENTS: usize = 500;
}

impl Events {
    /// Creates a publisher that reports as `controller`, such as `nico-operator`.
    pub fn new(client: Client, controller: &str) -> Self {
        let reporter = Reporter {
            controller: controller.to_owned(),
            instance: None,
        };
        Self {
            client,
            reporter,
            recent: Arc::default(),
        }
    }

    /// Logs an Event about `object` and publishes it. A failure to publish is only logged.
    pub async fn publish(&self, object: &impl Resource<DynamicType = ()>, event: Event) {
        let reference = object.object_ref(&());
        log(&reference, &event);
        self.send(&reference, event).await;
    }

    /// Publishes an Event that the caller has already logged. A failure to publish is only logged.
    pub async fn publish_logged(&self, object: &impl Resource<DynamicType = ()>, event: Event) {
        self.send(&object.object_ref(&()), event).await;
    }

    /// Sends an Event. A terminating namespace rejects new Events, so in that case a Warning is
    /// published on the Namespace object itself, whose Events are stored in `default`.
    async fn send(&self, reference: &ObjectReference, event: Event) {
        let (kind, reason) = (event.kind, event.reason);
        let note = truncate(event.note);
        let recorder = self.recorder(&note);
        let event = kube::runtime::events::Event {
            type_: match kind {
                EventKind::Normal => EventType::Normal,
                EventKind::Warning => EventType::Warning,
            },
            reason: reason.to_owned(),
            note: Some(note),
            action: event.action.to_owned(),
            secondary: None,
        };
        let mut published = recorder.publish(&event, reference).await;
        if let (Err(kube::Error::Api(status)), EventKind::Warning) = (&published, kind)
            && status.code == 403
            && status.message.contains("being terminated")
        {
            let namespace = ObjectReference {
                api_version: Some("v1".to_owned()),
                kind: Some("Namespace".to_owned()),
                name: reference.namespace.clone(),
                ..ObjectReference::default()
            };
            published = recorder.publish(&event, &namespace).await;
        }
        if let Err(error) = published {
            debug!(%error, reason, "cannot publish the event");
        }
    }

    fn recorder(&self, note: &str) -> Recorder {
        let mut recent = self.recent.lock().unwrap_or_else(PoisonError::into_inner);
        if recent.published == Recent::MAX_EVENTS {
            *recent = Recent::default();
        }
        recent.published += 1;
        let new = || Recorder::new(self.client.clone(), self.reporter.clone());
        recent
            .recorders
            .entry(note.to_owned())
            .or_insert_with(new)
            .clone()
    }
}

fn log(reference: &ObjectReference, event: &Event) {
    let kind = reference.kind.as_deref().unwrap_or_default();
    let namespace = reference.namespace.as_deref().unwrap_or_default();
    let name = reference.name.as_deref().unwrap_or_default();
    match event.kind {
        EventKind::Normal => {
            tracing::info!(
                kind,
                namespace,
                name,
                reason = event.reason,
                "{}",
                event.note
            );
        }
        EventKind::Warning => {
            warn!(
                kind,
                namespace,
                name,
                reason = event.reason,
                "{}",
                event.note
            );
        }
    }
}

/// Truncates a note to 1,024 bytes, the API server's limit.
fn truncate(note: String) -> String {
    nico_terminal::text::abridge(note, 1024)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn notes_fit_the_limit_of_the_api() {
        assert_eq!(truncate("short".to_owned()), "short");
        assert!(truncate("ä".repeat(1000)).len() <= 1024);
    }
}
