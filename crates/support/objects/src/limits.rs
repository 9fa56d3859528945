//! LimitRanges and PriorityClasses: defaults and validation.

use std::cmp::Ordering;

use serde_json::{Value, json};

use crate::Cause;

use super::values::{fields, items, items_mut, set_default, text};
use super::{containers, names, quantity, quotas};

/// The classes that every cluster has, with their values and what they are for.
pub const SYSTEM_PRIORITIES: &[(&str, i64, &str)] = &[
    (
        "system-cluster-critical",
        2_000_000_000,
        "Used for system critical pods that must run in the cluster, but can be moved to another \
         node if necessary.",
    ),
    (
        "system-node-critical",
        2_000_001_000,
        "Used for system critical pods that must not be moved from their current node.",
    ),
];
const PREEMPTION: &[&str] = &["Never", "PreemptLowerPriority"];
/// The highest priority that is not the system's own.
const HIGHEST_PRIORITY: i64 = 1_000_000_000;

/// Pairs of limits that must be in order: the lower, the higher, the one that is blamed, and what
/// both are called.
const ORDER: &[(&str, &str, &str, &str, &str)] = &[
    ("min", "max", "min", "min", "max"),
    (
        "min",
        "defaultRequest",
        "defaultRequest",
        "min",
        "default request",
    ),
    (
        "defaultRequest",
        "max",
        "defaultRequest",
        "default request",
        "max",
    ),
    (
        "defaultRequest",
        "default",
        "defaultRequest",
        "default request",
        "default limit",
    ),
    ("min", "default", "default", "min", "default"),
    ("default", "max", "default", "default", "max"),
];

/// What limits are for.
const TYPES: &[&str] = &["Container", "PersistentVolumeClaim", "Pod"];
/// The lists of amounts that a limit has.
const AMOUNTS: &[&str] = &[
    "max",
    "min",
    "default",
    "defaultRequest",
    "maxLimitRequestRatio",
];

/// A container gets the most that it may have, and asks for that.
pub(crate) fn range_defaults(range: &mut Value) {
    for limit in items_mut(range.pointer_mut("/spec/limits")) {
        if limit["type"] != "Container" {
            continue;
        }
        for (from, to) in [
            ("max", "default"),
            ("default", "defaultRequest"),
            ("min", "defaultRequest"),
        ] {
            let amounts: Vec<_> = fields(&limit[from])
                .map(|(resource, amount)| (resource.clone(), amount.clone()))
                .collect();
            for (resource, amount) in amounts {
                set_default(limit, to, json!({}));
                set_default(&mut limit[to], &resource, amount);
            }
        }
    }
}

/// Gives the containers of a Pod the amounts that a range has for those who name none, and notes that
/// in an annotation.
pub fn give_amounts(pod: &mut Value, range: &Value) {
    let mut given = Vec::new();
    let limits = items(&range["spec"]["limits"]).filter(|limit| limit["type"] == "Container");
    for limit in limits {
        for (list, called) in [
            ("containers", "container"),
            ("initContainers", "init container"),
        ] {
            for container in items_mut(pod["spec"].get_mut(list)) {
                let name = text(&container["name"]).to_owned();
                for (from, to, what) in [
                    ("defaultRequest", "requests", "request"),
                    ("default", "limits", "limit"),
                ] {
                    let missing = fill_amounts(&mut container["resources"], to, &limit[from]);
                    if !missing.is_empty() {
                        let missing = missing.join(", ");
                        given.push(format!("{missing} {what} for {called} {name}"));
                    }
                }
            }
        }
    }
    if !given.is_empty() {
        let note = format!("LimitRanger plugin set: {}", given.join("; "));
        pod["metadata"]["annotations"]["kubernetes.io/limit-ranger"] = note.into();
    }
}

