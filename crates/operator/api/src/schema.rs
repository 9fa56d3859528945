//! OpenAPI schema fragments that cannot be derived from the Rust types.

use schemars::{Schema, SchemaGenerator, json_schema};

/// A list of Kubernetes conditions: a map keyed by `type`, so that server-side apply merges
/// it condition by condition.
pub(crate) fn conditions(generator: &mut SchemaGenerator) -> Schema {
    let item =
        generator.subschema_for::<k8s_openapi::apimachinery::pkg::apis::meta::v1::Condition>();
    json_schema!({
        "type": "array",
        "items": item,
        "x-kubernetes-list-type": "map",
        "x-kubernetes-list-map-keys": ["type"],
    })
}

/// An object with arbitrary content, such as hardware facts or the report of another tool.
pub(crate) fn free_form(_: &mut SchemaGenerator) -> Schema {
    json_schema!({
        "type": "object",
        "x-kubernetes-preserve-unknown-fields": true,
    })
}

/// A list of unique Machine names.
pub(crate) fn machine_names(_: &mut SchemaGenerator) -> Schema {
    json_schema!({
        "type": "array",
        "maxItems": 400,
        "x-kubernetes-list-type": "set",
        "items": {
            "type": "string",
            "minLength": 1,
            "maxLength": 253,
            "pattern": crate::names::DNS_1123_SUBDOMAIN,
        },
    })
}

/// A standard Kubernetes label selector.
pub(crate) fn label_selector(_: &mut SchemaGenerator) -> Schema {
    json_schema!({
        "type": "object",
        "nullable": true,
        "x-kubernetes-map-type": "atomic",
        "properties": {
            "matchLabels": {
                "description": "Labels that an object must have, each with exactly this value.",
                "type": "object",
                "additionalProperties": {"type": "string"},
            },
            "matchExpressions": {
                "description": "Label selector requirements. An object must meet all of them.",
                "type": "array",
                "x-kubernetes-list-type": "atomic",
                "items": {
                    "type": "object",
                    "required": ["key", "operator"],
                    "properties": {
                        "key": {"description": "Label key that the requirement applies to.", "type": "string", "minLength": 1},
                        "operator": {
                            "description": "Relationship between the label and the values.",
                            "type": "string",
                            "enum": ["In", "NotIn", "Exists", "DoesNotExist"],
                        },
                        "values": {
                            "description": "Values for In and NotIn; empty for Exists and DoesNotExist.",
                            "type": "array",
                            "x-kubernetes-list-type": "atomic",
                            "items": {"type": "string"},
                        },
                    },
                },
            },
        },
    })
}

/// A duration such as `90s`, `1h30m` or `1d`.
pub(crate) fn duration(_: &mut SchemaGenerator) -> Schema {
    json_schema!({
        "type": "string",
        "pattern": crate::duration::PATTERN,
    })
}

/// An integer of at least 1, or a percentage.
pub(crate) fn number_or_percentage(_: &mut SchemaGenerator) -> Schema {
    json_schema!({"x-kubernetes-int-or-string": true})
}

/// Days of the week, each in full or in three letters, and also in lower case.
pub(crate) fn days(_: &mut SchemaGenerator) -> Schema {
    let days = [
        "Monday",
        "Tuesday",
        "Wednesday",
        "Thursday",
        "Friday",
        "Saturday",
        "Sunday",
    ];
    let names = [days, days.map(|it| &it[..3])].concat();
    let lowercase = names.iter().map(|it| it.to_lowercase());
    let all = Vec::from_iter(names.iter().map(ToString::to_string).chain(lowercase));
    json_schema!({"type": "array", "items": {"type": "string", "enum": all}})
}
