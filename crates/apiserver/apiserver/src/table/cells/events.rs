//! Cells of Events, of the old group and the new.

use jiff::Timestamp;
use serde_json::Value;

use crate::table::age::age;

use super::{UNKNOWN, text};

/// A cell of an Event.
pub(super) fn cell(heading: &str, event: &Value, now: Timestamp) -> Value {
    let about = either(event, "involvedObject", "regarding");
    match heading {
        "Last Seen" => last_seen(event, now).into(),
        "First Seen" => first_seen(event, now).into(),
        "Type" => text(&event["type"]).into(),
        "Reason" => text(&event["reason"]).into(),
        "Object" => {
            let kind = text(&about["kind"]).to_lowercase();
            match text(&about["name"]) {
                "" => kind.into(),
                name => format!("{kind}/{name}").into(),
            }
        }
        "Subobject" => text(&about["fieldPath"]).into(),
        "Source" => source(event).into(),
        "Message" => text(either(event, "message", "note")).trim().into(),
        "Count" => {
            let series = event["series"]["count"].as_i64();
            let count = either(event, "count", "deprecatedCount").as_i64();
            series.or(count).unwrap_or(1).into()
        }
        _ => Value::Null,
    }
}

/// A field, which the new group names differently.
fn either<'a>(event: &'a Value, old: &str, new: &str) -> &'a Value {
    event.get(old).unwrap_or(&event[new])
}

fn first_seen(event: &Value, now: Timestamp) -> String {
    let first = text(either(event, "firstTimestamp", "deprecatedFirstTimestamp"));
    let time = if first.is_empty() {
        text(&event["eventTime"])
    } else {
        first
    };
    seen(time, now)
}

fn last_seen(event: &Value, now: Timestamp) -> String {
    if event["series"].is_object() {
        return seen(text(&event["series"]["lastObservedTime"]), now);
    }
    match text(either(event, "lastTimestamp", "deprecatedLastTimestamp")) {
        "" => first_seen(event, now),
        last => seen(last, now),
    }
}

fn seen(time: &str, now: Timestamp) -> String {
    if time.is_empty() {
        return UNKNOWN.to_owned();
    }
    age(time, now)
}

/// Who reported it, and where.
fn source(event: &Value) -> String {
    let source = either(event, "source", "deprecatedSource");
    let first = |old: &Value, new: &Value| match text(old) {
        "" => text(new).to_owned(),
        old => old.to_owned(),
    };
    let reporter = either(event, "reportingComponent", "reportingController");
    let component = first(&source["component"], reporter);
    match first(&source["host"], &event["reportingInstance"]) {
        place if place.is_empty() => component,
        place => format!("{component}, {place}"),
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn both_groups_show_the_same() {
        let now = "2024-01-10T00:10:00Z".parse().unwrap();
        let old = json!({"involvedObject": {"kind": "Pod", "name": "p", "fieldPath": "spec"},
            "firstTimestamp": "2024-01-10T00:00:00Z", "lastTimestamp": "2024-01-10T00:09:00Z",
            "count": 3, "source": {"component": "c", "host": "h"}, "message": " m\n"});
        let new = json!({"regarding": {"kind": "Pod", "name": "p"}, "note": "m",
            "eventTime": "2024-01-10T00:00:00.000000Z", "reportingController": "c",
            "reportingInstance": "i", "deprecatedSource": {}});
        let series = json!({"regarding": {"kind": "Pod"}, "eventTime": "2024-01-10T00:00:00.000000Z",
            "series": {"count": 5, "lastObservedTime": "2024-01-10T00:08:00.000000Z"}});
        for (heading, expected) in [
            ("Last Seen", [json!("60s"), json!("10m"), json!("2m")]),
            ("First Seen", [json!("10m"), json!("10m"), json!("10m")]),
            ("Object", [json!("pod/p"), json!("pod/p"), json!("pod")]),
            ("Subobject", [json!("spec"), json!(""), json!("")]),
            ("Source", [json!("c, h"), json!("c, i"), json!("")]),
            ("Message", [json!("m"), json!("m"), json!("")]),
            ("Count", [json!(3), json!(1), json!(5)]),
        ] {
            let cells = [&old, &new, &series].map(|event| cell(heading, event, now));
            assert_eq!(cells, expected, "{heading}");
        }
    }
}
