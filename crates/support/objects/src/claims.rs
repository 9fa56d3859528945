//! PersistentVolumeClaims: defaults and validation.

use std::cmp::Ordering;

use serde_json::{Value, json};

use crate::Cause;

use super::storage::{VOLUME_MODES, class_name, validate_access};
use super::values::{items, put, remove, set_default, text};
use super::{names, quantity, selectors};

/// What a claim may be filled from if it says so in the old field.
const OLD_SOURCES: &[(&str, &str)] = &[
    ("", "PersistentVolumeClaim"),
    ("snapshot.storage.k8s.io", "VolumeSnapshot"),
];

/// A claim is to a file system.
pub fn defaults(claim: &mut Value) {
    set_default(claim, "spec", json!({}));
    let spec = &mut claim["spec"];
    set_default(spec, "volumeMode", "Filesystem".into());
    set_default(spec, "resources", json!({}));
}

/// A claim in a StatefulSet names its kind and waits to be made.
pub(crate) fn template_defaults(claim: &mut Value) {
    set_default(claim, "apiVersion", "v1".into());
    set_default(claim, "kind", "PersistentVolumeClaim".into());
    defaults(claim);
    set_default(claim, "status", json!({"phase": "Pending"}));
}

/// What a claim is filled from stands in two fields, the old of which knows less. `old` is the claim
/// before an update.
pub fn complete_source(claim: &mut Value, old: Option<&Value>) {
    let had = old.is_some_and(|old| {
        let spec = &old["spec"];
        spec["dataSource"].is_object() || spec["dataSourceRef"].is_object()
    });
    let spec = &mut claim["spec"];
    let is_elsewhere = !text(&spec["dataSourceRef"]["namespace"]).is_empty();
    if is_elsewhere && !had {
        // Whatever is in another namespace needs a feature that is off.
        remove(spec, "dataSourceRef");
    }
    let source = (
        text(&spec["dataSource"]["apiGroup"]),
        text(&spec["dataSource"]["kind"]),
    );
    if !had && spec["dataSourceRef"].is_null() && !OLD_SOURCES.contains(&source) {
        remove(spec, "dataSource");
    }
    for (from, to) in [
        ("dataSource", "dataSourceRef"),
        ("dataSourceRef", "dataSource"),
    ] {
        if spec[to].is_null() {
            let source = spec.get(from).filter(|source| source.is_object());
            let source = source.filter(|source| text(&source["namespace"]).is_empty());
            put(spec, to, source.cloned());
        }
    }
}

/// A claim says how and how much.
pub fn validate(claim: &Value) -> Vec<Cause> {
    let spec = &claim["spec"];
    let mut causes = Vec::new();
    if items(&spec["accessModes"]).next().is_none() {
        let why = "at least 1 access mode is required";
        causes.push(Cause::required("spec.accessModes", why));
    }
    causes.extend(selectors::validate(&spec["selector"], "spec.selector"));
    causes.extend(validate_access(&spec["accessModes"]));
    match spec["resources"]["requests"].get("storage") {
        None => causes.push(Cause::required("spec.resources[storage]", "")),
        Some(size) if quantity::compare(text(size), "0").is_some_and(Ordering::is_le) => {
            let why = "must be greater than zero";
            causes.push(Cause::invalid("spec.resources[storage]", size, why));
        }
        Some(_) => {}
    }
    causes.extend(class_name(
        &spec["storageClassName"],
        "spec.storageClassName",
    ));
    let mode = &spec["volumeMode"];
    if !mode.is_null() && !VOLUME_MODES.contains(&text(mode)) {
        causes.push(Cause::not_supported("spec.volumeMode", mode, VOLUME_MODES));
    }
    for field in ["dataSource", "dataSourceRef"] {
        causes.extend(validate_source(&spec[field], &format!("spec.{field}")));
    }
    if is_other_source(spec) {
        let why = "must match dataSourceRef";
        causes.push(Cause::invalid("spec", &"spec.dataSource".into(), why));
    }
    let class = "volumeAttributesClassName";
    causes.extend(class_name(&spec[class], &format!("spec.{class}")));
    causes
}

/// Whether the two fields for the source of a claim contradict each other.
fn is_other_source(spec: &Value) -> bool {
    let (old, new) = (&spec["dataSource"], &spec["dataSourceRef"]);
    let same = |field: &str| old[field] == new[field];
    old.is_object() && new.is_object() && !["apiGroup", "kind", "name"].into_iter().all(same)
}

fn validate_source(source: &Value, path: &str) -> Vec<Cause> {
    if !source.is_object() {
        return Vec::new();
    }
    let mut causes = Vec::new();
    for field in ["name", "kind"] {
        if text(&source[field]).is_empty() {
            causes.push(Cause::required(format!("{path}.{field}"), ""));
        }
    }
    let group = &source["apiGroup"];
    if text(group).is_empty() && source["kind"] != "PersistentVolumeClaim" {
        let why = "must be 'PersistentVolumeClaim' when referencing the default apiGroup";
        causes.push(Cause::invalid(path, &source["kind"], why));
    }
    if !text(group).is_empty() {
        let problems = names::subdomain(text(group)).into_iter();
        let field = format!("{path}.apiGroup");
        causes.extend(problems.map(|why| Cause::invalid(&field, group, why)));
    }
    causes
}

