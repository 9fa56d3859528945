//! Values of charts: parsed, merged and compared as Helm does it. Pure.

use nico_chart_registry::merge;
use nico_gitops::load;
use nico_gitops::source::FileId;
use nico_gitops::yaml::Node;
use serde_json::{Map, Value};

/// No values.
pub(crate) fn none() -> Value {
    Value::Object(Map::new())
}

/// The documents of a text. The error names a line and quotes nothing: the text may be secret.
pub(crate) fn documents(text: &str) -> Result<Vec<Value>, String> {
    let parsed = load::parse(FileId::default(), text);
    match parsed.findings.first() {
        Some(finding) => {
            let before = text.bytes().take(finding.location.start as usize);
            let line = before.filter(|byte| *byte == b'\n').count() + 1;
            Err(format!("line {line} is not valid YAML"))
        }
        None => {
            let documents = parsed.documents.iter().filter(|it| !it.is_null());
            Ok(documents.map(Node::to_json).collect())
        }
    }
}

/// A file of values, which may be empty.
pub(crate) fn parse(text: &str) -> Result<Value, String> {
    let mut values = none();
    for document in documents(text)? {
        if !document.is_object() {
            return Err("the values are not a mapping".to_owned());
        }
        merge(&mut values, &document);
    }
    Ok(values)
}

/// Sets one value as `--set PATH=TEXT` does: `a.b[0].c\.d`. Text in quotes stays text.
pub(crate) fn set(values: &mut Value, path: &str, text: &str) -> Result<(), String> {
    /// Helm's own limit.
    const MOST_ITEMS: usize = 65536;
    let wrong = || format!("{path:?} is not a path such as a.b[0].c");
    let mut place = values;
    for part in path.replace("\\.", "\0").split('.') {
        let part = part.replace('\0', ".");
        let mut pieces = part.split('[');
        let key = pieces
            .next()
            .filter(|key| !key.is_empty())
            .ok_or_else(wrong)?;
        if !place.is_object() {
            *place = none();
        }
        place = &mut place[key];
        for index in pieces {
            let index = index.strip_suffix(']').and_then(|index| index.parse().ok());
            let index: usize = index
                .filter(|index| *index < MOST_ITEMS)
                .ok_or_else(wrong)?;
            let mut list = place.as_array().cloned().unwrap_or_default();
            list.resize(list.len().max(index + 1), Value::Null);
            *place = list.into();
            place = &mut place[index];
        }
    }
    let is_in = |quote| text.len() > 1 && text.starts_with(quote) && text.ends_with(quote);
    let list = text
        .strip_prefix('{')
        .and_then(|rest| rest.strip_suffix('}'));
    *place = match list {
        _ if is_in('"') || is_in('\'') => text.trim_matches(['"', '\'']).into(),
        Some(list) => list.split(',').map(typed).collect(),
        None => typed(text),
    };
    Ok(())
}

fn typed(text: &str) -> Value {
    match (text.to_ascii_lowercase().as_str(), text.parse::<i64>()) {
        ("true", _) => true.into(),
        ("false", _) => false.into(),
        ("null", _) => Value::Null,
        (_, Ok(number)) if text == "0" || !text.starts_with('0') => number.into(),
        _ => text.replace("\\,", ",").into(),
    }
}

/// True if Helm cannot tell them apart: all its numbers are floating point numbers.
pub(crate) fn are_equal(one: &Value, other: &Value) -> bool {
    match (one, other) {
        (Value::Number(one), Value::Number(other)) => one.as_f64() == other.as_f64(),
        (Value::Array(one), Value::Array(other)) => {
            one.len() == other.len() && one.iter().zip(other).all(|(a, b)| are_equal(a, b))
        }
        (Value::Object(one), Value::Object(other)) => {
            one.len() == other.len()
                && one
                    .iter()
                    .all(|(key, a)| other.get(key).is_some_and(|b| are_equal(a, b)))
        }
        _ => one == other,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn a_value_is_set_as_helm_sets_it() {
        for (path, text, expected) in [
            ("a.b", "1", json!({"a": {"k": 0, "b": 1}})),
            ("a", "007", json!({"a": "007"})),
            ("a", "'1'", json!({"a": "1"})),
            ("a", "False", json!({"a": false})),
            ("a", "{x,2}", json!({"a": ["x", 2]})),
            ("a[1].b\\.c", "1.5", json!({"a": [null, {"b.c": "1.5"}]})),
        ] {
            let mut values = json!({"a": {"k": 0}});
            set(&mut values, path, text).unwrap();
            assert_eq!(values, expected, "{path}={text}");
        }
        for path in ["", "a..b", "a[x]", "a[99999999]"] {
            assert!(set(&mut none(), path, "1").is_err(), "{path}");
        }
    }

    #[test]
    fn mappings_are_merged_and_lists_replaced() {
        let values = parse("a: {b: 1, c: [1, 2]}\n---\na: {c: [3], d: null}\n").unwrap();
        assert!(are_equal(
            &values,
            &json!({"a": {"d": null, "b": 1.0, "c": [3]}})
        ));
        assert!(!are_equal(&values, &json!({"a": {"b": 1, "c": [3]}})));
        assert_eq!(parse("# nothing\n"), Ok(none()));
        assert_eq!(
            parse("a: 1\nb: ]secret").unwrap_err(),
            "line 2 is not valid YAML"
        );
    }
}
