//! Size and nesting of a value with its aliases expanded.

use crate::yaml::{Node, Value};

/// The size of a value.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Extent {
    /// Approximate size of a full copy.
    pub(crate) bytes: usize,
    /// Levels of nesting; 0 for a scalar.
    pub(crate) depth: usize,
}

impl Extent {
    /// Measures a value. None if it exceeds `most_bytes`: then it is not measured completely.
    pub(crate) fn within(node: &Node, most_bytes: usize) -> Option<Self> {
        let mut extent = Self { bytes: 0, depth: 0 };
        let mut open = vec![(node, 0)];
        while let Some((node, depth)) = open.pop() {
            extent.depth = extent.depth.max(depth);
            extent.bytes += size_of::<Node>();
            match &node.value {
                Value::Text(text) | Value::Number(text) => extent.bytes += text.len(),
                Value::Sequence(items) => open.extend(items.iter().map(|item| (item, depth + 1))),
                Value::Mapping(fields) => {
                    let names = fields.iter().map(|field| field.key.len() + 32);
                    extent.bytes += names.sum::<usize>();
                    open.extend(fields.iter().map(|field| (&field.node, depth + 1)));
                }
                Value::Null | Value::Bool(_) => {}
            }
            if extent.bytes > most_bytes {
                return None;
            }
        }
        Some(extent)
    }
}
