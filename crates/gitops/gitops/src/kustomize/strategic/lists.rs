//! Associative lists: merged by key.
//!
//! The values of an item's merge keys are its identity: for a port, `containerPort` and `protocol`. If some items
//! have only the first key, as most ports do, kustomize joins the identities that could be the same, and loses
//! items that it does not find again under the joined identity. This is reproduced exactly, for lost items are not
//! applied.

use crate::kustomize::limits::MERGED_ITEMS;
use crate::yaml::{Node, Value};

use super::shapes::Shape;
use super::{Change, DIRECTIVE, Directive, Mismatch, Outcome, items_mut, walk};

/// The values of an item's merge keys; empty for missing ones.
type Identity = Vec<String>;

/// Merges a list by `keys`; without keys, it is a list of scalars.
pub(super) fn merge(
    known: &mut Node,
    mut change: Change<'_>,
    keys: &'static [&'static str],
    shape: &'static Shape,
) -> Result<Outcome, Mismatch> {
    let directive = match &mut change {
        Change::Nothing => Directive::Merge,
        Change::To(patch) => directive(patch)?,
        Change::Itself => directive(known)?,
    };
    match (directive, change) {
        (Directive::Delete, _) => return Ok(Outcome::Gone),
        (Directive::Replace, Change::To(patch)) => {
            known.clone_from(patch);
            merge_items(known, Change::Itself, keys, shape)?;
        }
        (_, change) => merge_items(known, change, keys, shape)?,
    }
    Ok(Outcome::Kept)
}

/// Removes the `$patch` directive from a list: an item with nothing else.
fn directive(list: &mut Node) -> Result<Directive, Mismatch> {
    let mut items = list.items().iter();
    let item = items.find(|item| item.get(DIRECTIVE).is_some());
    let Some(item) = item.filter(|item| item.fields().len() == 1) else {
        return Ok(Directive::Merge);
    };
    let text = text_of(item, DIRECTIVE).to_owned();
    let directive = Directive::parse(&text)?;
    put(items_mut(list), &[DIRECTIVE], &[text], None);
    Ok(directive)
}

/// Merges the items: first those of the patch, in its order, then the other existing ones.
pub(super) fn merge_items(
    list: &mut Node,
    mut change: Change<'_>,
    keys: &'static [&'static str],
    shape: &'static Shape,
) -> Result<(), Mismatch> {
    let keys = if keys.is_empty() { TEXT } else { keys };
    if !list.items().iter().all(|item| fits(item, keys)) {
        let what = match keys {
            TEXT => "an item of the list is no text",
            _ => "an item of the list has no fields",
        };
        return Err(Mismatch::new(what));
    }
    let patch_items = match &change {
        Change::To(patch) => patch.items(),
        Change::Nothing | Change::Itself => &[],
    };
    if patch_items.len() + list.items().len() > MERGED_ITEMS {
        let message = format!("lists of more than {MERGED_ITEMS} items are not merged here");
        return Err(Mismatch::new(message));
    }
    let identities = identities(patch_items.iter().chain(list.items()), keys);
    if identities.is_empty() {
        return Ok(());
    }
    let used = used_keys(&identities, keys);
    let mut merged = Vec::new();
    for identity in &identities {
        let item = merge_item(list, change.again(), keys, identity, shape)?;
        let values: Vec<String> = used.iter().map(|index| identity[*index].clone()).collect();
        let used: Vec<&str> = used.iter().map(|index| keys[*index]).collect();
        match item {
            Some(item) => put(&mut merged, &used, &values, Some(item)),
            None => put(items_mut(list), &used, &values, None),
        }
    }
    let used: Vec<&str> = used.iter().map(|index| keys[*index]).collect();
    for item in list.items() {
        append(&mut merged, item, &used);
    }
    list.value = Value::Sequence(merged.into());
    Ok(())
}

/// The merge key of a scalar: its text.
const TEXT: &[&str] = &[""];

fn fits(item: &Node, keys: &[&str]) -> bool {
    match keys {
        TEXT => !matches!(item.value, Value::Mapping(_) | Value::Sequence(_)),
        _ => matches!(item.value, Value::Mapping(_) | Value::Null),
    }
}

fn text_of<'a>(item: &'a Node, key: &str) -> &'a str {
    let field = if key.is_empty() {
        Some(item)
    } else {
        item.get(key)
    };
    field.and_then(Node::scalar_text).unwrap_or_default()
}

/// The distinct identities of both sides. With several keys, identities that could be the same are joined.
fn identities<'a>(items: impl Iterator<Item = &'a Node>, keys: &[&str]) -> Vec<Identity> {
    let mut identities: Vec<Identity> = Vec::new();
    for item in items {
        let identity: Identity = keys.iter().map(|key| text_of(item, key).into()).collect();
        if !identities.contains(&identity) {
            identities.push(identity);
        }
    }
    if keys.len() > 1 {
        for index in 0..identities.len() {
            let one = identities[index].clone();
            for other in 0..identities.len() {
                if let Some(both) = joined(&one, &identities[other]) {
                    identities[index].clone_from(&both);
                    identities[other] = both;
                }
            }
        }
    }
    identities
}

/// Joins two identities that have a value in common, and none that differs.
fn joined(one: &Identity, other: &Identity) -> Option<Identity> {
    let mut values = one.iter().zip(other);
    let has_common = values.clone().any(|(one, other)| one == other);
    let differs = values.any(|(one, other)| one != other && !one.is_empty() && !other.is_empty());
    let value = |(one, other): (&String, &String)| if one.is_empty() { other } else { one }.clone();
    (has_common && !differs).then(|| one.iter().zip(other).map(value).collect())
}

