//! Schemas that are refused.

use std::fs;
use std::path::Path;

use serde_json::{Value, json};

use super::lines;
use crate::Schema;

/// What is said about a schema whose `spec` has these properties.
fn refusals(spec: Value) -> Vec<String> {
    let schema = json!({"type": "object", "properties":
        {"spec": {"type": "object", "properties": spec}}});
    Schema::parse(&schema).map_or_else(|causes| lines(&causes), |_| Vec::new())
}

#[test]
fn schemas_must_be_structural() {
    for (spec, line) in [
        (
            json!({"a": {"properties": {"b": {"type": "string"}}}}),
            "properties[spec].properties[a].type: Required value: must not be empty for specified \
          object fields (FieldValueRequired)",
        ),
        (
            json!({"a": {"type": "array"}}),
            "properties[spec].properties[a].items: Required value: must be specified \
          (FieldValueRequired)",
        ),
        (
            json!({"a": {"type": "object", "properties": {"b": {"type": "string"}},
                      "additionalProperties": {"type": "string"}}}),
            "properties[spec].properties[a].additionalProperties: Forbidden: additionalProperties \
          and properties are mutual exclusive (FieldValueForbidden)",
        ),
        (
            json!({"a": {"type": "object", "anyOf": [{"properties": {"b": {"type": "string"}}}]}}),
            "properties[spec].properties[a].anyOf[0].properties[b].type: Forbidden: must be empty \
          to be structural (FieldValueForbidden)",
        ),
        (
            json!({"a": {"type": "array", "items": {}}}),
            "properties[spec].properties[a].items.type: Required value: must not be empty for \
          specified array items (FieldValueRequired)",
        ),
        (
            json!({"a": {"type": "array", "items": {"type": "string"}, "uniqueItems": true}}),
            "properties[spec].properties[a].uniqueItems: Forbidden: uniqueItems cannot be set to \
          true since the runtime complexity becomes quadratic (FieldValueForbidden)",
        ),
        (
            json!({"a": {"type": "string", "default": 5}}),
            "properties[spec].properties[a].default: Invalid value: \"integer\":  in body must be of \
          type string: \"integer\" (FieldValueTypeInvalid)",
        ),
        (
            json!({"a": {"type": "array", "x-kubernetes-list-type": "map",
                      "x-kubernetes-list-map-keys": ["id"], "items": {"type": "object",
                      "properties": {"id": {"type": "string"}}}}}),
            "properties[spec].properties[a].items.properties[id].default: Required value: this \
          property is in x-kubernetes-list-map-keys, so it must have a default or be a required \
          property (FieldValueRequired)",
        ),
        (
            json!({"a": {"type": "string", "x-kubernetes-validations": [{"rule": " "}]}}),
            "properties[spec].properties[a].x-kubernetes-validations[0].rule: Required value: rule \
          is not specified (FieldValueRequired)",
        ),
    ] {
        assert_eq!(refusals(spec), [line]);
    }
    assert_eq!(
        lines(&Schema::parse(&json!({"type": "string"})).unwrap_err()),
        ["type: Invalid value: \"string\": must be object at the root (FieldValueInvalid)"]
    );
}

/// The parts of the causes about a schema: field, relative to the properties of `spec`, and reason.
fn fields(spec: Value) -> Vec<String> {
    let schema = json!({"type": "object", "properties":
        {"spec": {"type": "object", "properties": spec}}});
    let causes = Schema::parse(&schema).err().unwrap_or_default();
    let words = |cause: &crate::Cause| {
        let field = cause.field.strip_prefix("properties[spec].properties");
        let reason = cause.reason.as_str().trim_start_matches("FieldValue");
        format!("{} {reason}", field.unwrap_or(&cause.field))
    };
    causes.iter().map(words).collect()
}

#[test]
fn only_what_stands_on_firm_ground_is_checked_further() {
    let bad_rule = json!({"type": "string", "x-kubernetes-validations": [{"rule": "self=="}]});
    let of_rule = "[b].x-kubernetes-validations[0].rule Invalid";
    let list = json!({"type": "array", "items": {"type": "string"}, "uniqueItems": true});
    for (a, expected) in [
        (json!({"type": "string"}), vec![of_rule]),
        (
            json!({"type": "string", "default": 5}),
            vec!["[a].default TypeInvalid"],
        ),
        (list, vec![of_rule, "[a].uniqueItems Forbidden"]),
        (json!({"$ref": "#/x"}), vec!["[a].$ref Forbidden"]),
        (
            json!({"patternProperties": {"x": {}}}),
            vec!["[a].patternProperties Forbidden"],
        ),
        (json!({}), vec!["[a].type Required"]),
        (
            json!({"type": "null"}),
            vec![of_rule, "[a].type NotSupported", "[a].type Forbidden"],
        ),
    ] {
        assert_eq!(fields(json!({"a": a, "b": bad_rule})), expected, "{a}");
    }
    let above = json!({"o": {"type": "object", "properties": {"a": {"type": "null"}},
        "x-kubernetes-validations": [{"rule": "self=="}]}});
    let expected = [
        "[o].properties[a].type NotSupported",
        "[o].properties[a].type Forbidden",
    ];
    assert_eq!(fields(above), expected);
    let with_schema = json!({"type": "object", "$schema": "x"});
    assert_eq!(Schema::parse(&with_schema).unwrap_err()[0].field, "");
}

