//! Pruning: removes fields that a schema does not describe.

use serde_json::{Map, Value};

use super::node::Node;
use super::path;

/// What every resource has, whatever its schema says.
const RESOURCE_FIELDS: [&str; 3] = ["apiVersion", "kind", "metadata"];

/// Removes what the schema does not describe and gives the paths, sorted. The metadata of resources
/// are not looked at.
pub(super) fn prune(root: &Node, object: &mut Value) -> Vec<String> {
    let mut removed = Vec::new();
    if let Value::Object(fields) = object {
        prune_fields(Some(root), fields, "", true, &mut removed);
    }
    removed.sort();
    removed
}

/// Whether a default has only what its schema describes.
pub(super) fn is_pruned(node: &Node, default: &Value) -> bool {
    let mut removed = Vec::new();
    prune_value(Some(node), &mut default.clone(), "", &mut removed);
    removed.is_empty()
}

/// Prunes a value; without a schema, objects lose all their fields.
fn prune_value(node: Option<&Node>, value: &mut Value, at: &str, removed: &mut Vec<String>) {
    match value {
        Value::Object(fields) => {
            let resource = node.is_some_and(|node| node.embedded_resource);
            prune_fields(node, fields, at, resource, removed);
        }
        Value::Array(items) => {
            let item_node = node.and_then(|node| node.items.as_deref());
            if item_node.is_none() && node.is_some_and(|node| node.preserve_unknown_fields) {
                return;
            }
            for (position, item) in items.iter_mut().enumerate() {
                prune_value(item_node, item, &path::index(at, position), removed);
            }
        }
        _ => {}
    }
}

fn prune_fields(
    node: Option<&Node>,
    fields: &mut Map<String, Value>,
    at: &str,
    resource: bool,
    removed: &mut Vec<String>,
) {
    let of_resource = |name: &str| resource && RESOURCE_FIELDS.contains(&name);
    let described = |name: &str| {
        node.is_some_and(|node| {
            node.properties.contains_key(name) || node.additional_properties.is_some()
        })
    };
    if !node.is_some_and(|node| node.preserve_unknown_fields) {
        remove_fields(
            fields,
            |name| of_resource(name) || described(name),
            at,
            removed,
        );
    }
    for (name, value) in fields.iter_mut() {
        if !of_resource(name) && described(name) {
            let field = node.and_then(|node| node.field(name));
            prune_value(field, value, &path::child(at, name), removed);
        }
    }
}

fn remove_fields(
    fields: &mut Map<String, Value>,
    kept: impl Fn(&str) -> bool,
    at: &str,
    removed: &mut Vec<String>,
) {
    fields.retain(|name, _| {
        let keep = kept(name);
        if !keep {
            removed.push(path::child(at, name));
        }
        keep
    });
}
