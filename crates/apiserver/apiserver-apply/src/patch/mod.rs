//! Patches: JSON patch (RFC 6902), JSON merge patch (RFC 7396) and Kubernetes' strategic
//! merge patch. Pure functions from a document and a patch to a new document.

mod element_order;
mod error;
mod json;
mod strategic;

pub use error::PatchError;
pub use json::{json, unknown_members};
pub use strategic::{MergeKeys, strategic};

use serde_json::Value;

/// Applies a JSON merge patch (RFC 7396): objects are merged, `null` removes, everything
/// else replaces.
///
/// Unlike the RFC, but as in Kubernetes, objects within a new list lose their nulls, too.
pub fn merge(document: &mut Value, patch: &Value) {
    match (&mut *document, patch) {
        (Value::Object(fields), Value::Object(changes)) => {
            for (name, change) in changes {
                if change.is_null() {
                    fields.shift_remove(name);
                } else {
                    merge(fields.entry(name).or_insert(Value::Null), change);
                }
            }
        }
        // But not what takes the place of an object.
        (Value::Object(_), _) => *document = patch.clone(),
        _ => *document = without_nulls(patch),
    }
}

/// A value, the objects in which have no fields that are `null`.
fn without_nulls(value: &Value) -> Value {
    match value {
        Value::Object(fields) => fields
            .iter()
            .filter(|(_, value)| !value.is_null())
            .map(|(name, value)| (name.clone(), without_nulls(value)))
            .collect(),
        Value::Array(items) => items.iter().map(without_nulls).collect(),
        scalar => scalar.clone(),
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;
    use serde_json::{Map, json};

    use super::*;

    /// Any document without nulls, with few different keys.
    fn document() -> impl Strategy<Value = Value> {
        let scalar = prop_oneof![
            any::<bool>().prop_map(Value::from),
            (0..3).prop_map(Value::from),
            "[xy]".prop_map(Value::from),
        ];
        let value = scalar.prop_recursive(4, 24, 4, |inner| {
            prop_oneof![
                prop::collection::vec(inner.clone(), 0..4).prop_map(Value::from),
                object(inner),
            ]
        });
        object(value)
    }

    fn object(value: impl Strategy<Value = Value>) -> impl Strategy<Value = Value> {
        prop::collection::btree_map("[abc]", value, 0..4)
            .prop_map(|fields| Value::Object(fields.into_iter().collect()))
    }

    /// The merge patch that makes `new` of `old`.
    fn merge_patch(old: &Value, new: &Value) -> Value {
        let (Value::Object(old), Value::Object(new)) = (old, new) else {
            return new.clone();
        };
        let gone = old.keys().filter(|name| !new.contains_key(*name));
        let mut patch: Map<String, Value> = gone.map(|name| (name.clone(), Value::Null)).collect();
        for (name, value) in new {
            match old.get(name) {
                Some(before) if before == value => {}
                Some(before) => {
                    patch.insert(name.clone(), merge_patch(before, value));
                }
                None => {
                    patch.insert(name.clone(), value.clone());
                }
            }
        }
        Value::Object(patch)
    }

    #[test]
    fn nulls_remove_fields_at_every_depth() {
        for (patch, expected) in [
            (json!({"a": null}), json!({"b": {"c": 1}})),
            (
                json!({"b": {"c": null, "d": 2}}),
                json!({"a": 1, "b": {"d": 2}}),
            ),
            (
                json!({"b": [{"q": null}]}),
                json!({"a": 1, "b": [{"q": null}]}),
            ),
            (
                json!({"a": {"x": null, "y": 1}}),
                json!({"a": {"y": 1}, "b": {"c": 1}}),
            ),
            (
                json!({"a": [null, {"q": null, "r": [{"z": null}]}]}),
                json!({"a": [null, {"r": [{}]}], "b": {"c": 1}}),
            ),
        ] {
            let mut patched = json!({"a": 1, "b": {"c": 1}});
            merge(&mut patched, &patch);
            assert_eq!(patched, expected, "{patch}");
        }
    }

    proptest! {
        #[test]
        fn a_merge_patch_of_the_difference_gives_the_target(old in document(), new in document()) {
            let mut patched = old.clone();
            merge(&mut patched, &merge_patch(&old, &new));
            prop_assert_eq!(patched, new);
        }

        #[test]
        fn a_json_patch_of_the_difference_gives_the_target(old in document(), new in document()) {
            let patch = serde_json::to_value(json_patch::diff(&old, &new)).unwrap();
            prop_assert_eq!(json(&old, &patch), Ok(new));
        }

        #[test]
        fn a_strategic_patch_applied_again_changes_nothing(
            old in document(), patch in document(),
        ) {
            let wrap = |labels: Value| json!({"metadata": {"labels": labels}});
            let (old, patch) = (wrap(old), wrap(patch));
            let keys = MergeKeys::for_kind("", "ConfigMap");
            let once = strategic(&old, &patch, &keys).unwrap();
            prop_assert_eq!(&strategic(&once, &patch, &keys).unwrap(), &once);
        }
    }
}