/// Sets the amounts that are missing, and gives the names of their resources, sorted.
fn fill_amounts(resources: &mut Value, list: &str, amounts: &Value) -> Vec<String> {
    let mut missing = Vec::new();
    for (resource, amount) in fields(amounts) {
        if resources[list][resource].is_null() {
            resources[list][resource] = amount.clone();
            missing.push(resource.clone());
        }
    }
    missing.sort();
    missing
}

/// The limits of a type contradict neither each other nor themselves.
pub(crate) fn validate_range(range: &Value) -> Vec<Cause> {
    let mut causes = Vec::new();
    let mut known = Vec::new();
    for (index, limit) in items(&range["spec"]["limits"]).enumerate() {
        let path = format!("spec.limits[{index}]");
        let of = text(&limit["type"]);
        let field = format!("{path}.type");
        let problems = type_problems(of).into_iter();
        causes.extend(problems.map(|why| Cause::invalid(&field, &of.into(), why)));
        if known.contains(&of) {
            causes.push(Cause::duplicate(field, &limit["type"]));
        }
        known.push(of);
        for list in AMOUNTS {
            for (resource, _) in fields(&limit[*list]) {
                let field = format!("{path}.{list}[{resource}]");
                causes.extend(resource_problems(of, resource, &field));
            }
        }
        let has_storage = |list: &str| !limit[list]["storage"].is_null();
        if of == "PersistentVolumeClaim" && !has_storage("min") && !has_storage("max") {
            let why = "either minimum or maximum storage value is required, but neither was \
                       provided";
            causes.push(Cause::required(format!("{path}.limits"), why));
        }
        if of == "Pod" {
            for field in ["default", "defaultRequest"] {
                if fields(&limit[field]).next().is_some() {
                    let why = "may not be specified when `type` is \"Pod\"";
                    causes.push(Cause::forbidden(format!("{path}.{field}"), why));
                }
            }
        }
        causes.extend(validate_order(limit, &path));
        causes.extend(validate_ratios(limit, &path));
    }
    causes
}

fn type_problems(name: &str) -> Vec<String> {
    let mut problems = names::qualified(name);
    if problems.is_empty() && !name.contains('/') && !TYPES.contains(&name) {
        problems.push("must be a standard limit type or fully qualified".to_owned());
    }
    problems
}

/// Claims have resources that containers do not have.
fn resource_problems(of: &str, resource: &str, field: &str) -> Vec<Cause> {
    if matches!(of, "Container" | "Pod") {
        return containers::resource_name(resource, field);
    }
    let mut problems = names::qualified(resource);
    if problems.is_empty() && !resource.contains('/') && !quotas::is_standard(resource) {
        problems.push("must be a standard resource type or fully qualified".to_owned());
    }
    let problems = problems.into_iter();
    problems
        .map(|why| Cause::invalid(field, &resource.into(), why))
        .collect()
}

/// A limit may be so many times the request: at least as many, and no more than the range allows.
fn validate_ratios(limit: &Value, path: &str) -> Vec<Cause> {
    let mut causes = Vec::new();
    for (resource, ratio) in fields(&limit["maxLimitRequestRatio"]) {
        let amount = |list: &str| quantity::number(text(&limit[list][resource]));
        let Some(most) = quantity::number(text(ratio)) else {
            continue;
        };
        let mut blame = |why: String| {
            let field = format!("{path}.maxLimitRequestRatio[{resource}]");
            causes.push(Cause::invalid(field, ratio, why));
        };
        if most < 1.0 {
            blame(format!("ratio {} is less than 1", text(ratio)));
        }
        if let (Some(min), Some(max)) = (amount("min"), amount("max"))
            && most > max / min
        {
            let why = format!(
                "ratio {} is greater than max/min = {:.6}",
                text(ratio),
                max / min
            );
            blame(why);
        }
    }
    causes
}

fn validate_order(limit: &Value, path: &str) -> Vec<Cause> {
    let mut causes = Vec::new();
    for (low, high, blamed, low_name, high_name) in ORDER {
        for (resource, least) in fields(&limit[*low]) {
            let (least, most) = (text(least), text(&limit[*high][resource]));
            if quantity::compare(least, most).is_some_and(Ordering::is_gt) {
                let field = format!("{path}.{blamed}[{resource}]");
                let why =
                    format!("{low_name} value {least} is greater than {high_name} value {most}");
                causes.push(Cause::invalid(field, &limit[*blamed][resource], why));
            }
        }
    }
    causes
}

