//! Validation of references to other objects.

use serde_json::Value;

use crate::Cause;

use super::names;
use super::values::text;

/// Another object is named with its kind, and with the group of that where there is a field for it; `path`
/// leads to the reference.
pub(crate) fn validate(reference: &Value, path: &str) -> Vec<Cause> {
    let mut causes = Vec::new();
    let group = &reference["apiGroup"];
    if !group.is_null() {
        let problems = names::subdomain(text(group)).into_iter();
        causes.extend(problems.map(|why| Cause::invalid(format!("{path}.apiGroup"), group, why)));
    }
    for field in ["kind", "name"] {
        let (value, field) = (&reference[field], format!("{path}.{field}"));
        if text(value).is_empty() {
            causes.push(Cause::required(field.as_str(), ""));
        }
        let problems = names::path_segment(text(value)).into_iter();
        causes.extend(problems.map(|why| Cause::invalid(&field, value, why)));
    }
    causes
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn a_reference_has_a_kind_and_a_name() {
        for (reference, wrong) in [
            (json!({"kind": "A", "name": "a"}), &[][..]),
            (json!({"kind": "A", "name": "a", "apiGroup": "b.c"}), &[]),
            (json!({}), &["r.kind", "r.name"]),
            (json!({"kind": "A", "name": "a/b"}), &["r.name"]),
            (
                json!({"kind": "A", "name": "a", "apiGroup": "A_"}),
                &["r.apiGroup"],
            ),
        ] {
            let causes = validate(&reference, "r");
            let fields: Vec<&str> = causes.iter().map(|cause| cause.field.as_str()).collect();
            assert_eq!(fields, wrong, "{reference}");
        }
    }
}
