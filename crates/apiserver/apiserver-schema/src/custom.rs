//! The schema of one version of a custom resource: prunes, defaults and validates objects.

use std::sync::Arc;

use serde_json::Value;

use super::cause::{Cause, CauseReason, Judgement};
use super::merge_type::{Expected, MergeType, UndeclaredFields};
use super::node::{Additional, Node, ValueType};
use super::{
    defaulting, embedded, keywords, list_types, path, pruning, rules, structural, validation,
};

/// A structural schema with its CEL rules, compiled once.
#[derive(Debug)]
pub struct Schema {
    root: Node,
    merge_type: Arc<MergeType>,
}

impl Schema {
    /// Reads `openAPIV3Schema` of a version of a CustomResourceDefinition.
    ///
    /// # Errors
    /// What kube-apiserver refuses: schemas that are not structural, keywords that it does
    /// not support, defaults that do not fit, rules that do not compile. Fields are
    /// relative to the schema, for example `properties[spec].type`.
    pub fn parse(open_api_v3: &Value) -> Result<Self, Vec<Cause>> {
        let keywords = keywords::check(open_api_v3);
        let has_structure = !keywords::prevent_structure(open_api_v3);
        let root = Node::read(open_api_v3);
        let mut causes = Vec::new();
        if has_structure {
            causes = structural::check(open_api_v3);
            if causes.is_empty() {
                causes = rules::check_defaults(&root);
            }
            // Rules are only looked at where all that they speak of is right.
            if causes.is_empty() {
                causes = rules::check_rules(open_api_v3, &keywords);
            }
        }
        causes.extend(keywords);
        if causes.is_empty() && !has_structure {
            let detail = "OpenAPIV3Schema 'schema' is not supported";
            causes.push(Cause::invalid("", &"".into(), detail));
        }
        if !causes.is_empty() {
            return Err(causes);
        }
        let merge_type = Arc::new(merge_type_of_resource(&root, false));
        Ok(Self { root, merge_type })
    }

    /// Removes the fields that the schema does not describe and gives their paths, sorted,
    /// for example `spec.items[0].colour`. `apiVersion`, `kind` and `metadata` are left.
    pub fn prune(&self, object: &mut Value) -> Vec<String> {
        pruning::prune(&self.root, object)
    }

    /// Fills in defaults. Nulls that the schema does not allow are dropped.
    pub fn apply_defaults(&self, object: &mut Value) {
        defaulting::fill_defaults(&self.root, object);
        defaulting::drop_nulls(&self.root, object);
    }

    /// Fills in defaults. Nulls that the schema does not allow stay, unless there is a default.
    pub fn fill_defaults(&self, object: &mut Value) {
        defaulting::fill_defaults(&self.root, object);
    }

    /// Checks a pruned and defaulted object. `old` is what it was before an update: what
    /// has not changed since is not complained about.
    ///
    /// Rules in CEL are not evaluated while the object has mistakes that would mislead
    /// them; a cause without a field says so, as Kubernetes does.
    pub fn validate(&self, object: &Value, old: Option<&Value>) -> Judgement {
        let mut causes = validation::validate(&self.root, object, old);
        causes.extend(embedded::problems(&self.root, object));
        self.validate_beyond_types(object, old, causes)
    }

    /// Checks an object of which only the status is written. Of the rest, only what types cannot
    /// say is looked at.
    pub fn validate_status(&self, object: &Value, old: &Value) -> Judgement {
        let causes = match (self.root.properties.get("status"), object.get("status")) {
            (Some(node), Some(status)) => validation::validate(node, status, old.get("status")),
            _ => Vec::new(),
        };
        let causes = causes.into_iter().map(|cause| cause.within("status"));
        self.validate_beyond_types(object, Some(old), causes.collect())
    }

    /// Adds what is wrong with lists and rules to what is wrong already.
    fn validate_beyond_types(
        &self,
        object: &Value,
        old: Option<&Value>,
        mut causes: Vec<Cause>,
    ) -> Judgement {
        let of_lists = list_types::problems(&self.root, object);
        let had_some = || old.is_some_and(|old| !list_types::problems(&self.root, old).is_empty());
        if !of_lists.is_empty() && !had_some() {
            causes.extend(of_lists);
        }
        if !self.root.has_rules {
            return causes.into();
        }
        if causes.iter().any(blocks_rules) {
            causes.push(Cause::invalid(
                validation::NO_FIELD,
                &Value::Null,
                "some validation rules were not checked because the object was invalid; correct \
                 the existing errors to complete validation",
            ));
            return causes.into();
        }
        let mut judgement = rules::evaluate(&self.root, object, old);
        judgement.causes.splice(..0, causes);
        judgement
    }

