//! PersistentVolumes: defaults and validation.

use std::cmp::Ordering;

use serde_json::{Value, json};

use crate::Cause;

use super::values::{fields, items, remove, set_default, text};
use super::{names, pod_placement, quantity, volume_defaults, volume_sources};

const ACCESS_MODES: &[&str] = &[
    "ReadOnlyMany",
    "ReadWriteMany",
    "ReadWriteOnce",
    "ReadWriteOncePod",
];
pub(super) const VOLUME_MODES: &[&str] = &["Block", "Filesystem"];
const RECLAIM_POLICIES: &[&str] = &["Delete", "Recycle", "Retain"];
/// What the sources that only PersistentVolumes have cannot do without.
const NEEDED: &[(&str, &[&str])] = &[("csi", &["volumeHandle"]), ("local", &["path"])];
/// The secrets that a driver can need.
const SECRETS: &[&str] = &[
    "controllerExpandSecretRef",
    "controllerPublishSecretRef",
    "nodeExpandSecretRef",
    "nodePublishSecretRef",
];
/// The fields of a volume's spec that say nothing about where it is.
const NOT_A_SOURCE: &[&str] = &[
    "accessModes",
    "capacity",
    "claimRef",
    "mountOptions",
    "nodeAffinity",
    "persistentVolumeReclaimPolicy",
    "storageClassName",
    "volumeAttributesClassName",
    "volumeMode",
];

/// A volume is a file system and outlives its claim.
pub(crate) fn volume_defaults(volume: &mut Value) {
    set_default(volume, "spec", json!({}));
    let spec = &mut volume["spec"];
    set_default(spec, "volumeMode", "Filesystem".into());
    set_default(spec, "persistentVolumeReclaimPolicy", "Retain".into());
    volume_defaults::sources(spec);
}

/// A volume knows since when it is in its phase. `now` is the time, as the API has it.
pub fn note_phase_change(volume: &mut Value, old: &Value, now: &str) {
    let since = "lastPhaseTransitionTime";
    let (new, old) = (&mut volume["status"], &old["status"]);
    let is_known = !new[since].is_null() && new[since] != old[since];
    if new["phase"] != old["phase"] && !is_known {
        new[since] = now.into();
    } else if new[since].is_null() && !old[since].is_null() {
        new[since] = old[since].clone();
    }
}

/// A volume says how much, how and where.
pub(crate) fn validate_volume(volume: &Value) -> Vec<Cause> {
    let spec = &volume["spec"];
    let mut causes = Vec::new();
    if items(&spec["accessModes"]).next().is_none() {
        causes.push(Cause::required("spec.accessModes", ""));
    }
    causes.extend(validate_access(&spec["accessModes"]));
    let capacity = &spec["capacity"];
    if fields(capacity).next().is_none() {
        causes.push(Cause::required("spec.capacity", ""));
    }
    if capacity.get("storage").is_none() || fields(capacity).count() > 1 {
        causes.push(Cause::not_supported(
            "spec.capacity",
            capacity,
            &["storage"],
        ));
    }
    for (name, size) in fields(capacity) {
        if quantity::compare(text(size), "0").is_some_and(Ordering::is_le) {
            let why = "must be greater than zero";
            causes.push(Cause::invalid(format!("spec.capacity[{name}]"), size, why));
        }
    }
    let mut sources = fields(spec).filter(|(name, _)| !NOT_A_SOURCE.contains(&name.as_str()));
    if sources.next().is_none() {
        causes.push(Cause::required("spec", "must specify a volume type"));
    }
    for (name, _) in sources {
        let why = "may not specify more than 1 volume type";
        causes.push(Cause::forbidden(format!("spec.{name}"), why));
    }
    let (policy, field) = (
        &spec["persistentVolumeReclaimPolicy"],
        "spec.persistentVolumeReclaimPolicy",
    );
    if !RECLAIM_POLICIES.contains(&text(policy)) {
        causes.push(Cause::not_supported(field, policy, RECLAIM_POLICIES));
    }
    if spec["hostPath"].is_object() && is_root(&spec["hostPath"]["path"]) && policy == "Recycle" {
        let why = "may not be 'recycle' for a hostPath mount of '/'";
        causes.push(Cause::forbidden(field, why));
    }
    causes.extend(validate_source(spec));
    causes.extend(class_name(
        &spec["storageClassName"],
        "spec.storageClassName",
    ));
    let mode = &spec["volumeMode"];
    if !mode.is_null() && !VOLUME_MODES.contains(&text(mode)) {
        causes.push(Cause::not_supported("spec.volumeMode", mode, VOLUME_MODES));
    }
    causes
}

