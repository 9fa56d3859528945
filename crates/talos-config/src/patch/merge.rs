//! The strategic merge, by the rules of `pkg/machinery/config/merge` and the `Merge` methods of the types.

use crate::error::Error;
use crate::path::Path;
use crate::schema::{self, Shape};
use crate::yaml::{Node, Value};

/// Merges the map `right` of a shape into `left`.
pub(super) fn fields(
    left: &mut Node,
    right: &Node,
    path: &Path,
    shape: Shape,
) -> Result<(), Error> {
    for (key, value) in right.fields() {
        if value.is_null() && shape == Shape::Fields {
            continue;
        }
        let path = path.child(key);
        let target = left.entry(key);
        if target.is_null() && value.is_list() && schema::merge_key(&path).is_some() {
            // Such a list merges the items of one patch, too.
            *target = value.with(Value::List(Vec::new()));
        }
        merge(target, value, &path, shape)?;
    }
    Ok(())
}

fn merge(left: &mut Node, right: &Node, path: &Path, outer: Shape) -> Result<(), Error> {
    // From Talos 1.13 on an argument may be a list, and a patch replaces it whatever it is.
    let is_argument =
        outer == Shape::Texts && (left.is_list() || right.is_list() || path.is(&["*.extraArgs.*"]));
    if left.is_null() || is_argument || schema::is_replaced(path) {
        *left = right.clone();
        return Ok(());
    }
    if right.is_null() && outer == Shape::Entries {
        return Ok(());
    }
    let (was, is) = (type_name(left, outer), type_name(right, outer));
    if was != is {
        return Err(right.error(format!(
            "{} is {was} so far, and Talos cannot merge {is} into that",
            path.label()
        )));
    }
    match (&mut left.value, &right.value) {
        (Value::Map(_), _) => fields(left, right, path, schema::shape(outer, path))?,
        (Value::List(items), Value::List(added)) => {
            for item in added {
                let key = schema::merge_key(path);
                match key.and_then(|key| {
                    items
                        .iter_mut()
                        .find(|other| is_same_item(other, item, key))
                }) {
                    Some(existing) => fields(existing, item, path, Shape::Fields)?,
                    None => items.push(item.clone()),
                }
            }
        }
        _ if is_zero(right, path) => {}
        _ => *left = right.clone(),
    }
    Ok(())
}

/// Go cannot tell these from a field that was left out.
pub(super) fn is_zero(scalar: &Node, path: &Path) -> bool {
    match &scalar.value {
        Value::Number(number) => number == "0",
        Value::Text(text) if path.is(&["NetworkDefaultActionConfig.ingress"]) => text == "accept",
        _ => scalar.text() == Some(""),
    }
}

fn type_name(node: &Node, outer: Shape) -> &'static str {
    match node.value {
        Value::Null => "null",
        Value::Map(_) => "a map",
        Value::List(_) => "a list",
        _ if outer != Shape::Free => "a single value",
        Value::Bool(_) => "a boolean",
        Value::Number(_) => "a number",
        Value::Text(_) | Value::Plain(_) => "a text",
    }
}

fn is_same_item(left: &Node, right: &Node, key: &str) -> bool {
    if key != "interface" || right.text_at(key).is_some() {
        return left.is_map() && left.text_at(key) == right.text_at(key);
    }
    let (Some(left), Some(right)) = (left.at("deviceSelector"), right.at("deviceSelector")) else {
        return false;
    };
    // Talos compares the structs, in which `physical` is a pointer: two with it are never equal.
    let mut keys = left
        .fields()
        .iter()
        .chain(right.fields())
        .map(|(key, _)| key);
    right.at("physical").is_none() && keys.all(|key| left.text_at(key) == right.text_at(key))
}
