//! Typed decoding of built-in kinds, as Go does it.
//!
//! Wrong types are errors, unknown fields are reported and dropped, nulls vanish, and so do
//! empty values of fields that are not written when empty.

use std::borrow::Cow;
use std::collections::BTreeMap;
use std::fmt::Write;
use std::sync::{Arc, LazyLock, Mutex, PoisonError};

use base64::Engine;
use base64::prelude::BASE64_STANDARD;
use jiff::Timestamp;
use k8s_openapi::schemars::JsonSchema;
use nico_objects::quantity::Quantity;
use serde_json::Value;

use super::shape::{Shape, Shapes, open_api_definitions};
use super::zero_values::{always_written, is_written, zero};

/// A built-in type. Its shape is compiled when it is first needed, once for the process.
#[derive(Clone, Copy)]
pub(crate) struct Type {
    name: fn() -> Cow<'static, str>,
    definitions: fn() -> BTreeMap<String, Value>,
}

/// What decoding noticed.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Decoded {
    /// Paths of fields that the type does not have; they were dropped.
    pub unknown: Vec<String>,
}

static COMPILED: LazyLock<Mutex<BTreeMap<String, Arc<Shapes>>>> = LazyLock::new(Mutex::default);

impl std::fmt::Debug for Type {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(&self.name())
    }
}

impl Type {
    /// The type that `k8s-openapi` describes.
    pub(crate) fn of<T: JsonSchema>() -> Self {
        Self {
            name: T::schema_name,
            definitions: open_api_definitions::<T>,
        }
    }

    /// The name of its OpenAPI definition, as `io.k8s.api.core.v1.Pod`.
    pub(crate) fn name(&self) -> Cow<'static, str> {
        (self.name)()
    }

    /// Its OpenAPI definition and those that it refers to.
    pub(crate) fn definitions(&self) -> BTreeMap<String, Value> {
        (self.definitions)()
    }

    /// Brings a document into the form that the type has.
    ///
    /// # Errors
    /// A text that says which value has the wrong type.
    pub(crate) fn decode(&self, value: &mut Value) -> Result<Decoded, String> {
        let shapes = self.shapes();
        let mut decoder = Decoder {
            shapes: &shapes,
            decoded: Decoded::default(),
        };
        decoder.object(value, &shapes.root, &mut String::new())?;
        Ok(decoder.decoded)
    }

    /// Adds what is written even if nobody set it.
    pub(crate) fn complete(&self, value: &mut Value) {
        let shapes = self.shapes();
        complete(&shapes, value, &Shape::Object(shapes.root.clone()));
    }

    fn shapes(&self) -> Arc<Shapes> {
        let name = self.name();
        let lock = || COMPILED.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some(shapes) = lock().get(&*name) {
            return shapes.clone();
        }
        let shapes = Arc::new(Shapes::compile(&name, &self.definitions()));
        lock().insert(name.into_owned(), shapes.clone());
        shapes
    }
}

/// Checks and cleans an `ObjectMeta`, for custom resources.
///
/// # Errors
/// A text that says which value has the wrong type.
pub(crate) fn decode_metadata(metadata: &mut Value) -> Result<Decoded, String> {
    use k8s_openapi::apimachinery::pkg::apis::meta::v1::ObjectMeta;
    Type::of::<ObjectMeta>().decode(metadata)
}

fn complete(shapes: &Shapes, value: &mut Value, shape: &Shape) {
    match (shape, value) {
        (Shape::List(items), Value::Array(list)) => {
            list.iter_mut()
                .for_each(|item| complete(shapes, item, items));
        }
        (Shape::Map(values), Value::Object(map)) => {
            map.values_mut()
                .for_each(|value| complete(shapes, value, values));
        }
        (Shape::Object(name) | Shape::ObjectOrOther(name), Value::Object(map)) => {
            let Some(fields) = shapes.fields(name) else {
                return;
            };
            for always in always_written(name) {
                let unset = || always.unset(fields.shapes.get(always.field)?);
                if map.get(always.field).is_none_or(Value::is_null)
                    && let Some(unset) = unset()
                {
                    map.insert(always.field.to_owned(), unset);
                }
            }
            for (key, value) in map {
                if let Some(shape) = fields.shapes.get(key) {
                    complete(shapes, value, shape);
                }
            }
        }
        _ => {}
    }
}

struct Decoder<'a> {
    shapes: &'a Shapes,
    decoded: Decoded,
}