/// Whether a path leads nowhere but to the root.
fn is_root(path: &Value) -> bool {
    let mut parts = text(path).split('/');
    text(path).starts_with('/') && parts.all(|part| matches!(part, "" | "."))
}

/// The name of a class, if there is one.
pub(super) fn class_name(name: &Value, field: &str) -> Vec<Cause> {
    if text(name).is_empty() {
        return Vec::new();
    }
    let problems = names::subdomain(text(name)).into_iter();
    let cause = |why| Cause::invalid(field, name, why);
    problems.map(cause).collect()
}

/// Where a volume is must be said completely.
fn validate_source(spec: &Value) -> Vec<Cause> {
    let mut causes = volume_sources::validate(spec, "spec");
    causes.extend(volume_sources::missing(spec, NEEDED, "spec"));
    causes.extend(
        SECRETS
            .iter()
            .flat_map(|secret| validate_secret(&spec["csi"], secret)),
    );
    let affinity = &spec["nodeAffinity"];
    let (field, nodes) = ("spec.nodeAffinity.required", &affinity["required"]);
    if affinity.is_object() && nodes.is_null() {
        let why = "must specify required node constraints";
        causes.push(Cause::required(field, why));
    } else if affinity.is_object() {
        causes.extend(pod_placement::node_selector(nodes, field));
    }
    let local = &spec["local"];
    if text(&local["path"]).split('/').any(|part| part == "..") {
        let why = "must not contain '..'";
        causes.push(Cause::invalid("spec.local.path", &local["path"], why));
    }
    if local.is_object() && affinity.is_null() {
        let why = "Local volume requires node affinity";
        causes.push(Cause::required("spec.nodeAffinity", why));
    }
    causes
}

/// A volume belongs to no namespace, so its secrets say theirs.
fn validate_secret(driver: &Value, secret: &str) -> Vec<Cause> {
    type Rule = fn(&str) -> Vec<String>;
    let reference = &driver[secret];
    if !reference.is_object() {
        return Vec::new();
    }
    let parts: [(&str, Rule); 2] = [("name", names::subdomain), ("namespace", names::label)];
    let mut causes = Vec::new();
    for (part, rule) in parts {
        let (field, name) = (format!("spec.csi.{secret}.{part}"), &reference[part]);
        if text(name).is_empty() {
            causes.push(Cause::required(field, ""));
        } else {
            let problems = rule(text(name)).into_iter();
            causes.extend(problems.map(|why| Cause::invalid(field.as_str(), name, why)));
        }
    }
    causes
}

/// Who may use a volume at once.
pub(super) fn validate_access(modes: &Value) -> Vec<Cause> {
    let field = "spec.accessModes";
    let unknown = items(modes).filter(|mode| !ACCESS_MODES.contains(&text(mode)));
    let mut causes: Vec<Cause> = unknown
        .map(|mode| Cause::not_supported(field, mode, ACCESS_MODES))
        .collect();
    let is_for_one = |mode: &&Value| **mode == "ReadWriteOncePod";
    let others = items(modes).filter(|mode| !is_for_one(mode));
    if items(modes).any(|mode| is_for_one(&mode))
        && others
            .into_iter()
            .any(|mode| ACCESS_MODES.contains(&text(mode)))
    {
        let why = "may not use ReadWriteOncePod with other access modes";
        causes.push(Cause::forbidden(field, why));
    }
    causes
}

