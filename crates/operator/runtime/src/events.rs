//! Events on objects, for people. An event that cannot be published never stops a controller.

use std::collections::HashMap;
use std::sync::{Arc, Mutex, PoisonError};

use k8s_openapi::api::core::v1::ObjectReference;
use kube::runtime::events::{EventType, Recorder, Reporter};
use kube::{Client, Resource};
use tracing::{debug, warn};

/// One thing that happened to an object.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Event {
    /// Whether a person should look.
    pub kind: EventKind,
    /// Stable word in `PascalCase`, documented.
    pub reason: &'static str,
    /// What the controller did, in `PascalCase`.
    pub action: &'static str,
    /// A sentence, at most 1 kB; longer ones are cut.
    pub note: String,
}

/// Whether a person should look.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum EventKind {
    /// All is well.
    Normal,
    /// Something is not as it should be.
    Warning,
}

/// Publishes events in the name of one controller. Repeated events are counted, not repeated, as
/// long as they are among the last few hundred.
#[derive(Clone)]
pub struct Events {
    client: Client,
    reporter: Reporter,
    recent: Arc<Mutex<Recent>>,
}

/// A recorder keeps each event for minutes and looks through all of them for each new one: with
/// thousands of objects that is most of an operator's time and memory. So it is replaced by a new
/// one after [`Recent::MOST`] events.
#[derive(Default)]
struct Recent {
    /// By note: one recorder counts events that differ only in their note as repetitions of the first.
    recorders: HashMap<String, Recorder>,
    published: usize,
}

impl Recent {
    const MOST: usize = 500;
}

impl Events {
    /// Events that are reported by `controller`, a name such as `nico-operator`.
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

    /// Logs an event on `object` and publishes it. A failure is logged.
    pub async fn publish(&self, object: &impl Resource<DynamicType = ()>, event: Event) {
        let reference = object.object_ref(&());
        log(&reference, &event);
        self.send(&reference, event).await;
    }

    /// Publishes an event that its owner has logged already. A failure is logged.
    pub async fn publish_logged(&self, object: &impl Resource<DynamicType = ()>, event: Event) {
        self.send(&object.object_ref(&()), event).await;
    }

    /// A namespace that is being deleted takes no events any more. Warnings are then published on the namespace
    /// itself, whose events are in `default`.
    async fn send(&self, reference: &ObjectReference, event: Event) {
        let (kind, reason) = (event.kind, event.reason);
        let note = cut(event.note);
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
            debug!(%error, reason, "event not published");
        }
    }

    fn recorder(&self, note: &str) -> Recorder {
        let mut recent = self.recent.lock().unwrap_or_else(PoisonError::into_inner);
        if recent.published == Recent::MOST {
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

/// The API server refuses notes of more than 1,024 bytes.
fn cut(note: String) -> String {
    nico_terminal::text::abridge(note, 1024)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn notes_fit_the_limit_of_the_api() {
        assert_eq!(cut("short".to_owned()), "short");
        assert!(cut("ä".repeat(1000)).len() <= 1024);
    }
}