/// The keys that have a value in any item; all keys if none has.
fn used_keys(identities: &[Identity], keys: &[&str]) -> Vec<usize> {
    let is_used = |index: &usize| {
        let mut identities = identities.iter();
        identities.any(|identity| !identity[*index].is_empty())
    };
    let used: Vec<usize> = (0..keys.len()).filter(is_used).collect();
    if used.is_empty() {
        return (0..keys.len()).collect();
    }
    used
}

/// Merges the item with this identity; none if the patch deletes it.
fn merge_item(
    list: &mut Node,
    change: Change<'_>,
    keys: &[&str],
    identity: &Identity,
    shape: &'static Shape,
) -> Result<Option<Node>, Mismatch> {
    let all = || keys.iter().zip(identity);
    let is_anonymous = identity.iter().all(String::is_empty);
    let find = |items: &[Node]| {
        let has = |item: &Node, key: &str, value: &str| {
            (key.is_empty() || item.get(key).is_some()) && text_of(item, key) == value
        };
        items.iter().position(|item| {
            all()
                .filter(|(_, value)| is_anonymous || !value.is_empty())
                .all(|(key, value)| has(item, key, value))
        })
    };
    let known = find(list.items());
    let change = match change {
        Change::To(patch) => match find(patch.items()) {
            Some(index) => Change::To(&mut items_mut(patch)[index]),
            None => Change::Nothing,
        },
        other => other,
    };
    let place = known.map(|index| &mut items_mut(list)[index]);
    let item = match walk(place, change, shape)? {
        Outcome::Kept => known.map(|index| list.items()[index].clone()),
        Outcome::New(item) => Some(item),
        Outcome::Gone => None,
    };
    Ok(item.filter(|item| !is_empty(item)))
}

fn is_empty(item: &Node) -> bool {
    match &item.value {
        Value::Null => true,
        Value::Mapping(fields) => fields.is_empty(),
        _ => false,
    }
}

/// Replaces each item with these values, or appends the item; without an item, removes them. An empty value matches
/// any, and without any value, all other items are removed.
fn put(items: &mut Vec<Node>, keys: &[&str], values: &[String], item: Option<Node>) {
    let has = |known: &Node, key: &str, value: &String| {
        let is_there = key.is_empty() || known.get(key).is_some();
        let is_any = !key.is_empty() && value.is_empty();
        is_there && (is_any || text_of(known, key) == value)
    };
    let is_meant = |known: &Node| {
        keys.iter()
            .zip(values)
            .all(|(key, value)| has(known, key, value))
    };
    let mut is_placed = false;
    let before = std::mem::take(items).into_iter();
    for known in before.filter(|known| !is_empty(known)) {
        if values.is_empty() {
            continue;
        }
        if !is_meant(&known) {
            items.push(known);
        } else if let Some(item) = &item {
            items.push(item.clone());
            is_placed = true;
        }
    }
    items.extend(item.filter(|item| !is_placed && !item.is_null()));
}

/// Appends an existing item, unless it is among the merged ones already.
fn append(merged: &mut Vec<Node>, item: &Node, keys: &[&str]) {
    let mut values = Vec::new();
    for key in keys {
        if key.is_empty() || item.get(key).is_some() {
            values.push(text_of(item, key).to_owned());
        } else {
            // kustomize loses items here: it goes on with the remaining values, as if they were those of the first
            // keys.
            merged.push(item.clone());
        }
    }
    if keys.len() > 1 {
        put(merged, keys, &values, None);
    }
    put(merged, keys, &values, Some(item.clone()));
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::kustomize::strategic::shapes::list;
    use crate::load::parse;
    use crate::source::FileId;

    static PORTS: Shape = list(&["port", "protocol"], &[]);

    fn read(yaml: &str) -> Node {
        parse(FileId::default(), yaml).documents.remove(0)
    }

    fn merged(known: &str, patch: &str) -> Node {
        let (mut known, mut patch) = (read(known), read(patch));
        let keys = PORTS.merged_by.unwrap();
        let outcome = merge(&mut known, Change::To(&mut patch), keys, &PORTS);
        assert!(matches!(outcome, Ok(Outcome::Kept)));
        known
    }

    #[test]
    fn what_could_be_one_item_is_one_to_kustomize_and_something_is_lost() {
        for (known, patch, expected) in [
            // Each item has both keys.
            (
                "[{port: 1, protocol: T, a: x}, {port: 1, protocol: U}]",
                "[{port: 1, protocol: U, b: y}]",
                "[{port: 1, protocol: T, a: x}, {port: 1, protocol: U, b: y}]",
            ),
            // None has the second key.
            (
                "[{port: 1, a: x}, {port: 2}]",
                "[{port: 3}, {port: 1, b: y}]",
                "[{port: 3}, {port: 1, a: x, b: y}, {port: 2}]",
            ),
            // The patch of a port without a protocol is lost if there is one with a protocol.
            (
                "[{port: 1, protocol: T, a: x}]",
                "[{port: 1, b: y}]",
                "[{port: 1, protocol: T, a: x}]",
            ),
            // The reverse: the patch of a port with a protocol.
            (
                "[{port: 1, a: x}, {port: 2, protocol: U}]",
                "[{port: 1, protocol: T, b: y}]",
                "[{port: 1, a: x}, {port: 2, protocol: U}]",
            ),
        ] {
            assert_eq!(merged(known, patch), read(expected), "{known} {patch}");
        }
    }
}
