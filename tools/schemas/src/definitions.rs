//! Schemas from CustomResourceDefinitions, for the API groups without bindings or with outdated ones.

use std::collections::BTreeMap;
use std::io::Read;

use anyhow::Context;
use serde_json::{Map, Value, json};

/// The keywords that are kept as they are. Descriptions, patterns and CEL rules would multiply the size.
const KEPT: [&str; 3] = ["type", "enum", "x-kubernetes-preserve-unknown-fields"];

/// Fields with large types of Kubernetes. Only their own type is kept.
const EMBEDDED: [&str; 6] = [
    "affinity",
    "envoyHpa",
    "initContainers",
    "moverAffinity",
    "moverVolumes",
    "volumes",
];

/// The schemas of `spec` in a stream of JSON documents, by group and `version/Kind`. A later definition replaces an
/// earlier one, and other objects are skipped.
pub fn read(input: impl Read) -> anyhow::Result<BTreeMap<String, BTreeMap<String, Value>>> {
    let mut groups = BTreeMap::<String, BTreeMap<String, Value>>::new();
    for document in serde_json::Deserializer::from_reader(input).into_iter::<Value>() {
        let document = document.context("cannot read the definitions as JSON")?;
        if document["kind"] != "CustomResourceDefinition" {
            continue;
        }
        let text = |value: &Value| value.as_str().unwrap_or_default().to_owned();
        let definition = &document["spec"];
        let kinds = groups.entry(text(&definition["group"])).or_default();
        for version in definition["versions"].as_array().into_iter().flatten() {
            let name = text(&version["name"]) + "/" + &text(&definition["names"]["kind"]);
            let spec = &version["schema"]["openAPIV3Schema"]["properties"]["spec"];
            kinds.insert(name, reduced(spec));
        }
    }
    Ok(groups)
}

fn reduced(schema: &Value) -> Value {
    let kept = KEPT
        .iter()
        .filter_map(|key| Some((key.to_string(), schema.get(key)?.clone())));
    let mut result = Value::Object(kept.collect());
    for key in ["items", "additionalProperties"] {
        if let Some(part) = schema.get(key) {
            result[key] = reduced(part);
        }
    }
    if let Some(fields) = schema["properties"].as_object() {
        let fields = fields
            .iter()
            .map(|(name, field)| match EMBEDDED.contains(&name.as_str()) {
                true => (name.clone(), json!({"type": field["type"]})),
                false => (name.clone(), reduced(field)),
            });
        result["properties"] = fields.collect::<Map<_, _>>().into();
    }
    if let Some(required) = schema["required"].as_array() {
        let has_default = |name: &str| schema["properties"][name].get("default").is_some();
        let names = required.iter().filter_map(Value::as_str);
        result["required"] = names.filter(|name| !has_default(name)).collect();
    }
    result
}
