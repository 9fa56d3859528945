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
    let mut schema = part_for(text, kind)?;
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

/// The content of a file, with null in place of the types that a kind does not use. Each type has a line of its own,
/// and most kinds need few of them.
fn part_for(text: &str, kind: &str) -> Option<Value> {
    let parse = |json: &str| serde_json::from_str::<Value>(json).expect("the file is generated");
    let (head, types) = text.split_once("\n\"t\":[")?;
    let mut schema = parse(&format!("{head}\"t\":[]}}"));
    let lines = Vec::from_iter(types.trim_start().lines());
    let mut types = vec![Value::Null; lines.len()];
    let mut wanted = Vec::from_iter(references(&schema["kinds"].get(kind)?.to_string()));
    while let Some(index) = wanted.pop() {
        if types[index].is_null() {
            types[index] = parse(lines[index].trim_end_matches(','));
            wanted.extend(references(lines[index]));
        }
    }
    schema["t"] = types.into();
    Some(schema)
}

/// The indexes of the types that a JSON text refers to.
fn references(json: &str) -> impl Iterator<Item = usize> {
    let rests = json.split("\"#/t/").skip(1);
    rests.filter_map(|rest| rest.split('"').next()?.parse().ok())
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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_kind_has_all_the_types_that_it_refers_to() {
        for (group, text) in GROUPS {
            let whole: Value = serde_json::from_str(text).unwrap();
            for (kind, spec) in whole["kinds"].as_object().unwrap() {
                let part = part_for(text, kind).unwrap();
                assert_eq!(part[DATE], whole[DATE]);
                let (mut open, mut seen) = (vec![spec], std::collections::HashSet::new());
                while let Some(value) = open.pop() {
                    open.extend(value.as_object().into_iter().flat_map(|it| it.values()));
                    open.extend(value.as_array().into_iter().flatten());
                    let pointer = value.as_str().and_then(|it| it.strip_prefix('#'));
                    if let Some(pointer) = pointer.filter(|it| seen.insert(*it)) {
                        let expected = whole.pointer(pointer);
                        assert_eq!(part.pointer(pointer), expected, "{group} {kind}");
                        open.extend(expected);
                    }
                }
            }
        }
    }
}
