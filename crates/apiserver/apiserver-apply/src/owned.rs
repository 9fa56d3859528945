//! Fields that an applied configuration owns.

use serde_json::Value;

use super::field_set::FieldSet;
use super::items;
use super::path::PathElement;
use nico_apiserver_schema::MergeType;

/// The fields that a configuration claims by naming them.
pub(super) fn fields_of(value: &Value, merge_type: &MergeType) -> FieldSet {
    collect(value, merge_type).unwrap_or_default()
}

/// The fields within a value; nothing for a value that is a field by itself.
fn collect(value: &Value, merge_type: &MergeType) -> Option<FieldSet> {
    let mut set = FieldSet::default();
    match value {
        Value::Object(fields) if !merge_type.atomic_map => {
            for (name, value) in fields {
                let element = PathElement::field(name);
                let within = collect(value, merge_type.field(name));
                let empty = value.as_object().is_some_and(serde_json::Map::is_empty);
                let is_member = within.is_none() || empty || !merge_type.names_field(name);
                set.insert_under(&element, within.unwrap_or_default());
                if is_member {
                    set.insert(element);
                }
            }
        }
        Value::Array(list) => {
            let elements = items::elements(&merge_type.list, list)?;
            for (element, item) in elements.into_iter().zip(list) {
                let within = collect(item, merge_type.element());
                set.insert_under(&element, within.unwrap_or_default());
                set.insert(element);
            }
        }
        _ => return None,
    }
    Some(set)
}
