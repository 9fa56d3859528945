//! Sprig's functions for lists and dictionaries.

use std::collections::BTreeMap;

use serde_json::Map;
use serde_json::Value::{self, Array, Bool, Object, String as Text};

use super::format::{strings, text};
use super::{count, is_true};

pub(super) fn call(name: &str, arguments: &[Value]) -> Option<Value> {
    of_lists(name, arguments).or_else(|| of_dictionaries(name, arguments))
}

fn of_lists(name: &str, arguments: &[Value]) -> Option<Value> {
    Some(match (name, arguments) {
        ("list" | "tuple", items) => items.into(),
        ("has", [item, Array(items)]) => Bool(items.contains(item)),
        ("has", [_, Value::Null]) => Bool(false),
        ("first", [Array(items)]) => items.first().cloned().unwrap_or_default(),
        ("last", [Array(items)]) => items.last().cloned().unwrap_or_default(),
        ("rest", [Array(items)]) => items.get(1..).unwrap_or_default().into(),
        ("initial", [Array(items)]) => items[..items.len().saturating_sub(1)].into(),
        ("append" | "push", [Array(items), item]) => items.iter().chain([item]).cloned().collect(),
        ("prepend", [Array(items), item]) => [item].into_iter().chain(items).cloned().collect(),
        ("reverse", [Array(items)]) => items.iter().rev().cloned().collect(),
        ("compact", [Array(items)]) => items.iter().filter(|it| is_true(it)).cloned().collect(),
        ("without", [Array(items), gone @ ..]) => items
            .iter()
            .filter(|it| !gone.contains(it))
            .cloned()
            .collect(),
        ("uniq", [Array(items)]) => {
            let first = items
                .iter()
                .enumerate()
                .filter(|(index, it)| !items[..*index].contains(it));
            first.map(|(_, item)| item.clone()).collect()
        }
        ("concat", lists) => {
            let lists: Vec<_> = lists.iter().map(Value::as_array).collect::<Option<_>>()?;
            lists.into_iter().flatten().cloned().collect()
        }
        ("slice", [Array(items), bounds @ ..]) => {
            let bound = |index: usize, default| bounds.get(index).map_or(Some(default), count);
            items.get(bound(0, 0)?..bound(1, items.len())?)?.into()
        }
        ("chunk", [size, Array(items)]) => {
            items.chunks(count(size).filter(|it| *it > 0)?).collect()
        }
        ("toStrings", [list]) => strings(list).into(),
        ("sortAlpha", [list]) => {
            let mut texts = strings(list);
            texts.sort();
            texts.into()
        }
        _ => return None,
    })
}

fn of_dictionaries(name: &str, arguments: &[Value]) -> Option<Value> {
    Some(match (name, arguments) {
        ("dict", pairs) => {
            let value = |pair: &[Value]| pair.get(1).cloned().unwrap_or_else(|| "".into());
            pairs
                .chunks(2)
                .map(|pair| (text(&pair[0]), value(pair)))
                .collect()
        }
        ("hasKey", [Object(fields), Text(key)]) => Bool(fields.contains_key(key)),
        ("get", [Object(fields), Text(key)]) => {
            fields.get(key).cloned().unwrap_or_else(|| "".into())
        }
        ("set", [Object(fields), Text(key), value]) => Object(
            fields
                .clone()
                .into_iter()
                .chain([(key.clone(), value.clone())])
                .collect(),
        ),
        ("pick" | "omit" | "unset", [Object(fields), keys @ ..]) => {
            let is_kept =
                |(key, _): &(String, Value)| keys.iter().any(|it| it == key) == (name == "pick");
            Object(fields.clone().into_iter().filter(is_kept).collect())
        }
        ("pluck", [Text(key), all @ ..]) => {
            all.iter().filter_map(|it| it.get(key)).cloned().collect()
        }
        // Go gives these in a random order.
        ("keys", all) => {
            let all: Vec<_> = all.iter().map(Value::as_object).collect::<Option<_>>()?;
            all.into_iter()
                .flat_map(|it| BTreeMap::from_iter(it).into_keys())
                .cloned()
                .collect()
        }
        ("values", [Object(fields)]) => {
            BTreeMap::from_iter(fields).into_values().cloned().collect()
        }
        ("dig", [keys @ .., default, root @ Object(_)]) if !keys.is_empty() => {
            let found = keys
                .iter()
                .try_fold(root, |value, key| value.get(key.as_str()?));
            found.unwrap_or(default).clone()
        }
        ("merge" | "mergeOverwrite", [Object(first), others @ ..]) => {
            let mut merged = first.clone();
            for other in others {
                merge(&mut merged, other.as_object()?, name == "mergeOverwrite");
            }
            Object(merged)
        }
        _ => return None,
    })
}

/// A deep merge, in which an empty value of `target` counts as missing.
fn merge(target: &mut Map<String, Value>, source: &Map<String, Value>, overwrites: bool) {
    for (key, value) in source {
        match (target.get_mut(key), value) {
            (Some(Object(inner)), Object(fields)) => merge(inner, fields, overwrites),
            (Some(existing), _) if is_true(existing) && !overwrites => {}
            _ => drop(target.insert(key.clone(), value.clone())),
        }
    }
}
