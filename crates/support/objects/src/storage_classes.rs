//! StorageClasses: defaults and validation.

use std::collections::BTreeSet;

use serde_json::Value;

use crate::Cause;

use super::names;
use super::values::{items, set_default, text};

const RECLAIM_POLICIES: &[&str] = &["Delete", "Retain"];
const BINDING_MODES: &[&str] = &["Immediate", "WaitForFirstConsumer"];

/// Volumes of a class are made at once and deleted with their claim.
pub(crate) fn defaults(class: &mut Value) {
    set_default(class, "reclaimPolicy", "Delete".into());
    set_default(class, "volumeBindingMode", "Immediate".into());
}

/// A class has a driver, and may say where its volumes can be.
pub(crate) fn validate(class: &Value) -> Vec<Cause> {
    let (provisioner, policy) = (&class["provisioner"], &class["reclaimPolicy"]);
    let mut causes = Vec::new();
    if text(provisioner).is_empty() {
        causes.push(Cause::required("provisioner", ""));
    } else {
        let problems = names::qualified(&text(provisioner).to_lowercase()).into_iter();
        causes.extend(problems.map(|why| Cause::invalid("provisioner", provisioner, why)));
    }
    if class["parameters"].get("").is_some() {
        let why = "field can not be empty.";
        causes.push(Cause::invalid("parameters", &"".into(), why));
    }
    if !text(policy).is_empty() && !RECLAIM_POLICIES.contains(&text(policy)) {
        let field = "reclaimPolicy";
        causes.push(Cause::not_supported(field, policy, RECLAIM_POLICIES));
    }
    let mode = &class["volumeBindingMode"];
    if !BINDING_MODES.contains(&text(mode)) {
        let field = "volumeBindingMode";
        causes.push(Cause::not_supported(field, mode, BINDING_MODES));
    }
    causes.extend(validate_topologies(&class["allowedTopologies"]));
    causes
}

/// No place is named twice, and none by nothing.
fn validate_topologies(terms: &Value) -> Vec<Cause> {
    let mut causes = Vec::new();
    for (index, term) in items(terms).enumerate() {
        let path = format!("allowedTopologies[{index}].matchLabelExpressions");
        let mut keys = BTreeSet::new();
        for (index, expression) in items(&term["matchLabelExpressions"]).enumerate() {
            let at = |field: &str| format!("{path}[{index}].{field}");
            causes.extend(validate_values(&expression["values"], &at("values")));
            let key = &expression["key"];
            let problems = names::qualified(text(key)).into_iter();
            causes.extend(problems.map(|why| Cause::invalid(at("key"), key, why)));
            if !keys.insert(text(key)) {
                causes.push(Cause::duplicate(at("key"), key));
            }
        }
        if items(terms).take(index).any(|other| other == term) {
            causes.push(Cause::duplicate(path, &"".into()));
        }
    }
    causes
}

fn validate_values(values: &Value, path: &str) -> Vec<Cause> {
    if items(values).next().is_none() {
        return vec![Cause::required(path, "")];
    }
    let mut known = BTreeSet::new();
    items(values)
        .enumerate()
        .filter(|(_, value)| !known.insert(text(value)))
        .map(|(index, value)| Cause::duplicate(format!("{path}[{index}]"), value))
        .collect()
}

/// Volumes of one class are alike, whenever they were made.
pub(crate) fn validate_update(class: &Value, old: &Value) -> Vec<Cause> {
    let mut causes = Vec::new();
    for field in ["parameters", "provisioner", "reclaimPolicy"] {
        if class[field] != old[field] {
            let why = format!("updates to {field} are forbidden.");
            causes.push(Cause::forbidden(field, why));
        }
    }
    let mode = &class["volumeBindingMode"];
    if *mode != old["volumeBindingMode"] {
        let why = "field is immutable";
        causes.push(Cause::invalid("volumeBindingMode", mode, why));
    }
    causes
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn class(field: &str, value: Value) -> Value {
        let mut class = json!({"provisioner": "example.com/disks", "parameters": {"a": "b"}});
        class[field] = value;
        defaults(&mut class);
        class
    }

    fn found(causes: &[Cause]) -> Vec<&str> {
        causes.iter().map(|cause| cause.field.as_str()).collect()
    }

    #[test]
    fn a_class_says_who_makes_volumes_and_where() {
        let place = |values: Value| json!({"key": "zone", "values": values});
        let places = |expressions: Value| json!([{"matchLabelExpressions": expressions}]);
        let path = "allowedTopologies[0].matchLabelExpressions";
        for (field, value, wrong) in [
            ("provisioner", json!("Example.com/Disks"), String::new()),
            ("provisioner", json!(""), "provisioner".to_owned()),
            ("provisioner", json!("a/b/c"), "provisioner".to_owned()),
            ("parameters", json!({"": "b"}), "parameters".to_owned()),
            ("reclaimPolicy", json!(""), String::new()),
            (
                "reclaimPolicy",
                json!("Recycle"),
                "reclaimPolicy".to_owned(),
            ),
            (
                "volumeBindingMode",
                json!("Later"),
                "volumeBindingMode".to_owned(),
            ),
            (
                "allowedTopologies",
                places(json!([place(json!(["a"]))])),
                String::new(),
            ),
            (
                "allowedTopologies",
                places(json!([place(json!([]))])),
                format!("{path}[0].values"),
            ),
            (
                "allowedTopologies",
                places(json!([place(json!(["a", "a"]))])),
                format!("{path}[0].values[1]"),
            ),
            (
                "allowedTopologies",
                places(json!([place(json!(["a"])), place(json!(["b"]))])),
                format!("{path}[1].key"),
            ),
        ] {
            let class = class(field, value);
            assert_eq!(found(&validate(&class)).join(" "), wrong, "{class}");
        }
    }

    #[test]
    fn a_class_does_not_change() {
        let old = class("allowVolumeExpansion", true.into());
        assert!(validate_update(&old, &old).is_empty());
        for (field, value) in [
            ("parameters", json!({})),
            ("volumeBindingMode", json!("WaitForFirstConsumer")),
        ] {
            let new = class(field, value);
            assert_eq!(found(&validate_update(&new, &old)), [field]);
        }
    }
}
