//! Validation of sets and keyed lists: no entry occurs twice, and entries of keyed lists are
//! objects.

use std::collections::HashMap;

use serde_json::{Map, Value};

use super::cause::Cause;
use super::merge_type::{ListKey, ListType};
use super::node::Node;
use super::path;

/// Finds entries that occur twice, each of which is reported once, at its second place, and the
/// first entry of a keyed list that can have no keys.
pub(super) fn problems(root: &Node, object: &Value) -> Vec<Cause> {
    let mut causes = Vec::new();
    find(root, object, "", &mut causes);
    causes
}

fn find(node: &Node, value: &Value, at: &str, causes: &mut Vec<Cause>) {
    match value {
        Value::Object(fields) => {
            for (name, value) in fields {
                if let Some(property) = node.properties.get(name) {
                    find(property, value, &path::child(at, name), causes);
                } else if let Some(values) = node.field(name) {
                    find(values, value, &path::key(at, name), causes);
                }
            }
        }
        Value::Array(items) => {
            match &node.list_type {
                ListType::Atomic => {}
                ListType::Set => report(items.clone(), at, causes),
                ListType::Map(keys) => match items.iter().position(has_no_keys) {
                    Some(position) => {
                        let detail = "must be an object for an array of list-type map";
                        let at = path::index(at, position);
                        causes.push(Cause::invalid(at, &items[position], detail));
                    }
                    None => {
                        let identities = items.iter().map(|item| keys_of(item, keys));
                        report(identities.collect(), at, causes);
                    }
                },
            }
            if let Some(item_node) = &node.items {
                for (position, item) in items.iter().enumerate() {
                    find(item_node, item, &path::index(at, position), causes);
                }
            }
        }
        _ => {}
    }
}

/// Whether a value can be no item of a keyed list. Null stands for an item without keys.
fn has_no_keys(item: &Value) -> bool {
    !item.is_object() && !item.is_null()
}

/// The values of the keys that an item has.
fn keys_of(item: &Value, keys: &[ListKey]) -> Value {
    let present = |key: &ListKey| Some((key.name.clone(), item.get(&key.name)?.clone()));
    Value::Object(keys.iter().filter_map(present).collect::<Map<_, _>>())
}

fn report(identities: Vec<Value>, at: &str, causes: &mut Vec<Cause>) {
    let mut seen: HashMap<String, usize> = HashMap::new();
    for (position, identity) in identities.into_iter().enumerate() {
        let times = seen.entry(identity.to_string()).or_default();
        *times += 1;
        if *times == 2 {
            causes.push(Cause::duplicate(path::index(at, position), &identity));
        }
    }
}
