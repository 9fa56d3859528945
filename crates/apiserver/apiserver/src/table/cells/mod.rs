//! Table cells of every kind.

mod autoscaling;
mod cluster;
mod events;
mod network;
mod nodes;
mod pods;
mod storage;
mod workloads;

use jiff::Timestamp;
use serde_json::{Value, json};

use crate::objects::{items, text};
use crate::registry::Kind;
use crate::registry::custom::Column;

use super::age::age;
use super::columns::{headings, names_come_last};

pub(super) use pods::conditions as pod_conditions;

const NONE: &str = "<none>";
const UNKNOWN: &str = "<unknown>";

/// The cells of an object, one for each column of its kind.
pub(super) fn cells(kind: &Kind, object: &Value, now: Timestamp) -> Vec<Value> {
    // Bookmarks have no name.
    let mut name = Value::from(text(&object["metadata"]["name"]));
    if kind.group == "storage.k8s.io" && storage::is_default(object) {
        name = format!("{} (default)", text(&name)).into();
    }
    let mut cells = vec![name.clone()];
    if let Some(custom) = kind.custom() {
        cells.extend(
            custom
                .columns
                .iter()
                .map(|column| custom_cell(column, object, now)),
        );
        return cells;
    }
    let headings = headings(&kind.group, &kind.kind);
    if names_come_last(kind) {
        cells.clear();
    }
    cells.extend(
        headings
            .iter()
            .map(|(heading, _)| built_in_cell(kind, heading, object, now)),
    );
    if names_come_last(kind) {
        cells.push(name);
    }
    cells
}

fn custom_cell(column: &Column, object: &Value, now: Timestamp) -> Value {
    let Some(value) = column.json_path.first(object) else {
        return Value::Null;
    };
    match (column.kind.as_str(), value) {
        ("date", Value::String(time)) => custom_age(time, now).into(),
        ("integer", Value::Number(number)) => whole(number).into(),
        ("number", Value::Number(_)) | ("boolean", Value::Bool(_)) => value.clone(),
        ("string", _) => as_text(value).into(),
        _ => Value::Null,
    }
}

/// The age in a column of dates of a custom resource, whose dates may be anything.
fn custom_age(time: &str, now: Timestamp) -> String {
    match time {
        "" | "null" => UNKNOWN.to_owned(),
        time if time.parse::<Timestamp>().is_err() => "<invalid>".to_owned(),
        time => age(time, now),
    }
}

/// A number without its fraction.
fn whole(number: &serde_json::Number) -> Option<i64> {
    number
        .as_i64()
        .or_else(|| number.as_f64().map(|number| number as i64))
}

/// Any value in a column of texts.
fn as_text(value: &Value) -> String {
    match value {
        Value::String(text) => text.clone(),
        Value::Null => "<no value>".to_owned(),
        Value::Number(number) if number.is_f64() => fraction(number.as_f64().unwrap_or_default()),
        other => {
            let mut sorted = other.clone();
            sorted.sort_all_objects();
            // Only within texts there are such characters.
            let text = sorted.to_string().replace('<', r"\u003c");
            text.replace('>', r"\u003e").replace('&', r"\u0026")
        }
    }
}

/// A fraction as Go's `%v` writes it: `1.5`, `1e-05`, `1.2345675e+06`.
fn fraction(number: f64) -> String {
    let scientific = format!("{number:e}");
    let (digits, exponent) = scientific.split_once('e').unwrap_or((&scientific, "0"));
    let exponent: i32 = exponent.parse().unwrap_or_default();
    if (-4..6).contains(&exponent) {
        return number.to_string();
    }
    let sign = if exponent < 0 { '-' } else { '+' };
    format!("{digits}e{sign}{:02}", exponent.abs())
}

