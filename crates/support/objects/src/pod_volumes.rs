//! Validation of pod volumes: names and sources.

use std::cmp::Ordering;
use std::collections::BTreeSet;
use std::ops::RangeInclusive;

use serde_json::Value;

use crate::Cause;

use super::values::{fields, items, text};
use super::{downward_api, names, quantity, volume_sources};

/// What the sources that only Pods have cannot do without.
const NEEDED: &[(&str, &[&str])] = &[
    ("secret", &["secretName"]),
    ("configMap", &["name"]),
    ("persistentVolumeClaim", &["claimName"]),
    ("ephemeral", &["volumeClaimTemplate"]),
];
/// Of several sources the first one of these is taken for the right one.
const PREFERRED: &[&str] = &[
    "emptyDir",
    "hostPath",
    "gitRepo",
    "gcePersistentDisk",
    "awsElasticBlockStore",
    "secret",
    "nfs",
    "iscsi",
    "glusterfs",
    "flocker",
    "persistentVolumeClaim",
    "rbd",
    "cinder",
    "cephfs",
    "quobyte",
    "downwardAPI",
    "fc",
    "flexVolume",
    "configMap",
];
/// The fields of the pod that can become files.
const POD_FIELDS: &[&str] = &[
    "metadata.annotations",
    "metadata.labels",
    "metadata.name",
    "metadata.namespace",
    "metadata.uid",
];
/// The rights that files can have.
const MODES: RangeInclusive<i64> = 0..=0o777;
/// The shortest and the longest time for which a token in a volume is good, in seconds.
const SHORTEST_TOKEN: i64 = 600;
const LONGEST_TOKEN: i64 = 1 << 32;

/// The volumes of a pod that are good, and the problems of the others; `path` leads to its spec.
pub(crate) fn validate<'a>(spec: &'a Value, path: &str) -> (Vec<&'a Value>, Vec<Cause>) {
    let (mut good, mut causes) = (Vec::new(), Vec::new());
    for (index, volume) in items(&spec["volumes"]).enumerate() {
        let path = format!("{path}.volumes[{index}]");
        let mut problems = named(volume, &good, &format!("{path}.name"));
        problems.extend(validate_sources(volume, &path));
        if problems.is_empty() {
            good.push(volume);
        }
        causes.extend(problems);
    }
    (good, causes)
}

fn named(volume: &Value, others: &[&Value], field: &str) -> Vec<Cause> {
    let name = &volume["name"];
    if text(name).is_empty() {
        return vec![Cause::required(field, "")];
    }
    let problems = names::label(text(name)).into_iter();
    let mut causes: Vec<Cause> = problems
        .map(|why| Cause::invalid(field, name, why))
        .collect();
    if others.iter().any(|other| other["name"] == *name) {
        causes.push(Cause::duplicate(field, name));
    }
    causes
}

fn validate_sources(volume: &Value, path: &str) -> Vec<Cause> {
    let mut causes = volume_sources::missing(volume, NEEDED, path);
    causes.extend(volume_sources::validate(volume, path));
    let size = &volume["emptyDir"]["sizeLimit"];
    if quantity::compare(text(size), "0").is_some_and(Ordering::is_lt) {
        let why = "SizeLimit field must be a valid resource quantity";
        causes.push(Cause::forbidden(format!("{path}.emptyDir.sizeLimit"), why));
    }
    for of in ["secret", "configMap", "projected", "downwardAPI"] {
        let field = format!("{path}.{of}.defaultMode");
        causes.extend(validate_mode(&volume[of]["defaultMode"], field));
    }
    for of in ["secret", "configMap"] {
        causes.extend(validate_items(&volume[of], &format!("{path}.{of}")));
    }
    causes.extend(facts(
        &volume["downwardAPI"],
        &format!("{path}.downwardAPI"),
    ));
    causes.extend(projected(
        &volume["projected"],
        &format!("{path}.projected"),
    ));
    causes.extend(number_of_sources(volume, path));
    causes
}

