//! Finds the labels, annotations and taints that a workload cluster would refuse, or that others manage.

use nico_api::machine::NodeSettings;
use nico_objects::names::{label_value, qualified};
use serde_json::Value;

use crate::schema::shown;

pub(crate) fn invalid(spec: &Value) -> Vec<(String, String)> {
    let node: NodeSettings = serde_json::from_value(spec["node"].clone()).unwrap_or_default();
    let mut problems = vec![];
    let mut check = |field: &str, key: &str, value: &str, other: Option<&str>| {
        let reserved = key
            .starts_with("nico.homystack.com/")
            .then_some("that prefix is reserved for NICO");
        let mut causes = qualified(key)
            .into_iter()
            .chain(label_value(value))
            .chain(other.or(reserved).map(str::to_owned));
        problems.extend(causes.next().map(|it| {
            (
                field.to_owned(),
                format!(
                    "{field} cannot have {}: {}",
                    shown(&key.into()),
                    without_pattern(&it)
                ),
            )
        }));
    };
    if let Some(key) = spec["failureDomainLabel"].as_str() {
        check("spec.failureDomainLabel", key, "", None);
    }
    for (key, value) in &node.labels {
        check("spec.node.labels", key, value, None);
    }
    for key in node.annotations.keys() {
        check("spec.node.annotations", &key.to_lowercase(), "", None);
    }
    for (index, taint) in node.taints.iter().enumerate() {
        let repeated = node.taints[..index]
            .iter()
            .any(|it| it.id() == taint.id())
            .then_some("it is listed twice with this effect");
        let reserved = taint
            .key
            .starts_with("node.kubernetes.io/")
            .then_some("that prefix is reserved for the state of a Node");
        check(
            &format!("spec.node.taints[{index}]"),
            &taint.key,
            &taint.value,
            repeated.or(reserved),
        );
    }
    problems
}

fn without_pattern(cause: &str) -> String {
    match cause.split_once(", regex used for validation") {
        Some((words, _)) => format!("{})", words.replace("  ", " ")),
        None => cause.to_owned(),
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    #[test]
    fn settings_that_cannot_be_kept_in_sync_are_refused() {
        let taint = |key| json!({"key": key, "effect": "NoSchedule"});
        for (node, count) in [
            (
                json!({"labels": {"node-role.kubernetes.io/gpu": ""}, "annotations": {"a": "b c"}}),
                0,
            ),
            (json!({"labels": {"a b": "c", "d": "e f"}}), 2),
            (json!({"annotations": {"nico.homystack.com/x": ""}}), 1),
            (
                json!({"taints": [taint("a"), taint("a"), taint("node.kubernetes.io/unreachable")]}),
                2,
            ),
        ] {
            assert_eq!(
                super::invalid(&json!({"node": node})).len(),
                count,
                "{node}"
            );
        }
    }
}