impl Decoder<'_> {
    fn object(&mut self, value: &mut Value, name: &str, path: &mut String) -> Result<(), String> {
        let Some(fields) = self.shapes.fields(name) else {
            return Ok(());
        };
        let Value::Object(map) = value else {
            return Err(mismatch(value, path, short(name)));
        };
        let mut outcome = Ok(());
        let length = path.len();
        map.retain(|key, value| {
            // What is wrong first is what is told.
            if outcome.is_err() {
                return true;
            }
            path.truncate(length);
            if !path.is_empty() {
                path.push('.');
            }
            path.push_str(key);
            let Some(shape) = fields.shapes.get(key) else {
                self.decoded.unknown.push(path.clone());
                return false;
            };
            if value.is_null() {
                return false;
            }
            outcome = self.value(value, shape, path);
            is_written(name, key, shape, value)
        });
        path.truncate(length);
        outcome
    }

    fn value(&mut self, value: &mut Value, shape: &Shape, path: &mut String) -> Result<(), String> {
        match shape {
            Shape::Text => expect(value.is_string(), value, path, "string"),
            Shape::Boolean => expect(value.is_boolean(), value, path, "bool"),
            Shape::Int32 => expect(is_int32(value), value, path, "int32"),
            Shape::Int64 => expect(value.is_i64(), value, path, "int64"),
            Shape::Number => expect(value.is_number(), value, path, "float64"),
            Shape::IntOrString => expect(
                is_int32(value) || value.is_string(),
                value,
                path,
                "intstr.IntOrString",
            ),
            Shape::Quantity => quantity(value, path),
            Shape::Time => time(value, path),
            Shape::MicroTime => micro_time(value, path),
            Shape::Base64 => base64(value, path),
            Shape::Object(name) => self.object(value, name, path),
            Shape::ObjectOrOther(name) if value.is_object() => {
                // Kubernetes does not tell what it drops there.
                let told = self.decoded.unknown.len();
                let outcome = self.object(value, name, path);
                self.decoded.unknown.truncate(told);
                outcome
            }
            Shape::Any | Shape::ObjectOrOther(_) => Ok(()),
            Shape::List(items) => self.list(value, items, path),
            Shape::Map(values) => self.map(value, values, path),
        }
    }

    fn list(&mut self, value: &mut Value, items: &Shape, path: &mut String) -> Result<(), String> {
        let Value::Array(list) = value else {
            return Err(mismatch(value, path, "slice"));
        };
        let length = path.len();
        for (index, item) in list.iter_mut().enumerate() {
            // Writing into a text cannot fail.
            let _ = write!(path, "[{index}]");
            self.item(item, items, path)?;
            path.truncate(length);
        }
        Ok(())
    }

    fn map(&mut self, value: &mut Value, values: &Shape, path: &mut String) -> Result<(), String> {
        let Value::Object(map) = value else {
            return Err(mismatch(value, path, "map"));
        };
        let length = path.len();
        for (key, item) in map.iter_mut() {
            path.push('.');
            path.push_str(key);
            self.item(item, values, path)?;
            if *values == Shape::Quantity {
                round_up(item);
            }
            path.truncate(length);
        }
        Ok(())
    }

    /// Go reads null as the zero value of the type of the items.
    fn item(&mut self, item: &mut Value, shape: &Shape, path: &mut String) -> Result<(), String> {
        if item.is_null() {
            *item = match shape {
                Shape::Base64 => "".into(),
                _ => zero(shape).unwrap_or_default(),
            };
            return Ok(());
        }
        self.value(item, shape, path)
    }
}

fn is_int32(value: &Value) -> bool {
    value
        .as_i64()
        .is_some_and(|number| i32::try_from(number).is_ok())
}

fn expect(holds: bool, value: &Value, path: &str, wanted: &str) -> Result<(), String> {
    if holds {
        Ok(())
    } else {
        Err(mismatch(value, path, wanted))
    }
}

fn mismatch(value: &Value, path: &str, wanted: &str) -> String {
    let found = match value {
        Value::Null => "null",
        Value::Bool(_) => "bool",
        Value::Number(_) => "number",
        Value::String(_) => "string",
        Value::Array(_) => "array",
        Value::Object(_) => "object",
    };
    format!("json: cannot unmarshal {found} into field {path} of type {wanted}")
}

fn short(name: &str) -> &str {
    name.rsplit('.').next().unwrap_or(name)
}

