//! Validation of volume mounts and volume devices of containers.

use std::collections::BTreeSet;

use serde_json::Value;

use crate::Cause;

use super::pod_volumes::leaves_volume;
use super::values::{items, text};

const PROPAGATIONS: &[&str] = &["Bidirectional", "HostToContainer", "None"];
const RECURSIONS: &[&str] = &["Disabled", "Enabled", "IfPossible"];

/// Problems of the volumes of a container; `path` leads to it. `volumes` are those of its pod that
/// are good.
pub(crate) fn validate(container: &Value, volumes: &[&Value], path: &str) -> Vec<Cause> {
    let mut causes = mounts(container, volumes, &format!("{path}.volumeMounts"));
    causes.extend(devices(
        container,
        volumes,
        &format!("{path}.volumeDevices"),
    ));
    causes
}

fn mounts(container: &Value, volumes: &[&Value], path: &str) -> Vec<Cause> {
    let mut causes = Vec::new();
    let mut seen = BTreeSet::new();
    for (index, mount) in items(&container["volumeMounts"]).enumerate() {
        let field = |name: &str| format!("{path}[{index}].{name}");
        let (name, place) = (text(&mount["name"]), text(&mount["mountPath"]));
        if name.is_empty() {
            causes.push(Cause::required(field("name"), ""));
        }
        if !volumes.iter().any(|volume| volume["name"] == name) {
            causes.push(Cause::not_found(field("name"), &name.into()));
        }
        if place.is_empty() {
            causes.push(Cause::required(field("mountPath"), ""));
        }
        if !seen.insert(place) {
            let why = "must be unique";
            causes.push(Cause::invalid(field("mountPath"), &place.into(), why));
        }
        if !text(&mount["subPath"]).is_empty() && !text(&mount["subPathExpr"]).is_empty() {
            let why = "subPathExpr and subPath are mutually exclusive";
            let expression = &mount["subPathExpr"];
            causes.push(Cause::invalid(field("subPathExpr"), expression, why));
        }
        // The other problems do not say of which mount they are.
        for part in ["subPath", "subPathExpr"] {
            causes.extend(leaves_volume(&mount[part], &format!("{path}.{part}")));
        }
        causes.extend(propagates(
            mount,
            container,
            format!("{path}.mountPropagation"),
        ));
        causes.extend(is_read_only(mount, &format!("{path}.recursiveReadOnly")));
    }
    causes
}

/// Only who may do everything can mount something for the Node.
fn propagates(mount: &Value, container: &Value, field: String) -> Option<Cause> {
    let propagation = &mount["mountPropagation"];
    let is_privileged = container["securityContext"]["privileged"] == true;
    if !propagation.is_null() && !PROPAGATIONS.contains(&text(propagation)) {
        return Some(Cause::not_supported(field, propagation, PROPAGATIONS));
    }
    let why = "Bidirectional mount propagation is available only to privileged containers";
    (propagation == "Bidirectional" && !is_privileged).then(|| Cause::forbidden(field, why))
}

/// What is mounted below a mount can only be read if the mount can only be read.
fn is_read_only(mount: &Value, field: &str) -> Vec<Cause> {
    let recursion = &mount["recursiveReadOnly"];
    if recursion.is_null() || recursion == "Disabled" {
        return Vec::new();
    }
    if !RECURSIONS.contains(&text(recursion)) {
        return vec![Cause::not_supported(field, recursion, RECURSIONS)];
    }
    let mut causes = Vec::new();
    if mount["readOnly"] != true {
        let why = "may only be specified when readOnly is true";
        causes.push(Cause::forbidden(field, why));
    }
    if !matches!(text(&mount["mountPropagation"]), "" | "None") {
        let why = "may only be specified when mountPropagation is None or not specified";
        causes.push(Cause::forbidden(field, why));
    }
    causes
}

