//! Access to parts of JSON values that may be missing.

use base64::Engine;
use base64::prelude::BASE64_STANDARD;
use serde_json::{Map, Value};

/// Sets a field that is not there.
pub fn set_default(object: &mut Value, field: &str, value: Value) {
    if let Value::Object(map) = object {
        map.entry(field).or_insert(value);
    }
}

/// Sets or removes a field.
pub fn put(object: &mut Value, field: &str, value: Option<Value>) {
    match value {
        Some(value) => object[field] = value,
        None => remove(object, field),
    }
}

/// Removes a field.
pub fn remove(object: &mut Value, field: &str) {
    if let Value::Object(map) = object {
        map.shift_remove(field);
    }
}

/// The fields of an object; none if it is something else.
pub fn fields(value: &Value) -> impl Iterator<Item = (&String, &Value)> {
    value.as_object().into_iter().flat_map(Map::iter)
}

/// The items of a list; none if it is something else.
pub fn items(value: &Value) -> impl Iterator<Item = &Value> {
    value.as_array().into_iter().flatten()
}

/// The items of a list, to change.
pub fn items_mut(value: Option<&mut Value>) -> impl Iterator<Item = &mut Value> {
    value.and_then(Value::as_array_mut).into_iter().flatten()
}

/// A text; empty if it is something else.
pub fn text(value: &Value) -> &str {
    value.as_str().unwrap_or_default()
}

/// Decodes base64 as Go does, which skips line breaks.
pub fn decoded(text: &str) -> Result<Vec<u8>, base64::DecodeError> {
    BASE64_STANDARD.decode(text.replace(['\r', '\n'], ""))
}
