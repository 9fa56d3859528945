//! JSON in the format of Go's `encoding/json`.

use serde_json::Value;

/// JSON with sorted keys; indented if `spread`.
pub(super) fn text(value: &Value, spread: bool) -> String {
    let value = sorted(value);
    // The alternate form of `Display` is indented.
    let json = if spread {
        format!("{value:#}")
    } else {
        value.to_string()
    };
    escaped(&json)
}

/// Sorts the keys of all objects.
pub(super) fn sorted(value: &Value) -> Value {
    match value {
        Value::Object(fields) => {
            let mut fields: Vec<_> = fields.iter().collect();
            fields.sort_by_key(|(key, _)| *key);
            let fields = fields.into_iter();
            fields
                .map(|(key, value)| (key.clone(), sorted(value)))
                .collect()
        }
        Value::Array(items) => items.iter().map(sorted).collect(),
        other => other.clone(),
    }
}

/// Escapes `<`, `>` and `&` as Go does.
fn escaped(json: &str) -> String {
    let mut text = String::with_capacity(json.len());
    for letter in json.chars() {
        match letter {
            '<' => text += "\\u003c",
            '>' => text += "\\u003e",
            '&' => text += "\\u0026",
            '\u{2028}' => text += "\\u2028",
            '\u{2029}' => text += "\\u2029",
            other => text.push(other),
        }
    }
    text
}
