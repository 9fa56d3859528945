//! `$patch: delete`, for a document, a key or the item of a list.

use nico_yaml::{Error, Node, Origin, Value};

use crate::document::Document;
use crate::path::Path;
use crate::schema::{self, Shape};

#[derive(Clone)]
pub(super) struct Deletion {
    origin: Option<Origin>,
    /// Within the document; empty for the document itself.
    keys: Vec<String>,
    /// For the item of a list, the field that tells it and its value.
    item: Option<(String, String)>,
}

/// Takes the deletions out of a document, with the maps and lists that had nothing else.
pub(super) fn extract(root: &mut Node) -> Result<Vec<Deletion>, Error> {
    let mut deletions = Vec::new();
    if is_directive(root)? && root.get("kind").is_none() {
        return Err(root.error("`$patch: delete` on a document requires its apiVersion and kind"));
    }
    let is_whole = is_directive(root)?;
    walk(root, &mut Vec::new(), false, &mut deletions)?;
    if let (true, Value::Map(fields)) = (is_whole, &mut root.value) {
        fields.retain(|(key, _)| ["apiVersion", "kind", "name"].contains(&key.as_str()));
    }
    Ok(deletions)
}

fn is_directive(node: &Node) -> Result<bool, Error> {
    if let Some(escaped) = node.get("$$patch") {
        return Err(
            escaped.error("`$$patch` is for tools that substitute variables; use `$patch` here")
        );
    }
    match node.get("$patch") {
        Some(directive) if directive.text() != Some("delete") => {
            Err(directive.error("Talos supports only `$patch: delete`"))
        }
        directive => Ok(directive.is_some()),
    }
}

/// True if nothing is left of the node.
fn walk(
    node: &mut Node,
    keys: &mut Vec<String>,
    is_in_list: bool,
    found: &mut Vec<Deletion>,
) -> Result<bool, Error> {
    let too_deep =
        "Talos cannot delete a field inside a list item; delete the item and add it again";
    if is_directive(node)? {
        if is_in_list {
            return Err(node.error(too_deep));
        }
        found.push(Deletion {
            origin: node.origin.clone(),
            keys: keys.clone(),
            item: None,
        });
        return Ok(true);
    }
    let was_empty = node.is_empty();
    match &mut node.value {
        Value::Map(fields) => {
            for (key, mut value) in std::mem::take(fields) {
                keys.push(key.clone());
                if !walk(&mut value, keys, is_in_list, found)? {
                    fields.push((key, value));
                }
                keys.pop();
            }
        }
        Value::List(items) => {
            for mut item in std::mem::take(items) {
                if !is_directive(&item)? {
                    walk(&mut item, keys, true, found)?;
                    items.push(item);
                } else if is_in_list {
                    return Err(item.error(too_deep));
                } else {
                    found.push(Deletion::of_item(&item, keys)?);
                }
            }
        }
        _ => {}
    }
    Ok(!was_empty && node.is_empty())
}

impl Deletion {
    fn of_item(item: &Node, keys: &[String]) -> Result<Self, Error> {
        let first = item.fields().iter().find(|(key, _)| key != "$patch");
        let Some((key, Value::Text(text) | Value::Plain(text))) =
            first.map(|(key, node)| (key, &node.value))
        else {
            return Err(item.error(
                "the first field of a list item to delete must be a string that identifies it, \
                 such as `name`",
            ));
        };
        Ok(Self {
            origin: item.origin.clone(),
            keys: keys.to_vec(),
            item: Some((key.clone(), text.clone())),
        })
    }

    pub(super) fn is_of_document(&self) -> bool {
        self.keys.is_empty()
    }

    fn path(&self, document: &Document) -> Path {
        self.keys
            .iter()
            .fold(document.path(), |path, key| path.child(key))
    }

    /// The label of what it deletes, and its place.
    pub(super) fn record(&self, document: &Document) -> Option<(String, Origin)> {
        Some((self.path(document).label(), self.origin.clone()?))
    }

    pub(super) fn apply(&self, document: &mut Document) -> Result<(), Error> {
        let whole = self.path(document);
        let error = |problem: &str| {
            Error::new(self.origin.as_ref(), format!("{} {problem}", whole.label()))
        };
        let absent = || {
            error("does not exist, so Talos would reject the deletion; remove it from the patch")
        };
        let is_legacy = document.is_legacy();
        let (mut path, mut shape) = (document.path(), Shape::Fields);
        let mut node = &mut document.root;
        for (index, key) in self.keys.iter().enumerate() {
            path = path.child(key);
            if index + 1 == self.keys.len() && self.item.is_none() {
                // The field of a struct is there even when it is empty.
                let is_there = node.remove(key).is_some() || shape == Shape::Fields;
                return if is_there { Ok(()) } else { Err(absent()) };
            }
            shape = schema::shape(shape, &path);
            match node.get_mut(key).filter(|child| !child.is_null()) {
                Some(child) => node = child,
                // These structs are values, not pointers.
                None if shape == Shape::Fields
                    && self.item.is_none()
                    && index + 2 == self.keys.len()
                    && (!is_legacy || path.is(&["machine.registries"])) =>
                {
                    return Ok(());
                }
                None => return Err(absent()),
            }
        }
        let (Some((key, text)), Value::List(items)) = (&self.item, &mut node.value) else {
            return Err(absent());
        };
        let is_it = |item: &Node| {
            let field = item.get(key).map(|field| &field.value);
            matches!(field, Some(Value::Text(other) | Value::Plain(other)) if other == text)
        };
        match items
            .iter()
            .position(is_it)
            .filter(|_| shape != Shape::Free)
        {
            Some(index) => drop(items.remove(index)),
            None => {
                return Err(error(&format!(
                    "has no item with this {key}, so Talos would reject the deletion"
                )));
            }
        }
        Ok(())
    }
}
