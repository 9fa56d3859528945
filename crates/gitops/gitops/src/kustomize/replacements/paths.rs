//! `fieldPaths` of replacements: `spec.containers.[name=a.b].image`.

use crate::kustomize::object::text_at;
use crate::pattern;
use crate::yaml::{Field, Node, Shared, Value};

/// Splits a path such as `spec.containers.[name=a.b].image` or `metadata.annotations.[a.b/c]`. A dot within a
/// segment is in brackets, or written `\.`.
pub(super) fn split(path: &str) -> Vec<String> {
    let mut parts: Vec<String> = Vec::new();
    let mut is_open = false;
    for piece in path.split('.') {
        match parts.last_mut() {
            Some(last) if last.ends_with('\\') => {
                last.pop();
                *last += ".";
                *last += piece;
            }
            Some(last) if is_open => {
                *last += ".";
                *last += piece;
            }
            _ => parts.push(piece.to_owned()),
        }
        let last = parts.last().map_or("", String::as_str);
        is_open = last.starts_with('[') && !last.ends_with(']');
    }
    let plain = |part: String| {
        let is_name = part.starts_with('[') && part.contains('.') && !part.contains('=');
        if is_name {
            part.trim_matches(['[', ']']).to_owned()
        } else {
            part
        }
    };
    parts.into_iter().map(plain).collect()
}

/// Calls `change` with each node at `path`. With `create`, missing nodes are created for that value.
pub(super) fn each(
    node: &mut Node,
    path: &[String],
    create: Option<&Node>,
    change: &mut dyn FnMut(&mut Node) -> Result<(), String>,
) -> Result<(), String> {
    let Some((part, rest)) = path.split_first() else {
        return change(node);
    };
    let below = |next: &[String]| {
        let value = create.map(|value| empty(next.first(), value));
        value.zip(create).map(|(value, create)| Node {
            at: create.at,
            value,
        })
    };
    if let Some(condition) = part
        .strip_prefix('[')
        .and_then(|part| part.strip_suffix(']'))
    {
        return each_item(node, condition, rest, create, change);
    }
    let is_blank = node.is_blank();
    match &mut node.value {
        Value::Sequence(items) if part == "*" => items
            .iter_mut()
            .try_for_each(|item| each(item, rest, create, change)),
        _ if part == "*" => Err("* is looked for in what is no list".to_owned()),
        Value::Sequence(items) => {
            let index: usize = part
                .parse()
                .map_err(|_| format!("{part} is not the number of an item"))?;
            if index == items.len() {
                items.extend(below(rest));
            }
            let count = items.len();
            let item = items
                .get_mut(index)
                .ok_or_else(|| format!("there is no item {index} among {count}"))?;
            each(item, rest, create, change)
        }
        Value::Mapping(_) if part.parse::<usize>().is_ok() => {
            Err(format!("the item {part} is looked for in what is no list"))
        }
        Value::Mapping(fields) => {
            let known = fields.iter().position(|field| &*field.key == part);
            let index = match (known, below(rest)) {
                (Some(index), _) => index,
                (None, None) => return Ok(()),
                (None, Some(node)) => {
                    fields.push(Field {
                        key: part.as_str().into(),
                        key_at: node.at,
                        is_quoted: false,
                        node,
                    });
                    fields.len() - 1
                }
            };
            each(&mut fields[index].node, rest, create, change)
        }
        // For an explicit null, kustomize creates nothing, and reports no error.
        Value::Null if create.is_some() && !is_blank => Ok(()),
        _ => Err(format!("{part} is looked for in what has no fields")),
    }
}

/// `[name=pattern]`, or `[=pattern]` for a list of scalars.
fn each_item(
    node: &mut Node,
    condition: &str,
    rest: &[String],
    create: Option<&Node>,
    change: &mut dyn FnMut(&mut Node) -> Result<(), String>,
) -> Result<(), String> {
    let (key, wanted) = condition
        .split_once('=')
        .ok_or_else(|| format!("[{condition}] is no condition"))?;
    let pattern = pattern::compile(wanted)
        .ok_or_else(|| format!("{wanted} is no regular expression, or too large"))?;
    let Value::Sequence(items) = &mut node.value else {
        return Err(format!("[{condition}] is looked for in what is no list"));
    };
    let is_meant = |item: &Node| {
        let field = if key.is_empty() {
            Some(item)
        } else {
            item.get(key)
        };
        let text = field.and_then(Node::scalar_text);
        text.is_some_and(|text| pattern.is_match(text))
    };
    if let Some(create) = create.filter(|_| !items.iter().any(is_meant)) {
        let mut item = text_at(wanted, create.at);
        if !key.is_empty() {
            let wanted = item;
            item = Node {
                at: create.at,
                value: Value::Mapping(Shared::default()),
            };
            item.set(&[key], wanted);
        }
        items.push(item);
    }
    // Scalars in a list have nothing below them.
    let rest = if key.is_empty() { &[][..] } else { rest };
    items
        .iter_mut()
        .filter(|item| is_meant(item))
        .try_for_each(|item| each(item, rest, create, change))
}

/// The node that is created for the next segment; at the end of the path, one of the value's type.
fn empty(next: Option<&String>, value: &Node) -> Value {
    match next {
        Some(part) if part.starts_with('[') || part.parse::<usize>().is_ok() => {
            Value::Sequence(Shared::default())
        }
        Some(_) => Value::Mapping(Shared::default()),
        None => match value.value {
            Value::Sequence(_) => Value::Sequence(Shared::default()),
            Value::Mapping(_) => Value::Mapping(Shared::default()),
            _ => Value::Null,
        },
    }
}

/// Turns a segment of a source path, which compares values, into one of a target path, which matches patterns.
pub(super) fn exactly(part: String) -> String {
    let condition = part
        .strip_prefix('[')
        .and_then(|part| part.strip_suffix(']'))
        .and_then(|condition| condition.split_once('='));
    match condition {
        Some((key, value)) => format!("[{key}=^{}$]", regex::escape(value)),
        None => part,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_dot_in_brackets_or_escaped_is_part_of_a_name() {
        for (path, parts) in [
            ("spec.replicas", &["spec", "replicas"][..]),
            ("a.[name=b.c].d", &["a", "[name=b.c]", "d"]),
            (
                "metadata.annotations.[a.b/c]",
                &["metadata", "annotations", "a.b/c"],
            ),
            ("data.a\\.b", &["data", "a.b"]),
            ("args.[=-v]", &["args", "[=-v]"]),
        ] {
            assert_eq!(split(path), parts);
        }
    }
}
