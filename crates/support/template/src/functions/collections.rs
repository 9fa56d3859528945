//! The functions that select, arrange or change values. Their results share maps with their arguments.

use std::collections::BTreeMap;

use super::format::string;
use super::numbers;
use crate::value::{DICT, Data, LIST, Map, Value, element_type};

pub(super) fn call(name: &str, arguments: &[Value]) -> Option<Value> {
    of_any(name, arguments)
        .or_else(|| of_list(name, arguments))
        .or_else(|| of_dictionary(name, arguments))
}

fn of_any(name: &str, arguments: &[Value]) -> Option<Value> {
    let first_true = |values: &[Value]| values.iter().find(|it| it.is_true()).cloned();
    Some(match (name, arguments) {
        ("and" | "or", [.., last]) => last.clone(),
        ("not" | "empty", [value]) => Value::of(!value.is_true()),
        ("default", [default, rest @ ..]) => {
            first_true(&rest[..rest.len().min(1)]).unwrap_or(default.clone())
        }
        ("coalesce", _) => first_true(arguments).unwrap_or_default(),
        ("ternary", [yes, no, choice]) => {
            if choice.scalar()?.as_bool()? { yes } else { no }.clone()
        }
        ("all", _) => Value::of(arguments.iter().all(Value::is_true)),
        ("any", _) => Value::of(arguments.iter().any(Value::is_true)),
        ("deepEqual", [one, other]) => Value::of(one == other),
        ("deepCopy", [value]) => value.deep_copy(),
        ("kindOf", [value]) => Value::of(value.reflect_kind()),
        ("kindIs", [kind, value]) => Value::of(kind.as_str()? == value.reflect_kind()),
        ("len", [value]) => {
            let length = value
                .as_str()
                .map(str::len)
                .or_else(|| Some(value.items()?.len()));
            Value::of(length.or_else(|| Some(value.entries()?.len()))?)
        }
        ("index", [value, keys @ ..]) => keys.iter().try_fold(value.clone(), |value, key| {
            if let ("map", Some(key)) = (value.reflect_kind(), key.as_str()) {
                return Some(
                    value
                        .get(key)
                        .unwrap_or_else(|| Value::zero(element_type(value.kind))),
                );
            }
            let value = if value.kind == "string" {
                value.cast("[]uint8")
            } else {
                value
            };
            value
                .items()?
                .into_iter()
                .nth(usize::try_from(key.as_i64()?).ok()?)
        })?,
        ("list" | "tuple", _) => Value::list(LIST, arguments.to_vec()),
        ("concat", _) => {
            let lists: Vec<_> = arguments.iter().map(Value::items).collect::<Option<_>>()?;
            Some(Value::list(LIST, lists.concat()))
                .filter(Value::is_true)
                .unwrap_or(Value::zero(LIST))
        }
        ("has", [item, list]) => Value::of(!list.is_unset() && list.items()?.contains(item)),
        ("chunk", [size, list]) => {
            let size = usize::try_from(size.as_i64()?).ok().filter(|it| *it > 0)?;
            let items = list.items()?;
            Value::list(
                "[][]interface {}",
                items.chunks(size).map(|it| Value::list(LIST, it.to_vec())),
            )
        }
        ("dict", _) => {
            let entry = |pair: &[Value]| {
                Some((
                    string(&pair[0]).ok()?,
                    pair.get(1).cloned().unwrap_or(Value::of("")),
                ))
            };
            Value::map(
                DICT,
                arguments.chunks(2).map(entry).collect::<Option<Vec<_>>>()?,
            )
        }
        ("pluck", [key, all @ ..]) => {
            let key = key.as_str()?;
            Value::list(LIST, all.iter().filter_map(|it| it.get(key)))
        }
        // Go gives these in a random order.
        ("keys", _) => {
            let all: Vec<_> = arguments
                .iter()
                .filter(|it| !it.is_unset())
                .map(Value::entries)
                .collect::<Option<_>>()?;
            Value::new(
                "[]string",
                Vec::from_iter(all.into_iter().flat_map(BTreeMap::into_keys)),
            )
        }
        ("dig", [keys @ .., default, root]) if !keys.is_empty() && root.reflect_kind() == "map" => {
            let found = keys
                .iter()
                .try_fold(root.clone(), |value, key| value.get(key.as_str()?));
            found.unwrap_or(default.clone())
        }
        _ => return None,
    })
}

