//! CEL lists of type `set` and `map` (`x-kubernetes-list-type`), whose order does not count.
//!
//! CEL compares them without regard to order, and joins them by merging. To the functions of the
//! library they are plain lists.

use std::collections::hash_map::Entry;
use std::collections::{BTreeMap, HashMap};
use std::sync::Arc;

use kube_cel::cel::objects::{Key, KeyRef, Opaque};
use kube_cel::cel::{ResolveResult, Value};

use super::values::escape;
use crate::merge_type::ListType;

/// The items of a list.
pub(super) type Items = Arc<Vec<Value>>;

/// A set, or a list whose items are told apart by some of their fields.
#[derive(Debug)]
struct Unordered {
    items: Items,
    /// The fields that tell items apart, as expressions name them; none in a set.
    keys: Arc<[String]>,
}

impl Opaque for Unordered {
    fn runtime_type_name(&self) -> &str {
        "list"
    }
}

impl PartialEq for Unordered {
    fn eq(&self, other: &Self) -> bool {
        self.has_same(&other.items)
    }
}

impl Eq for Unordered {}

impl Unordered {
    /// What tells an item from others, as a text.
    fn identity(&self, item: &Value) -> String {
        let (false, Value::Map(map)) = (self.keys.is_empty(), item) else {
            return canonical(item);
        };
        let field = |key: &String| map.get(&KeyRef::String(key)).map(canonical);
        let fields: Vec<Option<String>> = self.keys.iter().map(field).collect();
        format!("{fields:?}")
    }

    fn has_same(&self, others: &[Value]) -> bool {
        let items = self.items.iter().map(|item| (self.identity(item), item));
        let items: HashMap<String, &Value> = items.collect();
        self.items.len() == others.len()
            && others.iter().all(|other| {
                let item = items.get(&self.identity(other));
                item.is_some_and(|item| equal(item, other))
            })
    }

    /// The items in their places, those that `others` has as they are there, and behind them what
    /// only `others` has.
    fn merge(&self, others: &[Value]) -> Value {
        let mut items = (*self.items).clone();
        let places = (0..).zip(&items);
        let mut places: HashMap<String, usize> = places
            .map(|(place, item)| (self.identity(item), place))
            .collect();
        for other in others {
            match places.entry(self.identity(other)) {
                Entry::Occupied(place) => items[*place.get()] = other.clone(),
                Entry::Vacant(place) => {
                    place.insert(items.len());
                    items.push(other.clone());
                }
            }
        }
        Value::Opaque(Arc::new(Self {
            items: items.into(),
            keys: self.keys.clone(),
        }))
    }
}

/// The same text for equal values.
fn canonical(value: &Value) -> String {
    match value {
        Value::Map(map) => {
            let entries = map.map.iter();
            let sorted: BTreeMap<&Key, String> = entries
                .map(|(key, value)| (key, canonical(value)))
                .collect();
            format!("{sorted:?}")
        }
        _ => format!("{value:?}"),
    }
}

/// A list of the type that its schema gives it.
pub(super) fn of_type(list_type: &ListType, items: Vec<Value>) -> Value {
    let keys = match list_type {
        ListType::Atomic => return Value::List(items.into()),
        ListType::Set => Arc::default(),
        ListType::Map(keys) => keys.iter().map(|key| escape(&key.name)).collect(),
    };
    Value::Opaque(Arc::new(Unordered {
        items: items.into(),
        keys,
    }))
}

fn unordered(value: &Value) -> Option<&Unordered> {
    match value {
        Value::Opaque(opaque) => opaque.downcast_ref(),
        _ => None,
    }
}

/// The items of a list of any type; nothing if the value is no list.
pub(super) fn items(value: &Value) -> Option<&Items> {
    match value {
        Value::List(items) => Some(items),
        _ => unordered(value).map(|list| &list.items),
    }
}

/// The same value with plain lists only, as far as it consists of lists.
pub(super) fn plain(value: &Value) -> Value {
    match items(value) {
        Some(items) => Value::List(items.iter().map(plain).collect::<Vec<_>>().into()),
        None => value.clone(),
    }
}

/// Whether two values are equal. The list on the left decides whether order counts.
pub(super) fn equal(left: &Value, right: &Value) -> bool {
    if let (Some(items), Some(others)) = (items(left), items(right)) {
        return match unordered(left) {
            Some(list) => list.has_same(others),
            None => items.len() == others.len() && items.iter().zip(&**others).all(same),
        };
    }
    match (left, right) {
        (Value::Map(left), Value::Map(right)) => {
            let in_right = |(key, value): (&Key, &Value)| {
                let other = right.get(key);
                other.is_some_and(|other| equal(value, other))
            };
            left.map.len() == right.map.len() && left.map.iter().all(in_right)
        }
        _ => left == right,
    }
}

fn same((left, right): (&Value, &Value)) -> bool {
    equal(left, right)
}

/// Adds two values, of which the left one may be a list of any type.
///
/// # Errors
/// If there is no sum.
pub(super) fn add(left: Value, right: Value) -> ResolveResult {
    match (unordered(&left), items(&right)) {
        (Some(list), Some(others)) => Ok(list.merge(others)),
        (None, Some(others)) => {
            let others = Value::List(others.clone());
            left + others
        }
        _ => left + right,
    }
}
