//! Embedded resources (`x-kubernetes-embedded-resource`): objects within objects, with a kind and
//! metadata.

use nico_objects::names;
use serde_json::{Map, Value};

use super::cause::Cause;
use super::node::Node;
use super::path;

/// Where an object within another one is.
pub(super) struct Place {
    /// Its path, as errors name it.
    pub(super) at: String,
    pointer: String,
}

/// A step from a value to one of its parts.
#[derive(Clone, Copy)]
enum Step<'a> {
    Field(&'a str),
    Entry(&'a str),
    Item(usize),
}

impl Place {
    /// The embedded resource of an object.
    pub(super) fn find<'a>(&self, object: &'a Value) -> &'a Value {
        object.pointer(&self.pointer).unwrap_or(&Value::Null)
    }

    fn at_end_of(way: &[Step<'_>]) -> Self {
        let mut place = Self {
            at: String::new(),
            pointer: String::new(),
        };
        for step in way {
            let (at, name) = match *step {
                Step::Field(name) => (path::child(&place.at, name), name.to_owned()),
                Step::Entry(name) => (path::key(&place.at, name), name.to_owned()),
                Step::Item(index) => (path::index(&place.at, index), index.to_string()),
            };
            place.at = at;
            place.pointer.push('/');
            let escaped = name.replace('~', "~0").replace('/', "~1");
            place.pointer.push_str(&escaped);
        }
        place
    }
}

/// All embedded resources of a value, and the value if it is one itself.
pub(super) fn places(node: &Node, value: &Value) -> Vec<Place> {
    let mut found = Vec::new();
    search(node, value, &mut Vec::new(), &mut found);
    found
}

fn search<'a>(node: &Node, value: &'a Value, way: &mut Vec<Step<'a>>, found: &mut Vec<Place>) {
    let mut search_part = |node: &Node, value: &'a Value, step: Step<'a>| {
        way.push(step);
        search(node, value, way, found);
        way.pop();
    };
    match value {
        Value::Object(fields) => {
            for (name, value) in fields {
                if let Some(property) = node.properties.get(name) {
                    search_part(property, value, Step::Field(name));
                } else if let Some(values) = node.field(name) {
                    search_part(values, value, Step::Entry(name));
                }
            }
            if node.embedded_resource {
                found.push(Place::at_end_of(way));
            }
        }
        Value::Array(items) => {
            for (position, item) in items.iter().enumerate() {
                if let Some(node) = &node.items {
                    search_part(node, item, Step::Item(position));
                }
            }
        }
        _ => {}
    }
}

/// Brings the metadata of embedded resources into the form that all metadata have. `decode` does it
/// and gives the paths of what it dropped; they are returned as paths of the object, sorted.
///
/// # Errors
/// A text that says which value has the wrong type.
pub(super) fn decode_metadata(
    root: &Node,
    object: &mut Value,
    decode: impl Fn(&mut Value) -> Result<Vec<String>, String>,
) -> Result<Vec<String>, String> {
    let mut dropped = Vec::new();
    for place in places(root, object) {
        let Some(Value::Object(resource)) = object.pointer_mut(&place.pointer) else {
            continue;
        };
        for name in ["apiVersion", "kind"] {
            if let Some(value) = resource.get(name).filter(|value| !value.is_string()) {
                let cause = Cause::invalid(path::child(&place.at, name), value, NO_TEXT);
                return Err(cause.to_string());
            }
        }
        if let Some(metadata) = resource.get_mut("metadata") {
            if metadata.is_null() {
                *metadata = Value::Object(Map::new());
            }
            let at = path::child(&place.at, "metadata");
            let unknown = decode(metadata).map_err(|why| format!("{at}: {why}"))?;
            dropped.extend(unknown.iter().map(|field| path::child(&at, field)));
        }
    }
    dropped.sort();
    Ok(dropped)
}

const NO_TEXT: &str = "must be a string";

/// What is wrong with the `apiVersion` and `kind` of embedded resources.
pub(super) fn problems(node: &Node, value: &Value) -> Vec<Cause> {
    let mut causes = Vec::new();
    for place in places(node, value) {
        for name in ["apiVersion", "kind"] {
            let field = path::child(&place.at, name);
            match place.find(value).get(name) {
                None => causes.push(Cause::required(field, "")),
                Some(given) => {
                    let problem = problem_of(name, given);
                    causes.extend(problem.map(|problem| Cause::invalid(field, given, problem)));
                }
            }
        }
    }
    causes
}

fn problem_of(name: &str, given: &Value) -> Option<String> {
    match given.as_str() {
        None => Some(NO_TEXT.to_owned()),
        Some("") => Some("must not be empty".to_owned()),
        Some(kind) if name == "kind" => {
            let problems = names::label_1035(&kind.to_lowercase()).join(",");
            let words = "may have mixed case, but should otherwise match";
            (!problems.is_empty()).then(|| format!("{words}: {problems}"))
        }
        Some(version) => {
            let has_too_many_parts = version.matches('/').count() > 1;
            has_too_many_parts.then(|| format!("unexpected GroupVersion string: {version}"))
        }
    }
}
