//! The shapes of the built-in types, compiled from the schemas that come with `k8s-openapi`.

use std::collections::BTreeMap;

use k8s_openapi::schemars::{JsonSchema, SchemaGenerator, generate::SchemaSettings};
use serde_json::Value;

/// Where definitions point to each other.
const DEFINITIONS: &str = "#/components/schemas/";

/// What a value may be.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Shape {
    Any,
    Text,
    Time,
    MicroTime,
    Base64,
    Int32,
    Int64,
    Number,
    Boolean,
    IntOrString,
    Quantity,
    List(Box<Shape>),
    Map(Box<Shape>),
    Object(String),
    /// An object, or something else that stays as it is.
    ObjectOrOther(String),
}

/// The fields of an object type.
#[derive(Debug, Default)]
pub(super) struct Fields {
    /// Shapes by name.
    pub shapes: BTreeMap<String, Shape>,
}

/// All object types that are reachable from one.
#[derive(Debug)]
pub(super) struct Shapes {
    /// The type of the object itself.
    pub root: String,
    /// Fields by type.
    pub types: BTreeMap<String, Fields>,
}

/// OpenAPI definitions of a type and all that it refers to, by name; references are
/// `#/components/schemas/NAME`.
pub(crate) fn open_api_definitions<T: JsonSchema + ?Sized>() -> BTreeMap<String, Value> {
    let settings =
        SchemaSettings::draft2020_12().with(|s| s.definitions_path = "/components/schemas".into());
    let mut generator: SchemaGenerator = settings.into_generator();
    generator.subschema_for::<T>();
    generator.take_definitions(false).into_iter().collect()
}

impl Shapes {
    /// Compiles the type and all that it refers to.
    pub(super) fn compile(root: &str, definitions: &BTreeMap<String, Value>) -> Self {
        let types = definitions
            .iter()
            .filter(|(_, definition)| definition["properties"].is_object())
            .map(|(name, definition)| (name.clone(), fields(definition)))
            .collect();
        Self {
            root: root.to_owned(),
            types,
        }
    }

    /// The fields of a type; none if it has no fixed fields.
    pub(super) fn fields(&self, name: &str) -> Option<&Fields> {
        self.types.get(name)
    }
}

fn fields(definition: &Value) -> Fields {
    let properties = definition["properties"].as_object().into_iter().flatten();
    Fields {
        shapes: properties
            .map(|(name, schema)| (name.clone(), shape(schema)))
            .collect(),
    }
}

fn shape(schema: &Value) -> Shape {
    if let Some(name) = schema["$ref"]
        .as_str()
        .and_then(|r| r.strip_prefix(DEFINITIONS))
    {
        return named(name);
    }
    match (schema["type"].as_str(), schema["format"].as_str()) {
        (Some("string"), Some("byte")) => Shape::Base64,
        (Some("string"), _) => Shape::Text,
        (Some("integer"), Some("int32")) => Shape::Int32,
        (Some("integer"), _) => Shape::Int64,
        (Some("number"), _) => Shape::Number,
        (Some("boolean"), _) => Shape::Boolean,
        (Some("array"), _) => Shape::List(Box::new(shape(&schema["items"]))),
        (Some("object"), _) if schema["additionalProperties"].is_object() => {
            Shape::Map(Box::new(shape(&schema["additionalProperties"])))
        }
        _ => Shape::Any,
    }
}

fn named(name: &str) -> Shape {
    let schema = name.strip_suffix("OrArray");
    if let Some(schema) = schema.or_else(|| name.strip_suffix("OrBool")) {
        return Shape::ObjectOrOther(schema.to_owned());
    }
    match name.rsplit('.').next().unwrap_or_default() {
        "IntOrString" => Shape::IntOrString,
        "Time" => Shape::Time,
        "MicroTime" => Shape::MicroTime,
        "Quantity" => Shape::Quantity,
        "FieldsV1"
        | "RawExtension"
        | "JSON"
        | "JSONSchemaPropsOrStringArray"
        | "CustomResourceSubresourceStatus" => Shape::Any,
        _ => Shape::Object(name.to_owned()),
    }
}
