//! Tables, as `kubectl get` shows them.

mod age;
mod cells;
mod columns;

use serde_json::{Value, json};

use crate::forms;
use crate::registry::Kind;
use crate::registry::custom::Column;
use crate::status::Status;

/// Renders an object, or a list of objects, as a table.
///
/// `include` says what the rows carry beside their cells: `Metadata` (the default), `Object` or
/// `None`.
///
/// # Errors
/// 400 for another `include`.
pub(crate) fn render(
    kind: &Kind,
    value: &Value,
    include: Option<&str>,
    meta_version: &str,
) -> Result<Value, Status> {
    let include = included(include)?;
    let objects = match value["items"].as_array() {
        Some(items) if value["kind"] == kind.list_kind.as_str() => items.as_slice(),
        _ => std::slice::from_ref(value),
    };
    let mut metadata = json!({});
    for field in ["resourceVersion", "continue", "remainingItemCount"] {
        let given = &value["metadata"][field];
        if !given.is_null() && given != "" {
            metadata[field] = given.clone();
        }
    }
    let now = jiff::Timestamp::now();
    let rows: Vec<Value> = objects
        .iter()
        .map(|object| {
            let carried = match include {
                "Object" => with_type(kind, object),
                "None" if !ends_initial_events(object) => Value::Null,
                _ => forms::partial(kind, object, meta_version),
            };
            let mut row = json!({"cells": cells::cells(kind, object, now), "object": carried});
            if kind.is("", "Pod")
                && let Some(conditions) = cells::pod_conditions(object)
            {
                row["conditions"] = conditions;
            }
            row
        })
        .collect();
    let columns: Vec<Value> = columns::columns(kind).iter().map(definition).collect();
    Ok(json!({
        "kind": "Table",
        "apiVersion": format!("meta.k8s.io/{meta_version}"),
        "metadata": metadata,
        "columnDefinitions": columns,
        "rows": rows,
    }))
}

/// What rows carry beside their cells, as the parameter `includeObject` says it.
///
/// # Errors
/// 400 if it is none of `Metadata`, `Object` and `None`.
pub(crate) fn included(include: Option<&str>) -> Result<&str, Status> {
    let include = include.unwrap_or("Metadata");
    if ["Metadata", "Object", "None"].contains(&include) {
        return Ok(include);
    }
    Err(Status::bad_request(format!(
        "Unable to convert to Table as requested: includeObject: Invalid value: {include:?}: \
         must be 'Metadata', 'Object', 'None', or empty"
    )))
}

/// Whether this is the bookmark by which clients know that they have everything; in a table they
/// look for it in the object beside the cells.
fn ends_initial_events(object: &Value) -> bool {
    object["metadata"]["annotations"][forms::INITIAL_EVENTS_END] == "true"
}

/// Items of lists do not say what they are.
fn with_type(kind: &Kind, object: &Value) -> Value {
    let mut object = object.clone();
    object["kind"] = kind.kind.as_str().into();
    object["apiVersion"] = kind.api_version().into();
    object
}

fn definition(column: &Column) -> Value {
    json!({
        "name": column.name,
        "type": column.kind,
        "format": column.format,
        "description": column.description,
        "priority": column.priority,
    })
}
