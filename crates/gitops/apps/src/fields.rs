//! Edits of mappings that keep the order of their fields.

use nico_gitops::load;
use nico_gitops::source::FileId;
use nico_gitops::yaml::Node;
use serde_json::{Map, Value};

/// The first document of a YAML text that is known to be right.
pub(crate) fn parse(text: &str) -> Value {
    let parsed = load::parse(FileId::default(), text);
    parsed.documents.first().map_or(Value::Null, Node::to_json)
}

/// A mapping of texts.
pub(crate) fn texts(fields: &[(&str, &str)]) -> Value {
    fields.iter().copied().collect()
}

/// The value at a path of keys; null if there is none.
pub(crate) fn get<'a>(value: &'a Value, path: &[&str]) -> &'a Value {
    path.iter().fold(value, |value, key| &value[key])
}

/// Sets a field. A new one goes to the end, or to its place where the others are in alphabetical order.
pub(crate) fn set(target: &mut Value, path: &[&str], value: Value) {
    let Some((key, rest)) = path.split_first() else {
        *target = value;
        return;
    };
    if !target.is_object() {
        *target = Value::Object(Map::new());
    }
    if let Some(fields) = target.as_object_mut()
        && fields.len() > 3
        && !fields.contains_key(*key)
        && fields.keys().is_sorted()
    {
        let index = fields.keys().filter(|known| known.as_str() < *key).count();
        fields.shift_insert(index, (*key).to_owned(), Value::Null);
    }
    set(&mut target[key], rest, value);
}

/// Sets a field that has no value.
pub(crate) fn set_default(target: &mut Value, path: &[&str], value: Value) {
    if get(target, path).is_null() {
        set(target, path, value);
    }
}

/// Adds an item to a list that does not have it.
pub(crate) fn push(target: &mut Value, path: &[&str], item: Value) {
    let mut items = get(target, path).as_array().cloned().unwrap_or_default();
    if !items.contains(&item) {
        items.push(item);
    }
    set(target, path, items.into());
}

/// Keeps some fields of the mapping at a path, and drops the mappings on the way that become empty.
pub(crate) fn retain(target: &mut Value, path: &[&str], keep: &dyn Fn(&str, &Value) -> bool) {
    let Some(fields) = target.as_object_mut() else {
        return;
    };
    let Some((key, rest)) = path.split_first() else {
        return fields.retain(|key, value| keep(key, value));
    };
    if let Some(inner) = fields.get_mut(*key) {
        retain(inner, rest, keep);
        if inner.as_object().is_some_and(Map::is_empty) {
            fields.shift_remove(*key);
        }
    }
}

/// Removes the fields that `given` has too, at any depth.
pub(crate) fn subtract(target: &mut Value, given: &Value) {
    if let Some(fields) = target.as_object_mut() {
        fields.retain(|key, value| {
            subtract(value, &given[key]);
            given[key].is_null() || value.as_object().is_some_and(|rest| !rest.is_empty())
        });
    }
}

/// Changes each text, which is given with the key of its field.
pub(crate) fn map_texts(value: &mut Value, key: &str, change: &dyn Fn(&str, &str) -> String) {
    match value {
        Value::String(text) => *text = change(key, text),
        Value::Array(items) => items.iter_mut().for_each(|it| map_texts(it, key, change)),
        Value::Object(fields) => fields
            .iter_mut()
            .for_each(|(key, value)| map_texts(value, key, change)),
        _ => {}
    }
}
