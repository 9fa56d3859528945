//! Strict schema validation, as with `fieldValidation: Strict` in an API server: unknown fields, wrong types,
//! missing fields.
//!
//! Encrypted strings, and strings with variables, are always valid.

use std::sync::OnceLock;

use serde_json::{Map, Value as Json};

use crate::certainty::Doubt;
use crate::kustomize::Object;
use crate::pattern;
use crate::source::Location;
use crate::yaml::{Node, Value};

use super::values::EMPTY_IS_UNSET;
use super::{invariants, kubernetes, objects, operators};

/// A validation error.
#[derive(Debug)]
pub struct Problem {
    /// The field.
    pub at: Location,
    /// The error.
    pub message: String,
    /// True if quotes would fix it.
    pub wants_quotes: bool,
    /// The name that the schema does not have, if that is the problem.
    pub unknown: Option<Unknown>,
    /// The reason why a cluster may accept the field all the same.
    pub doubt: Option<Doubt>,
}

/// A field or a value that a schema does not have.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Unknown {
    /// A field whose name is nearly that of another one.
    MisspeltField,
    /// A field that exists further out, or one level further in.
    MisplacedField,
    /// Any other field.
    Field,
    /// A value that resembles none of those allowed.
    Value,
}

/// The date of a built-in schema of an operator. Fields and values may have been added since.
pub fn date(schema: &Json) -> Option<&str> {
    schema[operators::DATE].as_str()
}

impl Problem {
    pub(super) fn new(at: Location, message: impl Into<String>) -> Self {
        Self {
            at,
            message: message.into(),
            wants_quotes: false,
            unknown: None,
            doubt: None,
        }
    }
}

/// Fields of every object, which its schema need not have.
const ROOT: [&str; 5] = ["apiVersion", "kind", "metadata", "status", "sops"];

/// A quantity, which may also be a number.
const QUANTITY: &str = ".Quantity";
const QUANTITIES: &str =
    r"^[+-]?([0-9]+(\.[0-9]*)?|\.[0-9]+)([KMGTPE]i|[numkMGTPE]|[eE][+-]?[0-9]+)?$";

/// Types of Kubernetes that accept more than their schemas say.
const ANYTHING: [&str; 5] = [
    ".JSON",
    ".JSONSchemaPropsOrArray",
    ".JSONSchemaPropsOrBool",
    ".JSONSchemaPropsOrStringArray",
    ".RawExtension",
];

/// Validates an object.
pub fn object(object: &Object, schema: &Json) -> Vec<Problem> {
    let mut validator = Validator {
        root: schema,
        around: Vec::new(),
        problems: Vec::new(),
    };
    validator.fields(&object.node, schema, &ROOT, "");
    let mut problems = validator.problems;
    problems.extend(invariants::check(object));
    // The others need valid types.
    if problems.iter().all(|it| it.unknown == Some(Unknown::Field)) {
        problems.extend(objects::check(object));
    }
    if object.is("", "Secret") {
        problems
            .iter_mut()
            .for_each(|problem| hide_value(object, problem));
    }
    if let Some(metadata) = object.node.get("metadata") {
        let schema = metadata_schema();
        let mut validator = Validator {
            root: schema,
            around: Vec::new(),
            problems: Vec::new(),
        };
        validator.value(metadata, schema, "metadata");
        problems.extend(validator.problems);
    }
    problems
}

/// Moves a problem in a Secret to a location without the value, for reports show the line.
fn hide_value(secret: &Object, problem: &mut Problem) {
    for field in ["data", "stringData"]
        .iter()
        .filter_map(|key| secret.node.field(key))
    {
        let node = &field.node;
        let is_in_it = node.at.file == problem.at.file
            && (node.at.start..=node.at.end).contains(&problem.at.start);
        if is_in_it {
            problem.at = field.key_at;
        }
    }
}

fn metadata_schema() -> &'static Json {
    static SCHEMA: OnceLock<Json> = OnceLock::new();
    SCHEMA.get_or_init(kubernetes::metadata)
}

struct Validator<'a> {
    /// The schema that references are relative to.
    root: &'a Json,
    /// The schemas of the mappings around the current value.
    around: Vec<&'a Json>,
    problems: Vec<Problem>,
}

impl<'a> Validator<'a> {
    fn report(&mut self, at: Location, message: String) {
        self.problems.push(Problem::new(at, message));
    }

