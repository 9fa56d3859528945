//! Types as values in CEL: `type(self) == int`.

use std::collections::HashMap;
use std::sync::Arc;

use kube_cel::cel::Value;
use kube_cel::cel::objects::Opaque;

/// The names of types that are plain words.
const NAMES: [&str; 9] = [
    "bool",
    "bytes",
    "double",
    "int",
    "list",
    "map",
    "null_type",
    "string",
    "uint",
];
const TIMESTAMP: &str = "google.protobuf.Timestamp";
const DURATION: &str = "google.protobuf.Duration";

/// A type, which equals no text that is a value.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct Type(String);

impl Opaque for Type {
    fn runtime_type_name(&self) -> &str {
        "type"
    }
}

impl Type {
    /// The type that a value is.
    pub(super) fn of(value: &Value) -> Option<&Self> {
        match value {
            Value::Opaque(opaque) => opaque.downcast_ref(),
            _ => None,
        }
    }

    /// As expressions write it.
    pub(super) fn name(&self) -> &str {
        &self.0
    }
}

/// The name of the type of a value.
pub(super) fn name_of(value: &Value) -> &str {
    match value {
        Value::Bool(_) => "bool",
        Value::Bytes(_) => "bytes",
        Value::Float(_) => "double",
        Value::Int(_) => "int",
        Value::List(_) => "list",
        Value::Map(_) => "map",
        Value::Null => "null_type",
        Value::String(_) => "string",
        Value::UInt(_) => "uint",
        Value::Timestamp(_) => TIMESTAMP,
        Value::Duration(_) => DURATION,
        Value::Opaque(opaque) => opaque.runtime_type_name(),
        Value::Function(..) => "function",
    }
}

/// The name of the type that a function converts to.
pub(super) fn result_of(conversion: &str) -> &str {
    match conversion {
        "timestamp" => TIMESTAMP,
        "duration" => DURATION,
        name => name,
    }
}

/// The type of a value, as a value.
pub(super) fn type_of(value: &Value) -> Value {
    named(name_of(value))
}

fn named(name: &str) -> Value {
    Value::Opaque(Arc::new(Type(name.to_owned())))
}

/// What a name means that is no variable: a type, or the beginning of its name.
pub(super) fn find(name: &str) -> Option<Value> {
    if name == "google" {
        let times = [("Timestamp", TIMESTAMP), ("Duration", DURATION)];
        let times = HashMap::from(times.map(|(name, full)| (name, named(full))));
        return Some(HashMap::from([("protobuf", Value::from(times))]).into());
    }
    NAMES.contains(&name).then(|| named(name))
}

#[cfg(test)]
mod tests {
    use super::super::evaluation::value_of;

    #[test]
    fn values_know_their_type() {
        for (source, expected) in [
            (
                "type(1) == int && type('a') == string && type(1.5) == double",
                true,
            ),
            (
                "type([1]) == list && type({1: 2}) == map && type(null) == null_type",
                true,
            ),
            ("type('int') == int || type('a') == 'string'", false),
            ("type(duration('1s')) == google.protobuf.Duration", true),
            ("type(type(1)) == type(int)", true),
        ] {
            assert_eq!(value_of(source), Ok(expected.into()), "{source}");
        }
    }
}
