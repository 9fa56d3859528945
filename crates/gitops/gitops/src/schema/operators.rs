//! Schemas of the usual operators. Each file has the `spec` of the kinds of one API group, and the types in them.

use serde_json::{Value, json};

/// The key of the date on which the definitions were taken from their project.
pub(super) const DATE: &str = "x-nico-date";

/// Pairs each group with its file.
macro_rules! groups {
    ($($group:literal,)*) => {
        &[$(($group, include_str!(concat!("operators/", $group, ".json"))),)*]
    };
}

static GROUPS: &[(&str, &str)] = groups![
    "cert-manager.io",
    "cilium.io",
    "external-secrets.io",
    "externaldns.k8s.io",
    "gateway.envoyproxy.io",
    "gateway.networking.k8s.io",
    "grafana.integreatly.org",
    "image.toolkit.fluxcd.io",
    "monitoring.coreos.com",
    "notification.toolkit.fluxcd.io",
    "postgresql.cnpg.io",
    "snapshot.storage.k8s.io",
    "source.extensions.fluxcd.io",
    "source.toolkit.fluxcd.io",
    "volsync.backube",
];

/// The schema for `group/version/Kind`.
pub(super) fn schema(key: &str) -> Option<Value> {
    let (group, kind) = key.split_once('/')?;
    if key == "snapshot.storage.k8s.io/v1/VolumeSnapshotClass" {
        return Some(snapshot_class());
    }
    let (_, text) = GROUPS.iter().find(|(known, _)| *known == group)?;
    let mut schema: Value = serde_json::from_str(text).expect("the file is generated");
    if group == "notification.toolkit.fluxcd.io" {
        allow_flux_operator(&mut schema);
    }
    // Cilium's policies may have a list `specs` instead.
    let spec = schema["kinds"].get(kind)?;
    schema["properties"] = match group {
        "cilium.io" => json!({"spec": spec, "specs": {"type": "array", "items": spec}}),
        _ => json!({"spec": spec}),
    };
    Some(schema)
}

/// Flux Operator patches the definitions of Alerts and Receivers so that they can refer to its own kinds.
fn allow_flux_operator(schema: &mut Value) {
    let added = ["FluxInstance", "ResourceSet", "ResourceSetInputProvider"];
    for part in schema["t"].as_array_mut().into_iter().flatten() {
        if let Some(Value::Array(kinds)) = part.get_mut("enum")
            && kinds.iter().any(|kind| kind == "GitRepository")
        {
            kinds.extend(added.map(Value::from));
        }
    }
}

/// A kind without `spec`, of which no bindings are made.
fn snapshot_class() -> Value {
    json!({
        "required": ["deletionPolicy", "driver"],
        "properties": {
            "deletionPolicy": {"type": "string", "enum": ["Delete", "Retain"]},
            "driver": {"type": "string"},
            "parameters": {"type": "object", "additionalProperties": {"type": "string"}},
        },
    })
}

/// Each group with each `version/Kind` of it. The files have these on their first lines, so none is parsed.
pub(super) fn kinds() -> impl Iterator<Item = (&'static str, &'static str)> {
    let generated = GROUPS.iter().flat_map(|&(group, text)| {
        let lines = text
            .lines()
            .skip(2)
            .take_while(|line| line.starts_with('"'));
        lines.filter_map(move |line| Some((group, line.split('"').nth(1)?)))
    });
    generated.chain([("snapshot.storage.k8s.io", "v1/VolumeSnapshotClass")])
}
