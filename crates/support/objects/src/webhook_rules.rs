//! Validation of webhook configurations.

use std::collections::BTreeSet;

use serde_json::Value;

use crate::Cause;

use super::values::{items, text};
use super::{names, selectors, webhook_clients};

const OPERATIONS: &[&str] = &["*", "CONNECT", "CREATE", "DELETE", "UPDATE"];
const SCOPES: &[&str] = &["*", "Cluster", "Namespaced"];
const FAILURE_POLICIES: &[&str] = &["Fail", "Ignore"];
const MATCH_POLICIES: &[&str] = &["Equivalent", "Exact"];
const REINVOCATION_POLICIES: &[&str] = &["IfNeeded", "Never"];
const SIDE_EFFECTS: &[&str] = &["None", "NoneOnDryRun"];
const REVIEW_VERSIONS: &[&str] = &["v1", "v1beta1"];
/// How many conditions a webhook may have.
const MAX_CONDITIONS: usize = 64;

/// What is wrong with a configuration of webhooks.
pub(crate) fn validate(configuration: &Value) -> Vec<Cause> {
    let mut causes = Vec::new();
    let mut known = BTreeSet::new();
    for (index, webhook) in items(&configuration["webhooks"]).enumerate() {
        let path = format!("webhooks[{index}]");
        causes.extend(validate_webhook(webhook, &path));
        let name = text(&webhook["name"]);
        if !name.is_empty() && !known.insert(name) {
            causes.push(Cause::duplicate(format!("{path}.name"), &name.into()));
        }
    }
    causes
}

fn validate_webhook(webhook: &Value, path: &str) -> Vec<Cause> {
    let field = |name: &str| format!("{path}.{name}");
    let mut causes = validate_name(&webhook["name"], &field("name"));
    let versions = &webhook["admissionReviewVersions"];
    causes.extend(validate_reviews(
        versions,
        &field("admissionReviewVersions"),
    ));
    for (index, rule) in items(&webhook["rules"]).enumerate() {
        causes.extend(validate_rule(rule, &format!("{path}.rules[{index}]")));
    }
    for (name, known) in [
        ("failurePolicy", FAILURE_POLICIES),
        ("matchPolicy", MATCH_POLICIES),
        ("sideEffects", SIDE_EFFECTS),
        ("reinvocationPolicy", REINVOCATION_POLICIES),
    ] {
        causes.extend(one_of(&webhook[name], known, field(name)));
    }
    if webhook["sideEffects"].is_null() {
        let why = format!("must specify one of {}", SIDE_EFFECTS.join(", "));
        causes.push(Cause::required(field("sideEffects"), &why));
    }
    let timeout = &webhook["timeoutSeconds"];
    if timeout
        .as_i64()
        .is_some_and(|seconds| !(1..=30).contains(&seconds))
    {
        let why = "the timeout value must be between 1 and 30 seconds";
        causes.push(Cause::invalid(field("timeoutSeconds"), timeout, why));
    }
    for name in ["namespaceSelector", "objectSelector"] {
        causes.extend(selectors::validate(&webhook[name], &field(name)));
    }
    let client = &webhook["clientConfig"];
    causes.extend(webhook_clients::validate(client, &field("clientConfig")));
    let conditions = &webhook["matchConditions"];
    causes.extend(validate_conditions(conditions, &field("matchConditions")));
    causes
}

fn one_of(value: &Value, known: &[&str], field: String) -> Option<Cause> {
    let is_known = value.is_null() || known.contains(&text(value));
    (!is_known).then(|| Cause::not_supported(field, value, known))
}

/// The name of a webhook is a domain of its owner.
fn validate_name(value: &Value, field: &str) -> Vec<Cause> {
    let name = text(value);
    if name.is_empty() {
        return vec![Cause::required(field, "")];
    }
    let problems = names::subdomain(name);
    if !problems.is_empty() {
        return vec![Cause::invalid(field, value, problems.join(","))];
    }
    let why = "should be a domain with at least three segments separated by dots";
    let is_short = name.split('.').count() < 3;
    is_short
        .then(|| Cause::invalid(field, value, why))
        .into_iter()
        .collect()
}

fn validate_reviews(versions: &Value, field: &str) -> Vec<Cause> {
    let known = REVIEW_VERSIONS.join(", ");
    if items(versions).next().is_none() {
        let why = format!("must specify one of {known}");
        return vec![Cause::required(field, &why)];
    }
    let mut causes = Vec::new();
    let mut seen = BTreeSet::new();
    for (index, value) in items(versions).enumerate() {
        let (field, version) = (format!("{field}[{index}]"), text(value));
        if !seen.insert(version) {
            causes.push(Cause::invalid(field, value, "duplicate version"));
            continue;
        }
        for why in names::label_1035(version) {
            causes.push(Cause::invalid(field.as_str(), value, why));
        }
    }
    if !REVIEW_VERSIONS.iter().any(|known| seen.contains(known)) {
        let why = format!("must include at least one of {known}");
        causes.push(Cause::invalid(field, versions, why));
    }
    causes
}

