//! YAML and JSON as Helm reads them.

use nico_yaml::{Normalized, scalar};
use serde_json::{Map, Value};
use serde_saphyr::Error;
use serde_saphyr::granit_parser::{self, Event, Parser};
use serde_saphyr::options::{DuplicateKeyPolicy, NonFiniteFloatPolicy};

type Parsed = Result<Vec<Value>, Error>;

/// UTF-8, or UTF-16 with a byte order mark, without the mark.
pub(crate) fn decode(bytes: &[u8]) -> Result<String, String> {
    nico_yaml::decode(bytes).map_err(|it| it.to_string())
}

/// The documents of a text in YAML 1.1, without empty ones. As in Helm, `yes` is true, `0644` is octal, and of two
/// equal keys the last one counts.
///
/// # Errors
/// The cause for which it is not YAML, without any of its values.
pub fn documents(text: &str) -> Result<Vec<Value>, String> {
    loosely(text, strictly)
}

/// A file of values as Helm 4 reads it: its documents are merged, and keys such as `y` and `off` are `true` and `false`
/// unless they have quotes. It may be empty.
///
/// # Errors
/// As for [`documents`], and if one is not a mapping.
pub fn values(bytes: &[u8]) -> Result<Value, String> {
    let mut merged = Value::Object(Map::new());
    for document in loosely(&decode(bytes)?, |text| strictly(&with_booleans(text)))? {
        if !document.is_object() {
            return Err("it is not a mapping".to_owned());
        }
        merge(&mut merged, &document);
    }
    Ok(merged)
}

/// Lays `above` over `base`: mappings are merged, everything else is replaced, also by null.
pub fn merge(base: &mut Value, above: &Value) {
    match (base, above) {
        (Value::Object(base), Value::Object(above)) => {
            for (key, value) in above {
                merge(base.entry(key).or_insert(Value::Null), value);
            }
        }
        (base, above) => *base = above.clone(),
    }
}

/// A text with `true` and `false` for their other spellings, which the parser resolves only in values. One that is not
/// YAML stays as it is, and so do the places of its errors.
fn with_booleans(text: &str) -> String {
    let (mut result, mut done) = (String::new(), 0);
    let options = granit_parser::options! { max_buffered_comment_events: 100_000 };
    for event in Parser::new_from_str_with_options(text, options) {
        let Ok((event, span)) = event else {
            return text.to_owned();
        };
        if let Event::Scalar {
            value: word,
            style,
            tag: None,
            ..
        } = event
            && style.is_plain()
            && let Some(truth) = scalar::old_boolean(&word).or(scalar::boolean(&word))
            && let Some(bytes) = span.byte_range()
        {
            result.push_str(&text[done..bytes.start]);
            result.push_str(&truth.to_string());
            done = bytes.end;
        }
    }
    result + &text[done..]
}

fn loosely(text: &str, parse: fn(&str) -> Parsed) -> Result<Vec<Value>, String> {
    let parsed = parse(text).or_else(|error| match error {
        Error::Budget { .. } => Err(error),
        _ => parse(Normalized::of(text).text()),
    });
    parsed.map_err(|error| cause(&error))
}

fn cause(error: &Error) -> String {
    let place = error.location();
    let place = place.map_or("it".to_owned(), |at| format!("line {}", at.line()));
    match error {
        Error::Budget { .. } => "it is too large, or nested too deeply".to_owned(),
        Error::ExternalMessage { msg, .. } => format!("{place} is not valid YAML: {msg}"),
        _ => format!("{place} is not valid YAML"),
    }
}

fn strictly(text: &str) -> Parsed {
    let options = serde_saphyr::options! {
        duplicate_keys: DuplicateKeyPolicy::LastWins,
        legacy_octal_numbers: true,
        non_finite_float_policy: NonFiniteFloatPolicy::AsString,
        emit_comments: false,
        with_snippet: false,
        // For the indexes of large repositories, and the definitions of operators.
        budget: serde_saphyr::budget! {
            max_nodes: 5_000_000,
            max_events: 10_000_000,
            max_depth: 128,
            enforce_alias_anchor_ratio: false,
        },
    };
    let mut documents: Vec<Value> = serde_saphyr::from_multiple_with_options(text, options)?;
    documents.retain(|document| !document.is_null());
    Ok(documents)
}

/// The first document of a file; null if it has none.
pub(crate) fn first(bytes: &[u8]) -> Result<Value, String> {
    Ok(documents(&decode(bytes)?)?
        .into_iter()
        .next()
        .unwrap_or_default())
}

/// A field that Helm takes as text, even if it is written as a number. None if it is empty.
pub(crate) fn text(value: &Value) -> Option<String> {
    match value {
        Value::String(text) if !text.is_empty() => Some(text.clone()),
        Value::Number(_) | Value::Bool(_) => Some(value.to_string()),
        _ => None,
    }
}

/// The items of a list; none of anything else.
pub(crate) fn items(value: &Value) -> &[Value] {
    value.as_array().map_or(&[], Vec::as_slice)
}

/// True for a web page, such as that of a login or of a parked domain.
pub(crate) fn is_html(bytes: &[u8]) -> bool {
    bytes.trim_ascii_start().starts_with(b"<")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn spaces_that_helm_does_without_may_be_missing() {
        let text = "ä: []#c\r\na:\r\n  b: 'x\r\n  y\r\nz'#c\r\n";
        let found = first(text.as_bytes()).unwrap().to_string();
        assert_eq!(found, r#"{"ä":[],"a":{"b":"x y z"}}"#);
        assert!(first(b"a:\n  b: 'x\nc: 1\n").is_err());
    }

    /// As `toJson .Values` shows in Helm 4.2.
    #[test]
    fn keys_without_quotes_may_be_booleans() {
        let text = format!(
            "{}ä: {{y: no, 'n': 1, !!str on: 2, Off: 'on'}}#c\nb: &b\n  ON: |\n    y\nc: *b\n",
            "# n: 1\n".repeat(500)
        );
        let expected = r#"{"ä":{"true":false,"n":1,"on":2,"false":"on"},"b":{"true":"y\n"},"c":{"true":"y\n"}}"#;
        assert_eq!(values(text.as_bytes()).unwrap().to_string(), expected);
    }
}
