//! JSON pointers (RFC 6901) to the nodes of an object.

use crate::yaml::{Node, Value};

/// The segments of a pointer; none if it is invalid.
pub(super) fn parts(pointer: &str) -> Option<Vec<String>> {
    if pointer.is_empty() {
        return Some(Vec::new());
    }
    // Text before the first slash is ignored.
    let (_, parts) = pointer.split_once('/')?;
    let parts = parts.split('/');
    Some(
        parts
            .map(|part| part.replace("~1", "/").replace("~0", "~"))
            .collect(),
    )
}

/// Appends a key or an index to a pointer.
pub(super) fn extend(pointer: &mut String, part: &str) {
    pointer.push('/');
    for letter in part.chars() {
        match letter {
            '~' => *pointer += "~0",
            '/' => *pointer += "~1",
            other => pointer.push(other),
        }
    }
}

/// The pointer to a field of the mapping at `place`.
pub(super) fn to_field(place: &str, field: &str) -> String {
    let mut pointer = place.to_owned();
    extend(&mut pointer, field);
    pointer
}

/// Parses an index into a list of `count` items; a negative one counts from the end.
pub(super) fn index(part: &str, count: usize) -> Option<usize> {
    let index: isize = part.parse().ok()?;
    if index < 0 {
        return count.checked_sub(index.unsigned_abs());
    }
    usize::try_from(index).ok()
}

/// The node at a pointer.
pub(super) fn get<'a>(node: &'a Node, pointer: &str) -> Option<&'a Node> {
    let mut parts = parts(pointer)?.into_iter();
    parts.try_fold(node, |node, part| match &node.value {
        Value::Sequence(items) => items.get(index(&part, items.len())?),
        _ => node.get(&part),
    })
}

/// Mutable access to the node at a pointer.
pub(super) fn find<'a>(node: &'a mut Node, pointer: &str) -> Option<&'a mut Node> {
    descend(node, &parts(pointer)?)
}

/// Mutable access to the node at the end of these segments.
pub(super) fn descend<'a>(node: &'a mut Node, parts: &[String]) -> Option<&'a mut Node> {
    parts.iter().try_fold(node, |node, part| match node {
        Node {
            value: Value::Sequence(items),
            ..
        } => {
            let index = index(part, items.len())?;
            items.get_mut(index)
        }
        mapping => mapping.get_mut(part),
    })
}
