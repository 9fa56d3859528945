//! Bounds on the size of values, by their schema or by the size of a request.

use crate::node::{Additional, Node, ValueType};

/// The largest request, in bytes.
const REQUEST_SIZE: u64 = 3 * 1024 * 1024;

/// How many values of this schema fit into a request.
pub(super) fn most_in_a_request(node: &Node) -> u64 {
    REQUEST_SIZE / (smallest(node) + 1)
}

/// The fewest bytes that a value takes in JSON. What has a default is added by the server.
fn smallest(node: &Node) -> u64 {
    if node.int_or_string {
        return 1;
    }
    match node.value_type {
        Some(ValueType::Boolean) => 4,
        Some(ValueType::Integer | ValueType::Number) => 1,
        Some(ValueType::Object) => {
            let required = node.limits.required.iter();
            let fields = required.filter_map(|name| {
                let field = node.properties.get(name);
                let field = field.filter(|field| field.default.is_none())?;
                Some(name.len() as u64 + 4 + smallest(field))
            });
            2 + fields.sum::<u64>()
        }
        Some(ValueType::String) => match node.limits.format.as_deref() {
            Some("date") => 12,
            Some("date-time") => 21,
            Some("duration") => 3,
            _ => 2,
        },
        _ => 2,
    }
}

/// The largest size of a value: bytes of a text, items of a list, entries of a map. Anything else
/// has no size.
pub(super) fn largest(node: &Node) -> u64 {
    match node.value_type {
        _ if node.int_or_string => {
            let length = node.limits.max_length;
            length.map_or(REQUEST_SIZE - 2, |length| length.saturating_mul(4))
        }
        Some(ValueType::String) => match (node.limits.format.as_deref(), node.limits.max_length) {
            (Some("date"), _) => 12,
            (Some("date-time" | "duration"), _) => 32,
            (Some("byte"), Some(length)) => length,
            // A character has up to four bytes.
            (_, Some(length)) => length.saturating_mul(4),
            _ => match &node.limits.enumeration {
                Some(values) => {
                    let lengths = values
                        .iter()
                        .filter_map(|value| Some(value.as_str()?.len()));
                    lengths.max().unwrap_or_default() as u64
                }
                None => REQUEST_SIZE - 2,
            },
        },
        Some(ValueType::Array) => node.limits.max_items.unwrap_or_else(|| {
            let item = node.items.as_deref().map_or(2, smallest);
            (REQUEST_SIZE - 2) / (item + 1)
        }),
        Some(ValueType::Object) => {
            let values = node.additional_properties.as_ref();
            let values = values.and_then(Additional::values);
            let most = |values| (REQUEST_SIZE - 2) / (smallest(values) + 6);
            values.map_or(0, |values| {
                node.limits.max_properties.unwrap_or_else(|| most(values))
            })
        }
        _ => 0,
    }
}