    /// Validates a value. `path` is its name in messages.
    fn value(&mut self, node: &Node, schema: &'a Json, path: &str) {
        if node.is_null() || node.is_unknown() {
            return;
        }
        if refers_to(schema, QUANTITY) {
            return self.quantity(node, path);
        }
        let Some(schema) = self.resolve(schema) else {
            return;
        };
        let at = node.at;
        if let Some((message, wants_quotes)) = wrong_type(node, schema) {
            self.problems.push(Problem {
                wants_quotes,
                ..Problem::new(at, format!("`{path}` {message}"))
            });
            return;
        }
        if let Some(message) = wrong_value(node, schema) {
            let allowed = schema["enum"].as_array().zip(node.text());
            let is_unknown = allowed.is_some_and(|(allowed, text)| {
                nearest(text, allowed.iter().filter_map(Json::as_str)).is_none()
            });
            self.problems.push(Problem {
                unknown: is_unknown.then_some(Unknown::Value),
                ..Problem::new(at, format!("`{path}` {message}"))
            });
        }
        match &node.value {
            Value::Mapping(_) => self.fields(node, schema, &[], path),
            Value::Sequence(items) => {
                if let Some(of_items) = schema.get("items") {
                    for (index, item) in items.iter().enumerate() {
                        self.value(item, of_items, &format!("{path}[{index}]"));
                    }
                }
            }
            _ => {}
        }
    }

    fn quantity(&mut self, node: &Node, path: &str) {
        let pattern = pattern::compile(QUANTITIES);
        let text = node.text().filter(|text| !text.is_empty());
        if text
            .zip(pattern)
            .is_some_and(|(text, pattern)| !pattern.is_match(text))
        {
            let message = format!("`{path}` is no amount, such as 500m, 2 or 10Gi");
            self.report(node.at, message);
        }
    }

    fn fields(&mut self, node: &Node, schema: &'a Json, ignored: &[&str], path: &str) {
        let empty = Map::new();
        let properties = schema.get("properties").and_then(Json::as_object);
        let additional = schema
            .get("additionalProperties")
            .filter(|more| more.is_object());
        let is_open = properties.is_none()
            || additional.is_some()
            || schema.get("additionalProperties") == Some(&Json::Bool(true))
            || is_true(schema, "x-kubernetes-preserve-unknown-fields")
            || is_true(schema, "x-kubernetes-embedded-resource");
        self.around.push(schema);
        for field in node.fields() {
            let key = &*field.key;
            if ignored.contains(&key) {
                continue;
            }
            let name = join(path, key);
            match properties.and_then(|known| known.get(key)).or(additional) {
                Some(schema) => self.value(&field.node, schema, &name),
                None if is_open || key.contains("${") => {}
                None => {
                    let names = properties.unwrap_or(&empty).keys().map(String::as_str);
                    let near = nearest(key, names);
                    let message = match near {
                        Some(near) => format!("there is no field `{name}`; there is `{near}`"),
                        None => format!("there is no field `{name}`"),
                    };
                    let unknown = match near {
                        Some(_) => Unknown::MisspeltField,
                        None if self.is_misplaced(key, schema) => Unknown::MisplacedField,
                        None => Unknown::Field,
                    };
                    self.problems.push(Problem {
                        unknown: Some(unknown),
                        ..Problem::new(field.key_at, message)
                    });
                }
            }
        }
        self.around.pop();
        let required = schema.get("required").and_then(Json::as_array);
        for key in required.into_iter().flatten().filter_map(Json::as_str) {
            let has_default = !schema["properties"][key]["default"].is_null();
            let is_missing = node.get(key).is_none_or(Node::is_null) && !has_default;
            if is_missing && !ignored.contains(&key) {
                let at = node.fields().first().map_or(node.at, |field| field.key_at);
                self.report(at, format!("the field `{}` is missing", join(path, key)));
            }
        }
    }

    /// True if a field that a mapping does not have would be right with another indentation.
    fn is_misplaced(&self, key: &str, schema: &'a Json) -> bool {
        let inner = schema["properties"]
            .as_object()
            .into_iter()
            .flat_map(Map::values);
        let inner = inner.filter_map(|inner| {
            let inner = self.resolve(inner)?;
            self.resolve(inner.get("items").unwrap_or(inner))
        });
        let mut all = self.around.iter().copied().chain(inner);
        all.any(|schema| schema["properties"].get(key).is_some())
    }

