//! Validation of the keywords of a schema (`ValidateCustomResourceDefinitionOpenAPISchema`).
//! Whether a schema is structural is judged in [`super::structural`].

use serde_json::{Map, Value};

use super::cause::Cause;
use super::node::ValueType;
use super::path::{child, index, key};
use super::structural::properties;
use super::{list_rules, rules};

type Object = Map<String, Value>;

/// Keywords of JSON Schema that Kubernetes does not take.
const UNSUPPORTED: [(&str, &str); 6] = [
    ("id", "id is not supported"),
    ("additionalItems", "additionalItems is not supported"),
    ("patternProperties", "patternProperties is not supported"),
    ("definitions", "definitions is not supported"),
    ("dependencies", "dependencies is not supported"),
    ("$ref", "$ref is not supported"),
];

const PRESERVE: &str = "x-kubernetes-preserve-unknown-fields";

/// What is wrong with the keywords of a schema and of all schemas in it.
pub(super) fn check(schema: &Value) -> Vec<Cause> {
    let mut causes = Vec::new();
    if let Value::Object(schema) = schema {
        check_schema(schema, "", &mut causes);
        for name in ["apiVersion", "kind", "metadata"] {
            if let Some(property) = schema.get("properties").and_then(|all| all.get(name)) {
                forbid_defaults(property, &key("properties", name), name, &mut causes);
            }
        }
    }
    causes
}

/// Whether a schema says things that no structure can be made of.
pub(super) fn prevent_structure(schema: &Value) -> bool {
    let Value::Object(schema) = schema else {
        return false;
    };
    let is_set = |name: &str| match schema.get(name) {
        None | Some(Value::Null) => false,
        Some(Value::String(text)) => !text.is_empty(),
        Some(_) => true,
    };
    UNSUPPORTED.iter().any(|(name, _)| is_set(name))
        || is_set("$schema")
        || schema.get("items").is_some_and(Value::is_array)
        || schema.get(PRESERVE) == Some(&Value::Bool(false))
        || parts(schema, "")
            .iter()
            .any(|(part, _)| prevent_structure(part))
}

/// The schemas right within a schema, with their paths.
fn parts<'a>(schema: &'a Object, at: &str) -> Vec<(&'a Value, String)> {
    let mut found: Vec<(&Value, String)> = Vec::new();
    let single = ["additionalProperties", "items", "not"];
    for name in single {
        match schema.get(name) {
            Some(part @ Value::Object(_)) => found.push((part, child(at, name))),
            Some(Value::Array(parts)) => {
                let at = child(at, name);
                let parts = parts.iter().enumerate();
                found.extend(parts.map(|(position, part)| (part, index(&at, position))));
            }
            _ => {}
        }
    }
    for name in ["properties", "definitions", "dependencies"] {
        let named = schema.get(name).and_then(Value::as_object);
        let at = child(at, name);
        let named = named.into_iter().flatten();
        found.extend(named.map(|(name, part)| (part, key(&at, name))));
    }
    for name in ["allOf", "anyOf", "oneOf"] {
        let listed = schema.get(name).and_then(Value::as_array);
        let at = child(at, name);
        let listed = listed.into_iter().flatten().enumerate();
        found.extend(listed.map(|(position, part)| (part, index(&at, position))));
    }
    found
}

fn check_schema(schema: &Object, at: &str, causes: &mut Vec<Cause>) {
    check_type(schema, at, causes);
    for (name, detail) in UNSUPPORTED {
        if schema.get(name).is_some_and(|value| !value.is_null()) {
            causes.push(Cause::forbidden(child(at, name), detail));
        }
    }
    if schema.get("items").is_some_and(Value::is_array) {
        let detail = "items must be a schema object and not an array";
        causes.push(Cause::forbidden(child(at, "items"), detail));
    }
    if schema.get("uniqueItems") == Some(&Value::Bool(true)) {
        let detail =
            "uniqueItems cannot be set to true since the runtime complexity becomes quadratic";
        causes.push(Cause::forbidden(child(at, "uniqueItems"), detail));
    }
    check_map(schema, at, causes);
    if schema.get(PRESERVE) == Some(&Value::Bool(false)) {
        let detail = "must be true or undefined";
        causes.push(Cause::invalid(
            child(at, PRESERVE),
            &Value::Bool(false),
            detail,
        ));
    }
    list_rules::check(schema, at, causes);
    rules::check_words(schema, at, causes);
    for (part, at) in parts(schema, at) {
        if let Value::Object(part) = part {
            check_schema(part, &at, causes);
        }
    }
}

fn check_type(schema: &Object, at: &str, causes: &mut Vec<Cause>) {
    let Some(Value::String(name)) = schema.get("type") else {
        return;
    };
    if !name.is_empty() && ValueType::parse(name).is_none() {
        let known = ["array", "boolean", "integer", "number", "object", "string"];
        let known = known.map(str::to_owned);
        let value = Value::from(name.as_str());
        causes.push(Cause::not_supported(child(at, "type"), &value, &known));
    }
    if name == "null" {
        let detail = "type cannot be set to null, use nullable as an alternative";
        causes.push(Cause::forbidden(child(at, "type"), detail));
    }
}

/// Maps have free keys or named fields, not both.
fn check_map(schema: &Object, at: &str, causes: &mut Vec<Cause>) {
    let additional = schema.get("additionalProperties");
    let has_properties = !properties(schema, at).is_empty();
    if has_properties && matches!(additional, Some(Value::Bool(false) | Value::Object(_))) {
        let detail = "additionalProperties and properties are mutual exclusive";
        causes.push(Cause::forbidden(child(at, "additionalProperties"), detail));
    }
    let Some(map_type) = schema.get("x-kubernetes-map-type") else {
        return;
    };
    if !matches!(map_type.as_str(), Some("atomic" | "granular")) {
        let known = ["atomic", "granular"].map(str::to_owned);
        let field = child(at, "x-kubernetes-map-type");
        causes.push(Cause::not_supported(field, map_type, &known));
    }
    let detail = "must be object if x-kubernetes-map-type is specified";
    list_rules::require_type(schema, at, "object", detail, causes);
}

/// What every resource has is not defaulted by its schema.
fn forbid_defaults(schema: &Value, at: &str, resource_field: &str, causes: &mut Vec<Cause>) {
    let Value::Object(schema) = schema else {
        return;
    };
    if schema.get("default").is_some_and(|value| !value.is_null()) {
        let detail = format!("must not be set in top-level {resource_field}");
        causes.push(Cause::forbidden(child(at, "default"), detail));
    }
    for (part, at) in parts(schema, at) {
        forbid_defaults(part, &at, resource_field, causes);
    }
}
