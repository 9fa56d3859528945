//! Validation of volume sources in Pods and PersistentVolumes.

use serde_json::Value;

use crate::Cause;

use super::names;
use super::values::{items, text};

/// What the sources cannot do without.
const NEEDED: &[(&str, &[&str])] = &[
    ("awsElasticBlockStore", &["volumeID"]),
    ("azureDisk", &["diskName", "diskURI"]),
    ("azureFile", &["secretName", "shareName"]),
    ("cephfs", &["monitors"]),
    ("cinder", &["volumeID"]),
    ("flexVolume", &["driver"]),
    ("glusterfs", &["endpoints", "path"]),
    ("hostPath", &["path"]),
    ("iscsi", &["targetPortal", "iqn"]),
    ("nfs", &["server", "path"]),
    ("portworxVolume", &["volumeID"]),
    ("rbd", &["monitors", "image"]),
    ("scaleIO", &["gateway", "system", "volumeName"]),
    ("vsphereVolume", &["volumePath"]),
];
/// References to Secrets that need a name if they are there.
const SECRETS: [(&str, &str); 3] = [
    ("cinder", "secretRef"),
    ("csi", "nodePublishSecretRef"),
    ("storageos", "secretRef"),
];
/// The longest name of a driver, in bytes.
const LONGEST_DRIVER_NAME: usize = 63;
/// What a path of the Node may have to be.
const HOST_PATHS: &[&str] = &[
    "",
    "BlockDevice",
    "CharDevice",
    "Directory",
    "DirectoryOrCreate",
    "File",
    "FileOrCreate",
    "Socket",
];

/// Problems of the sources of a volume; `path` leads to what has them.
pub(crate) fn validate(volume: &Value, path: &str) -> Vec<Cause> {
    let mut causes = missing(volume, NEEDED, path);
    let host = &volume["hostPath"];
    if text(&host["path"]).split('/').any(|part| part == "..") {
        let field = format!("{path}.hostPath.path");
        let why = "must not contain '..'";
        causes.push(Cause::invalid(field, &host["path"], why));
    }
    if !HOST_PATHS.contains(&text(&host["type"])) {
        let field = format!("{path}.hostPath.type");
        causes.push(Cause::not_supported(field, &host["type"], HOST_PATHS));
    }
    let (nfs, place) = (&volume["nfs"], &volume["nfs"]["path"]);
    if nfs.is_object() && !text(place).starts_with('/') {
        let field = format!("{path}.nfs.path");
        causes.push(Cause::invalid(field, place, "must be an absolute path"));
    }
    if volume["csi"].is_object() {
        let field = format!("{path}.csi.driver");
        causes.extend(driver_name(&volume["csi"]["driver"], &field));
    }
    // The references of a PersistentVolume have a namespace, and rules of their own.
    if volume["name"].is_string() {
        for (source, secret) in SECRETS {
            let path = format!("{path}.{source}");
            causes.extend(missing(&volume[source], &[(secret, &["name"])], &path));
        }
    }
    causes.extend(iscsi(&volume["iscsi"], &format!("{path}.iscsi")));
    causes.extend(fibre_channel(&volume["fc"], &format!("{path}.fc")));
    causes
}

/// Problems of the name of a driver, which is that of a domain, in letters of any case.
pub(crate) fn driver_name(name: &Value, field: &str) -> Vec<Cause> {
    let mut causes = Vec::new();
    if text(name).is_empty() {
        causes.push(Cause::required(field, ""));
    }
    if text(name).len() > LONGEST_DRIVER_NAME {
        causes.push(Cause::too_long(field, LONGEST_DRIVER_NAME));
    }
    let problems = names::subdomain(&text(name).to_lowercase()).into_iter();
    causes.extend(problems.map(|why| Cause::invalid(field, name, why)));
    causes
}

/// What sources do not have though they need it, by the names of both.
pub(crate) fn missing(volume: &Value, needed: &[(&str, &[&str])], path: &str) -> Vec<Cause> {
    let is_missing = |value: &Value| {
        text(value).is_empty() && items(value).next().is_none() && !value.is_object()
    };
    let mut causes = Vec::new();
    for (source, fields) in needed {
        let given = &volume[*source];
        let missing = fields.iter().filter(|field| is_missing(&given[**field]));
        if given.is_object() {
            causes.extend(
                missing.map(|field| Cause::required(format!("{path}.{source}.{field}"), "")),
            );
        }
    }
    causes
}