/// What a webhook is asked about.
fn validate_rule(rule: &Value, path: &str) -> Vec<Cause> {
    let mut causes = Vec::new();
    for (name, what) in [
        ("operations", "operations"),
        ("apiGroups", "API groups"),
        ("apiVersions", "API versions"),
    ] {
        let (field, list) = (format!("{path}.{name}"), &rule[name]);
        let count = items(list).count();
        if count == 0 {
            causes.push(Cause::required(field, ""));
        } else if count > 1 && items(list).any(|item| item == "*") {
            let why = format!("if '*' is present, must not specify other {what}");
            causes.push(Cause::invalid(field, list, why));
        }
    }
    for (index, operation) in items(&rule["operations"]).enumerate() {
        let field = format!("{path}.operations[{index}]");
        causes.extend(one_of(operation, OPERATIONS, field));
    }
    for (index, version) in items(&rule["apiVersions"]).enumerate() {
        if text(version).is_empty() {
            causes.push(Cause::required(format!("{path}.apiVersions[{index}]"), ""));
        }
    }
    causes.extend(validate_resources(
        &rule["resources"],
        &format!("{path}.resources"),
    ));
    causes.extend(one_of(&rule["scope"], SCOPES, format!("{path}.scope")));
    causes
}

/// Resources and subresources, `RESOURCE` or `RESOURCE/SUBRESOURCE`, of which none is named by
/// another one's wildcard too.
fn validate_resources(resources: &Value, field: &str) -> Vec<Cause> {
    if items(resources).next().is_none() {
        return vec![Cause::required(field, "")];
    }
    let mut causes = Vec::new();
    let (mut of_resource, mut of_any) = (BTreeSet::new(), BTreeSet::new());
    for (index, value) in items(resources).enumerate() {
        let (field, whole) = (format!("{field}[{index}]"), text(value));
        if whole.is_empty() {
            causes.push(Cause::required(field, ""));
            continue;
        }
        let Some((resource, subresource)) = whole.split_once('/').filter(|_| whole != "*/*") else {
            continue;
        };
        for (is_covered, wildcard) in [
            (of_resource.contains(resource), format!("{resource}/*")),
            (of_any.contains(subresource), format!("*/{subresource}")),
        ] {
            if is_covered {
                let why = format!("if '{wildcard}' is present, must not specify {whole}");
                causes.push(Cause::invalid(field.as_str(), value, why));
            }
        }
        if subresource == "*" {
            of_resource.insert(resource);
        }
        if resource == "*" {
            of_any.insert(subresource);
        }
    }
    let has = |wildcard: &str| items(resources).any(|resource| resource == wildcard);
    if items(resources).count() > 1 && has("*/*") {
        let why = "if '*/*' is present, must not specify other resources";
        causes.push(Cause::invalid(field, resources, why));
    }
    // Of those without a subresource, the last one counts.
    let plain = items(resources).filter(|resource| !text(resource).contains('/'));
    if has("*") && plain.last().is_some_and(|resource| resource != "*") {
        let why = "if '*' is present, must not specify other resources without subresources";
        causes.push(Cause::invalid(field, resources, why));
    }
    causes
}