/// Whoever is more important takes the place of others.
pub(crate) fn priority_defaults(class: &mut Value) {
    set_default(class, "preemptionPolicy", "PreemptLowerPriority".into());
}

/// Whether every cluster has a class of this name.
pub fn is_system_priority(name: &str) -> bool {
    SYSTEM_PRIORITIES.iter().any(|(known, ..)| *known == name)
}

/// A class of its own is not the system's, and says what becomes of those who are less important.
pub(crate) fn validate_priority(class: &Value) -> Vec<Cause> {
    let mut causes: Vec<Cause> = validate_system_priority(class).into_iter().collect();
    let policy = &class["preemptionPolicy"];
    match policy.as_str() {
        Some("") => causes.push(Cause::required("preemptionPolicy", "")),
        Some(name) if !PREEMPTION.contains(&name) => {
            causes.push(Cause::not_supported("preemptionPolicy", policy, PREEMPTION));
        }
        _ => {}
    }
    causes
}

/// The highest priorities are the system's.
fn validate_system_priority(class: &Value) -> Option<Cause> {
    let name = text(&class["metadata"]["name"]);
    if name.starts_with("system-") {
        let of_system = SYSTEM_PRIORITIES.iter().find(|(known, ..)| *known == name);
        let why = match of_system {
            None => format!("{name} is not a known system priority class"),
            Some((_, value, _)) if class["value"] != *value => {
                format!("value of {name} PriorityClass must be {value}")
            }
            Some(_) if class["globalDefault"] == true => {
                format!("globalDefault of {name} PriorityClass must be false")
            }
            Some(_) => return None,
        };
        let why = format!(
            "priority class names with 'system-' prefix are reserved for system use only. error: \
             {why}"
        );
        return Some(Cause::forbidden("metadata.name", why));
    }
    let value = class["value"].as_i64().unwrap_or_default();
    let why = format!("maximum allowed value of a user defined priority is {HIGHEST_PRIORITY}");
    (value > HIGHEST_PRIORITY).then(|| Cause::forbidden("value", why))
}

/// Pods hold a copy of the priority.
pub(crate) fn validate_priority_update(class: &Value, old: &Value) -> Vec<Cause> {
    let mut causes = Vec::new();
    if class["value"] != old["value"] {
        causes.push(Cause::forbidden(
            "value",
            "may not be changed in an update.",
        ));
    }
    let policy = &class["preemptionPolicy"];
    if *policy != old["preemptionPolicy"] {
        causes.push(Cause::invalid(
            "preemptionPolicy",
            policy,
            "field is immutable",
        ));
    }
    causes
}

#[cfg(test)]
mod tests {
    use super::*;

    fn found(causes: &[Cause]) -> Vec<&str> {
        causes.iter().map(|cause| cause.field.as_str()).collect()
    }

    #[test]
    fn a_container_gets_the_most_unless_it_is_told_how_much() {
        let mut range = json!({"spec": {"limits": [
            {"type": "Container", "max": {"cpu": "2"}, "min": {"memory": "1Mi"}},
            {"type": "Pod", "max": {"cpu": "4"}}]}});
        range_defaults(&mut range);
        let limits = &range["spec"]["limits"];
        assert_eq!(limits[0]["default"], json!({"cpu": "2"}));
        assert_eq!(
            limits[0]["defaultRequest"],
            json!({"cpu": "2", "memory": "1Mi"})
        );
        assert_eq!(limits[1], json!({"type": "Pod", "max": {"cpu": "4"}}));
        assert!(validate_range(&range).is_empty());
    }