/// A claim that has its volume may ask for more of it; whoever binds it names the volume, and the
/// class if the claim has none.
pub fn validate_update(claim: &Value, old: &Value) -> Vec<Cause> {
    let is_bound = old["status"]["phase"] == "Bound";
    let size = |claim: &Value| claim["spec"]["resources"]["requests"]["storage"].clone();
    let fixed = |claim: &Value| {
        let mut spec = claim["spec"].clone();
        if is_bound {
            spec["resources"]["requests"]["storage"] = Value::Null;
            spec["volumeAttributesClassName"] = Value::Null;
        }
        for field in ["volumeName", "storageClassName"] {
            if old["spec"][field].is_null() {
                spec[field] = Value::Null;
            }
        }
        spec
    };
    let mut causes = Vec::new();
    if fixed(claim) != fixed(old) {
        let why = "spec is immutable after creation except resources.requests and \
                   volumeAttributesClassName for bound claims";
        causes.push(Cause::forbidden("spec", why));
    }
    let (wanted, was) = (size(claim), size(old));
    let there_is = text(&old["status"]["capacity"]["storage"]);
    let there_is = if there_is.is_empty() { "0" } else { there_is };
    if quantity::compare(text(&wanted), text(&was)).is_some_and(Ordering::is_lt)
        && quantity::compare(text(&wanted), there_is).is_some_and(Ordering::is_le)
    {
        let why = "field can not be less than status.capacity";
        causes.push(Cause::forbidden("spec.resources.requests.storage", why));
    }
    let mode = &claim["spec"]["volumeMode"];
    if *mode != old["spec"]["volumeMode"] {
        causes.push(Cause::invalid("volumeMode", mode, "field is immutable"));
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
    fn a_claim_is_to_something_that_volumes_have() {
        let claim = |modes: &[&str], size: &str, mode: &str| {
            json!({"spec": {"accessModes": modes, "volumeMode": mode,
                "resources": {"requests": {"storage": size}}}})
        };
        let good = claim(&["ReadWriteOnce"], "1Gi", "Block");
        assert!(validate(&good).is_empty());
        assert_eq!(
            found(&validate(&claim(&["Sometimes"], "0", "Tape"))),
            [
                "spec.accessModes",
                "spec.resources[storage]",
                "spec.volumeMode"
            ]
        );
    }

    #[test]
    fn only_a_bound_claim_may_grow() {
        let claim = |phase: &str, volume: Value, storage: &str| {
            json!({"status": {"phase": phase}, "spec": {
                "volumeName": volume, "resources": {"requests": {"storage": storage}}}})
        };
        for (old, new, is_good) in [
            (("Pending", Value::Null, "1Gi"), (json!("pv"), "1Gi"), true),
            (("Pending", Value::Null, "1Gi"), (Value::Null, "2Gi"), false),
            (("Bound", json!("pv"), "1Gi"), (json!("pv"), "2Gi"), true),
        ] {
            let old = claim(old.0, old.1, old.2);
            let new = claim("Bound", new.0, new.1);
            let causes = validate_update(&new, &old);
            assert_eq!(causes.is_empty(), is_good, "{old} {new}");
        }
    }

    #[test]
    fn the_source_of_a_claim_stands_in_both_fields() {
        let snapshot =
            json!({"apiGroup": "snapshot.storage.k8s.io", "kind": "VolumeSnapshot", "name": "a"});
        let other = json!({"apiGroup": "example.com", "kind": "Backup", "name": "a"});
        for (field, source, expected) in [
            ("dataSource", &snapshot, &snapshot),
            ("dataSourceRef", &snapshot, &snapshot),
            ("dataSourceRef", &other, &other),
            ("dataSource", &other, &Value::Null),
        ] {
            let mut claim = json!({"spec": {field: source}});
            complete_source(&mut claim, None);
            for field in ["dataSource", "dataSourceRef"] {
                assert_eq!(&claim["spec"][field], expected, "{field}: {source}");
            }
        }
    }

    #[test]
    fn names_and_labels_of_a_claim_are_names_and_labels() {
        let claim = json!({"spec": {"accessModes": ["ReadWriteOnce"], "storageClassName": "A_",
            "selector": {"matchLabels": {"a": "b c"}}, "dataSourceRef": {"kind": "X", "name": "a"},
            "resources": {"requests": {"storage": "1"}}}});
        let expected = [
            "spec.selector.matchLabels",
            "spec.storageClassName",
            "spec.dataSourceRef",
        ];
        assert_eq!(found(&validate(&claim)), expected);
    }
}
