//! Validation errors of server-side apply, worded as kube-apiserver does.

use std::collections::HashSet;

use serde_json::{Map, Value};

use super::go;
use super::items::key_element;
use super::path::PathElement;
use nico_apiserver_schema::{Expected, ListType, MergeType, UndeclaredFields};

/// Whether a list may have an item twice that tells it apart: in an object that is stored, not in a
/// configuration.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Repetition {
    Allowed,
    Refused,
}

/// All that does not fit the type: fields that the schema does not have, values of another type,
/// list items without their keys, items that occur twice. Nothing if the value fits.
pub(super) fn errors(
    value: &Value,
    merge_type: &MergeType,
    repetition: Repetition,
) -> Option<String> {
    let mut search = Search {
        repetition,
        at: String::new(),
        found: Vec::new(),
    };
    search.look(value, merge_type);
    match &search.found[..] {
        [] => None,
        [one] => Some(one.clone()),
        all => Some(format!("errors:\n  {}", all.join("\n  "))),
    }
}

/// A walk through a value.
struct Search {
    repetition: Repetition,
    /// The path of the value that is looked at.
    at: String,
    found: Vec<String>,
}

impl Search {
    fn note(&mut self, why: &str) {
        self.found.push(format!("{}: {why}", self.at));
    }

    fn look(&mut self, value: &Value, merge_type: &MergeType) {
        if let Some(why) = wrong_type(value, merge_type.expected) {
            return self.note(&why);
        }
        match value {
            Value::Object(fields) => self.look_at_fields(fields, merge_type),
            Value::Array(items) => self.look_at_items(items, merge_type),
            _ => {}
        }
    }

    /// Behind a field that is not declared, the others are not looked at.
    fn look_at_fields(&mut self, fields: &Map<String, Value>, merge_type: &MergeType) {
        let outer = self.at.len();
        for (name, value) in fields {
            self.at.push('.');
            self.at.push_str(name);
            let is_declared = merge_type.undeclared != UndeclaredFields::Refused
                || merge_type.fields.contains_key(name);
            if is_declared {
                self.look(value, merge_type.field(name));
            } else {
                self.note("field not declared in schema");
            }
            self.at.truncate(outer);
            if !is_declared {
                return;
            }
        }
    }

    /// Items behind one without a name have no names that could be told.
    fn look_at_items(&mut self, items: &[Value], merge_type: &MergeType) {
        let outer = self.at.len();
        let mut seen = HashSet::new();
        for (position, item) in items.iter().enumerate() {
            let step = match step(item, position, &merge_type.list) {
                Ok(step) => step.to_string(),
                Err(why) => return self.note(&format!("element {position}: {why}")),
            };
            self.at.push_str(&step);
            self.look(item, merge_type.element());
            self.at.truncate(outer);
            if self.repetition == Repetition::Refused && seen.contains(&step) {
                self.note(&format!("duplicate entries for key {step}"));
            }
            seen.insert(step);
        }
    }
}

/// The step to an item, or why there is none.
fn step(item: &Value, position: usize, list: &ListType) -> Result<PathElement, String> {
    let refused = |why: &str| Err(why.to_owned());
    match (list, item) {
        (ListType::Atomic, _) => Ok(PathElement::Index(position)),
        (ListType::Set, Value::Null) => {
            refused("associative list without keys has an element that's an explicit null")
        }
        (ListType::Set, Value::Object(_)) => {
            refused("associative list without keys has an element that's a map type")
        }
        (ListType::Set, Value::Array(_)) => {
            refused("not supported: associative list with lists as elements")
        }
        (ListType::Set, _) => Ok(PathElement::value(item)),
        (ListType::Map(keys), Value::Object(fields)) => {
            let has_key = keys
                .iter()
                .any(|key| key.default.is_some() || fields.contains_key(&key.name));
            if has_key {
                return Ok(key_element(item, keys));
            }
            let keys: Vec<String> = keys.iter().map(|key| format!("{:?}", key.name)).collect();
            Err(format!(
                "associative list with keys has an element that omits all key fields [{}] (and \
                 doesn't have default values for any key fields)",
                keys.join(" ")
            ))
        }
        (ListType::Map(_), Value::Null) => {
            refused("associative list with keys may not have a null element")
        }
        (ListType::Map(_), _) => {
            refused("associative list with keys may not have non-map elements")
        }
    }
}

