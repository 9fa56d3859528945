//! CSIDrivers, CSINodes and VolumeAttachments: defaults and validation.

use std::collections::BTreeSet;

use serde_json::{Value, json};

use crate::Cause;

use super::names;
use super::values::{items, set_default, text};
use super::volume_sources::driver_name;

const GROUP_POLICIES: &[&str] = &["File", "None", "ReadWriteOnceWithFSType"];
const LIFECYCLE_MODES: &[&str] = &["Persistent", "Ephemeral"];

/// What a driver needs of the cluster unless it says otherwise.
pub(crate) fn defaults(driver: &mut Value) {
    set_default(driver, "spec", json!({}));
    let spec = &mut driver["spec"];
    for (field, value) in [
        ("attachRequired", json!(true)),
        ("podInfoOnMount", json!(false)),
        ("storageCapacity", json!(false)),
        ("fsGroupPolicy", json!("ReadWriteOnceWithFSType")),
        ("volumeLifecycleModes", json!(["Persistent"])),
        ("requiresRepublish", json!(false)),
        ("seLinuxMount", json!(false)),
    ] {
        set_default(spec, field, value);
    }
}

/// What is wrong with an object of one of these kinds.
pub(crate) fn validate(kind: &str, object: &Value) -> Vec<Cause> {
    let spec = &object["spec"];
    match kind {
        "CSIDriver" => validate_driver(spec),
        "CSINode" => validate_node(spec),
        "VolumeAttachment" => validate_attachment(spec),
        _ => Vec::new(),
    }
}

fn validate_driver(spec: &Value) -> Vec<Cause> {
    let (policy, modes) = (&spec["fsGroupPolicy"], &spec["volumeLifecycleModes"]);
    let mut causes = Vec::new();
    if !GROUP_POLICIES.contains(&text(policy)) {
        let field = "spec.fsGroupPolicy";
        causes.push(Cause::not_supported(field, policy, GROUP_POLICIES));
    }
    for mode in items(modes).filter(|mode| !LIFECYCLE_MODES.contains(&text(mode))) {
        let field = "spec.volumeLifecycleModes";
        causes.push(Cause::not_supported(field, mode, LIFECYCLE_MODES));
    }
    causes
}

/// A Node has each driver once, and each driver knows the Node by a name of its own.
fn validate_node(spec: &Value) -> Vec<Cause> {
    let mut causes = Vec::new();
    let mut known = BTreeSet::new();
    for (index, driver) in items(&spec["drivers"]).enumerate() {
        let at = |field: &str| format!("spec.drivers[{index}].{field}");
        let (name, most) = (&driver["name"], &driver["allocatable"]["count"]);
        causes.extend(driver_name(name, &at("name")));
        if text(&driver["nodeID"]).is_empty() {
            causes.push(Cause::required(at("nodeID"), ""));
        }
        if most.as_i64().is_some_and(|most| most < 0) {
            let why = "must be greater than or equal to 0";
            causes.push(Cause::invalid(at("allocatable.count"), most, why));
        }
        if !known.insert(text(name)) {
            causes.push(Cause::duplicate(at("name"), name));
        }
    }
    causes
}

/// One driver attaches one volume to one Node.
fn validate_attachment(spec: &Value) -> Vec<Cause> {
    let mut causes = driver_name(&spec["attacher"], "spec.attacher");
    let (field, source) = ("spec.source", &spec["source"]);
    let (inline, name) = (&source["inlineVolumeSpec"], &source["persistentVolumeName"]);
    let one = "must specify exactly one of inlineVolumeSpec and persistentVolumeName";
    match (inline.is_null(), name.is_null()) {
        (true, true) => causes.push(Cause::required(field, one)),
        (false, false) => causes.push(Cause::forbidden(field, one)),
        (true, false) if text(name).is_empty() => {
            let why = "must specify non empty persistentVolumeName";
            causes.push(Cause::required(
                format!("{field}.persistentVolumeName"),
                why,
            ));
        }
        _ => {}
    }
    let node = &spec["nodeName"];
    let problems = names::subdomain(text(node)).into_iter();
    causes.extend(problems.map(|why| Cause::invalid("spec.nodeName", node, why)));
    causes
}

/// What others rely on stays.
pub(crate) fn validate_update(kind: &str, object: &Value, old: &Value) -> Vec<Cause> {
    // One field has another name in errors.
    let fixed: &[(&str, &str)] = match kind {
        "CSIDriver" => &[
            ("/spec/attachRequired", "spec.attachedRequired"),
            ("/spec/volumeLifecycleModes", "spec.volumeLifecycleModes"),
        ],
        "VolumeAttachment" => &[("/spec", "spec")],
        _ => &[],
    };
    let mut causes = Vec::new();
    for (pointer, field) in fixed {
        let value = object.pointer(pointer);
        if value != old.pointer(pointer) {
            let value = value.unwrap_or(&Value::Null);
            causes.push(Cause::invalid(*field, value, "field is immutable"));
        }
    }
    causes
}

#[cfg(test)]
mod tests {
    use super::*;

    fn found(causes: &[Cause]) -> String {
        let fields: Vec<&str> = causes.iter().map(|cause| cause.field.as_str()).collect();
        fields.join(" ").replace("spec.", "")
    }

    #[test]
    fn drivers_nodes_and_attachments_say_what_others_need_to_know() {
        let driver = |name: &str| json!({"name": name, "nodeID": "n"});
        let attachment =
            |source: Value| json!({"attacher": "a.b", "nodeName": "n", "source": source});
        for (kind, spec, wrong) in [
            ("CSIDriver", json!({}), ""),
            (
                "CSIDriver",
                json!({"fsGroupPolicy": "Any", "volumeLifecycleModes": ["Short"]}),
                "fsGroupPolicy volumeLifecycleModes",
            ),
            (
                "CSINode",
                json!({"drivers": [driver("A.b"), driver("c")]}),
                "",
            ),
            (
                "CSINode",
                json!({"drivers": [driver("a"), driver("a")]}),
                "drivers[1].name",
            ),
            (
                "CSINode",
                json!({"drivers": [{"allocatable": {"count": -1}}]}),
                "drivers[0].name drivers[0].name drivers[0].nodeID drivers[0].allocatable.count",
            ),
            (
                "VolumeAttachment",
                attachment(json!({"persistentVolumeName": "v"})),
                "",
            ),
            (
                "VolumeAttachment",
                json!({}),
                "attacher attacher source nodeName",
            ),
            (
                "VolumeAttachment",
                attachment(json!({"persistentVolumeName": "v", "inlineVolumeSpec": {}})),
                "source",
            ),
            (
                "VolumeAttachment",
                attachment(json!({"persistentVolumeName": ""})),
                "source.persistentVolumeName",
            ),
        ] {
            let mut object = json!({"spec": spec});
            if kind == "CSIDriver" {
                defaults(&mut object);
            }
            assert_eq!(found(&validate(kind, &object)), wrong, "{kind} {spec}");
        }
    }

    #[test]
    fn what_others_rely_on_stays() {
        let old = json!({"spec": {"attachRequired": true, "podInfoOnMount": false}});
        for (kind, field, wrong) in [
            ("CSIDriver", "attachRequired", "attachedRequired"),
            ("CSIDriver", "podInfoOnMount", ""),
            ("VolumeAttachment", "nodeName", "spec"),
        ] {
            let mut new = old.clone();
            new["spec"][field] = "changed".into();
            assert_eq!(found(&validate_update(kind, &new, &old)), wrong, "{field}");
            assert!(validate_update(kind, &old, &old).is_empty());
        }
    }
}