#[test]
fn defaults_fit_their_schema_as_they_stand() {
    let object = json!({"type": "object", "required": ["a"], "properties": {
        "a": {"type": "integer", "default": 1}}});
    let resource = json!({"type": "object", "x-kubernetes-embedded-resource": true,
        "x-kubernetes-preserve-unknown-fields": true});
    let ruled = json!({"type": "integer", "x-kubernetes-validations": [
        {"rule": "self > 3 || (oldSelf.hasValue() && self == 2)", "optionalOldSelf": true}]});
    let numbers = json!({"type": "array", "items": {"type": "integer"}});
    for (schema, default, expected) in [
        (&object, json!({"a": 2}), vec![]),
        (&object, json!({}), vec!["[a].default.a Required"]),
        (
            &object,
            json!({"a": null}),
            vec!["[a].default.a TypeInvalid"],
        ),
        (
            &object,
            json!({"a": 1, "b": 1}),
            vec!["[a].default Invalid"],
        ),
        (&numbers, json!(["x"]), vec!["[a].default.[0] TypeInvalid"]),
        (
            &json!({"type": "integer", "format": "int32"}),
            json!(2_147_483_648_i64),
            vec!["[a].default Invalid"],
        ),
        (&ruled, json!(4), vec![]),
        (&ruled, json!(2), vec!["[a].default Invalid"]),
        (
            &resource,
            json!({"apiVersion": "v1", "kind": "Pod", "metadata": {"own": 1}}),
            vec![],
        ),
        (
            &resource,
            json!({"apiVersion": 1}),
            vec![
                "[a].default.apiVersion Invalid",
                "[a].default.kind Required",
            ],
        ),
    ] {
        let mut schema = schema.clone();
        schema["default"] = default;
        assert_eq!(fields(json!({"a": schema})), expected, "{schema}");
    }
}

#[test]
fn a_map_may_forbid_further_fields() {
    let closed = json!({"type": "object", "additionalProperties": false});
    assert_eq!(fields(json!({"a": closed})), [""; 0]);
    let with_fields = json!({"type": "object", "additionalProperties": false,
        "properties": {"b": {"type": "string"}}});
    let expected = ["[a].additionalProperties Forbidden"];
    assert_eq!(fields(json!({"a": with_fields})), expected);
}

#[test]
fn rules_that_do_not_compile_are_refused() {
    for (rule, at) in [
        (json!({"rule": "self >"}), "rule"),
        (json!({"rule": "self == 1"}), "rule"),
        (json!({"rule": "self.field == 'x'"}), "rule"),
        (
            json!({"rule": "true", "messageExpression": "'a' +"}),
            "messageExpression",
        ),
        (json!({"rule": "true", "reason": "Whatever"}), "reason"),
        (json!({"rule": "true", "fieldPath": ".none"}), "fieldPath"),
        (json!({"rule": "true\n&& true"}), "message"),
        (
            json!({"rule": "true", "optionalOldSelf": true}),
            "optionalOldSelf",
        ),
    ] {
        let spec = json!({"a": {"type": "string", "x-kubernetes-validations": [rule]}});
        let found = refusals(spec);
        let field = format!("properties[spec].properties[a].x-kubernetes-validations[0].{at}: ");
        assert!(
            found.len() == 1 && found[0].starts_with(&field),
            "{found:?}"
        );
    }
    let rules = json!([{"rule": "self == oldSelf"}]);
    let item = json!({"type": "string", "maxLength": 9, "x-kubernetes-validations": rules});
    assert_eq!(
        refusals(json!({"l": {"type": "array", "maxItems": 9, "items": item}})),
        [
            "properties[spec].properties[l].items.x-kubernetes-validations[0].rule: Invalid value: \
             \"self == oldSelf\": oldSelf cannot be used on the uncorrelatable portion of the \
             schema within properties[spec].properties[l] (FieldValueInvalid)"
        ]
    );
    // The entries of a map are found again by their keys, whoever owns it.
    let map = json!({"type": "object", "maxProperties": 9, "additionalProperties": item,
        "x-kubernetes-map-type": "atomic"});
    assert_eq!(refusals(json!({"m": map})), [""; 0]);
}

