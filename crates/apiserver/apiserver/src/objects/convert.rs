//! Conversion between served and stored versions: events of `events.k8s.io` are stored as core
//! events, autoscalers as `autoscaling/v2`, custom resources in the version that their definition
//! says.

use std::borrow::Cow;

use nico_objects::events;
use serde_json::{Map, Value};

use crate::registry::{Kind, Source};
use crate::types::Type;

use super::values::remove;
use super::{autoscaling, workloads};

fn is_new_event(kind: &Kind) -> bool {
    kind.is("events.k8s.io", "Event")
}

/// Whether this is the version of autoscalers in which they are not stored.
fn is_old_scaler(kind: &Kind) -> bool {
    kind.version == "v1" && kind.is("autoscaling", "HorizontalPodAutoscaler")
}

/// Turns an object of this kind into the form in which it is stored.
pub(crate) fn to_storage<'a>(kind: &Kind, object: &'a Value) -> Cow<'a, Value> {
    if is_old_scaler(kind) {
        return Cow::Owned(autoscaling::to_v2(object));
    }
    if kind.custom().is_some() && kind.version != kind.storage_version() {
        let mut object = object.clone();
        object["apiVersion"] = format!("{}/{}", kind.group, kind.storage_version()).into();
        return Cow::Owned(object);
    }
    if !is_new_event(kind) {
        return Cow::Borrowed(object);
    }
    let mut object = events::to_core(object.clone());
    object["apiVersion"] = "v1".into();
    complete_core(&mut object);
    Cow::Owned(object)
}

/// Turns a stored object into one of this kind.
pub(crate) fn from_storage(kind: &Kind, object: Value) -> Value {
    let mut object = if is_new_event(kind) {
        let mut event = events::from_core(object);
        if let Value::Object(map) = &mut event {
            map.retain(|_, value| value != "");
        }
        event
    } else if is_old_scaler(kind) {
        autoscaling::to_v1(object)
    } else {
        object
    };
    if kind.is("", "Event") {
        complete_core(&mut object);
    }
    object["apiVersion"] = kind.api_version().into();
    if is_new_event(kind) || is_old_scaler(kind) {
        complete(kind, &mut object);
    }
    object
}

/// Takes out of metadata what stands for fields that this version of the kind does not have. It is there only
/// where the whole object is.
pub(crate) fn drop_annotated_fields(kind: &Kind, metadata: &mut Value) {
    let fields: &[&str] = if is_old_scaler(kind) {
        autoscaling::ANNOTATED_FIELDS
    } else if kind.is("apps", "DaemonSet") {
        &[workloads::TEMPLATE_GENERATION]
    } else {
        return;
    };
    for field in fields {
        remove(&mut metadata["annotations"], field);
    }
    if metadata["annotations"]
        .as_object()
        .is_none_or(Map::is_empty)
    {
        remove(metadata, "annotations");
    }
}

/// Adds what a built-in type writes even if nobody set it.
pub(crate) fn complete(kind: &Kind, object: &mut Value) {
    if let Source::BuiltIn(built_in) = &kind.source {
        built_in.complete(object);
    }
}

/// Adds to a core Event what one always has: those of the new API come without it, and so do those that earlier
/// versions of this server have stored.
fn complete_core(event: &mut Value) {
    Type::of::<k8s_openapi::api::core::v1::Event>().complete(event);
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn kind(group: &str) -> std::sync::Arc<Kind> {
        crate::registry::Registry::new()
            .find(group, "v1", "events")
            .unwrap()
    }

    /// `kubectl get events --sort-by=.lastTimestamp` shows nothing where some Events have the field and some do not.
    #[test]
    fn events_have_their_times_in_both_groups_also_where_these_are_null() {
        let stored = json!({"kind": "Event", "apiVersion": "v1", "metadata": {"name": "e"},
            "involvedObject": {}, "series": {"count": 2}});
        for (group, times) in [
            ("", ["eventTime", "firstTimestamp", "lastTimestamp"]),
            (
                "events.k8s.io",
                [
                    "eventTime",
                    "deprecatedFirstTimestamp",
                    "deprecatedLastTimestamp",
                ],
            ),
        ] {
            let shown = from_storage(&kind(group), stored.clone());
            for field in times {
                assert_eq!(shown.get(field), Some(&Value::Null), "{field}: {shown}");
            }
            let series = shown["series"].get("lastObservedTime");
            assert_eq!(series, Some(&Value::Null), "{shown}");
        }
        let event = json!({"metadata": {"name": "e"}, "regarding": {}, "note": "n"});
        let written = to_storage(&kind("events.k8s.io"), &event).into_owned();
        assert_eq!(
            written.get("lastTimestamp"),
            Some(&Value::Null),
            "{written}"
        );
    }
}