/// Conditions have names and expressions. What an expression means is not looked at: nobody asks
/// the webhook.
fn validate_conditions(conditions: &Value, field: &str) -> Vec<Cause> {
    let count = items(conditions).count();
    if count > MAX_CONDITIONS {
        let why = format!("Too many: {count}: must have at most {MAX_CONDITIONS} items");
        return vec![Cause::new(field, "FieldValueTooMany", why)];
    }
    let mut causes = Vec::new();
    let mut known = BTreeSet::new();
    for (index, condition) in items(conditions).enumerate() {
        let path = format!("{field}[{index}]");
        if text(&condition["expression"]).trim().is_empty() {
            causes.push(Cause::required(format!("{path}.expression"), ""));
        }
        let (field, name) = (format!("{path}.name"), text(&condition["name"]));
        if name.is_empty() {
            causes.push(Cause::required(field, ""));
            continue;
        }
        let problems = names::qualified(name);
        if !problems.is_empty() {
            let why = problems.join(",");
            causes.push(Cause::invalid(field.as_str(), &name.into(), why));
        }
        if !known.insert(name) {
            causes.push(Cause::duplicate(field, &name.into()));
        }
    }
    causes
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn webhook() -> Value {
        json!({
            "name": "pods.hooks.example", "sideEffects": "None", "failurePolicy": "Fail",
            "admissionReviewVersions": ["v1"], "timeoutSeconds": 10,
            "clientConfig": {"url": "https://hooks.example"},
            "rules": [{"operations": ["CREATE"], "apiGroups": [""], "apiVersions": ["v1"],
                       "resources": ["pods"], "scope": "*"}],
        })
    }

    fn problems(webhooks: &[Value]) -> Vec<String> {
        let causes = validate(&json!({"webhooks": webhooks})).into_iter();
        causes
            .map(|cause| format!("{} {}", cause.field, cause.reason))
            .collect()
    }

    #[test]
    fn a_webhook_says_who_it_is_and_what_it_wants_to_know() {
        assert_eq!(problems(&[webhook()]), [""; 0]);
        for (pointer, value, expected) in [
            ("/name", json!(""), "name FieldValueRequired"),
            ("/name", json!("hooks.example"), "name FieldValueInvalid"),
            ("/name", json!("A.b.c"), "name FieldValueInvalid"),
            (
                "/sideEffects",
                Value::Null,
                "sideEffects FieldValueRequired",
            ),
            (
                "/sideEffects",
                json!("Some"),
                "sideEffects FieldValueNotSupported",
            ),
            (
                "/failurePolicy",
                json!("Hope"),
                "failurePolicy FieldValueNotSupported",
            ),
            (
                "/timeoutSeconds",
                json!(0),
                "timeoutSeconds FieldValueInvalid",
            ),
            (
                "/timeoutSeconds",
                json!(31),
                "timeoutSeconds FieldValueInvalid",
            ),
            (
                "/admissionReviewVersions",
                json!([]),
                "admissionReviewVersions FieldValueRequired",
            ),
            (
                "/admissionReviewVersions",
                json!(["v2"]),
                "admissionReviewVersions FieldValueInvalid",
            ),
            (
                "/admissionReviewVersions",
                json!(["v1", "v1"]),
                "admissionReviewVersions[1] FieldValueInvalid",
            ),
            (
                "/clientConfig",
                json!({}),
                "clientConfig FieldValueRequired",
            ),
            (
                "/rules/0/operations",
                json!([]),
                "rules[0].operations FieldValueRequired",
            ),
            (
                "/rules/0/operations",
                json!(["READ"]),
                "rules[0].operations[0] FieldValueNotSupported",
            ),
            (
                "/rules/0/operations",
                json!(["CREATE", "*"]),
                "rules[0].operations FieldValueInvalid",
            ),
            (
                "/rules/0/apiGroups",
                json!(["*", "apps"]),
                "rules[0].apiGroups FieldValueInvalid",
            ),
            (
                "/rules/0/apiVersions",
                json!([""]),
                "rules[0].apiVersions[0] FieldValueRequired",
            ),
            (
                "/rules/0/scope",
                json!("All"),
                "rules[0].scope FieldValueNotSupported",
            ),
        ] {
            let mut webhook = webhook();
            *webhook.pointer_mut(pointer).unwrap() = value;
            let expected = [format!("webhooks[0].{expected}")];
            assert_eq!(problems(&[webhook]), expected, "{pointer}");
        }
        let twice = ["webhooks[1].name FieldValueDuplicate"];
        assert_eq!(problems(&[webhook(), webhook()]), twice);
    }

    #[test]
    fn no_resource_is_named_twice() {
        for (resources, expected) in [
            (json!(["pods", "pods/status", "*/scale"]), &[][..]),
            (json!(["*", "*/*"]), &["resources"]),
            (json!(["*", "pods/status"]), &[]),
            (json!(["*", "pods"]), &["resources"]),
            (json!(["pods/*", "pods/status"]), &["resources[1]"]),
            (json!(["*/status", "pods/status"]), &["resources[1]"]),
            (json!([""]), &["resources[0]"]),
            (json!([]), &["resources"]),
        ] {
            let causes = validate_resources(&resources, "resources");
            let found: Vec<&str> = causes.iter().map(|cause| cause.field.as_str()).collect();
            assert_eq!(found, expected, "{resources}");
        }
    }

    #[test]
    fn conditions_have_names_and_expressions() {
        let conditions = json!([
            {"name": "a", "expression": "true"}, {"name": "a", "expression": " "},
            {"name": "", "expression": "true"}, {"name": "b c", "expression": "true"},
        ]);
        let causes = validate_conditions(&conditions, "m");
        let found: Vec<&str> = causes.iter().map(|cause| cause.field.as_str()).collect();
        assert_eq!(
            found,
            ["m[1].expression", "m[1].name", "m[2].name", "m[3].name"]
        );
        let many = Value::Array(vec![json!({"name": "a", "expression": "true"}); 65]);
        assert_eq!(validate_conditions(&many, "m").len(), 1);
    }
}
