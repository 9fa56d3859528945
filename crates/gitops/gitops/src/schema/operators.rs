//! Schemas of the usual operators. Each file has the `spec` of the kinds of one API group, and the types in them.

use serde_json::{Value, json};

/// The key of the date on which the definitions were taken from their project.
pub(super) const DATE: &str = "x-nico-date";

const GROUPS: [(&str, &str); 8] = [
    (
        "cert-manager.io",
        include_str!("operators/cert-manager.io.json"),
    ),
    ("cilium.io", include_str!("operators/cilium.io.json")),
    (
        "external-secrets.io",
        include_str!("operators/external-secrets.io.json"),
    ),
    (
        "gateway.networking.k8s.io",
        include_str!("operators/gateway.networking.k8s.io.json"),
    ),
    (
        "grafana.integreatly.org",
        include_str!("operators/grafana.integreatly.org.json"),
    ),
    (
        "monitoring.coreos.com",
        include_str!("operators/monitoring.coreos.com.json"),
    ),
    (
        "postgresql.cnpg.io",
        include_str!("operators/postgresql.cnpg.io.json"),
    ),
    (
        "snapshot.storage.k8s.io",
        include_str!("operators/snapshot.storage.k8s.io.json"),
    ),
];

/// The schema for `group/version/Kind`.
pub(super) fn schema(key: &str) -> Option<Value> {
    let (group, kind) = key.split_once('/')?;
    if key == "snapshot.storage.k8s.io/v1/VolumeSnapshotClass" {
        return Some(snapshot_class());
    }
    let (_, text) = GROUPS.iter().find(|(known, _)| *known == group)?;
    let mut schema: Value = serde_json::from_str(text).expect("the file is generated");
    // Cilium's policies may have a list `specs` instead.
    let spec = schema["kinds"].get(kind)?;
    schema["properties"] = match group {
        "cilium.io" => json!({"spec": spec, "specs": {"type": "array", "items": spec}}),
        _ => json!({"spec": spec}),
    };
    Some(schema)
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