fn quantity(value: &mut Value, path: &str) -> Result<(), String> {
    let text = match &*value {
        Value::Number(number) => number.to_string(),
        Value::String(text) => text.trim().to_owned(),
        _ => String::new(),
    };
    let Some(quantity) = Quantity::parse(&text) else {
        return Err(format!(
            "quantities must match the regular expression \
             '^([+-]?[0-9.]+)([eEinumkKMGTP]*[-+]?[0-9]*)$': field {path} is {value}"
        ));
    };
    *value = quantity.to_string().into();
    Ok(())
}

/// Of resources there are thousandths, but nothing smaller.
fn round_up(amount: &mut Value) {
    if let Some(quantity) = amount.as_str().and_then(Quantity::parse) {
        *amount = quantity.in_thousandths().to_string().into();
    }
}

fn time(value: &mut Value, path: &str) -> Result<(), String> {
    let Some(text) = value.as_str() else {
        return Err(mismatch(value, path, "Time"));
    };
    let parsed: Timestamp = text.parse().map_err(|_| {
        format!("parsing time {text:?} as \"2006-01-02T15:04:05Z07:00\": cannot parse it")
    })?;
    *value = parsed.strftime("%Y-%m-%dT%H:%M:%SZ").to_string().into();
    Ok(())
}

/// Exactly six digits of fraction: anything else does not match Go's layout.
fn micro_time(value: &mut Value, path: &str) -> Result<(), String> {
    let Some(text) = value.as_str() else {
        return Err(mismatch(value, path, "MicroTime"));
    };
    let fraction = text
        .split_once('.')
        .map(|(_, rest)| rest.len() - rest.trim_start_matches(|c: char| c.is_ascii_digit()).len());
    let parsed = text
        .parse::<Timestamp>()
        .ok()
        .filter(|_| fraction == Some(6));
    let parsed = parsed.ok_or_else(|| {
        format!("parsing time {text:?} as \"2006-01-02T15:04:05.000000Z07:00\": cannot parse it")
    })?;
    *value = parsed.strftime("%Y-%m-%dT%H:%M:%S.%6fZ").to_string().into();
    Ok(())
}

fn base64(value: &mut Value, path: &str) -> Result<(), String> {
    let Some(text) = value.as_str() else {
        return Err(mismatch(value, path, "[]uint8"));
    };
    // Go's decoder skips line breaks.
    let compact: String = text.chars().filter(|c| !matches!(c, '\r' | '\n')).collect();
    match BASE64_STANDARD.decode(&compact) {
        Ok(_) => {
            if compact.len() != text.len() {
                *value = compact.into();
            }
            Ok(())
        }
        Err(error) => Err(format!("illegal base64 data in field {path}: {error}")),
    }
}

#[cfg(test)]
mod tests {
    use k8s_openapi::api::apps::v1::Deployment;
    use k8s_openapi::api::coordination::v1::Lease;
    use k8s_openapi::api::core::v1::{ConfigMap, Node, Pod};
    use k8s_openapi::apiextensions_apiserver::pkg::apis::apiextensions::v1::CustomResourceDefinition;
    use serde_json::json;

    use super::*;

    #[test]
    fn integers_fit_into_their_type() {
        let fits = |spec: Value| {
            let decoded = Type::of::<Deployment>().decode(&mut json!({"spec": spec}));
            decoded.is_ok()
        };
        let surge = |surge: i64| json!({"strategy": {"rollingUpdate": {"maxSurge": surge}}});
        let deadline =
            |seconds: Value| json!({"template": {"spec": {"activeDeadlineSeconds": seconds}}});
        let too_many = i64::from(i32::MAX) + 1;
        assert!(fits(json!({"replicas": i32::MAX})) && !fits(json!({"replicas": too_many})));
        assert!(fits(surge(5)) && !fits(surge(too_many)));
        assert!(fits(deadline(i64::MAX.into())) && !fits(deadline(u64::MAX.into())));
    }

    #[test]
    fn unknown_fields_are_named_by_their_path_and_dropped() {
        let mut value = json!({"metadata": {"labelz": {}}, "dataa": 1, "data": {"a": "1"}});
        let decoded = Type::of::<ConfigMap>().decode(&mut value).unwrap();
        assert_eq!(decoded.unknown, ["metadata.labelz", "dataa"]);
        assert_eq!(value, json!({"metadata": {}, "data": {"a": "1"}}));
    }