/// A volume stays where it is.
pub(crate) fn validate_volume_update(volume: &Value, old: &Value) -> Vec<Cause> {
    let mut causes = Vec::new();
    let source = |volume: &Value| {
        let mut source = volume["spec"].clone();
        if let Some(map) = source.as_object_mut() {
            map.retain(|name, _| !NOT_A_SOURCE.contains(&name.as_str()));
            if let Some(driver) = map.get_mut("csi") {
                // Secrets for growth may come later.
                remove(driver, "controllerExpandSecretRef");
            }
        }
        source
    };
    if source(volume) != source(old) {
        let why = "spec.persistentvolumesource is immutable after creation";
        causes.push(Cause::forbidden("spec.persistentvolumesource", why));
    }
    let mode = &volume["spec"]["volumeMode"];
    if *mode != old["spec"]["volumeMode"] {
        causes.push(Cause::invalid("volumeMode", mode, "field is immutable"));
    }
    let (nodes, was) = (
        &volume["spec"]["nodeAffinity"],
        &old["spec"]["nodeAffinity"],
    );
    if !was.is_null() && nodes != was {
        causes.push(Cause::invalid("nodeAffinity", nodes, "field is immutable"));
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
    fn a_volume_has_one_source() {
        let volume = |spec: Value| {
            let mut volume = json!({"spec": spec});
            volume_defaults(&mut volume);
            volume
        };
        assert_eq!(
            found(&validate_volume(&volume(json!({})))),
            ["spec.accessModes", "spec.capacity", "spec.capacity", "spec"]
        );
        let two = json!({
            "accessModes": ["ReadWriteOnce"], "capacity": {"storage": "1Gi"},
            "hostPath": {"path": "/a"}, "nfs": {"path": "/b", "server": "c"},
        });
        let volume = volume(two);
        assert_eq!(volume["spec"]["hostPath"]["type"], "");
        assert_eq!(found(&validate_volume(&volume)), ["spec.nfs"]);
    }

    #[test]
    fn a_volume_says_completely_where_it_is() {
        let volume = |spec: Value| {
            let mut volume = json!({"spec": {
                "accessModes": ["ReadWriteOnce"], "capacity": {"storage": "1Gi"}}});
            for (field, value) in fields(&spec) {
                volume["spec"][field] = value.clone();
            }
            volume_defaults(&mut volume);
            volume
        };
        let host = |path: &str| json!({"path": path});
        for (spec, expected) in [
            (json!({"hostPath": host("/a")}), &[][..]),
            (
                json!({"hostPath": host("/x/../y")}),
                &["spec.hostPath.path"],
            ),
            (
                json!({"hostPath": host("/./"), "persistentVolumeReclaimPolicy": "Recycle"}),
                &["spec.persistentVolumeReclaimPolicy"],
            ),
            (
                json!({"hostPath": host("/a"), "volumeMode": "X", "storageClassName": "A_"}),
                &["spec.storageClassName", "spec.volumeMode"],
            ),
            (json!({"local": host("/a")}), &["spec.nodeAffinity"]),
            (
                json!({"local": host("/a"), "nodeAffinity": {"required": {}}}),
                &["spec.nodeAffinity.required.nodeSelectorTerms"],
            ),
            (json!({"csi": {"driver": "d"}}), &["spec.csi.volumeHandle"]),
            (
                json!({"csi": {"driver": "d", "volumeHandle": "v",
                    "nodePublishSecretRef": {"name": "s"}}}),
                &["spec.csi.nodePublishSecretRef.namespace"],
            ),
        ] {
            let causes = validate_volume(&volume(spec.clone()));
            assert_eq!(found(&causes), expected, "{spec}");
        }
    }

    #[test]
    fn a_volume_stays_where_it_is_and_knows_since_when() {
        let volume = |path: &str, phase: &str, since: &str| {
            json!({"spec": {"hostPath": {"path": path}, "capacity": {"storage": path}},
                "status": {"phase": phase, "lastPhaseTransitionTime": since}})
        };
        let old = volume("/a", "Pending", "then");
        assert!(validate_volume_update(&old, &old).is_empty());
        assert_eq!(
            found(&validate_volume_update(&volume("/b", "", ""), &old)),
            ["spec.persistentvolumesource"]
        );
        let on = |node: &str| json!({"spec": {"nodeAffinity": {"required": node}}});
        assert!(validate_volume_update(&on("a"), &json!({"spec": {}})).is_empty());
        for new in [on("b"), json!({"spec": {}})] {
            assert_eq!(
                found(&validate_volume_update(&new, &on("a"))),
                ["nodeAffinity"]
            );
        }
        let since = |mut new: Value| {
            note_phase_change(&mut new, &old, "now");
            new["status"]["lastPhaseTransitionTime"].clone()
        };
        assert_eq!(since(volume("/a", "Pending", "then")), "then");
        assert_ne!(since(volume("/a", "Bound", "then")), "then");
        assert_eq!(since(volume("/a", "Bound", "now")), "now");
        assert_eq!(since(json!({"status": {"phase": "Pending"}})), "then");
    }
}
