//! Fields without a value, as in `data:`, during a strategic merge.
//!
//! kustomize removes them from an object that it patches, and keeps an explicit `null`. It does not look into lists
//! that are replaced as a whole.

use crate::yaml::{Node, Value};

use super::shapes::Shape;

/// Removes the fields without a value.
pub(super) fn remove(node: &mut Node, shape: &'static Shape) {
    // Mutable access copies the nodes, and most objects have no such field.
    if has_one(node, shape) {
        remove_all(node, shape);
    }
}

fn has_one(node: &Node, shape: &'static Shape) -> bool {
    match &node.value {
        Value::Mapping(fields) => fields
            .iter()
            .any(|field| field.node.is_blank() || has_one(&field.node, shape.field(&field.key))),
        Value::Sequence(items) if shape.merged_by.is_some() => {
            items.iter().any(|item| has_one(item, shape))
        }
        _ => false,
    }
}

fn remove_all(node: &mut Node, shape: &'static Shape) {
    match &mut node.value {
        Value::Mapping(fields) => {
            fields.retain(|field| !field.node.is_blank());
            for field in fields {
                remove_all(&mut field.node, shape.field(&field.key));
            }
        }
        Value::Sequence(items) if shape.merged_by.is_some() => {
            for item in items {
                remove_all(item, shape);
            }
        }
        _ => {}
    }
}

/// Writes fields without a value as `null`, for JSON patches.
pub(in crate::kustomize) fn write_out(node: &mut Node) {
    if !has_any(node) {
        return;
    }
    match &mut node.value {
        Value::Mapping(fields) => {
            for field in fields {
                if field.node.is_blank() {
                    field.node.at = field.key_at;
                }
                write_out(&mut field.node);
            }
        }
        Value::Sequence(items) => items.iter_mut().for_each(write_out),
        _ => {}
    }
}

fn has_any(node: &Node) -> bool {
    let mut fields = node.fields().iter();
    fields.any(|field| field.node.is_blank() || has_any(&field.node))
        || node.items().iter().any(has_any)
}