fn wrong_type(value: &Value, expected: Expected) -> Option<String> {
    let fits = match expected {
        Expected::Anything => true,
        Expected::Map => value.is_object(),
        Expected::List => value.is_array(),
        Expected::Text => value.is_string(),
        Expected::Number => value.is_number(),
        Expected::Boolean => value.is_boolean(),
        Expected::Scalar => !value.is_object() && !value.is_array(),
    };
    if fits || value.is_null() {
        return None;
    }
    Some(match expected {
        Expected::Anything => return None,
        Expected::Map => format!("expected map, got &{{{}}}", go::plain(value)),
        Expected::List => format!("expected list, got &{{{}}}", go::plain(value)),
        Expected::Boolean => format!("expected boolean, got &{{{}}}", go::plain(value)),
        Expected::Scalar => format!("expected any scalar, got &{{{}}}", go::plain(value)),
        Expected::Text => format!(
            "expected string, got &value.valueUnstructured{{Value:{}}}",
            go::literal(value)
        ),
        Expected::Number => {
            format!(
                "expected numeric (int or float), got {}",
                go::type_of(value)
            )
        }
    })
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use nico_apiserver_schema::Schema;

    /// What a real server says, without the name of the configuration.
    #[test]
    fn each_error_is_worded_as_kubernetes_words_it() {
        let text = json!({"type": "string"});
        let item = json!({"type": "object", "required": ["k"], "properties": {
            "k": text, "v": text, "w": {"type": "integer"},
        }});
        let two_keys = json!({"type": "object", "required": ["p"], "properties": {
            "p": {"type": "integer"}, "q": {"type": "string", "default": "TCP"}, "n": text,
        }});
        let keys = "x-kubernetes-list-map-keys";
        let list = "x-kubernetes-list-type";
        let schema = json!({"type": "object", "properties": {"spec": {
            "type": "object", "properties": {
                "s": text,
                "r": {"type": "integer"},
                "bo": {"type": "boolean"},
                "ios": {"x-kubernetes-int-or-string": true},
                "o": {"type": "object", "properties": {"a": text}},
                "ao": {"type": "object", "x-kubernetes-map-type": "atomic",
                       "properties": {"a": text}},
                "gm": {"type": "object", "additionalProperties": text},
                "at": {"type": "array", "items": text},
                "set": {"type": "array", list: "set", "items": text},
                "lm": {"type": "array", list: "map", keys: ["k"], "items": item},
                "lm2": {"type": "array", list: "map", keys: ["p", "q"], "items": two_keys},
                "any": {"x-kubernetes-preserve-unknown-fields": true},
                "date": {"type": "string", "format": "date-time"},
                "bare": {"type": "object"},
                "open": {"type": "object", "x-kubernetes-preserve-unknown-fields": true,
                         "properties": {"o": {"type": "object", "properties": {"a": text}}}},
            },
        }}});
        let schema = Schema::parse(&schema).expect("a schema");
        for (spec, expected) in [
            (
                json!({"s": 1}),
                ".spec.s: expected string, got &value.valueUnstructured{Value:1}",
            ),
            (
                json!({"s": [{"a": 1, "k": "z"}]}),
                ".spec.s: expected string, got &value.valueUnstructured{Value:[]interface \
                 {}{map[string]interface {}{\"a\":1, \"k\":\"z\"}}}",
            ),
            (
                json!({"s": {"a": null}}),
                ".spec.s: expected string, got &value.valueUnstructured{Value:map[string]interface \
                 {}{\"a\":interface {}(nil)}}",
            ),
            (
                json!({"r": "x"}),
                ".spec.r: expected numeric (int or float), got string",
            ),
            (
                json!({"r": true}),
                ".spec.r: expected numeric (int or float), got bool",
            ),
            (
                json!({"r": [1]}),
                ".spec.r: expected numeric (int or float), got []interface {}",
            ),
            (
                json!({"date": [1]}),
                ".spec.date: expected any scalar, got &{[1]}",
            ),
            (
                json!({"open": {"o": {"a": 1}}}),
                ".spec.open.o.a: expected string, got &value.valueUnstructured{Value:1}",
            ),
            (json!({"bo": "x"}), ".spec.bo: expected boolean, got &{x}"),
            (
                json!({"bo": {"q": 1}}),
                ".spec.bo: expected boolean, got &{map[q:1]}",
            ),
            (json!({"o": 1.5}), ".spec.o: expected map, got &{1.5}"),
            (
                json!({"o": [{"a": 1, "k": "z"}]}),
                ".spec.o: expected map, got &{[map[a:1 k:z]]}",
            ),
            (
                json!({"o": {"q": 1}}),
                ".spec.o.q: field not declared in schema",
            ),
            (
                json!({"ao": {"q": 1}}),
                ".spec.ao.q: field not declared in schema",
            ),
            (
                json!({"gm": {"q": 1}}),
                ".spec.gm.q: expected string, got &value.valueUnstructured{Value:1}",
            ),
            (json!({"at": {}}), ".spec.at: expected list, got &{map[]}"),
            (
                json!({"at": ["a", 1]}),
                ".spec.at[1]: expected string, got &value.valueUnstructured{Value:1}",
            ),
            (
                json!({"set": [1]}),
                ".spec.set[=1]: expected string, got &value.valueUnstructured{Value:1}",
            ),
            (
                json!({"set": ["a", "a"]}),
                ".spec.set: duplicate entries for key [=\"a\"]",
            ),
            (
                json!({"set": [null]}),
                ".spec.set: element 0: associative list without keys has an element that's an \
                 explicit null",
            ),
            (
                json!({"set": ["a", {}]}),
                ".spec.set: element 1: associative list without keys has an element that's a map \
                 type",
            ),
            (
                json!({"set": [[1]]}),
                ".spec.set: element 0: not supported: associative list with lists as elements",
            ),
            (
                json!({"lm": [{"v": "a"}]}),
                ".spec.lm: element 0: associative list with keys has an element that omits all \
                 key fields [\"k\"] (and doesn't have default values for any key fields)",
            ),
            (
                json!({"lm": [null]}),
                ".spec.lm: element 0: associative list with keys may not have a null element",
            ),
            (
                json!({"lm": [5]}),
                ".spec.lm: element 0: associative list with keys may not have non-map elements",
            ),
            (
                json!({"lm": [{"k": 5}, {"k": "a", "zz": 1}]}),
                "errors:\n  .spec.lm[k=5].k: expected string, got \
                 &value.valueUnstructured{Value:5}\n  .spec.lm[k=\"a\"].zz: field not declared in \
                 schema",
            ),
            (
                json!({"lm2": [{"q": 5}]}),
                ".spec.lm2[q=5].q: expected string, got &value.valueUnstructured{Value:5}",
            ),
            (
                json!({"lm2": [{"p": 5}, {"p": 5, "q": "TCP"}]}),
                ".spec.lm2: duplicate entries for key [p=5,q=\"TCP\"]",
            ),
        ] {
            let object = json!({"metadata": {"name": "a"}, "spec": spec});
            let found = errors(&object, &schema.merge_type(), Repetition::Refused);
            assert_eq!(found.as_deref(), Some(expected), "{spec}");
        }
        for (metadata, expected) in [
            (
                json!({"labels": 5}),
                ".metadata.labels: expected map, got &{5}",
            ),
            (
                json!({"labels": {"a": {}}}),
                ".metadata.labels.a: expected string, got \
                 &value.valueUnstructured{Value:map[string]interface {}{}}",
            ),
            (
                json!({"annotations": [1]}),
                ".metadata.annotations: expected map, got &{[1]}",
            ),
            (
                json!({"finalizers": "x"}),
                ".metadata.finalizers: expected list, got &{x}",
            ),
            (
                json!({"ownerReferences": [{"uid": "a"}, {"uid": "a"}]}),
                ".metadata.ownerReferences: duplicate entries for key [uid=\"a\"]",
            ),
            (
                json!({"generation": "x"}),
                ".metadata.generation: expected numeric (int or float), got string",
            ),
            (
                json!({"clusterName": "x"}),
                ".metadata.clusterName: field not declared in schema",
            ),
        ] {
            let object = json!({"metadata": metadata});
            let found = errors(&object, &schema.merge_type(), Repetition::Refused);
            assert_eq!(found.as_deref(), Some(expected), "{metadata}");
        }
        for spec in [
            json!({"s": null, "r": 1.5, "ios": {}, "lm": null, "any": [{"a": [null]}]}),
            json!({"lm2": [{"n": "x"}, {"q": "x"}], "gm": {"x": null}, "o": {}}),
            json!({"bare": {"a": {"b": [1]}}, "open": {"o": {"b": 1}, "c": 1}, "date": 1}),
        ] {
            let object = json!({"metadata": {"labels": {"a": null}}, "spec": spec});
            let found = errors(&object, &schema.merge_type(), Repetition::Refused);
            assert_eq!(found, None, "{spec}");
        }
    }

    #[test]
    fn a_stored_list_may_repeat_what_a_configuration_may_not() {
        let set = json!({"type": "array", "x-kubernetes-list-type": "set",
                         "items": {"type": "string"}});
        let schema = json!({"type": "object", "properties": {"set": set}});
        let merge_type = Schema::parse(&schema).expect("a schema").merge_type();
        let found = |repetition| errors(&json!({"set": ["a", "a"]}), &merge_type, repetition);
        assert_eq!(found(Repetition::Allowed), None);
        assert!(found(Repetition::Refused).is_some());
    }
}