/// Only what is claimed can be a device.
fn devices(container: &Value, volumes: &[&Value], path: &str) -> Vec<Cause> {
    let mut causes = Vec::new();
    let mut seen = BTreeSet::new();
    for (index, device) in items(&container["volumeDevices"]).enumerate() {
        let field = |name: &str| format!("{path}[{index}].{name}");
        let (name, place) = (&device["name"], &device["devicePath"]);
        let is_claimed = |volume: &Value| {
            !volume["persistentVolumeClaim"].is_null() || !volume["ephemeral"].is_null()
        };
        match volumes.iter().find(|volume| volume["name"] == *name) {
            None => causes.push(Cause::not_found(field("name"), name)),
            Some(volume) if !is_claimed(volume) => {
                let why = "can only use volume source type of PersistentVolumeClaim or Ephemeral \
                           for block mode";
                causes.push(Cause::invalid(field("name"), name, why));
            }
            Some(_) => {}
        }
        for (part, value) in [("name", name), ("devicePath", place)] {
            if text(value).is_empty() {
                causes.push(Cause::required(field(part), ""));
            } else if !seen.insert((part, text(value))) {
                causes.push(Cause::invalid(field(part), value, "must be unique"));
            }
        }
        if text(place).split('/').any(|part| part == "..") {
            let why = "can not contain backsteps ('..')";
            causes.push(Cause::invalid(field("devicePath"), place, why));
        }
    }
    causes
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn found(container: &Value) -> String {
        let volumes = [
            json!({"name": "v", "emptyDir": {}}),
            json!({"name": "claim", "persistentVolumeClaim": {"claimName": "a"}}),
        ];
        let volumes: Vec<&Value> = volumes.iter().collect();
        let causes = validate(container, &volumes, "c").into_iter();
        let fields: Vec<String> = causes.map(|cause| cause.field).collect();
        fields.join(" ").replace("c.volume", "")
    }

    #[test]
    fn mounts_need_a_volume_and_a_place() {
        let container = json!({"volumeMounts": [
            {"name": "v", "mountPath": "/a"}, {"name": "w", "mountPath": "/a"}, {"name": "v"},
            {"name": "v", "mountPath": "/b", "subPath": "../x"}]});
        let expected = "Mounts[1].name Mounts[1].mountPath Mounts[2].mountPath Mounts.subPath";
        assert_eq!(found(&container), expected);
    }

    #[test]
    fn a_mount_reaches_as_far_as_its_container_may() {
        for (field, value, privileged, read_only, wrong) in [
            (
                "mountPropagation",
                "Odd",
                false,
                false,
                "Mounts.mountPropagation",
            ),
            ("mountPropagation", "Bidirectional", true, false, ""),
            (
                "mountPropagation",
                "Bidirectional",
                false,
                false,
                "Mounts.mountPropagation",
            ),
            ("recursiveReadOnly", "Enabled", false, true, ""),
            (
                "recursiveReadOnly",
                "Enabled",
                false,
                false,
                "Mounts.recursiveReadOnly",
            ),
            (
                "recursiveReadOnly",
                "Odd",
                false,
                true,
                "Mounts.recursiveReadOnly",
            ),
        ] {
            let mut mount = json!({"name": "v", "mountPath": "/a", "readOnly": read_only});
            mount[field] = value.into();
            let context = json!({"privileged": privileged});
            let container = json!({"volumeMounts": [mount], "securityContext": context});
            assert_eq!(found(&container), wrong, "{container}");
        }
    }

    #[test]
    fn a_device_is_claimed() {
        let device = |name: &str, path: &str| json!({"name": name, "devicePath": path});
        for (devices, wrong) in [
            (json!([device("claim", "/dev/a")]), ""),
            (json!([device("v", "/dev/a")]), "Devices[0].name"),
            (json!([device("w", "/dev/a")]), "Devices[0].name"),
            (json!([device("claim", "")]), "Devices[0].devicePath"),
            (
                json!([device("claim", "/dev/../a")]),
                "Devices[0].devicePath",
            ),
            (
                json!([device("claim", "/dev/a"), device("claim", "/dev/b")]),
                "Devices[1].name",
            ),
        ] {
            assert_eq!(
                found(&json!({"volumeDevices": devices})),
                wrong,
                "{devices}"
            );
        }
    }
}