fn iscsi(source: &Value, path: &str) -> Vec<Cause> {
    let mut causes = Vec::new();
    let name = &source["iqn"];
    if !text(name).is_empty() && !is_iscsi_name(text(name)) {
        let why = "must be valid format starting with iqn, eui, or naa";
        causes.push(Cause::invalid(format!("{path}.iqn"), name, why));
    }
    causes.extend(unit(&source["lun"], path));
    causes
}

/// `iqn.YYYY-MM.DOMAIN:NAME`, or a number that a registry gave out.
fn is_iscsi_name(name: &str) -> bool {
    let is_number = |text: &str, length| {
        text.len() == length && text.chars().all(|each| each.is_ascii_alphanumeric())
    };
    let is_month = |text: &str| {
        let digits = text
            .split_once('-')
            .map(|(year, month)| (year.len(), month.len()));
        digits == Some((4, 2)) && text.chars().all(|c| c == '-' || c.is_ascii_digit())
    };
    match name.split_once('.') {
        Some(("iqn", rest)) => rest.split_once(':').is_some_and(|(authority, name)| {
            let since = authority.split_once('.').map(|(month, _)| month);
            since.is_some_and(is_month) && !name.is_empty()
        }),
        Some(("eui", number)) => is_number(number, 16),
        Some(("naa", number)) => is_number(number, 32),
        _ => false,
    }
}

fn fibre_channel(source: &Value, path: &str) -> Vec<Cause> {
    let has = |field: &str| items(&source[field]).next().is_some();
    let (targets, field) = (&source["targetWWNs"], format!("{path}.targetWWNs"));
    let mut causes = Vec::new();
    match (has("targetWWNs"), has("wwids")) {
        (false, false) if source.is_object() => {
            let why = "must specify either targetWWNs or wwids, but not both";
            causes.push(Cause::required(field, why));
        }
        (true, true) => {
            let why = "targetWWNs and wwids can not be specified simultaneously";
            causes.push(Cause::invalid(field, targets, why));
        }
        _ => {}
    }
    if has("targetWWNs") && source["lun"].is_null() {
        let why = "lun is required if targetWWNs is specified";
        causes.push(Cause::required(format!("{path}.lun"), why));
    }
    causes.extend(unit(&source["lun"], path));
    causes
}

/// The number of a unit of a storage system.
fn unit(number: &Value, path: &str) -> Option<Cause> {
    let wrong = number
        .as_i64()
        .is_some_and(|number| !(0..=255).contains(&number));
    let why = "must be between 0 and 255, inclusive";
    wrong.then(|| Cause::invalid(format!("{path}.lun"), number, why))
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn a_source_says_completely_where_it_is() {
        let iscsi =
            |iqn: &str, lun: i64| json!({"iscsi": {"targetPortal": "a", "iqn": iqn, "lun": lun}});
        for (volume, wrong) in [
            (json!({"hostPath": {"path": "/"}}), &[][..]),
            (json!({"hostPath": {"path": "/a/../b"}}), &["hostPath.path"]),
            (
                json!({"hostPath": {"path": "/", "type": "Odd"}}),
                &["hostPath.type"],
            ),
            (json!({"nfs": {"server": "a", "path": "b"}}), &["nfs.path"]),
            (
                json!({"csi": {"driver": ""}}),
                &["csi.driver", "csi.driver"],
            ),
            (json!({"csi": {"driver": "Example.com"}}), &[]),
            (json!({"csi": {"driver": "a".repeat(64)}}), &["csi.driver"]),
            (
                json!({"rbd": {"monitors": []}}),
                &["rbd.monitors", "rbd.image"],
            ),
            (iscsi("iqn.2001-04.com.example:a", 0), &[]),
            (iscsi("naa.1", 256), &["iscsi.iqn", "iscsi.lun"]),
            (
                json!({"name": "a", "csi": {"driver": "a", "nodePublishSecretRef": {}}}),
                &["csi.nodePublishSecretRef.name"],
            ),
            (json!({"fc": {}}), &["fc.targetWWNs"]),
            (json!({"fc": {"targetWWNs": ["a"]}}), &["fc.lun"]),
            (json!({"fc": {"wwids": ["a"]}}), &[]),
        ] {
            let causes = validate(&volume, "v");
            let fields = causes.iter().map(|cause| &cause.field["v.".len()..]);
            assert_eq!(fields.collect::<Vec<_>>(), wrong, "{volume}");
        }
    }
}
