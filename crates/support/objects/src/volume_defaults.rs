//! Defaults of volume sources in Pods and PersistentVolumes.

use serde_json::{Value, json};

use super::values::{fields, items_mut, set_default, text};
use super::{claims, images};

/// Defaults of a volume of a pod. One from nowhere is empty.
pub(crate) fn pod_volume(volume: &mut Value) {
    if fields(volume).all(|(name, value)| name == "name" || value.is_null()) {
        volume["emptyDir"] = json!({});
    }
    if volume["image"].is_object() {
        let policy = match text(&volume["image"]["reference"]) {
            "" => "Always",
            image => images::pull_policy(image),
        };
        set_default(&mut volume["image"], "pullPolicy", policy.into());
    }
    for source in ["secret", "configMap", "projected", "downwardAPI"] {
        if volume[source].is_object() {
            set_default(&mut volume[source], "defaultMode", 420.into());
        }
    }
    if let Some(claim) = volume.pointer_mut("/ephemeral/volumeClaimTemplate") {
        claims::defaults(claim);
    }
    for source in items_mut(volume.pointer_mut("/projected/sources")) {
        if source["serviceAccountToken"].is_object() {
            let token = &mut source["serviceAccountToken"];
            set_default(token, "expirationSeconds", 3600.into());
        }
        referred_fields(source.pointer_mut("/downwardAPI/items"), "/fieldRef");
    }
    referred_fields(volume.pointer_mut("/downwardAPI/items"), "/fieldRef");
    sources(volume);
}

/// The fields of Pods that are referred to are those of the first version.
pub(crate) fn referred_fields(items: Option<&mut Value>, reference: &str) {
    for item in items_mut(items) {
        if let Some(reference) = item.pointer_mut(reference).filter(|it| it.is_object()) {
            set_default(reference, "apiVersion", "v1".into());
        }
    }
}

/// Defaults of the sources that both volumes of Pods and PersistentVolumes can have.
pub(crate) fn sources(volume: &mut Value) {
    for (name, source) in volume.as_object_mut().into_iter().flatten() {
        let usual: &[(&str, &str)] = match name.as_str() {
            "azureDisk" => &[
                ("cachingMode", "ReadWrite"),
                ("fsType", "ext4"),
                ("kind", "Shared"),
            ],
            "hostPath" => &[("type", "")],
            "iscsi" => &[("iscsiInterface", "default")],
            "rbd" => &[
                ("pool", "rbd"),
                ("user", "admin"),
                ("keyring", "/etc/ceph/keyring"),
            ],
            "scaleIO" => &[("storageMode", "ThinProvisioned"), ("fsType", "xfs")],
            _ => continue,
        };
        for (field, value) in usual {
            set_default(source, field, (*value).into());
        }
        if name == "azureDisk" {
            set_default(source, "readOnly", false.into());
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_volume_has_what_is_usual_for_its_source() {
        for (volume, field, expected) in [
            (json!({}), "/emptyDir", json!({})),
            (
                json!({"image": {"reference": "c:1"}}),
                "/image/pullPolicy",
                "IfNotPresent".into(),
            ),
            (
                json!({"iscsi": {"lun": 0}}),
                "/iscsi/iscsiInterface",
                "default".into(),
            ),
            (json!({"rbd": {}}), "/rbd/pool", "rbd".into()),
            (json!({"rbd": {"user": "me"}}), "/rbd/user", "me".into()),
            (
                json!({"azureDisk": {}}),
                "/azureDisk/readOnly",
                false.into(),
            ),
            (json!({"secret": {}}), "/secret/defaultMode", 0o644.into()),
        ] {
            let mut found = volume.clone();
            pod_volume(&mut found);
            assert_eq!(found.pointer(field), Some(&expected), "{volume}");
            assert_eq!(
                found.as_object().map(serde_json::Map::len),
                Some(1),
                "{volume}"
            );
        }
    }
}
