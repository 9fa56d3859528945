//! The name suffix hash of generated ConfigMaps and Secrets.
//!
//! Identical to kustomize's, for it is part of the name: ten digits of the SHA-256 of the object's JSON, with the
//! digits replaced that could form a word.

use serde_json::{Map, Value, json};
use sha2::{Digest, Sha256};

use super::go_json;
use super::object::Object;

/// The hash of an object, without the dash.
pub(super) fn suffix(object: &Object) -> String {
    let json = object.node.to_json();
    let mut fields = Map::new();
    if let Some(binary) = json.get("binaryData") {
        fields.insert("binaryData".into(), binary.clone());
    }
    let data = json.get("data").cloned().unwrap_or_else(|| json!(""));
    fields.insert("data".into(), data);
    fields.insert("kind".into(), json["kind"].clone());
    // kustomize looks up `metadata/name` as a single key, and finds nothing.
    fields.insert("name".into(), json!(""));
    if object.kind() == "Secret" {
        if let Some(texts) = json.get("stringData").filter(|texts| texts.is_object()) {
            fields.insert("stringData".into(), texts.clone());
        }
        fields.insert(
            "type".into(),
            json.get("type").cloned().unwrap_or_else(|| json!("")),
        );
    }
    let text = go_json::text(&Value::Object(fields), false);
    let digest = Sha256::digest(text.as_bytes());
    let hex = hex::encode(digest);
    hex.chars().take(10).map(harmless).collect()
}

fn harmless(digit: char) -> char {
    match digit {
        '0' => 'g',
        '1' => 'h',
        '3' => 'k',
        'a' => 'm',
        'e' => 't',
        other => other,
    }
}
