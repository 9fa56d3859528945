//! Schemas and paths of single kinds.

use serde_json::{Map, Value, json};

use crate::registry::{Kind, Source};
use nico_apiserver_schema::MergeType;

use super::merge_keys;

/// Where schemas refer to each other.
pub(super) const REFERENCE: &str = "#/components/schemas/";
const OBJECT_META: &str = "io.k8s.apimachinery.pkg.apis.meta.v1.ObjectMeta";

/// Adds the schema of a kind and all that it refers to.
pub(super) fn add(kind: &Kind, schemas: &mut Map<String, Value>) {
    let name = name(kind);
    match &kind.source {
        Source::BuiltIn(built_in) => {
            for (name, mut schema) in built_in.definitions() {
                make_usual(&name, &mut schema);
                schemas.entry(name).or_insert(schema);
            }
            let merge_type = MergeType::of_builtin(&kind.group, &kind.kind);
            merge_keys::annotate(schemas, &name, &merge_type);
        }
        Source::Custom(custom) => {
            use k8s_openapi::apimachinery::pkg::apis::meta::v1::ObjectMeta;
            for (name, schema) in crate::types::open_api_definitions::<ObjectMeta>() {
                schemas.entry(name).or_insert(schema);
            }
            let mut schema = custom.open_api.clone();
            if !schema.is_object() {
                schema = json!({"type": "object"});
            }
            for (field, value) in [
                (
                    "apiVersion",
                    json!({"type": "string", "description": API_VERSION}),
                ),
                ("kind", json!({"type": "string", "description": KIND})),
                (
                    "metadata",
                    json!({
                        "allOf": [{"$ref": format!("{REFERENCE}{OBJECT_META}")}],
                        "description": METADATA,
                    }),
                ),
            ] {
                schema["properties"][field] = value;
            }
            schemas.insert(name.clone(), schema);
        }
    }
    let Some(schema) = schemas.get_mut(&name) else {
        return;
    };
    let own = json!({"group": kind.group, "version": kind.version, "kind": kind.kind});
    schema["x-kubernetes-group-version-kind"] = json!([own]);
}

/// Some types have schemas that say less, or something else, than what they look like in Rust.
fn make_usual(name: &str, schema: &mut Value) {
    if let Some(required) = schema.get_mut("required").and_then(Value::as_array_mut) {
        required.retain(|field| field != "metadata");
    }
    if schema["required"] == json!([])
        && let Some(fields) = schema.as_object_mut()
    {
        fields.shift_remove("required");
    }
    let description = schema["description"].clone();
    let short = name.rsplit('.').next().unwrap_or_default();
    *schema = match short {
        // Any value at all.
        "JSON"
        | "JSONSchemaPropsOrArray"
        | "JSONSchemaPropsOrBool"
        | "JSONSchemaPropsOrStringArray" => json!({"description": description}),
        "IntOrString" => {
            json!({"type": "string", "format": "int-or-string", "description": description})
        }
        "Quantity" => json!({"type": "string", "description": description}),
        _ => return,
    };
}

const API_VERSION: &str = "APIVersion defines the versioned schema of this representation of an \
    object. Servers should convert recognized schemas to the latest internal value, and may reject \
    unrecognized values.";
const KIND: &str = "Kind is a string value representing the REST resource this object represents. \
    Cannot be updated. In CamelCase.";
const METADATA: &str = "Standard object's metadata.";

/// In OpenAPI 3.0 nothing may stand beside a reference but in `allOf`.
pub(super) fn wrap_references(schema: &mut Value) {
    match schema {
        Value::Object(map) => {
            // A field may be called `$ref`; only texts are references.
            if map.len() > 1
                && map.get("$ref").is_some_and(Value::is_string)
                && let Some(reference) = map.shift_remove("$ref")
            {
                map.insert("allOf".to_owned(), json!([{"$ref": reference}]));
            }
            for value in map.values_mut() {
                wrap_references(value);
            }
        }
        Value::Array(list) => list.iter_mut().for_each(wrap_references),
        _ => {}
    }
}

/// Rewrites schemas for Swagger 2, which knows references by another path and fewer words.
pub(super) fn to_v2(schema: &mut Value) {
    match schema {
        Value::Object(map) => {
            if let Some(Value::Array(all)) = map.get("allOf")
                && let [single] = all.as_slice()
                && let Some(reference) = single.get("$ref").cloned()
            {
                map.shift_remove("allOf");
                map.insert("$ref".to_owned(), reference);
            }
            if let Some(Value::String(reference)) = map.get_mut("$ref") {
                *reference = reference.replace(REFERENCE, "#/definitions/");
            }
            // kubectl would refuse all fields but those that are named.
            if map.get("x-kubernetes-preserve-unknown-fields") == Some(&Value::Bool(true)) {
                map.shift_remove("properties");
            }
            for word in ["oneOf", "anyOf", "not", "nullable"] {
                if map.get(word).is_some_and(|value| !is_property(value)) {
                    map.shift_remove(word);
                }
            }
            for value in map.values_mut() {
                to_v2(value);
            }
        }
        Value::Array(list) => list.iter_mut().for_each(to_v2),
        _ => {}
    }
}

/// Fields may be called like the words of the schema language; their schemas are objects.
fn is_property(value: &Value) -> bool {
    value.is_object()
}

/// The name of a kind's schema.
fn name(kind: &Kind) -> String {
    match &kind.source {
        Source::BuiltIn(built_in) => built_in.name().into_owned(),
        Source::Custom(_) => {
            let reversed: Vec<&str> = kind.group.rsplit('.').collect();
            format!("{}.{}.{}", reversed.join("."), kind.version, kind.kind)
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::registry::Registry;

    #[test]
    fn a_kind_requires_what_has_no_sense_without_it_but_no_metadata() {
        for (group, plural, required) in [
            (
                "authorization.k8s.io",
                "subjectaccessreviews",
                json!(["spec"]),
            ),
            ("", "pods", Value::Null),
        ] {
            let kind = Registry::new().find(group, "v1", plural).unwrap();
            let mut schemas = Map::new();
            add(&kind, &mut schemas);
            assert_eq!(schemas[&name(&kind)]["required"], required, "{plural}");
        }
    }
}