fn built_in_cell(kind: &Kind, heading: &str, object: &Value, now: Timestamp) -> Value {
    match heading {
        "Age" => return age(text(&object["metadata"]["creationTimestamp"]), now).into(),
        "Created At" => return object["metadata"]["creationTimestamp"].clone(),
        "Containers" => return workloads::containers(object, "name").into(),
        "Images" => return workloads::containers(object, "image").into(),
        _ => {}
    }
    let name = kind.kind.as_str();
    match (kind.group.as_str(), name) {
        ("", "Pod") => pods::cell(heading, object, now),
        ("", "Node") => nodes::node(heading, object),
        ("" | "events.k8s.io", "Event") => events::cell(heading, object, now),
        ("", "Service" | "Endpoints") | ("networking.k8s.io" | "discovery.k8s.io", _) => {
            network::cell(name, heading, object)
        }
        ("", "PersistentVolume" | "PersistentVolumeClaim") | ("storage.k8s.io", _) => {
            storage::cell(name, heading, object)
        }
        ("autoscaling", "Scale") => autoscaling::scale(heading, object),
        ("autoscaling", "HorizontalPodAutoscaler") => autoscaling::cell(kind, heading, object),
        ("apps", "ControllerRevision") => cluster::cell(name, heading, object),
        ("apps" | "batch", _) | ("", "ReplicationController" | "PodTemplate") => {
            workloads::workload(name, heading, object, now)
        }
        _ => cluster::cell(name, heading, object),
    }
}

fn or(value: &Value, otherwise: &str) -> Value {
    match value {
        Value::Null => otherwise.into(),
        Value::String(text) if text.is_empty() => otherwise.into(),
        Value::String(_) => value.clone(),
        other => json!(other.to_string()),
    }
}

fn or_none(text: String) -> Value {
    if text.is_empty() {
        NONE.into()
    } else {
        text.into()
    }
}

/// Texts in one.
fn joined<T: AsRef<str>>(texts: impl IntoIterator<Item = T>, separator: &str) -> String {
    let mut all = String::new();
    for text in texts {
        if !all.is_empty() {
            all.push_str(separator);
        }
        all.push_str(text.as_ref());
    }
    all
}

fn length(value: &Value) -> usize {
    value.as_object().map_or(0, serde_json::Map::len)
}

#[cfg(test)]
mod tests {
    use crate::json_path::JsonPath;

    use super::*;

    #[test]
    fn columns_of_custom_resources_show_what_fits_their_type() {
        let object = json!({
            "text": "a", "whole": 3, "broken": 2.5, "round": 4.0, "yes": true, "nothing": null,
            "list": ["p", {"y": 1, "x": 2}], "bad": "yesterday", "markup": ["<a>&"],
            "large": 1_234_567.5, "small": 0.000_012,
        });
        for (kind, path, expected) in [
            ("string", ".text", json!("a")),
            ("string", ".whole", json!("3")),
            ("string", ".round", json!("4")),
            ("string", ".yes", json!("true")),
            ("string", ".nothing", json!("<no value>")),
            ("string", ".list", json!(r#"["p",{"x":2,"y":1}]"#)),
            ("string", ".list[*]", json!("p")),
            ("string", ".markup", json!(r#"["\u003ca\u003e\u0026"]"#)),
            ("string", ".broken", json!("2.5")),
            ("string", ".large", json!("1.2345675e+06")),
            ("string", ".small", json!("1.2e-05")),
            ("string", ".none", Value::Null),
            ("integer", ".whole", json!(3)),
            ("integer", ".broken", json!(2)),
            ("integer", ".text", Value::Null),
            ("number", ".broken", json!(2.5)),
            ("number", ".text", Value::Null),
            ("boolean", ".yes", json!(true)),
            ("boolean", ".text", Value::Null),
            ("date", ".bad", json!("<invalid>")),
            ("date", ".whole", Value::Null),
        ] {
            let column = Column {
                name: String::new(),
                kind: kind.to_owned(),
                format: String::new(),
                description: String::new(),
                priority: 0,
                json_path: JsonPath::parse(path).unwrap(),
            };
            let cell = custom_cell(&column, &object, Timestamp::UNIX_EPOCH);
            assert_eq!(cell, expected, "{kind} {path}");
        }
    }
}
