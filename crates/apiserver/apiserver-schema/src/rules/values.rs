//! CEL values of custom resources, typed by their schema.

use std::collections::{BTreeSet, HashMap};
use std::sync::{Arc, LazyLock};

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use kube_cel::cel::Value as CelValue;
use kube_cel::cel::objects::{Key, Opaque};
use serde_json::{Number, Value};

use super::{lists, times};
use crate::node::{Node, ValueType};

/// Words of CEL that cannot be field names.
const RESERVED_WORDS: [&str; 21] = [
    "as",
    "break",
    "const",
    "continue",
    "else",
    "false",
    "for",
    "function",
    "if",
    "import",
    "in",
    "let",
    "loop",
    "namespace",
    "null",
    "package",
    "return",
    "true",
    "var",
    "void",
    "while",
];

/// A value of which the schema says nothing.
static ANYTHING: LazyLock<Node> = LazyLock::new(Node::default);

/// A field that is null. Expressions take it for absent, but an object with it does not equal one
/// without it.
#[derive(Debug, PartialEq, Eq)]
struct NullField;

impl Opaque for NullField {
    fn runtime_type_name(&self) -> &str {
        "null_type"
    }
}

/// Whether a value stands for a field that is null.
pub(super) fn is_null_field(value: &CelValue) -> bool {
    matches!(value, CelValue::Opaque(opaque) if opaque.downcast_ref::<NullField>().is_some())
}

/// A value as an expression sees it. Numbers of type `number` are doubles even if they
/// are whole; dates, durations and bytes get their own types. With `only`, the value has no
/// other fields than these, named as expressions name them.
pub(super) fn to_cel(node: &Node, value: &Value, only: Option<&BTreeSet<&str>>) -> CelValue {
    match value {
        Value::Null => CelValue::Null,
        Value::Bool(flag) => CelValue::Bool(*flag),
        Value::Number(number) => number_to_cel(number, node.value_type),
        Value::String(text) => string_to_cel(node, text),
        Value::Array(items) => {
            let item_node = node.items.as_deref().unwrap_or(&ANYTHING);
            let items = items.iter().map(|item| to_cel(item_node, item, None));
            lists::of_type(&node.list_type, items.collect())
        }
        Value::Object(fields) => {
            let is_map = node.additional_properties.is_some();
            let mut entries: HashMap<Key, CelValue> = HashMap::new();
            for (name, value) in fields {
                let keys = if is_map {
                    vec![name.clone()]
                } else {
                    spellings(name)
                };
                let is_wanted = |key: &String| only.is_none_or(|only| only.contains(key.as_str()));
                for key in keys.into_iter().filter(is_wanted) {
                    let value = if value.is_null() && !is_map {
                        CelValue::Opaque(Arc::new(NullField))
                    } else {
                        to_cel(node.field(name).unwrap_or(&ANYTHING), value, None)
                    };
                    entries.insert(key.into(), value);
                }
            }
            entries.into()
        }
    }
}

fn number_to_cel(number: &Number, value_type: Option<ValueType>) -> CelValue {
    let as_double = CelValue::Float(number.as_f64().unwrap_or(f64::NAN));
    if value_type == Some(ValueType::Number) {
        return as_double;
    }
    number.as_i64().map_or(as_double, CelValue::Int)
}

fn string_to_cel(node: &Node, text: &str) -> CelValue {
    let format = node.limits.format.as_deref();
    let converted = match format.filter(|_| !node.int_or_string) {
        Some("date-time") => times::timestamp(text),
        Some("date") => times::timestamp(&format!("{text}T00:00:00Z")),
        Some("duration") => times::duration_in_words(text),
        Some("byte") => STANDARD.decode(text).ok().map(CelValue::from),
        _ => None,
    };
    converted.unwrap_or_else(|| text.into())
}

/// The ways in which expressions may write a field name. Most reserved words can be written as they
/// are, too.
fn spellings(name: &str) -> Vec<String> {
    let reserved = RESERVED_WORDS.contains(&name).then(|| name.to_owned());
    std::iter::once(escape(name)).chain(reserved).collect()
}

/// A field name as expressions have to write it.
pub(super) fn escape(name: &str) -> String {
    if RESERVED_WORDS.contains(&name) {
        return format!("__{name}__");
    }
    if !name.contains(['.', '-', '/']) && !name.contains("__") {
        return name.to_owned();
    }
    name.replace("__", "__underscores__")
        .replace('.', "__dot__")
        .replace('-', "__dash__")
        .replace('/', "__slash__")
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::super::budget::Meter;
    use super::super::evaluation::Variable;
    use super::super::expression::Expression;
    use super::*;

    #[test]
    fn values_are_what_their_schema_makes_of_them() {
        let text = json!({"type": "string", "nullable": true});
        let object = json!({"type": "object", "properties": {"u": text, "namespace": text}});
        let map = json!({"type": "object", "additionalProperties": text});
        let list = |list_type: &str| {
            json!({"type": "array", "x-kubernetes-list-type": list_type,
                   "x-kubernetes-list-map-keys": ["k"], "items": {"type": "object"}})
        };
        let wait = json!({"type": "string", "format": "duration"});
        let null = json!({"u": null});
        let named = json!({"namespace": "a"});
        let letters = json!(["a", "b"]);
        let pairs = json!([{"k": "a", "v": 1}, {"k": "b", "v": 2}]);
        for (schema, value, source) in [
            (&object, &null, "!has(self.u) && !self.?u.hasValue()"),
            (&object, &null, "!has(self.u) || self.u.size() > 3"),
            (&object, &null, "self != {}"),
            (&map, &null, "has(self.u) && self.u == null && 'u' in self"),
            (
                &object,
                &named,
                "self.namespace == 'a' && self.__namespace__ == 'a'",
            ),
            (&wait, &json!("2 days"), "self == duration('48h')"),
            (
                &list("set"),
                &letters,
                "self == ['b', 'a'] && ['b', 'a'] != self && self != ['a']",
            ),
            (
                &list("set"),
                &letters,
                "(self + ['a', 'c']).join() == 'abc' && self[1] == 'b'",
            ),
            (
                &list("atomic"),
                &letters,
                "self != ['b', 'a'] && size(self + ['a']) == 3",
            ),
            (
                &list("map"),
                &pairs,
                "self == [self[1], self[0]] && self.exists(x, x.v == 2)",
            ),
            (
                &list("map"),
                &pairs,
                "(self + [{'k': 'a', 'v': 3}]).map(x, x.v) == [3, 2]",
            ),
            (
                &list("map"),
                &pairs,
                "self != [{'k': 'a', 'v': 1}, {'k': 'b', 'v': 3}]",
            ),
        ] {
            let value = to_cel(&Node::read(schema), value, None);
            let this = Variable::new("self", Ok(value), None);
            let expression = Expression::parse(source).unwrap();
            let found = expression.evaluate(Some(&this), &Meter::new(1000));
            assert_eq!(found, Ok(true.into()), "{source}");
        }
    }

    #[test]
    fn names_that_cel_cannot_write_are_escaped() {
        for (name, escaped) in [
            ("replicas", "replicas"),
            ("max_size", "max_size"),
            ("namespace", "__namespace__"),
            ("a.b-c/d", "a__dot__b__dash__c__slash__d"),
            ("a__b", "a__underscores__b"),
        ] {
            assert_eq!(escape(name), escaped);
        }
    }
}
