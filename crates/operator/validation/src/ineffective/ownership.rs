//! The differences between a manifest and its stored object, as the object's metadata records them.

use nico_api::labels::SYNCED_FIELDS;
use serde_json::Value;

use super::Check;

/// The fields that switch a feature on by being set, and the advice for one without a value.
fn switches(kind: &Value) -> (&'static [&'static str], &'static str) {
    match kind.as_str() {
        Some("KubernetesCluster") => (
            &["remediation", "backup", "rollout.harmlessChanges"],
            "write {} to switch it on",
        ),
        Some("GitSync") => (
            &["verify", "webhook", "decryption"],
            "add its fields, or remove it",
        ),
        _ => (&[], ""),
    }
}

fn managers(metadata: &Value) -> impl Iterator<Item = &Value> {
    let all = metadata["managedFields"].as_array().into_iter().flatten();
    all.filter(|it| it["fieldsV1"]["f:spec"].is_object())
}

fn record(metadata: &Value, annotation: &str) -> Value {
    metadata["annotations"][annotation]
        .as_str()
        .and_then(|it| it.parse().ok())
        .unwrap_or_default()
}

/// Warns about a label without a value. The Git sync drops it, whereas `nico apply` refuses it.
pub(super) fn empty_labels(check: &mut Check<'_>, metadata: &Value) {
    let synced = record(metadata, SYNCED_FIELDS);
    for path in synced["empty"]
        .as_array()
        .into_iter()
        .flatten()
        .filter_map(Value::as_str)
    {
        if [".labels.", ".annotations.", ".matchLabels."]
            .iter()
            .any(|it| path.contains(it))
        {
            check.warn(
                path,
                "has no value, so it is left out; write \"\" for an empty one",
            );
        }
    }
}

/// Warns about a switch that was written without a value.
pub(super) fn empty_switches(check: &mut Check<'_>, kind: &Value, metadata: &Value) {
    let (paths, advice) = switches(kind);
    let [synced, applied] = [
        SYNCED_FIELDS,
        "kubectl.kubernetes.io/last-applied-configuration",
    ]
    .map(|it| record(metadata, it));
    for &path in paths {
        let is_written = check.find(path).is_some()
            || synced["empty"]
                .as_array()
                .is_some_and(|it| it.contains(&path.into()))
            || applied.pointer(&format!("/spec/{}", path.replace('.', "/"))) == Some(&Value::Null)
            || managers(metadata).any(|it| {
                it.pointer(&format!("/fieldsV1/f:spec/f:{}", path.replace('.', "/f:")))
                    .is_some()
            });
        if is_written && check.get(path).is_null() {
            check.warn(path, &format!("has no value, so it is off; {advice}"));
        }
    }
}

/// Warns about the items of lists that the last server-side apply has left out, and another manager keeps.
pub(super) fn leftovers(check: &mut Check<'_>, metadata: &Value) {
    let applies = managers(metadata).filter(|it| it["operation"] == "Apply");
    let Some(last) = applies.max_by_key(|it| it["time"].as_str()) else {
        return;
    };
    for other in managers(metadata).filter(|it| it["time"].as_str() <= last["time"].as_str()) {
        let manager = other["manager"].as_str().unwrap_or_default();
        compare(
            check,
            "",
            [last, other].map(|it| &it["fieldsV1"]["f:spec"]),
            manager,
        );
    }
}

fn compare(check: &mut Check<'_>, path: &str, [own, other]: [&Value; 2], manager: &str) {
    for (key, child) in other.as_object().into_iter().flatten() {
        match (key.split_once(':'), own.get(key)) {
            (Some(("f", name)), Some(own)) => compare(check, format!("{path}.{name}").trim_start_matches('.'), [own, child], manager),
            (Some(("v" | "k", item)), None) => check.warn(path, &format!("still has {item}, which {manager} has set and the last manifest lacks; remove it with `kubectl edit`")),
            _ => {}
        }
    }
}