    /// Resolves references. None if the schema accepts anything.
    fn resolve(&self, schema: &'a Json) -> Option<&'a Json> {
        let mut schema = schema;
        // References may be cyclic.
        for _ in 0..32 {
            let Some(reference) = schema.get("$ref").and_then(Json::as_str) else {
                return Some(schema);
            };
            if ANYTHING.iter().any(|name| refers_to(schema, name)) {
                return None;
            }
            schema = self.root.pointer(reference.strip_prefix('#')?)?;
        }
        None
    }
}

fn join(path: &str, key: &str) -> String {
    if path.is_empty() {
        key.to_owned()
    } else {
        format!("{path}.{key}")
    }
}

fn refers_to(schema: &Json, name: &str) -> bool {
    let reference = schema.get("$ref").and_then(Json::as_str);
    reference.is_some_and(|reference| reference.ends_with(name))
}

fn is_true(schema: &Json, key: &str) -> bool {
    schema.get(key) == Some(&Json::Bool(true))
}

/// Checks the type of a value. True if quotes would fix it.
fn wrong_type(node: &Node, schema: &Json) -> Option<(String, bool)> {
    let is_int_or_string = is_true(schema, "x-kubernetes-int-or-string")
        || schema.get("format").and_then(Json::as_str) == Some("int-or-string");
    let wanted: Vec<&str> = match schema.get("type")? {
        _ if is_int_or_string => vec!["integer", "string"],
        Json::String(wanted) => vec![wanted],
        Json::Array(several) => several.iter().filter_map(Json::as_str).collect(),
        _ => return None,
    };
    let is = match &node.value {
        Value::Null => "null",
        Value::Bool(_) => "boolean",
        Value::Number(_) if node.to_json().is_i64() || node.to_json().is_u64() => "integer",
        Value::Number(_) => "number",
        Value::Text(_) => "string",
        Value::Sequence(_) => "array",
        Value::Mapping(_) => "object",
    };
    let fits = wanted.contains(&is) || is == "integer" && wanted.contains(&"number");
    let wants_quotes = wanted == ["string"] && !matches!(is, "array" | "object");
    (!fits).then(|| {
        let message = format!("is {}, and {} is wanted", article(is), article(wanted[0]));
        (message, wants_quotes)
    })
}

fn article(kind: &str) -> String {
    match kind {
        "array" => "a list".to_owned(),
        "boolean" => "true or false".to_owned(),
        "integer" => "a whole number".to_owned(),
        "object" => "a mapping".to_owned(),
        "string" => "a text".to_owned(),
        other => format!("a {other}"),
    }
}

fn wrong_value(node: &Node, schema: &Json) -> Option<String> {
    if let Some(values) = schema.get("enum").and_then(Json::as_array) {
        if node.text() == Some("") && is_true(schema, EMPTY_IS_UNSET) {
            return None;
        }
        let value = node.to_json();
        let known: Vec<String> = values.iter().map(ToString::to_string).collect();
        return (!values.contains(&value)).then(|| format!("must be one of {}", known.join(", ")));
    }
    let number = matches!(node.value, Value::Number(_))
        .then(|| node.to_json().as_f64())
        .flatten();
    let bound = |key: &str| schema.get(key).and_then(Json::as_f64);
    if let (Some(number), Some(least)) = (number, bound("minimum"))
        && number < least
    {
        return Some(format!("must be {least} or more"));
    }
    if let (Some(number), Some(most)) = (number, bound("maximum"))
        && number > most
    {
        return Some(format!("must be {most} or less"));
    }
    let text = node.text()?;
    let length = |key: &str| schema.get(key).and_then(Json::as_u64);
    if length("maxLength").is_some_and(|most| text.chars().count() as u64 > most) {
        return Some("is too long".to_owned());
    }
    if length("minLength").is_some_and(|least| (text.chars().count() as u64) < least) {
        return Some("is too short".to_owned());
    }
    let pattern = schema.get("pattern").and_then(Json::as_str)?;
    let is_match = pattern::compile(pattern)?.is_match(text);
    let example = schema.pointer("/examples/0");
    let example = example.map_or(String::new(), |example| format!("; {example} does"));
    (!is_match).then(|| format!("does not match the pattern {pattern}{example}"))
}

/// The most similar name: with another case, or with one letter more, less or changed.
pub fn nearest<'a>(key: &str, mut names: impl Iterator<Item = &'a str>) -> Option<&'a str> {
    names.find(|name| name.eq_ignore_ascii_case(key) || is_one_letter_off(key, name))
}

fn is_one_letter_off(a: &str, b: &str) -> bool {
    let start = a.bytes().zip(b.bytes()).take_while(|(a, b)| a == b).count();
    let (a, b) = (&a.as_bytes()[start..], &b.as_bytes()[start..]);
    match a.len().abs_diff(b.len()) {
        0 => {
            let differing: Vec<_> = a.iter().zip(b).filter(|(a, b)| a != b).collect();
            differing.len() == 1
                || differing.len() == 2 && a.len() >= 2 && (a[0], a[1]) == (b[1], b[0])
        }
        1 if a.len() > b.len() => a[1..] == *b,
        1 => b[1..] == *a,
        _ => false,
    }
}
