//! Events that controllers record.

use std::sync::Arc;

use serde_json::{Value, json};

use crate::clock;
use crate::state::Api;
use crate::verbs;

use super::names;

/// What is said about an object.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Notice<'a> {
    /// Who says it.
    pub component: &'a str,
    /// `Normal` or `Warning`.
    pub level: &'a str,
    /// Why, in one word.
    pub reason: &'a str,
    /// The text for people.
    pub message: &'a str,
}

/// Records an Event about an object. `about` is a reference as Events have it, with the
/// resourceVersion if that is known. It is no failure if this does not work: nothing depends on it.
pub(crate) async fn record(api: &Arc<Api>, about: Value, notice: Notice<'_>) {
    let Some(events) = api.registry.find("", "v1", "events") else {
        return;
    };
    let now = clock::now();
    let text = |field: &str| about[field].as_str().unwrap_or_default();
    // What belongs to no namespace is spoken of in this one.
    let namespace = match text("namespace") {
        "" => "default".to_owned(),
        namespace => namespace.to_owned(),
    };
    let seeds = [
        text("uid"),
        notice.reason,
        notice.message,
        text("resourceVersion"),
        &now,
    ];
    let name = names::name(&format!("{}.", text("name")), seeds);
    let event = json!({
        "kind": "Event", "apiVersion": "v1",
        "metadata": {"name": name},
        "involvedObject": about,
        "type": notice.level, "reason": notice.reason, "message": notice.message, "count": 1,
        "firstTimestamp": now, "lastTimestamp": now,
        "source": {"component": notice.component},
        "reportingComponent": notice.component, "reportingInstance": "",
    });
    if let Err(error) = verbs::create_object(api, &events, Some(&namespace), event).await
        && error.reason != "AlreadyExists"
    {
        tracing::debug!(%error, reason = notice.reason, "cannot record an event");
    }
}
