//! Field paths of transformers, separated by slashes: `spec/template/metadata/labels`. Lists are traversed.

use crate::source::Location;
use crate::yaml::{Field, Node, Shared, Value};

use super::pointer;

/// Calls `change` with each node at `path`. With `create`, missing mappings and the last field are created at
/// location `at`, but no list items.
pub(super) fn at_path(
    node: &mut Node,
    path: &[String],
    create: Option<Location>,
    change: &mut dyn FnMut(&mut Node),
) {
    at_places(node, path, create, &mut |node, _| change(node));
}

/// The same as [`at_path`]. `change` also gets a JSON pointer to each node.
pub(super) fn at_places(
    node: &mut Node,
    path: &[String],
    create: Option<Location>,
    change: &mut dyn FnMut(&mut Node, &str),
) {
    if create.is_some() || is_there(node, path) {
        visit(node, path, create, &mut String::new(), change);
    }
}

/// True if `path` exists. Avoids copying shared nodes for a path that does not.
fn is_there(node: &Node, path: &[String]) -> bool {
    if let Value::Sequence(items) = &node.value {
        return items.iter().any(|item| is_there(item, path));
    }
    let Some((key, rest)) = path.split_first() else {
        return true;
    };
    let next = node.get(key.strip_suffix("[]").unwrap_or(key));
    next.is_some_and(|next| is_there(next, rest))
}

fn visit(
    node: &mut Node,
    path: &[String],
    create: Option<Location>,
    place: &mut String,
    change: &mut dyn FnMut(&mut Node, &str),
) {
    let above = place.len();
    if let Value::Sequence(items) = &mut node.value {
        for (index, item) in items.iter_mut().enumerate() {
            pointer::extend(place, &index.to_string());
            visit(item, path, create, place, change);
            place.truncate(above);
        }
        return;
    }
    let Some((key, rest)) = path.split_first() else {
        return change(node, place);
    };
    // `[]` never creates a list.
    let (key, create) = match key.strip_suffix("[]") {
        Some(list) => (list, create.filter(|_| node.get(list).is_some())),
        None => (&**key, create),
    };
    if let Some(at) = create
        && node.is_null()
    {
        *node = Node {
            at,
            value: Value::Mapping(Shared::default()),
        };
    }
    let Value::Mapping(fields) = &mut node.value else {
        return;
    };
    let known = fields.iter().position(|field| &*field.key == key);
    let index = match (known, create) {
        (Some(index), _) => index,
        (None, Some(at)) => {
            let value = Value::Null;
            fields.push(Field {
                key: key.into(),
                key_at: at,
                is_quoted: false,
                node: Node { at, value },
            });
            fields.len() - 1
        }
        (None, None) => return,
    };
    pointer::extend(place, key);
    visit(&mut fields[index].node, rest, create, place, change);
    place.truncate(above);
}

/// Splits a path. A slash within a segment is written `\/`.
pub(super) fn split(path: &str) -> Vec<String> {
    let mut parts = vec![String::new()];
    let mut letters = path.chars().peekable();
    while let Some(letter) = letters.next() {
        match letter {
            '\\' if letters.peek() == Some(&'/') => {
                letters.next();
                parts.last_mut().expect("never empty").push('/');
            }
            '/' => parts.push(String::new()),
            other => parts.last_mut().expect("never empty").push(other),
        }
    }
    parts
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::load::parse;
    use crate::source::FileId;

    #[test]
    fn mappings_are_made_and_lists_are_not() {
        for (before, path, after) in [
            ("a: {}", "a/b/c", "a: {b: {c: new}}"),
            ("a: {}", "a/b[]/c", "a: {}"),
            (
                "a: {b: [{}, {c: 1}]}",
                "a/b[]/c",
                "a: {b: [{c: new}, {c: new}]}",
            ),
        ] {
            let read = |text| parse(FileId::default(), text).documents.remove(0);
            let mut node = read(before);
            let at = node.at;
            at_path(&mut node, &split(path), Some(at), &mut |field| {
                field.value = Value::Text("new".into());
            });
            assert_eq!(node, read(after), "{before} {path}");
        }
    }

    #[test]
    fn a_path_is_split_at_slashes_that_are_not_escaped() {
        assert_eq!(
            split("metadata/annotations/a.b\\/c"),
            ["metadata", "annotations", "a.b/c"]
        );
    }
}
