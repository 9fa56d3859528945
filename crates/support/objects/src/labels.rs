//! Validation of labels and annotations.

use serde_json::Value;

use crate::Cause;

use super::names;
use super::values::{fields, text};

/// The most that all annotations of an object may have, in bytes.
const ANNOTATIONS_LIMIT: usize = 256 * 1024;

/// What is wrong with labels.
pub fn labels(labels: &Value, field: &str) -> Vec<Cause> {
    let mut causes = Vec::new();
    for (key, value) in fields(labels) {
        causes.extend(problems(field, key, names::qualified(key)));
        let value = text(value);
        causes.extend(problems(field, value, names::label_value(value)));
    }
    causes
}

/// What is wrong with annotations.
pub fn annotations(annotations: &Value, field: &str) -> Vec<Cause> {
    let mut causes = Vec::new();
    let mut size = 0;
    for (key, value) in fields(annotations) {
        let lower = key.to_lowercase();
        causes.extend(problems(field, key, names::qualified(&lower)));
        size += key.len() + text(value).len();
    }
    if size > ANNOTATIONS_LIMIT {
        causes.push(Cause::too_long(field, ANNOTATIONS_LIMIT));
    }
    causes
}

/// The problems of a value as those of its field.
pub fn problems(field: &str, value: &str, problems: Vec<String>) -> impl Iterator<Item = Cause> {
    let value = Value::from(value);
    let field = field.to_owned();
    problems
        .into_iter()
        .map(move |problem| Cause::invalid(field.clone(), &value, problem))
}
