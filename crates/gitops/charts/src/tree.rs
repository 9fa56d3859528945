//! Trees of values: paths of keys, and the parts that they lead to.

use serde_json::{Map, Value};

/// The keys that lead to a value.
pub(crate) type Path = Vec<String>;

/// A mapping without keys.
pub(crate) fn empty() -> Value {
    Value::Object(Map::new())
}

/// A value below some keys.
pub(crate) fn nested(path: &[String], value: Value) -> Value {
    path.iter().rev().fold(value, |value, key| {
        Value::Object(Map::from_iter([(key.clone(), value)]))
    })
}

/// The value at the end of a path.
pub(crate) fn get<'a>(value: &'a Value, path: &[String]) -> Option<&'a Value> {
    path.iter().try_fold(value, |value, key| value.get(key))
}

/// The keys and values of a mapping; none of anything else.
pub(crate) fn fields(value: &Value) -> impl Iterator<Item = (&String, &Value)> {
    value.as_object().into_iter().flatten()
}

/// The items of a list; none of anything else.
pub(crate) fn items(value: &Value) -> &[Value] {
    value.as_array().map_or(&[], Vec::as_slice)
}

/// True for a mapping with keys.
pub(crate) fn has_fields(value: &Value) -> bool {
    fields(value).next().is_some()
}

/// True for the ways to write that nothing is set.
pub(crate) fn is_blank(value: &Value) -> bool {
    match value {
        Value::Null => true,
        Value::String(text) => text.is_empty(),
        Value::Array(items) => items.is_empty(),
        Value::Object(fields) => fields.is_empty(),
        _ => false,
    }
}

/// The text of a string or number that is not empty.
pub(crate) fn text(value: &Value) -> Option<String> {
    match value {
        Value::String(text) if !text.is_empty() => Some(text.clone()),
        Value::Number(number) => Some(number.to_string()),
        _ => None,
    }
}

/// Every key at every depth of mappings, with its value; parents first.
pub(crate) fn walk(value: &Value) -> Vec<(Path, &Value)> {
    let mut all = Vec::new();
    for (key, child) in fields(value) {
        all.push((vec![key.clone()], child));
        let below = walk(child).into_iter();
        all.extend(below.map(|(path, value)| ([vec![key.clone()], path].concat(), value)));
    }
    all
}

/// A path with one more key.
pub(crate) fn child(path: &[String], key: &str) -> Path {
    path.iter().cloned().chain([key.to_owned()]).collect()
}

/// The keys of `a.b.c`.
pub(crate) fn split(dotted: &str) -> Path {
    let keys = dotted.split('.').filter(|key| !key.is_empty());
    keys.map(str::to_owned).collect()
}

/// A path for a message.
pub(crate) fn name(path: &[String]) -> String {
    match path {
        [] => "the values".to_owned(),
        _ => format!("`{}`", path.join(".")),
    }
}

/// True if a text is part of a key, string or number anywhere in a value.
pub(crate) fn contains(value: &Value, part: &str) -> bool {
    match value {
        Value::Array(items) => items.iter().any(|item| contains(item, part)),
        Value::Object(fields) => fields
            .iter()
            .any(|(key, value)| key.contains(part) || contains(value, part)),
        _ => text(value).is_some_and(|text| text.contains(part)),
    }
}
