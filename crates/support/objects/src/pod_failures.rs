//! Validation of the pod failure policy of Jobs (`podFailurePolicy`).

use std::collections::BTreeSet;

use serde_json::Value;

use crate::Cause;

use super::names;
use super::values::{items, text};

const ACTIONS: &[&str] = &["Count", "FailIndex", "FailJob", "Ignore"];
const OPERATORS: &[&str] = &["In", "NotIn"];
const STATUSES: &[&str] = &["False", "True", "Unknown"];
const MOST_RULES: usize = 20;

/// Problems of the policy of a Job with this spec; `path` leads to the policy.
pub(crate) fn validate(spec: &Value, path: &str) -> Vec<Cause> {
    let rules = &spec["podFailurePolicy"]["rules"];
    let count = items(rules).count();
    let mut causes = Vec::new();
    if count > MOST_RULES {
        causes.push(Cause::too_many(format!("{path}.rules"), count, MOST_RULES));
    }
    for (index, rule) in items(rules).enumerate() {
        causes.extend(validate_rule(spec, rule, &format!("{path}.rules[{index}]")));
    }
    causes
}

fn validate_rule(spec: &Value, rule: &Value, path: &str) -> Vec<Cause> {
    let mut causes = Vec::new();
    let (field, action) = (format!("{path}.action"), &rule["action"]);
    match text(action) {
        "" => causes.push(Cause::required(
            field,
            &format!("valid values: {ACTIONS:?}"),
        )),
        "FailIndex" if spec["backoffLimitPerIndex"].is_null() => {
            let why = "requires the backoffLimitPerIndex to be set";
            causes.push(Cause::invalid(field, action, why));
        }
        known if ACTIONS.contains(&known) => {}
        _ => causes.push(Cause::not_supported(field, action, ACTIONS)),
    }
    let codes = &rule["onExitCodes"];
    if codes.is_object() {
        let template = &spec["template"]["spec"];
        causes.extend(validate_codes(
            codes,
            template,
            &format!("{path}.onExitCodes"),
        ));
    }
    let conditions = &rule["onPodConditions"];
    for (index, condition) in items(conditions).enumerate() {
        let field = |name: &str| format!("{path}.onPodConditions[{index}].{name}");
        for why in names::qualified(text(&condition["type"])) {
            causes.push(Cause::invalid(field("type"), &condition["type"], why));
        }
        let status = &condition["status"];
        // It has no default in the template of a CronJob.
        if !text(status).is_empty() && !STATUSES.contains(&text(status)) {
            causes.push(Cause::not_supported(field("status"), status, STATUSES));
        }
    }
    let why = match (codes.is_object(), items(conditions).next().is_some()) {
        (true, true) => "specifying both OnExitCodes and OnPodConditions is not supported",
        (false, false) => "specifying one of OnExitCodes and OnPodConditions is required",
        _ => return causes,
    };
    causes.push(Cause::invalid(path, rule, why));
    causes
}

fn validate_codes(codes: &Value, template: &Value, path: &str) -> Vec<Cause> {
    let mut causes = Vec::new();
    let operator = &codes["operator"];
    if !OPERATORS.contains(&text(operator)) {
        let field = format!("{path}.operator");
        causes.push(Cause::not_supported(field, operator, OPERATORS));
    }
    let container = &codes["containerName"];
    let mut containers = items(&template["containers"]).chain(items(&template["initContainers"]));
    if !container.is_null() && !containers.any(|known| known["name"] == *container) {
        let why = "must be one of the container or initContainer names in the pod template";
        causes.push(Cause::invalid(
            format!("{path}.containerName"),
            container,
            why,
        ));
    }
    let (field, values) = (format!("{path}.values"), &codes["values"]);
    let numbers: Vec<i64> = items(values).filter_map(Value::as_i64).collect();
    if numbers.is_empty() {
        let why = "at least one value is required";
        causes.push(Cause::invalid(field.as_str(), values, why));
    }
    let mut seen = BTreeSet::new();
    for (index, number) in numbers.iter().enumerate() {
        let field = format!("{field}[{index}]");
        if *number == 0 && operator == "In" {
            let why = "must not be 0 for the In operator";
            causes.push(Cause::invalid(field.as_str(), &0.into(), why));
        }
        if !seen.insert(number) {
            causes.push(Cause::duplicate(field, &(*number).into()));
        }
    }
    if !numbers.is_sorted() {
        causes.push(Cause::invalid(field, values, "must be ordered"));
    }
    causes
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn a_rule_looks_at_exit_codes_or_at_conditions() {
        let codes = |values: Value| json!({"operator": "In", "values": values});
        for (rule, wrong) in [
            (
                json!({"action": "FailJob", "onExitCodes": codes(json!([1, 2]))}),
                &[][..],
            ),
            (
                json!({"action": "Odd", "onExitCodes": codes(json!([1]))}),
                &[".action"],
            ),
            (
                json!({"action": "FailIndex", "onExitCodes": codes(json!([1]))}),
                &[".action"],
            ),
            (json!({"action": "Count"}), &[""]),
            (
                json!({"action": "Count", "onExitCodes": codes(json!([3, 0]))}),
                &[".onExitCodes.values[1]", ".onExitCodes.values"],
            ),
            (
                json!({"action": "Count", "onPodConditions": [{"type": "A", "status": "Odd"}]}),
                &[".onPodConditions[0].status"],
            ),
        ] {
            let causes = validate(&json!({"podFailurePolicy": {"rules": [rule]}}), "p");
            let fields = causes.iter().map(|cause| cause.field.as_str());
            let found: Vec<&str> = fields
                .map(|field| field.trim_start_matches("p.rules[0]"))
                .collect();
            assert_eq!(found, wrong, "{rule}");
        }
        let rule = json!({"action": "FailJob", "onExitCodes": codes(json!([1]))});
        let many = json!({"podFailurePolicy": {"rules": vec![rule; 21]}});
        let causes = validate(&many, "p");
        assert_eq!((causes.len(), &*causes[0].field), (1, "p.rules"));
    }
}
