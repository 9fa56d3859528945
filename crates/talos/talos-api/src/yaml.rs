//! YAML that may hold secrets, read as values.

use serde_json::Value;

/// Reads a document. The error has the place alone, since the parser's message quotes lines.
pub(crate) fn parse(text: &str) -> Result<Value, String> {
    // `on` and `no` are names, as for Go's parser.
    let options = serde_saphyr::options! { strict_booleans: true };
    serde_saphyr::from_str_with_options(text, options).map_err(|error| match error.location() {
        Some(at) => format!("invalid YAML at line {}, column {}", at.line(), at.column()),
        None => "it is not a single YAML document".to_owned(),
    })
}

/// A scalar as text; empty for anything else.
pub(crate) fn text(value: &Value) -> String {
    match value {
        Value::String(text) => text.clone(),
        Value::Number(_) | Value::Bool(_) => value.to_string(),
        _ => String::new(),
    }
}

/// The items of a list; none for anything else.
pub(crate) fn items(value: &Value) -> &[Value] {
    value.as_array().map_or(&[], Vec::as_slice)
}