    /// The metadata of all objects within an object, with their paths.
    pub fn embedded_metadata<'a>(&self, object: &'a Value) -> Vec<(String, &'a Value)> {
        let metadata = |place: embedded::Place| {
            let metadata = place.find(object).get("metadata")?;
            Some((path::child(&place.at, "metadata"), metadata))
        };
        let found = embedded::places(&self.root, object);
        found.into_iter().filter_map(metadata).collect()
    }

    /// Brings the metadata of all objects within an object into their form with `decode`, which
    /// gives the paths of what it dropped. Gives their paths in the object, sorted.
    ///
    /// # Errors
    /// A text that says which value has the wrong type.
    pub fn decode_embedded_metadata(
        &self,
        object: &mut Value,
        decode: impl Fn(&mut Value) -> Result<Vec<String>, String>,
    ) -> Result<Vec<String>, String> {
        embedded::decode_metadata(&self.root, object, decode)
    }

    /// How objects are merged by server-side apply.
    pub fn merge_type(&self) -> Arc<MergeType> {
        Arc::clone(&self.merge_type)
    }
}

/// Whether a mistake makes it pointless to evaluate rules.
fn blocks_rules(cause: &Cause) -> bool {
    matches!(
        cause.reason,
        CauseReason::FieldValueNotSupported
            | CauseReason::FieldValueRequired
            | CauseReason::FieldValueTooLong
            | CauseReason::FieldValueTooMany
            | CauseReason::FieldValueTypeInvalid
    )
}

/// The merge behaviour of an object with metadata of its own. As these are declared in any case, it
/// has free fields only where the schema says so.
fn merge_type_of_resource(node: &Node, preserves: bool) -> MergeType {
    let mut merged = merge_type(node, preserves);
    if !(preserves || node.preserve_unknown_fields || node.additional_properties.is_some()) {
        merged.undeclared = UndeclaredFields::Refused;
    }
    let metadata = Arc::new(merge_type_of_metadata());
    merged.fields.insert("metadata".into(), metadata);
    for name in ["apiVersion", "kind"] {
        merged
            .fields
            .entry(name.into())
            .or_insert_with(MergeType::deduced);
    }
    merged
}

/// The metadata of an object, which its schema does not describe.
fn merge_type_of_metadata() -> MergeType {
    let of = |expected: Expected, undeclared: UndeclaredFields| MergeType {
        expected,
        ..MergeType::new(undeclared)
    };
    let mut metadata = MergeType::clone(MergeType::of_builtin("", "").field("metadata"));
    metadata.expected = Expected::Map;
    metadata.undeclared = UndeclaredFields::Refused;
    let text = Arc::new(of(Expected::Text, UndeclaredFields::Refused));
    let number = Arc::new(of(Expected::Number, UndeclaredFields::Refused));
    let texts = MergeType {
        elements: Some(Arc::clone(&text)),
        ..of(Expected::Map, UndeclaredFields::Named)
    };
    let texts = Arc::new(texts);
    let fields = &mut metadata.fields;
    for name in [
        "name",
        "generateName",
        "namespace",
        "selfLink",
        "uid",
        "resourceVersion",
    ] {
        fields.insert(name.into(), Arc::clone(&text));
    }
    for name in ["generation", "deletionGracePeriodSeconds"] {
        fields.insert(name.into(), Arc::clone(&number));
    }
    for name in ["creationTimestamp", "deletionTimestamp"] {
        fields.insert(name.into(), MergeType::deduced());
    }
    for name in ["labels", "annotations"] {
        fields.insert(name.into(), Arc::clone(&texts));
    }
    for name in ["finalizers", "ownerReferences"] {
        if let Some(list) = fields.get_mut(name) {
            Arc::make_mut(list).expected = Expected::List;
        }
    }
    if let Some(finalizers) = fields.get_mut("finalizers") {
        Arc::make_mut(finalizers).elements = Some(text);
    }
    metadata
}

fn expected(node: &Node) -> Expected {
    let format = node.limits.format.as_deref().unwrap_or_default();
    match node.value_type {
        _ if node.int_or_string => Expected::Anything,
        None => Expected::Anything,
        Some(ValueType::Object) => Expected::Map,
        Some(ValueType::Array) => Expected::List,
        Some(ValueType::String) if !matches!(format, "" | "byte") => Expected::Scalar,
        Some(ValueType::String) => Expected::Text,
        Some(ValueType::Integer | ValueType::Number) => Expected::Number,
        Some(ValueType::Boolean) => Expected::Boolean,
    }
}

/// The merge behaviour of a value. `preserves` is whether something around it preserves unknown fields:
/// unlike when objects are pruned, that goes for all that is in it. An object without any properties is
/// free, too.
fn merge_type(node: &Node, preserves: bool) -> MergeType {
    let preserves = preserves || node.preserve_unknown_fields;
    let is_map = node.additional_properties.is_some();
    let mut merged = MergeType::new(if is_map || preserves || node.properties.is_empty() {
        UndeclaredFields::Entries
    } else {
        UndeclaredFields::Refused
    });
    merged.expected = expected(node);
    merged.list = node.list_type.clone();
    merged.atomic_map = node.atomic_map;
    let within = |node: &Node| {
        Arc::new(if node.embedded_resource {
            merge_type_of_resource(node, preserves)
        } else {
            merge_type(node, preserves)
        })
    };
    for (name, property) in &node.properties {
        merged.fields.insert(name.clone(), within(property));
    }
    let values = node.additional_properties.as_ref();
    let elements = node.items.as_deref();
    let elements = elements.or(values.and_then(Additional::values));
    merged.elements = elements.map(within);
    merged
}
