//! Validation of metrics and scaling behavior of autoscalers.

use std::cmp::Ordering;

use serde_json::Value;

use crate::Cause;

use super::values::{items, text};
use super::{names, quantity, references};

const TARGETS: &[&str] = &["Utilization", "Value", "AverageValue"];
const SELECTIONS: &[&str] = &["Disabled", "Max", "Min"];
const POLICIES: &[&str] = &["Pods", "Percent"];
/// For how long an autoscaler may look back, and over how long a policy may count, in seconds.
const LONGEST_WINDOW: i64 = 3600;
const LONGEST_PERIOD: i64 = 1800;

/// What is wrong with what is measured, and with what it should be. `path` leads to a source of
/// the kind.
pub(crate) fn validate_source(kind: &str, source: &Value, path: &str) -> Vec<Cause> {
    let mut causes = match kind {
        "Object" => references::validate(
            &source["describedObject"],
            &format!("{path}.describedObject"),
        ),
        _ => Vec::new(),
    };
    let is_resource = matches!(kind, "Resource" | "ContainerResource");
    let (name, field) = match is_resource {
        true => (text(&source["name"]), format!("{path}.name")),
        false => (
            text(&source["metric"]["name"]),
            format!("{path}.metric.name"),
        ),
    };
    if name.is_empty() {
        let what = if is_resource { "resource" } else { "metric" };
        causes.push(Cause::required(
            field,
            &format!("must specify a {what} name"),
        ));
    } else if !is_resource {
        let problems = names::path_segment(name).into_iter();
        causes.extend(problems.map(|why| Cause::invalid(&field, &name.into(), why)));
    }
    if kind == "ContainerResource" && text(&source["container"]).is_empty() {
        let why = "must specify a container";
        causes.push(Cause::required(format!("{path}.container"), why));
    }
    let (target, path) = (&source["target"], format!("{path}.target"));
    causes.extend(validate_target(target, &path));
    let at = |field: &str| format!("{path}.{field}");
    let has = |field: &str| !target[field].is_null();
    match kind {
        _ if is_resource => match (has("averageUtilization"), has("averageValue")) {
            (false, false) => {
                let why = "must set either a target raw value or a target utilization";
                causes.push(Cause::required(at("averageUtilization"), why));
            }
            (true, true) => {
                let why = "may not set both a target raw value and a target utilization";
                causes.push(Cause::forbidden(at("averageValue"), why));
            }
            _ => {}
        },
        "Pods" if !is_positive(&target["averageValue"]) => {
            let why = "must specify a positive target averageValue";
            causes.push(Cause::required(at("averageValue"), why));
        }
        "Object" | "External" if !has("value") && !has("averageValue") => {
            let why = "must set either a target value for metric or a per-pod target";
            causes.push(Cause::required(at("averageValue"), why));
        }
        "External" if has("value") && has("averageValue") => {
            let why = "may not set both a target value for metric and a per-pod target";
            causes.push(Cause::forbidden(at("value"), why));
        }
        _ => {}
    }
    causes
}

fn is_positive(amount: &Value) -> bool {
    quantity::compare(text(amount), "0").is_some_and(Ordering::is_gt)
}

fn validate_target(target: &Value, path: &str) -> Vec<Cause> {
    let at = |field: &str| format!("{path}.{field}");
    let mut causes = Vec::new();
    let kind = &target["type"];
    if text(kind).is_empty() {
        let why = "must specify a metric target type";
        causes.push(Cause::required(at("type"), why));
    }
    if !TARGETS.contains(&text(kind)) {
        let why = "must be either Utilization, Value, or AverageValue";
        causes.push(Cause::invalid(at("type"), kind, why));
    }
    for field in ["value", "averageValue"] {
        let amount = &target[field];
        if !amount.is_null() && !is_positive(amount) {
            causes.push(Cause::invalid(at(field), amount, "must be positive"));
        }
    }
    let share = &target["averageUtilization"];
    if share.as_i64().is_some_and(|share| share < 1) {
        let why = "must be greater than 0";
        causes.push(Cause::invalid(at("averageUtilization"), share, why));
    }
    causes
}

