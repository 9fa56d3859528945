//! Finds manifests that the API server rejects, and references to names that no object can have.

use kube::api::DynamicObject;
use kube::{Client, ResourceExt};
use nico_api::names::MachineName;
use nico_terminal::text::printable;
use serde_json::{Value, json};

use super::Finding;
use crate::error::Error;
use crate::manifests;

/// Checks the names in NICO's objects among `objects`, and lets the API server validate those without storing them.
/// `namespace` is the default for an object that has none.
pub async fn check_manifests(
    client: &Client,
    namespace: &str,
    objects: &[DynamicObject],
) -> Vec<Finding> {
    let (mut findings, mut count) = (Vec::new(), 0);
    for object in objects {
        let types = object.types.clone().unwrap_or_default();
        if !types.api_version.contains(".homystack.com/") {
            continue;
        }
        count += 1;
        let invalid = invalid(&json!(object));
        if !invalid.is_empty() {
            findings.extend(invalid);
            continue;
        }
        let what = format!("{} {}", types.kind, object.name_any());
        match manifests::dry_run(client, namespace, object).await {
            Ok(()) => {}
            Err(Error::Api(kube::Error::Api(status))) if is_about_content(&status) => {
                let message = printable(&status.message);
                findings.push(Finding::Failed(format!("{what} is invalid: {message}")));
            }
            Err(error) => {
                let cause = printable(&nico_runtime::causes::chain(&error));
                findings.push(Finding::Warning(format!("cannot validate {what}: {cause}")));
            }
        }
    }
    if findings.is_empty() && count > 0 {
        findings.push(Finding::Passed("the manifests are valid".to_owned()));
    }
    findings
}

/// Server-side apply answers an unknown field or a wrong type with code 500.
fn is_about_content(status: &kube::core::Status) -> bool {
    matches!(status.code, 400 | 422) || status.message.contains("failed to create typed patch")
}

/// Returns a failure for each name in an object that no Kubernetes object can have.
pub(super) fn invalid(object: &Value) -> Vec<Finding> {
    let mut names = Vec::new();
    collect_reference(&object["metadata"], "metadata", &mut names);
    collect(&object["spec"], "spec", &mut names);
    let text = |value: &Value| printable(value.as_str().unwrap_or_default());
    let what = format!(
        "{} {}",
        text(&object["kind"]),
        text(&object["metadata"]["name"])
    );
    let finding = |(field, name): (String, &str)| {
        let is_subdomain = name.parse::<MachineName>().is_ok();
        let (is_valid, rule) = match field.ends_with(".namespace") {
            true => (
                name.is_empty() || (is_subdomain && name.len() <= 63 && !name.contains('.')),
                "at most 63 lowercase letters, digits and '-'",
            ),
            false => (is_subdomain, "lowercase letters, digits, '-' and '.'"),
        };
        (!is_valid).then(|| {
            Finding::Failed(format!(
                "{what}: {field} is {name:?}, which no object can have; use {rule}, with a letter or digit at each end"
            ))
        })
    };
    names.into_iter().filter_map(finding).collect()
}

/// Collects the names of other objects in a part of a spec, each with the path of its field.
fn collect<'a>(value: &'a Value, path: &str, names: &mut Vec<(String, &'a str)>) {
    for (index, item) in value.as_array().into_iter().flatten().enumerate() {
        let field = format!("{path}[{index}]");
        collect(item, &field, names);
        let machine = item.as_str().filter(|_| path.ends_with("Plane.machines"));
        names.extend(machine.map(|name| (field, name)));
    }
    for (key, child) in value.as_object().into_iter().flatten() {
        let field = format!("{path}.{key}");
        match key.ends_with("Ref") {
            true => collect_reference(child, &field, names),
            false => collect(child, &field, names),
        }
    }
}

fn collect_reference<'a>(reference: &'a Value, path: &str, names: &mut Vec<(String, &'a str)>) {
    for key in ["name", "namespace"] {
        names.extend(
            reference[key]
                .as_str()
                .map(|name| (format!("{path}.{key}"), name)),
        );
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_that_no_object_can_have_are_reported_with_their_field() {
        for (name, spec, field) in [
            (
                "a.b",
                json!({"credentialsRef": {"name": "git.a", "namespace": ""}, "ref": "A b"}),
                None,
            ),
            ("Home", json!({}), Some("metadata.name")),
            (
                "a",
                json!({"sshKeySecretRef": {"name": "my key"}}),
                Some("spec.sshKeySecretRef.name"),
            ),
            (
                "a",
                json!({"sshKeySecretRef": {"name": "a", "namespace": "b.c"}}),
                Some("spec.sshKeySecretRef.namespace"),
            ),
            (
                "a",
                json!({"dataPlane": {"machines": ["w-1", "w_2"]}}),
                Some("spec.dataPlane.machines[1]"),
            ),
            (
                "a",
                json!({"files": [{"secretRef": {"name": "-"}}]}),
                Some("spec.files[0].secretRef.name"),
            ),
        ] {
            let findings =
                invalid(&json!({"kind": "Machine", "metadata": {"name": name}, "spec": spec}));
            let is_expected = match (&findings[..], field) {
                ([], None) => true,
                ([Finding::Failed(text)], Some(field)) => {
                    text.starts_with(&format!("Machine {name}: {field} is "))
                }
                _ => false,
            };
            assert!(is_expected, "{spec}: {findings:?}");
        }
    }
}
