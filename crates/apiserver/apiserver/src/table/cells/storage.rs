//! Cells of volumes, claims and what belongs to them.

use serde_json::Value;

use super::{items, joined, or, or_none, text};

/// How modes of access are shortened, in the order in which they are shown.
const MODES: [(&str, &str); 4] = [
    ("ReadWriteOnce", "RWO"),
    ("ReadOnlyMany", "ROX"),
    ("ReadWriteMany", "RWX"),
    ("ReadWriteOncePod", "RWOP"),
];
const UNSET: &str = "<unset>";

/// A cell of a kind that has to do with storage.
pub(super) fn cell(kind: &str, heading: &str, object: &Value) -> Value {
    let (spec, status) = (&object["spec"], &object["status"]);
    match (kind, heading) {
        ("PersistentVolume" | "PersistentVolumeClaim", "Status")
            if !object["metadata"]["deletionTimestamp"].is_null() =>
        {
            "Terminating".into()
        }
        (_, "Status") => text(&status["phase"]).into(),
        ("PersistentVolume", "Capacity") => or(&spec["capacity"]["storage"], "0"),
        ("PersistentVolume", "Access Modes") => modes(&spec["accessModes"]).into(),
        // A claim has what its volume gives it.
        ("PersistentVolumeClaim", "Capacity" | "Access Modes")
            if text(&spec["volumeName"]).is_empty() =>
        {
            "".into()
        }
        ("PersistentVolumeClaim", "Capacity") => or(&status["capacity"]["storage"], "0"),
        ("PersistentVolumeClaim", "Access Modes") => modes(&status["accessModes"]).into(),
        (_, "Volume") => text(&spec["volumeName"]).into(),
        (_, "Reclaim Policy") => text(&spec["persistentVolumeReclaimPolicy"]).into(),
        (_, "Claim") => match &spec["claimRef"] {
            Value::Null => "".into(),
            claim => format!("{}/{}", text(&claim["namespace"]), text(&claim["name"])).into(),
        },
        (_, "StorageClass") => text(&spec["storageClassName"]).into(),
        (_, "VolumeAttributesClass") => or(&spec["volumeAttributesClassName"], UNSET),
        (_, "VolumeMode") => or(&spec["volumeMode"], UNSET),
        (_, "Reason") => text(&status["reason"]).into(),
        ("StorageClass", "Provisioner") => text(&object["provisioner"]).into(),
        ("StorageClass", "ReclaimPolicy") => or(&object["reclaimPolicy"], "Delete"),
        ("StorageClass", "VolumeBindingMode") => or(&object["volumeBindingMode"], "Immediate"),
        ("StorageClass", _) => (object["allowVolumeExpansion"] == true).into(),
        ("VolumeAttributesClass", _) => text(&object["driverName"]).into(),
        ("VolumeAttachment", "Attacher") => text(&spec["attacher"]).into(),
        ("VolumeAttachment", "PV") => text(&spec["source"]["persistentVolumeName"]).into(),
        ("VolumeAttachment", "Node") => text(&spec["nodeName"]).into(),
        ("VolumeAttachment", "Attached") => (status["attached"] == true).into(),
        ("CSINode", "Drivers") => items(&spec["drivers"]).count().into(),
        ("CSIDriver", _) => driver(heading, spec),
        ("CSIStorageCapacity", "StorageClassName") => text(&object["storageClassName"]).into(),
        ("CSIStorageCapacity", "Capacity") => or(&object["capacity"], UNSET),
        _ => Value::Null,
    }
}

fn driver(heading: &str, spec: &Value) -> Value {
    match heading {
        "AttachRequired" => (spec["attachRequired"] != false).into(),
        "PodInfoOnMount" => (spec["podInfoOnMount"] == true).into(),
        "StorageCapacity" => (spec["storageCapacity"] == true).into(),
        "TokenRequests" => match &spec["tokenRequests"] {
            Value::Null => UNSET.into(),
            requests => joined(items(requests).map(|it| text(&it["audience"])), ",").into(),
        },
        "RequiresRepublish" => (spec["requiresRepublish"] == true).into(),
        "Modes" => or_none(joined(items(&spec["volumeLifecycleModes"]).map(text), ",")),
        _ => Value::Null,
    }
}

fn modes(modes: &Value) -> String {
    let known = MODES
        .iter()
        .filter(|(mode, _)| items(modes).any(|it| it == mode));
    joined(known.map(|(_, short)| *short), ",")
}

/// Whether a class is used where none is named.
pub(super) fn is_default(class: &Value) -> bool {
    let annotations = &class["metadata"]["annotations"];
    [
        "storageclass.kubernetes.io/is-default-class",
        "storageclass.beta.kubernetes.io/is-default-class",
    ]
    .iter()
    .any(|name| annotations[name] == "true")
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;

    #[test]
    fn a_claim_shows_what_its_volume_gives_it() {
        let mut claim = json!({"spec": {"accessModes": ["ReadWriteMany"], "resources":
            {"requests": {"storage": "1Gi"}}}, "status": {"phase": "Pending"}});
        let cells = |claim: &Value| {
            ["Status", "Capacity", "Access Modes"]
                .map(|it| cell("PersistentVolumeClaim", it, claim))
        };
        assert_eq!(cells(&claim), ["Pending", "", ""]);
        claim["spec"]["volumeName"] = "v".into();
        claim["status"] = json!({"phase": "Bound", "capacity": {"storage": "2Gi"},
            "accessModes": ["ReadWriteMany", "ReadWriteOnce", "ReadWriteMany"]});
        assert_eq!(cells(&claim), ["Bound", "2Gi", "RWO,RWX"]);
        claim["metadata"]["deletionTimestamp"] = "2024-01-01T00:00:00Z".into();
        assert_eq!(cells(&claim)[0], "Terminating");
    }

    #[test]
    fn drivers_say_what_they_need() {
        let plain = json!({"spec": {}});
        let cells = |driver: &Value| {
            ["AttachRequired", "PodInfoOnMount", "TokenRequests", "Modes"]
                .map(|it| cell("CSIDriver", it, driver))
        };
        assert_eq!(
            cells(&plain),
            [json!(true), json!(false), json!("<unset>"), json!("<none>")]
        );
        let other = json!({"spec": {"attachRequired": false, "podInfoOnMount": true,
            "tokenRequests": [{"audience": "a"}, {"audience": "b"}],
            "volumeLifecycleModes": ["Ephemeral"]}});
        assert_eq!(
            cells(&other),
            [json!(false), json!(true), json!("a,b"), json!("Ephemeral")]
        );
    }
}
