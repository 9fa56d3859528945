//! JSON patches (RFC 6902) on YAML nodes with locations.

use serde_json::Value as Json;

use crate::load::{Extent, MAX_DOCUMENT_BYTES};
use crate::yaml::{Field, Node, Value};

use super::pointer::{descend, find, index, parts};

/// Validates an operation, whatever it is applied to.
pub(super) fn check(operation: &Node) -> Result<(), String> {
    let has_text = |key: &str| match operation.text_of(key) {
        Some(_) => Ok(()),
        None => Err(format!("an operation of the JSON patch has no {key:?}")),
    };
    has_text("op")?;
    has_text("path")?;
    let (name, path) = (operation.text_of("op"), operation.text_of("path"));
    let (name, path) = (name.unwrap_or_default(), path.unwrap_or_default());
    match name {
        "add" | "replace" if operation.get("value").is_none() => {
            Err(format!("the operation {name} {path} has no value"))
        }
        "add" | "replace" | "test" | "remove" => Ok(()),
        "copy" | "move" => has_text("from"),
        other => Err(format!("a JSON patch has no operation {other:?}")),
    }
}

/// Applies the operations in order. The error names the first that fails; the node is then half changed, and must
/// not be used.
pub(super) fn apply(node: &mut Node, operations: &[Node]) -> Result<(), String> {
    let mut bytes_left = MAX_DOCUMENT_BYTES;
    let mut operations = operations.iter();
    operations.try_for_each(|operation| apply_one(node, operation, &mut bytes_left))
}

/// Applies one operation. Copies of copies grow exponentially: `bytes_left` limits them.
fn apply_one(node: &mut Node, operation: &Node, bytes_left: &mut usize) -> Result<(), String> {
    let field = |key: &str| {
        let text = operation.text_of(key);
        text.ok_or_else(|| format!("an operation of the JSON patch has no {key:?}"))
    };
    let (name, path) = (field("op")?, field("path")?);
    let value = || {
        let value = operation.get("value").cloned();
        value.ok_or_else(|| format!("the operation {name} {path} has no value"))
    };
    let outcome = match name {
        "add" => add(node, path, value()?),
        "remove" => take(node, path).map(drop),
        "replace" => {
            let value = value()?;
            found(node, path).and_then(|_| match find(node, path) {
                Some(target) => {
                    *target = value;
                    Some(())
                }
                None => add(node, path, value),
            })
        }
        "move" => take(node, field("from")?).and_then(|taken| add(node, path, taken)),
        "copy" => {
            let copied = found(node, field("from")?);
            copied.and_then(|copied| {
                *bytes_left -= Extent::within(&copied, *bytes_left)?.bytes;
                add(node, path, copied)
            })
        }
        "test" => {
            let wanted = operation.get("value").map_or(Json::Null, Node::to_json);
            let found = found(node, path).map(|found| found.to_json());
            found.filter(|found| *found == wanted).map(drop)
        }
        other => return Err(format!("a JSON patch has no operation {other:?}")),
    };
    outcome.ok_or_else(|| format!("the operation {name} {path} does not fit the object"))
}

/// The node at a path as kustomize reads it: null if only its last field is missing.
fn found(node: &mut Node, path: &str) -> Option<Node> {
    let parts = parts(path)?;
    let Some((last, before)) = parts.split_last() else {
        return Some(node.clone());
    };
    let parent = descend(node, before)?;
    match &parent.value {
        Value::Sequence(items) => items.get(index(last, items.len())?).cloned(),
        Value::Mapping(_) => Some(parent.get(last).cloned().unwrap_or(Node {
            at: parent.at,
            value: Value::Null,
        })),
        _ => None,
    }
}

fn add(node: &mut Node, path: &str, value: Node) -> Option<()> {
    let parts = parts(path)?;
    let (last, before) = parts.split_last()?;
    let parent = descend(node, before)?;
    match &mut parent.value {
        Value::Sequence(items) if last == "-" => items.push(value),
        Value::Sequence(items) => {
            let index = index(last, items.len() + 1).filter(|index| *index <= items.len())?;
            items.insert(index, value);
        }
        Value::Mapping(fields) => match fields.iter_mut().find(|field| *field.key == **last) {
            Some(field) => field.node = value,
            None => fields.push(Field {
                key: last.as_str().into(),
                key_at: value.at,
                is_quoted: true,
                node: value,
            }),
        },
        _ => return None,
    }
    Some(())
}

fn take(node: &mut Node, path: &str) -> Option<Node> {
    let parts = parts(path)?;
    let (last, before) = parts.split_last()?;
    let parent = descend(node, before)?;
    match &mut parent.value {
        Value::Sequence(items) => {
            let index = index(last, items.len()).filter(|index| *index < items.len())?;
            Some(items.remove(index))
        }
        _ => parent.remove(last).map(|field| field.node),
    }
}