/// What is wrong with how fast an autoscaler may be.
pub(crate) fn validate_behavior(behavior: &Value) -> Vec<Cause> {
    let mut causes = Vec::new();
    for direction in ["scaleUp", "scaleDown"] {
        let rules = &behavior[direction];
        if rules.is_null() {
            continue;
        }
        let at = |field: &str| format!("spec.behavior.{direction}.{field}");
        let window = &rules["stabilizationWindowSeconds"];
        let seconds = window.as_i64().unwrap_or_default();
        if !(0..=LONGEST_WINDOW).contains(&seconds) {
            let why = match seconds {
                ..0 => "must be greater than or equal to zero".to_owned(),
                _ => format!("must be less than or equal to {LONGEST_WINDOW}"),
            };
            causes.push(Cause::invalid(
                at("stabilizationWindowSeconds"),
                window,
                why,
            ));
        }
        let selection = &rules["selectPolicy"];
        if !selection.is_null() && !SELECTIONS.contains(&text(selection)) {
            let field = at("selectPolicy");
            causes.push(Cause::not_supported(field, selection, SELECTIONS));
        }
        if items(&rules["policies"]).next().is_none() {
            let why = "must specify at least one Policy";
            causes.push(Cause::required(at("policies"), why));
        }
        for (index, policy) in items(&rules["policies"]).enumerate() {
            causes.extend(validate_policy(policy, &at(&format!("policies[{index}]"))));
        }
    }
    causes
}

fn validate_policy(policy: &Value, path: &str) -> Vec<Cause> {
    let mut causes = Vec::new();
    let kind = &policy["type"];
    if !POLICIES.contains(&text(kind)) {
        let field = format!("{path}.type");
        causes.push(Cause::not_supported(field, kind, POLICIES));
    }
    for field in ["value", "periodSeconds"] {
        let number = policy[field].as_i64().unwrap_or_default();
        let why = match number {
            ..=0 => "must be greater than zero".to_owned(),
            _ if field == "periodSeconds" && number > LONGEST_PERIOD => {
                format!("must be less than or equal to {LONGEST_PERIOD}")
            }
            _ => continue,
        };
        causes.push(Cause::invalid(
            format!("{path}.{field}"),
            &number.into(),
            why,
        ));
    }
    causes
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn found(causes: Vec<Cause>) -> String {
        let fields: Vec<String> = causes.into_iter().map(|cause| cause.field).collect();
        fields.join(" ")
    }

    #[test]
    fn every_source_has_a_name_and_its_target() {
        let source = |kind: &str, source: Value| found(validate_source(kind, &source, "s"));
        let share = json!({"type": "Utilization", "averageUtilization": 50});
        let value = json!({"type": "AverageValue", "averageValue": "1"});
        let metric = json!({"name": "a"});
        for (kind, good) in [
            ("Resource", json!({"name": "cpu", "target": share})),
            ("Pods", json!({"metric": metric, "target": value})),
            (
                "Object",
                json!({"metric": metric, "target": value,
                    "describedObject": {"kind": "Ingress", "name": "main"}}),
            ),
            ("External", json!({"metric": metric, "target": value})),
        ] {
            assert_eq!(source(kind, good), "", "{kind}");
        }
        assert_eq!(
            source("Resource", json!({})),
            "s.name s.target.type s.target.type s.target.averageUtilization"
        );
        assert_eq!(
            source("Pods", json!({"metric": {"name": "a/b"}, "target": share})),
            "s.metric.name s.target.averageValue"
        );
        assert_eq!(
            source("Object", json!({"metric": metric, "target": value})),
            "s.describedObject.kind s.describedObject.name"
        );
        let none = json!({"type": "Value", "value": "0"});
        assert_eq!(
            source("External", json!({"metric": metric, "target": none})),
            "s.target.value"
        );
    }

    #[test]
    fn an_autoscaler_does_not_wait_for_ever() {
        let down = |rules: Value| {
            found(validate_behavior(&json!({"scaleDown": rules})))
                .replace("spec.behavior.scaleDown.", "")
        };
        let policy = json!({"type": "Pods", "value": 1, "periodSeconds": 60});
        let good = json!({"stabilizationWindowSeconds": 300, "policies": [policy]});
        assert_eq!(down(good), "");
        assert_eq!(
            down(json!({"stabilizationWindowSeconds": 5000, "selectPolicy": "Any"})),
            "stabilizationWindowSeconds selectPolicy policies"
        );
        let policy = json!({"type": "Nodes", "value": 0, "periodSeconds": 2000});
        assert_eq!(
            down(json!({"policies": [policy]})),
            "policies[0].type policies[0].value policies[0].periodSeconds"
        );
    }
}
