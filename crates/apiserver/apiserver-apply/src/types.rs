//! Type information of one kind, for merging and comparing.

use std::borrow::Cow;
use std::collections::{BTreeMap, HashMap};
use std::sync::{Arc, LazyLock};

use serde_json::Value;

use super::validation::{Repetition, errors};
use nico_apiserver_schema::{MergeType, Schema};

/// The parts that built-in objects always have, even if empty: nobody owns them as such.
static ALWAYS_PRESENT: LazyLock<HashMap<String, Value>> = LazyLock::new(|| {
    serde_json::from_str(include_str!("always_present.json"))
        .expect("the file is part of the source")
});

/// How objects of one kind are merged and compared.
#[derive(Debug, Clone)]
pub struct TypeInfo {
    pub(super) merge_type: Arc<MergeType>,
    always_present: Option<&'static Value>,
    /// Whether definitions change it, so that objects may be of another type still.
    is_custom: bool,
    /// The types that the kind has in other versions, by API version.
    others: BTreeMap<String, Arc<MergeType>>,
}

impl TypeInfo {
    /// The type of custom resources with this schema.
    pub fn for_custom_resource(schema: &Schema) -> Self {
        Self {
            merge_type: schema.merge_type(),
            always_present: None,
            is_custom: true,
            others: BTreeMap::new(),
        }
    }

    /// Adds the schema that the custom resources have in another version, such as
    /// `example.com/v1`.
    pub fn add_version(&mut self, api_version: String, schema: &Schema) {
        self.others.insert(api_version, schema.merge_type());
    }

    /// The type of a built-in kind; `group` is empty for the core group.
    pub fn for_kind(group: &str, kind: &str) -> Self {
        Self {
            merge_type: MergeType::of_builtin(group, kind),
            always_present: ALWAYS_PRESENT.get(&format!("{group}/{kind}")),
            is_custom: false,
            others: BTreeMap::new(),
        }
    }

    /// The type in another version; none if that is not known as another one.
    pub(super) fn in_other_version(&self, api_version: &str) -> Option<&MergeType> {
        self.others.get(api_version).map(Arc::as_ref)
    }

    /// The type in a version, if it may have changed since something was written by it.
    pub(super) fn changeable_in(&self, api_version: &str) -> Option<&MergeType> {
        let other = self.in_other_version(api_version);
        self.is_custom.then_some(other.unwrap_or(&self.merge_type))
    }

    /// Whether objects of the kind can be had in a version that is not `present`, which they are in.
    pub(super) fn has_version(&self, api_version: &str, present: &str) -> bool {
        !self.is_custom || api_version == present || self.others.contains_key(api_version)
    }

    /// What does not fit the type in an object that is stored or will be.
    pub(super) fn errors(&self, object: &Value) -> Option<String> {
        self.is_custom
            .then(|| errors(object, &self.merge_type, Repetition::Allowed))
            .flatten()
    }

    /// The object, with the parts that objects of its kind always have.
    pub(super) fn complete<'a>(&self, object: &'a Value) -> Cow<'a, Value> {
        let Some(parts) = self.always_present.filter(|parts| lacks(object, parts)) else {
            return Cow::Borrowed(object);
        };
        let mut object = object.clone();
        fill_in(&mut object, parts);
        Cow::Owned(object)
    }
}

/// Whether `object` lacks some of `parts`.
fn lacks(object: &Value, parts: &Value) -> bool {
    let (Value::Object(object), Value::Object(parts)) = (object, parts) else {
        return false;
    };
    parts
        .iter()
        .any(|(name, part)| object.get(name).is_none_or(|present| lacks(present, part)))
}

/// Adds what `object` lacks of `parts`.
fn fill_in(object: &mut Value, parts: &Value) {
    let (Value::Object(object), Value::Object(parts)) = (object, parts) else {
        return;
    };
    for (name, part) in parts {
        match object.get_mut(name) {
            Some(present) => fill_in(present, part),
            None => {
                object.insert(name.clone(), part.clone());
            }
        }
    }
}