/// A volume has one source.
fn number_of_sources(volume: &Value, path: &str) -> Vec<Cause> {
    let sources = fields(volume).map(|(source, _)| source.as_str());
    let mut sources: Vec<&str> = sources.filter(|source| *source != "name").collect();
    if sources.is_empty() {
        return vec![Cause::required(path, "must specify a volume type")];
    }
    let place = |source: &&str| PREFERRED.iter().position(|preferred| preferred == source);
    sources.sort_by_key(|source| place(source).unwrap_or(PREFERRED.len()));
    let why = "may not specify more than 1 volume type";
    let surplus = sources.iter().skip(1);
    surplus
        .map(|source| Cause::forbidden(format!("{path}.{source}"), why))
        .collect()
}

/// Several sources in one volume.
fn projected(volume: &Value, path: &str) -> Vec<Cause> {
    let mut causes = Vec::new();
    let mut seen = BTreeSet::new();
    for (index, source) in items(&volume["sources"]).enumerate() {
        let at = format!("{path}.sources[{index}]");
        let needed: &[(&str, &[&str])] = &[("secret", &["name"]), ("configMap", &["name"])];
        causes.extend(volume_sources::missing(source, needed, &at));
        for of in ["secret", "configMap"] {
            causes.extend(validate_items(&source[of], &format!("{at}.{of}")));
        }
        causes.extend(facts(&source["downwardAPI"], &format!("{at}.downwardAPI")));
        let token = &source["serviceAccountToken"];
        if token.is_object() {
            let field = format!("{at}.serviceAccountToken.expirationSeconds");
            causes.extend(validate_duration(&token["expirationSeconds"], field));
            // These problems do not say of which source they are.
            causes.extend(file(token, path));
        }
        let files = ["secret", "configMap", "downwardAPI"].into_iter();
        for file in files.flat_map(|of| items(&source[of]["items"])) {
            let place = &file["path"];
            if !text(place).is_empty() && !seen.insert(text(place)) {
                causes.push(Cause::invalid(path, place, "conflicting duplicate paths"));
            }
        }
    }
    causes
}

/// For how many seconds a token is good.
fn validate_duration(seconds: &Value, field: String) -> Option<Cause> {
    let why = match seconds.as_i64()? {
        ..SHORTEST_TOKEN => "may not specify a duration less than 10 minutes",
        SHORTEST_TOKEN..=LONGEST_TOKEN => return None,
        _ => "may not specify a duration larger than 2^32 seconds",
    };
    Some(Cause::invalid(field, seconds, why))
}

fn validate_mode(mode: &Value, field: String) -> Option<Cause> {
    let wrong = mode.as_i64().is_some_and(|mode| !MODES.contains(&mode));
    let why = "must be a number between 0 and 0777 (octal), both inclusive";
    wrong.then(|| Cause::invalid(field, mode, why))
}

/// Keys of an object that become files.
fn validate_items(source: &Value, path: &str) -> Vec<Cause> {
    let mut causes = Vec::new();
    for (index, item) in items(&source["items"]).enumerate() {
        let path = format!("{path}.items[{index}]");
        if text(&item["key"]).is_empty() {
            causes.push(Cause::required(format!("{path}.key"), ""));
        }
        causes.extend(file(item, &path));
    }
    causes
}

/// Facts about the pod that become files. These problems do not say of which file they are.
fn facts(source: &Value, path: &str) -> Vec<Cause> {
    let mut causes = Vec::new();
    for item in items(&source["items"]) {
        causes.extend(file(item, path));
        let (field, amount) = (&item["fieldRef"], &item["resourceFieldRef"]);
        if field.is_object() {
            let path = format!("{path}.fieldRef");
            causes.extend(downward_api::validate_field(field, POD_FIELDS, &path));
        } else if amount.is_object() {
            let path = format!("{path}.resourceFieldRef");
            causes.extend(downward_api::validate_amount(amount, true, &path));
        } else {
            let why = "one of fieldRef and resourceFieldRef is required";
            causes.push(Cause::required(path, why));
        }
        if field.is_object() && amount.is_object() {
            let why = "fieldRef and resourceFieldRef can not be specified simultaneously";
            causes.push(Cause::invalid(path, &"resource".into(), why));
        }
    }
    causes
}