fn of_list(name: &str, arguments: &[Value]) -> Option<Value> {
    let (list, rest) = arguments.split_first()?;
    let mut items = list.items()?;
    match (name, rest) {
        ("first" | "last" | "slice", _) if items.is_empty() => return Some(Value::default()),
        ("rest" | "initial", []) if items.is_empty() => return Some(Value::zero(LIST)),
        ("first", []) => return items.into_iter().next(),
        ("last", []) => return items.pop(),
        ("slice", _) if list.kind != "[]uint8" => {
            let bound = |at: usize, default| {
                rest.get(at).map_or(Some(default), |it| {
                    usize::try_from(numbers::integer(&it.plain())).ok()
                })
            };
            return Some(Value::list(
                list.kind,
                items.get(bound(0, 0)?..bound(1, items.len())?)?.to_vec(),
            ));
        }
        ("rest", []) => drop(items.remove(0)),
        ("initial", []) => drop(items.pop()),
        ("append" | "push", [item]) => items.push(item.clone()),
        ("prepend", [item]) => items.insert(0, item.clone()),
        ("reverse", []) => items.reverse(),
        ("compact", []) => items.retain(Value::is_true),
        ("without", _) => items.retain(|it| !rest.contains(it)),
        ("uniq", []) => {
            for item in std::mem::take(&mut items) {
                items.extend((!items.contains(&item)).then_some(item));
            }
        }
        _ => return None,
    }
    Some(Value::list(LIST, items))
}

fn of_dictionary(name: &str, arguments: &[Value]) -> Option<Value> {
    let (map, keys) = arguments.split_first()?;
    let mut all = map.entries().or(map.is_unset().then(BTreeMap::new))?;
    let keys: Vec<_> = keys.iter().map(Value::as_str).collect::<Option<_>>()?;
    Some(match (name, keys.as_slice()) {
        ("hasKey", [key]) => Value::of(all.contains_key(*key)),
        ("get", [key]) => all.remove(*key).unwrap_or(Value::of("")),
        ("values", []) => Value::list(LIST, all.into_values()),
        ("pick" | "omit", _) => {
            all.retain(|key, _| keys.contains(&key.as_str()) == (name == "pick"));
            Value::map(DICT, all)
        }
        ("unset", [key]) => {
            if let Data::Map(shared) = &map.data {
                shared.borrow_mut().remove(*key);
            }
            map.clone()
        }
        _ => return None,
    })
}

/// The functions that add to the dictionary in their first argument.
pub(super) fn extend(name: &str, arguments: &[Value]) -> Result<Option<Value>, String> {
    let Some((target, rest)) = arguments.split_first() else {
        return Ok(None);
    };
    let is_map = |it: &Value| it.is_unset() || it.reflect_kind() == "map";
    match (name, &target.data, rest) {
        ("set", Data::Map(map), [key, value]) if let Some(key) = key.as_str() => {
            insert(map, key.to_owned(), value.clone())?;
        }
        ("merge" | "mergeOverwrite", ..) if arguments.iter().all(is_map) => {
            // A nil map cannot be changed, so the result is a new one.
            let is_new = target.is_nil() && !rest.iter().all(Value::is_nil);
            let target = if is_new {
                Value::map(DICT, [])
            } else {
                target.clone()
            };
            for source in rest {
                merge(&target, source, name == "mergeOverwrite")?;
            }
            return Ok(Some(target));
        }
        _ => return Ok(None),
    }
    Ok(Some(target.clone()))
}

fn insert(map: &Map, key: String, value: Value) -> Result<(), String> {
    if value.reaches(map) {
        return Err("a dictionary that contains itself".to_owned());
    }
    map.borrow_mut().insert(key, value);
    Ok(())
}

/// The deep merge of the mergo library, in which an empty value of `target` counts as missing.
fn merge(target: &Value, source: &Value, overwrites: bool) -> Result<(), String> {
    let Data::Map(map) = &target.data else {
        return Ok(());
    };
    for (key, value) in source.entries().unwrap_or_default() {
        let existing = target.get(&key).unwrap_or_default();
        let kinds = [&existing, &value].map(Value::reflect_kind);
        if kinds == ["map"; 2] {
            merge(&existing, &value, overwrites)?;
        }
        let is_taken = match kinds {
            [_, "invalid"] => overwrites,
            _ if !existing.is_true() => true,
            ["map", "map"] => false,
            _ => overwrites,
        };
        if is_taken {
            insert(map, key, value)?;
        }
    }
    Ok(())
}
