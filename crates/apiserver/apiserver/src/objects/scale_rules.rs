//! Validation of the fields behind the scale of a custom resource.

use nico_objects::Cause;
use serde_json::{Value, json};

use crate::registry::custom::ScalePaths;

/// What is wrong where the scale of an object is. `status_only` is whether nothing else was
/// written.
pub(crate) fn validate(paths: &ScalePaths, object: &Value, status_only: bool) -> Vec<Cause> {
    let wanted = (!status_only).then_some(&paths.spec_replicas);
    let mut causes: Vec<Cause> = wanted
        .into_iter()
        .chain([&paths.status_replicas])
        .filter_map(|path| validate_number(object, path))
        .collect();
    if let Some(path) = &paths.label_selector {
        match find(object, path) {
            Err(why) => causes.push(Cause::invalid(path.as_str(), &"".into(), why)),
            Ok(Some(value)) if !value.is_string() => {
                let why = unexpected(path, value, "string");
                causes.push(Cause::invalid(path.as_str(), &"".into(), why));
            }
            Ok(_) => {}
        }
    }
    causes
}

fn validate_number(object: &Value, path: &str) -> Option<Cause> {
    let value = match find(object, path) {
        Ok(value) => value?,
        Err(why) => return Some(Cause::invalid(path, &0.into(), why)),
    };
    let (shown, why) = match value.as_i64() {
        None => (json!(0), unexpected(path, value, "int64")),
        Some(number) if number < 0 => {
            (json!(number), "should be a non-negative integer".to_owned())
        }
        Some(number) if number > i64::from(i32::MAX) => {
            let why = format!("should be less than or equal to {}", i32::MAX);
            (json!(number), why)
        }
        Some(_) => return None,
    };
    Some(Cause::invalid(path, &shown, why))
}

/// What a path leads to; none if something on the way is missing.
fn find<'a>(object: &'a Value, path: &str) -> Result<Option<&'a Value>, String> {
    let mut value = object;
    let mut walked = String::new();
    for segment in path.strip_prefix('.').unwrap_or(path).split('.') {
        walked.push('.');
        walked.push_str(segment);
        match value {
            Value::Null => return Ok(None),
            Value::Object(fields) => match fields.get(segment) {
                Some(field) => value = field,
                None => return Ok(None),
            },
            other => return Err(unexpected(&walked, other, "map[string]interface {}")),
        }
    }
    Ok(Some(value))
}

/// The names of types are those of the language of Kubernetes.
fn unexpected(path: &str, value: &Value, wanted: &str) -> String {
    let (shown, of) = match value {
        Value::Null => ("<nil>".to_owned(), "<nil>"),
        Value::Bool(flag) => (flag.to_string(), "bool"),
        Value::Number(number) if number.is_f64() => (number.to_string(), "float64"),
        Value::Number(number) => (number.to_string(), "int64"),
        Value::String(text) => (text.clone(), "string"),
        Value::Array(_) => (value.to_string(), "[]interface {}"),
        Value::Object(_) => (value.to_string(), "map[string]interface {}"),
    };
    format!("{path} accessor error: {shown} is of the type {of}, expected {wanted}")
}

#[cfg(test)]
mod tests {
    use super::*;

    fn problems(object: &Value, status_only: bool) -> Vec<String> {
        let paths = ScalePaths {
            spec_replicas: ".spec.size".to_owned(),
            status_replicas: ".status.size".to_owned(),
            label_selector: Some(".status.labels".to_owned()),
        };
        let causes = validate(&paths, object, status_only).into_iter();
        causes
            .map(|cause| format!("{}: {}", cause.field, cause.message))
            .collect()
    }

    #[test]
    fn a_scale_is_made_of_numbers_and_a_text() {
        for (object, expected) in [
            (json!({}), &[][..]),
            (json!({"spec": null}), &[]),
            (
                json!({"spec": {"size": 2}, "status": {"size": 0, "labels": "a=b"}}),
                &[],
            ),
            (
                json!({"spec": {"size": -1}}),
                &[".spec.size: Invalid value: -1: should be a non-negative integer"],
            ),
            (
                json!({"status": {"size": 2_147_483_648_u32}}),
                &[
                    ".status.size: Invalid value: 2147483648: should be less than or equal to \
                   2147483647",
                ],
            ),
            (
                json!({"spec": {"size": "two"}}),
                &[
                    ".spec.size: Invalid value: 0: .spec.size accessor error: two is of the type \
                   string, expected int64",
                ],
            ),
            (
                json!({"spec": [], "status": {"labels": 1}}),
                &[
                    ".spec.size: Invalid value: 0: .spec.size accessor error: [] is of the type \
                     []interface {}, expected map[string]interface {}",
                    ".status.labels: Invalid value: \"\": .status.labels accessor error: 1 is of \
                     the type int64, expected string",
                ],
            ),
        ] {
            assert_eq!(problems(&object, false), expected, "{object}");
        }
    }

    #[test]
    fn who_writes_the_status_need_not_care_for_the_rest() {
        let object = json!({"spec": {"size": -1}, "status": {"size": -1}});
        assert_eq!(problems(&object, false).len(), 2);
        assert_eq!(problems(&object, true).len(), 1);
    }
}
