//! Validation of the downward API: fields and resources of a pod as variables and files.

use serde_json::Value;

use crate::Cause;

use super::names;
use super::values::text;

/// The fields that can be named. Not all of them can be had everywhere.
const FIELDS: &[&str] = &[
    "metadata.annotations",
    "metadata.labels",
    "metadata.name",
    "metadata.namespace",
    "metadata.uid",
    "spec.hostNetwork",
    "spec.nodeName",
    "spec.restartPolicy",
    "spec.schedulerName",
    "spec.serviceAccountName",
    "status.hostIP",
    "status.hostIPs",
    "status.phase",
    "status.podIP",
    "status.podIPs",
];
/// The amounts of a container, beside those of huge pages.
const AMOUNTS: &[&str] = &[
    "limits.cpu",
    "limits.ephemeral-storage",
    "limits.memory",
    "requests.cpu",
    "requests.ephemeral-storage",
    "requests.memory",
];
const HUGE_PAGES: &[&str] = &["limits.hugepages-", "requests.hugepages-"];

/// Problems of a reference to a field, at `path`, where those in `offered` can be had.
pub(crate) fn validate_field(reference: &Value, offered: &[&str], path: &str) -> Vec<Cause> {
    let (field, named) = (format!("{path}.fieldPath"), text(&reference["fieldPath"]));
    if named.is_empty() {
        return vec![Cause::required(field, "")];
    }
    if let Some(key) = key_of_map(named) {
        let problems = names::qualified(&key).into_iter();
        return problems
            .map(|why| Cause::invalid(path, &key.as_str().into(), why))
            .collect();
    }
    let cause = if offered.contains(&named) {
        None
    } else if FIELDS.contains(&named) {
        Some(Cause::not_supported(field, &named.into(), offered))
    } else {
        let why = format!("error converting fieldPath: field label not supported: {named}");
        Some(Cause::invalid(field, &named.into(), why))
    };
    cause.into_iter().collect()
}

/// The label or annotation that is named by `metadata.labels['KEY']`.
fn key_of_map(field: &str) -> Option<String> {
    let (map, key) = field.strip_suffix("']")?.split_once("['")?;
    match map {
        "metadata.labels" => Some(key.to_owned()),
        "metadata.annotations" => Some(key.to_lowercase()),
        _ => None,
    }
}

/// Problems of a reference to an amount of a container, at `path`. Files must say which container.
pub(crate) fn validate_amount(reference: &Value, in_file: bool, path: &str) -> Option<Cause> {
    let resource = &reference["resource"];
    let field = format!("{path}.resource");
    match text(resource) {
        _ if in_file && text(&reference["containerName"]).is_empty() => {
            Some(Cause::required(format!("{path}.containerName"), ""))
        }
        "" => Some(Cause::required(field, "")),
        name if AMOUNTS.contains(&name) => None,
        name if HUGE_PAGES.iter().any(|prefix| name.starts_with(prefix)) => None,
        _ => Some(Cause::not_supported(field, resource, AMOUNTS)),
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn a_field_is_one_that_can_be_had_there() {
        for (field, reason) in [
            ("metadata.name", None),
            ("metadata.labels['a/b']", None),
            ("metadata.annotations['A']", None),
            ("metadata.labels['a b']", Some("FieldValueInvalid")),
            ("spec.nodeName", Some("FieldValueNotSupported")),
            ("spec.containers", Some("FieldValueInvalid")),
            ("", Some("FieldValueRequired")),
        ] {
            let causes = validate_field(&json!({"fieldPath": field}), &["metadata.name"], "r");
            let found = causes.first().map(|cause| cause.reason);
            assert_eq!(found, reason, "{field}");
        }
    }

    #[test]
    fn a_file_says_of_which_container_it_has_an_amount() {
        let field = |in_file| {
            let reference = json!({"resource": "limits.cpu"});
            validate_amount(&reference, in_file, "r").map(|cause| cause.field)
        };
        assert_eq!(field(false), None);
        assert_eq!(field(true).as_deref(), Some("r.containerName"));
    }
}
