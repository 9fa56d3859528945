//! Ownership recorded before the types of a definition changed.

use serde_json::{Map, Value};

use nico_apiserver_schema::MergeType;

/// Adapts owned fields, as managed fields write them, to lists and maps that have become one value
/// since: who owned something in them owns the whole.
pub(super) fn adapt(fields: &mut Value, merge_type: &MergeType) {
    for (step, within) in fields.as_object_mut().into_iter().flatten() {
        let within_type = match step.strip_prefix("f:") {
            Some(name) => merge_type.field(name),
            None => merge_type.element(),
        };
        if within_type.is_one_value() {
            *within = Value::Object(Map::new());
        } else {
            adapt(within, within_type);
        }
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use nico_apiserver_schema::Schema;

    #[test]
    fn parts_of_what_has_become_one_value_become_the_whole() {
        let text = json!({"type": "string"});
        let keyed = json!({"type": "array", "x-kubernetes-list-type": "map",
            "x-kubernetes-list-map-keys": ["k"], "items": {"type": "object", "required": ["k"],
                "properties": {"k": text, "list": {"type": "array", "items": text}}}});
        let schema = json!({"type": "object", "properties": {
            "list": {"type": "array", "items": text},
            "map": {"type": "object", "additionalProperties": text, "x-kubernetes-map-type": "atomic"},
            "granular": {"type": "object", "additionalProperties": text},
            "keyed": keyed,
        }});
        let merge_type = Schema::parse(&schema).unwrap().merge_type();
        for (mut owned, expected) in [
            (json!({"f:list": {"v:\"a\"": {}}}), json!({"f:list": {}})),
            (
                json!({"f:list": {".": {}, "k:{\"k\":\"a\"}": {"f:v": {}}}}),
                json!({"f:list": {}}),
            ),
            (json!({"f:map": {"f:a": {}}}), json!({"f:map": {}})),
            (json!({"f:map": {}}), json!({"f:map": {}})),
            (
                json!({"f:keyed": {"k:{\"k\":\"a\"}": {".": {}, "f:list": {"v:\"a\"": {}}}}}),
                json!({"f:keyed": {"k:{\"k\":\"a\"}": {".": {}, "f:list": {}}}}),
            ),
            (
                json!({"f:granular": {".": {}, "f:a": {}}}),
                json!({"f:granular": {".": {}, "f:a": {}}}),
            ),
            (
                json!({"f:gone": {"f:a": {"f:b": {}}}}),
                json!({"f:gone": {"f:a": {"f:b": {}}}}),
            ),
            (json!("nonsense"), json!("nonsense")),
        ] {
            adapt(&mut owned, &merge_type);
            assert_eq!(owned, expected);
        }
    }
}