/// Where a file is in its volume, and who may read it.
fn file(item: &Value, path: &str) -> Vec<Cause> {
    let (field, place) = (format!("{path}.path"), &item["path"]);
    let mut causes = leaves_volume(place, &field);
    if text(place).is_empty() {
        causes.push(Cause::required(field, ""));
    } else if text(place).starts_with("..") && !text(place).starts_with("../") {
        causes.push(Cause::invalid(field, place, "must not start with '..'"));
    }
    causes.extend(validate_mode(&item["mode"], format!("{path}.mode")));
    causes
}

/// Problems of a path that should stay within its volume.
pub(crate) fn leaves_volume(place: &Value, field: &str) -> Vec<Cause> {
    let path = text(place);
    let mut causes = Vec::new();
    if path.starts_with('/') {
        causes.push(Cause::invalid(field, place, "must be a relative path"));
    }
    if path.split('/').any(|part| part == "..") {
        causes.push(Cause::invalid(field, place, "must not contain '..'"));
    }
    causes
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn found(spec: &Value) -> Vec<String> {
        let causes = validate(spec, "spec").1.into_iter();
        causes.map(|cause| cause.field).collect()
    }

    #[test]
    fn volumes_have_a_unique_name_and_one_source() {
        let spec = json!({"volumes": [
            {"name": "v", "emptyDir": {}}, {"name": "v", "emptyDir": {}}, {"name": "w"},
            {"name": "x", "emptyDir": {}, "hostPath": {"path": "/"}},
            {"name": "y", "configMap": {"name": "a"}, "emptyDir": {}}]});
        assert_eq!(
            found(&spec),
            [
                "spec.volumes[1].name",
                "spec.volumes[2]",
                "spec.volumes[3].hostPath",
                "spec.volumes[4].configMap",
            ]
        );
        assert_eq!(validate(&spec, "spec").0, [&spec["volumes"][0]]);
    }

    #[test]
    fn a_volume_says_what_it_is_made_of() {
        let projected = |sources: Value| json!({"projected": {"sources": sources}});
        let file = json!({"name": "a", "items": [{"key": "k", "path": "x"}]});
        let fact = |fact: Value| json!({"downwardAPI": {"items": [fact]}});
        for (source, wrong) in [
            (json!({"hostPath": {"path": "/"}}), ""),
            (json!({"hostPath": {"path": "/a/../b"}}), "hostPath.path"),
            (json!({"secret": {}}), "secret.secretName"),
            (
                json!({"secret": {"secretName": "a", "items": [{"key": "k", "path": "/x"}]}}),
                "secret.items[0].path",
            ),
            (
                json!({"configMap": {"name": "a", "defaultMode": 9999}}),
                "configMap.defaultMode",
            ),
            (
                json!({"emptyDir": {"sizeLimit": "-1"}}),
                "emptyDir.sizeLimit",
            ),
            (json!({"ephemeral": {}}), "ephemeral.volumeClaimTemplate"),
            (
                projected(json!([{"serviceAccountToken": {"path": "a", "expirationSeconds": 5}}])),
                "projected.sources[0].serviceAccountToken.expirationSeconds",
            ),
            (
                projected(json!([{"serviceAccountToken": {"expirationSeconds": 600}}])),
                "projected.path",
            ),
            (
                projected(json!([{"secret": file}, {"configMap": file}])),
                "projected",
            ),
            (
                fact(json!({"path": "a", "fieldRef": {"fieldPath": "metadata.labels"}})),
                "",
            ),
            (
                fact(json!({"path": "a", "fieldRef": {"fieldPath": "spec.nodeName"}})),
                "downwardAPI.fieldRef.fieldPath",
            ),
            (
                fact(json!({"path": "a", "resourceFieldRef": {"resource": "limits.cpu"}})),
                "downwardAPI.resourceFieldRef.containerName",
            ),
            (fact(json!({"path": "a"})), "downwardAPI"),
        ] {
            let mut volume = source.clone();
            volume["name"] = "v".into();
            let expected = [format!("spec.volumes[0].{wrong}")];
            let expected = &expected[..usize::from(!wrong.is_empty())];
            assert_eq!(found(&json!({"volumes": [volume]})), expected, "{source}");
        }
    }
}