#[test]
fn lists_that_are_merged_have_items_that_can_be_told_apart() {
    let list = |of: &str, item: Value| {
        json!({"l": {"type": "array", "x-kubernetes-list-type": of,
            "x-kubernetes-list-map-keys": if of == "map" { json!(["k"]) } else { json!([]) },
            "items": item}})
    };
    let keyed = |key: Value| json!({"type": "object", "required": ["k"], "properties": {"k": key}});
    let mut nullable = keyed(json!({"type": "string"}));
    nullable["nullable"] = true.into();
    for (spec, line) in [
        (
            list("set", json!({"type": "string", "nullable": true})),
            "items.nullable: Forbidden: cannot be nullable when x-kubernetes-list-type is set \
             (FieldValueForbidden)",
        ),
        (
            list("map", nullable),
            "items.nullable: Forbidden: cannot be nullable when x-kubernetes-list-type is map \
             (FieldValueForbidden)",
        ),
        (
            list("set", json!({"type": "object"})),
            "items.x-kubernetes-map-type: Invalid value: null: must be atomic as item of a list \
             with x-kubernetes-list-type=set (FieldValueInvalid)",
        ),
        (
            list(
                "map",
                keyed(json!({"type": "array", "items": {"type": "string"}})),
            ),
            "items.properties[k].type: Invalid value: \"object\": must be a scalar type if parent \
             array's x-kubernetes-list-type is map (FieldValueInvalid)",
        ),
        (
            list("bag", json!({"type": "string"})),
            "x-kubernetes-list-type: Unsupported value: \"bag\": supported values: \"atomic\", \
             \"set\", \"map\" (FieldValueNotSupported)",
        ),
    ] {
        let line = format!("properties[spec].properties[l].{line}");
        assert_eq!(refusals(spec), [line]);
    }
}

#[test]
fn alternatives_may_say_more_of_what_is_an_integer_or_a_text() {
    let value = |first: Value| json!({"v": {"x-kubernetes-int-or-string": true, "allOf": [first, {"pattern": "^a"}]}});
    let types = json!([{"type": "integer"}, {"type": "string"}]);
    assert_eq!(refusals(value(json!({"anyOf": types}))), [""; 0]);
    let with_more = json!({"anyOf": types, "pattern": "b$"});
    assert_eq!(refusals(value(with_more)), [""; 0]);
    let untyped = json!({"anyOf": types, "title": "t"});
    assert_eq!(refusals(value(untyped)).len(), 1);
}

#[test]
fn generated_definitions_are_accepted() {
    let directory = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../../crds");
    let files: Vec<_> = fs::read_dir(directory).unwrap().flatten().collect();
    assert!(!files.is_empty());
    for file in files {
        let text = fs::read_to_string(file.path()).unwrap();
        let definition: Value = serde_saphyr::from_str(&text).unwrap();
        for version in definition["spec"]["versions"].as_array().unwrap() {
            let parsed = Schema::parse(&version["schema"]["openAPIV3Schema"]);
            assert!(parsed.is_ok(), "{file:?}: {:?}", parsed.err());
        }
    }
}

#[test]
fn metadata_at_the_root_is_only_restricted_in_its_names() {
    for (metadata, good) in [
        (json!({"type": "object"}), true),
        (
            json!({"type": "object", "properties": {"name": {"type": "string", "pattern": "^a"}}}),
            true,
        ),
        (
            json!({"type": "object", "description": "What it is."}),
            false,
        ),
        (json!({"type": "object", "required": ["name"]}), false),
        (
            json!({"type": "object", "properties": {"labels": {"type": "object"}}}),
            false,
        ),
    ] {
        let schema = json!({"type": "object", "properties": {"metadata": metadata}});
        assert_eq!(Schema::parse(&schema).is_ok(), good, "{schema}");
    }
}

#[test]
fn what_every_resource_has_is_not_defaulted() {
    let schema = json!({"type": "object", "properties": {
        "metadata": {"type": "object", "properties": {
            "name": {"type": "string", "default": "one"},
        }},
    }});
    let causes = Schema::parse(&schema).unwrap_err();
    let fields: Vec<_> = causes.iter().map(|cause| cause.field.as_str()).collect();
    assert_eq!(
        fields,
        ["properties[metadata].properties[name].default"],
        "{causes:?}"
    );
}
