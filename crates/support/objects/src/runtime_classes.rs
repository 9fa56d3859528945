//! Validation of RuntimeClasses.

use std::collections::BTreeSet;

use serde_json::{Value, json};

use crate::Cause;

use super::values::{items, text};
use super::{containers, names, pod_placement};

/// A class names the handler of the container runtime, and what its Pods need besides.
pub(crate) fn validate(class: &Value) -> Vec<Cause> {
    let handler = &class["handler"];
    let problems = names::label(handler.as_str().unwrap_or_default()).into_iter();
    let mut causes: Vec<Cause> = problems
        .map(|why| Cause::invalid("handler", handler, why))
        .collect();
    let overhead = json!({"limits": class["overhead"]["podFixed"]});
    causes.extend(containers::amounts(&overhead, "overhead"));
    let scheduling = &class["scheduling"];
    causes.extend(pod_placement::node_labels(
        &scheduling["nodeSelector"],
        "scheduling.nodeSelector",
    ));
    let mut known = BTreeSet::new();
    for (index, toleration) in items(&scheduling["tolerations"]).enumerate() {
        // Kubernetes names the field twice here.
        let path = format!("scheduling.tolerations.tolerations[{index}]");
        causes.extend(pod_placement::tolerates(toleration, &path));
        if !known.insert(["key", "operator", "value", "effect"].map(|key| text(&toleration[key]))) {
            let field = format!("scheduling.tolerations[{index}]");
            causes.push(Cause::duplicate(field, toleration));
        }
    }
    causes
}

/// A class keeps its handler.
pub(crate) fn validate_update(class: &Value, old: &Value) -> Option<Cause> {
    let handler = &class["handler"];
    (*handler != old["handler"]).then(|| Cause::invalid("handler", handler, "field is immutable"))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn problems(class: &Value) -> Vec<String> {
        let causes = validate(class).into_iter();
        causes
            .map(|cause| format!("{} {}", cause.field, cause.reason))
            .collect()
    }

    #[test]
    fn a_class_has_a_handler_and_says_what_its_pods_need() {
        let toleration = json!({"key": "a", "operator": "Exists"});
        for (class, expected) in [
            (json!({"handler": "kata"}), &[][..]),
            (json!({}), &["handler FieldValueInvalid"]),
            (json!({"handler": "a.b"}), &["handler FieldValueInvalid"]),
            (
                json!({"handler": "a", "overhead": {"podFixed": {"cpu": "-1"}}}),
                &["overhead.limits[cpu] FieldValueInvalid"],
            ),
            (
                json!({"handler": "a", "scheduling": {"nodeSelector": {"a b": "c"}}}),
                &["scheduling.nodeSelector FieldValueInvalid"],
            ),
            (
                json!({"handler": "a", "scheduling": {"tolerations": [toleration, toleration]}}),
                &["scheduling.tolerations[1] FieldValueDuplicate"],
            ),
        ] {
            assert_eq!(problems(&class), expected, "{class}");
        }
    }

    #[test]
    fn a_class_keeps_its_handler() {
        let (kata, runc) = (json!({"handler": "kata"}), json!({"handler": "runc"}));
        assert!(validate_update(&kata, &kata).is_none());
        assert_eq!(validate_update(&kata, &runc).unwrap().field, "handler");
    }
}