    #[test]
    fn containers_that_name_no_amounts_are_given_some() {
        let range = json!({"spec": {"limits": [{"type": "Container",
            "default": {"memory": "2Gi", "cpu": "2"}, "defaultRequest": {"cpu": "1"}}]}});
        let mut pod = json!({"metadata": {}, "spec": {"containers": [
            {"name": "a", "resources": {"limits": {"cpu": "3"}}}]}});
        give_amounts(&mut pod, &range);
        let resources = json!({"limits": {"cpu": "3", "memory": "2Gi"}, "requests": {"cpu": "1"}});
        assert_eq!(pod["spec"]["containers"][0]["resources"], resources);
        assert_eq!(
            pod["metadata"]["annotations"]["kubernetes.io/limit-ranger"],
            "LimitRanger plugin set: cpu request for container a; memory limit for container a"
        );
        let given = pod.clone();
        give_amounts(&mut pod, &range);
        assert_eq!(pod, given);
    }

    #[test]
    fn limits_are_in_order() {
        let range = json!({"spec": {"limits": [
            {"type": "Container", "min": {"cpu": "2"}, "max": {"cpu": "1500m"}},
            {"type": "Pod", "default": {"cpu": "1"}},
            {"type": "Pod"}]}});
        assert_eq!(
            found(&validate_range(&range)),
            [
                "spec.limits[0].min[cpu]",
                "spec.limits[1].default",
                "spec.limits[2].type"
            ]
        );
    }

    #[test]
    fn limits_are_of_something_that_has_resources() {
        for (limit, wrong) in [
            (json!({"type": "Container", "max": {"cpu": "1"}}), &[][..]),
            (
                json!({"type": "example.com/thing", "max": {"cpu": "1"}}),
                &[],
            ),
            (json!({"type": "Thing"}), &["type"]),
            (json!({}), &["type", "type"]),
            (
                json!({"type": "PersistentVolumeClaim", "max": {"storage": "1Gi"}}),
                &[],
            ),
            (json!({"type": "PersistentVolumeClaim"}), &["limits"]),
            (
                json!({"type": "Container", "max": {"thing": "1"}}),
                &["max[thing]", "max[thing]"],
            ),
            (
                json!({"type": "Container", "maxLimitRequestRatio": {"cpu": "500m"}}),
                &["maxLimitRequestRatio[cpu]"],
            ),
            (
                json!({"type": "Container", "maxLimitRequestRatio": {"cpu": "3"},
                    "min": {"cpu": "1"}, "max": {"cpu": "2"}}),
                &["maxLimitRequestRatio[cpu]"],
            ),
        ] {
            let causes = validate_range(&json!({"spec": {"limits": [limit]}}));
            let fields = found(&causes).into_iter();
            let fields: Vec<&str> = fields
                .map(|field| &field["spec.limits[0].".len()..])
                .collect();
            assert_eq!(fields, wrong, "{limit}");
        }
    }

    #[test]
    fn a_priority_is_not_the_systems_and_does_not_change() {
        let class = |name: &str, value: i64| json!({"metadata": {"name": name}, "value": value});
        assert!(validate_priority(&class("a", HIGHEST_PRIORITY)).is_empty());
        assert_eq!(
            found(&validate_priority(&class("system-a", 1))),
            ["metadata.name"]
        );
        for (policy, reason) in [("X", "FieldValueNotSupported"), ("", "FieldValueRequired")] {
            let mut rude = class("a", 1);
            rude["preemptionPolicy"] = policy.into();
            assert_eq!(validate_priority(&rude)[0].reason, reason, "{policy:?}");
        }
        let critical = |value: i64| validate_priority(&class("system-node-critical", value));
        assert!(critical(2_000_001_000).is_empty());
        assert_eq!(found(&critical(1)), ["metadata.name"]);
        assert_eq!(
            found(&validate_priority(&class("a", HIGHEST_PRIORITY + 1))),
            ["value"]
        );
        assert_eq!(
            found(&validate_priority_update(&class("a", 1), &class("a", 2))),
            ["value"]
        );
    }
}
