//! Validation of the conversion of a CustomResourceDefinition.

use serde_json::{Value, json};

use crate::values::{items, text};
use crate::{Cause, names, webhook_clients};

use super::names::one_of;
use super::status::is_established;

/// What is wrong with the conversion between the versions of a definition. `old` is what the definition
/// was before an update.
pub(super) fn validate(crd: &Value, old: Option<&Value>) -> Vec<Cause> {
    let mut causes = validate_strategy(&crd["spec"]["conversion"]);
    if old.is_some_and(needs_authority) {
        causes.extend(validate_authority(crd));
    }
    causes
}

/// Whether the webhook of a definition must have an authority that can be read: it is served, and had
/// none that could not.
fn needs_authority(old: &Value) -> bool {
    is_established(old) && validate_authority(old).is_none()
}

fn validate_authority(crd: &Value) -> Option<Cause> {
    let bundle = &crd["spec"]["conversion"]["webhook"]["clientConfig"]["caBundle"];
    let why = webhook_clients::authority_problem(bundle)?;
    let field = "spec.conversion.webhookClientConfig.caBundle";
    Some(Cause::invalid(field, bundle, why))
}

fn validate_strategy(conversion: &Value) -> Vec<Cause> {
    if conversion.is_null() {
        return Vec::new();
    }
    let client = "spec.conversion.webhookClientConfig";
    let reviews = "spec.conversion.conversionReviewVersions";
    let strategy = &conversion["strategy"];
    let known = ["None", "Webhook"];
    let mut causes: Vec<Cause> = one_of("spec.conversion.strategy", strategy, &known)
        .into_iter()
        .collect();
    let webhook = &conversion["webhook"];
    let versions: Vec<&str> = items(&webhook["conversionReviewVersions"])
        .map(text)
        .collect();
    if strategy != "Webhook" {
        let why = "should not be set when strategy is not set to Webhook";
        if !webhook["clientConfig"].is_null() {
            causes.push(Cause::forbidden(client, why));
        }
        if !versions.is_empty() {
            causes.push(Cause::forbidden(reviews, why));
        }
        return causes;
    }
    let config = &webhook["clientConfig"];
    if config.is_null() {
        let why = "required when strategy is set to Webhook";
        causes.push(Cause::required(client, why));
    } else {
        causes.extend(webhook_clients::validate(config, client));
    }
    if versions.is_empty() {
        causes.push(Cause::required(reviews, ""));
    } else {
        causes.extend(review_versions(&versions, reviews));
    }
    causes
}

fn review_versions(versions: &[&str], field: &str) -> Vec<Cause> {
    let mut causes = Vec::new();
    for (index, version) in versions.iter().enumerate() {
        let (field, value) = (format!("{field}[{index}]"), Value::from(*version));
        if versions[..index].contains(version) {
            causes.push(Cause::invalid(field, &value, "duplicate version"));
            continue;
        }
        for why in names::label_1035(version) {
            causes.push(Cause::invalid(field.as_str(), &value, why));
        }
    }
    if !versions
        .iter()
        .any(|version| ["v1", "v1beta1"].contains(version))
    {
        let why = "must include at least one of v1, v1beta1";
        causes.push(Cause::invalid(field, &json!(versions), why));
    }
    causes
}

#[cfg(test)]
mod tests {
    use super::*;

    fn problems(conversion: &Value, old: Option<&Value>) -> Vec<String> {
        let causes = validate(&json!({"spec": {"conversion": conversion}}), old).into_iter();
        causes
            .map(|cause| format!("{} {}", cause.field, &cause.reason["FieldValue".len()..]))
            .collect()
    }

    fn webhook(bundle: &str) -> Value {
        let client = json!({"url": "https://example.com", "caBundle": bundle});
        json!({"strategy": "Webhook", "webhook": {
            "conversionReviewVersions": ["v1"], "clientConfig": client}})
    }

    #[test]
    fn a_webhook_needs_an_address_and_versions() {
        assert_eq!(
            problems(&json!({"strategy": "Webhook"}), None),
            [
                "spec.conversion.webhookClientConfig Required",
                "spec.conversion.conversionReviewVersions Required",
            ]
        );
        assert_eq!(problems(&webhook(""), None), [""; 0]);
    }

    #[test]
    fn a_served_definition_keeps_an_authority_that_can_be_read() {
        let status = json!({"conditions": [{"type": "Established", "status": "True"}]});
        let wanted = "spec.conversion.webhookClientConfig.caBundle Invalid";
        for (old, refused) in [
            (None, None),
            (Some(json!({"spec": {"conversion": webhook("")}})), None),
            (
                Some(json!({"spec": {"conversion": webhook("eA==")}, "status": status})),
                None,
            ),
            (
                Some(json!({"spec": {"conversion": webhook("")}, "status": status})),
                Some(wanted),
            ),
        ] {
            let found = problems(&webhook("eQ=="), old.as_ref());
            assert_eq!(found, Vec::from_iter(refused), "{old:?}");
        }
    }
}