    #[test]
    fn schemas_within_schemas_are_decoded_without_a_word() {
        let decode = |schema: Value| {
            let mut definition = json!({"spec": {"validation": null, "versions": [
                {"name": "v1", "schema": {"openAPIV3Schema": schema}}]}});
            let decoded = Type::of::<CustomResourceDefinition>().decode(&mut definition)?;
            assert_eq!(decoded.unknown, ["spec.validation"]);
            Ok::<_, String>(definition["spec"]["versions"][0]["schema"]["openAPIV3Schema"].take())
        };
        let given = json!({"type": "integer", "exclusiveMinimum": false, "other": 1});
        for part in ["items", "additionalProperties"] {
            let kept = json!({part: {"type": "integer"}});
            assert_eq!(decode(json!({part: given})), Ok(kept));
            assert!(decode(json!({part: {"type": 1}})).is_err());
        }
        let anything = json!({"additionalProperties": true});
        assert_eq!(decode(anything.clone()), Ok(anything));
    }

    #[test]
    fn wrong_types_are_errors() {
        for wrong in [
            json!({"data": {"a": 1}}),
            json!({"metadata": {"labels": ["x"]}}),
            json!({"binaryData": {"a": "no base64!"}}),
            json!([]),
        ] {
            assert!(
                Type::of::<ConfigMap>().decode(&mut wrong.clone()).is_err(),
                "{wrong}"
            );
        }
    }

    #[test]
    fn zero_values_of_plain_fields_are_left_out() {
        let mut node = json!({"spec": {"unschedulable": false, "taints": []}, "status": null});
        Type::of::<Node>().decode(&mut node).unwrap();
        assert_eq!(node, json!({"spec": {}}));
        let mut lease = json!({"spec": {"holderIdentity": ""}});
        Type::of::<Lease>().decode(&mut lease).unwrap();
        assert_eq!(lease, json!({"spec": {"holderIdentity": ""}}));
        let mut map = json!({"immutable": false, "data": {}});
        Type::of::<ConfigMap>().decode(&mut map).unwrap();
        assert_eq!(map, json!({"immutable": false}));
    }

    #[test]
    fn micro_times_have_six_digits() {
        let decode = |text: &str| {
            Type::of::<Lease>()
                .decode(&mut json!({"spec": {"renewTime": text}}))
                .is_ok()
        };
        assert!(decode("2001-02-03T04:05:06.000007Z"));
        assert!(!decode("2001-02-03T04:05:16.5Z"));
        assert!(!decode("2001-02-03T04:05:16Z"));
        assert!(!decode("not a time"));
    }

    #[test]
    fn quantities_may_be_written_as_numbers() {
        let mut pod = json!({"spec": {"containers": [
            {"name": "a", "resources": {"limits": {"cpu": 2, "memory": "1024Mi"}}}]}});
        Type::of::<Pod>().decode(&mut pod).unwrap();
        let limits = &pod["spec"]["containers"][0]["resources"]["limits"];
        assert_eq!(limits, &json!({"cpu": "2", "memory": "1Gi"}));
    }

    #[test]
    fn resources_have_no_smaller_parts_than_thousandths() {
        let claim = |amount: &str| {
            let mut pod = json!({"spec": {"containers": [
                {"name": "a", "resources": {"limits": {"cpu": amount}}}]}});
            Type::of::<Pod>().decode(&mut pod).unwrap();
            pod["spec"]["containers"][0]["resources"]["limits"]["cpu"].take()
        };
        for (given, kept) in [
            ("0.0001", "1m"),
            ("0.0015", "2m"),
            ("100.5m", "101m"),
            ("1 ", "1"),
        ] {
            assert_eq!(claim(given), kept, "{given}");
        }
    }

    #[test]
    fn null_in_a_list_is_the_zero_value() {
        let mut pod = json!({"spec": {"containers": [null, {"name": "a", "command": [null]}]}});
        Type::of::<Pod>().decode(&mut pod).unwrap();
        let expected = json!([{}, {"name": "a", "command": [""]}]);
        assert_eq!(pod["spec"]["containers"], expected);
    }

    #[test]
    fn what_is_always_written_is_added_at_every_depth() {
        let status = json!({"containerStatuses": [{"name": "a", "ready": true}]});
        let mut pod = json!({"spec": {}, "status": status});
        Type::of::<Pod>().complete(&mut pod);
        assert_eq!(
            pod,
            json!({"spec": {"containers": null}, "status": {"containerStatuses": [{
                "name": "a", "ready": true, "state": {}, "lastState": {}, "restartCount": 0,
                "image": "", "imageID": "",
            }]}})
        );
    }
}
