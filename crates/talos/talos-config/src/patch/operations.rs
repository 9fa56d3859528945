//! JSON patches (RFC 6902), with the liberties of the library that Talos uses: an index may count
//! from the end, and `replace` adds a key that is missing.

use nico_yaml::{Error, Node, Value};

use crate::document::Document;
use crate::path::is_among;

#[derive(Clone)]
pub(super) struct Operation {
    name: String,
    path: String,
    from: String,
    /// Has the origin of the operation, also where it has no value.
    pub(super) value: Node,
}

impl Operation {
    pub(super) fn read(item: &Node) -> Result<Self, Error> {
        let Some(name) = item
            .text_at("op")
            .filter(|name| is_among(name, "add remove replace move copy test"))
        else {
            return Err(item.error(
                "a list is read as a JSON patch, so each item needs an `op`: add, remove, \
                 replace, move, copy or test",
            ));
        };
        let pointer = |field: &str| match item.text_at(field) {
            Some(pointer) if pointer.starts_with('/') => Ok(pointer.to_owned()),
            _ => Err(item.error(format!("{name} needs a `{field}` such as /machine/network"))),
        };
        let mut value = match item.get("value") {
            None if is_among(name, "add replace test") => {
                return Err(item.error(format!("{name} needs a `value`")));
            }
            value => value.cloned().unwrap_or_else(|| item.with(Value::Null)),
        };
        // The patch passes through JSON, where `0x10` has become 16.
        value.resolve();
        Ok(Self {
            name: name.to_owned(),
            path: pointer("path")?,
            from: if is_among(name, "move copy") {
                pointer("from")?
            } else {
                String::new()
            },
            value,
        })
    }

    fn apply(&self, root: &mut Node, makes_parents: bool) -> Option<()> {
        let (value, inserts) = match self.name.as_str() {
            "remove" => return remove(root, &self.path).map(drop),
            "test" => return (*find(root, &keys(&self.path), false)? == self.value).then_some(()),
            "move" => (remove(root, &self.from)?, true),
            "copy" => (find(root, &keys(&self.from), false)?.clone(), true),
            name => (self.value.clone(), name == "add"),
        };
        let mut keys = keys(&self.path);
        let last = keys.pop()?;
        let parent = find(root, &keys, makes_parents)?;
        if makes_parents && parent.is_null() {
            parent.value = if last == "-" {
                Value::List(Vec::new())
            } else {
                Value::Map(Vec::new())
            };
        }
        match &mut parent.value {
            Value::Map(_) => *parent.entry(&last) = value,
            Value::List(items) if inserts && last == "-" => items.push(value),
            Value::List(items) if inserts => items.insert(index(&last, items.len() + 1)?, value),
            Value::List(items) => {
                let index = index(&last, items.len())?;
                items[index] = value;
            }
            _ => return None,
        }
        Some(())
    }
}

/// Applies operations to a document. `makes_parents` is more lenient than Talos.
pub(super) fn apply(
    operations: &[Operation],
    document: &mut Document,
    makes_parents: bool,
) -> Result<(), Error> {
    for operation in operations {
        operation
            .apply(&mut document.root, makes_parents)
            .ok_or_else(|| {
                let Operation {
                    name, path, from, ..
                } = operation;
                operation.value.error(match name.as_str() {
                    "test" => format!("the test operation on {path} failed"),
                    "remove" => format!("cannot remove {path}: it does not exist"),
                    "move" | "copy" => format!(
                        "cannot {name} {from} to {path}: one of the two paths does not exist"
                    ),
                    _ => format!("cannot {name} {path}: its parent does not exist"),
                })
            })?;
    }
    *document = Document::read(std::mem::take(&mut document.root))?;
    Ok(())
}

fn keys(pointer: &str) -> Vec<String> {
    let keys = pointer.split('/').skip(1);
    keys.map(|key| key.replace("~1", "/").replace("~0", "~"))
        .collect()
}

fn index(key: &str, length: usize) -> Option<usize> {
    match key.strip_prefix('-') {
        Some(from_end) => length.checked_sub(from_end.parse().ok()?),
        None => key.parse().ok(),
    }
    .filter(|index| *index < length)
}

fn find<'a>(root: &'a mut Node, keys: &[String], makes: bool) -> Option<&'a mut Node> {
    keys.iter().try_fold(root, |node, key| {
        if node.is_list() {
            let index = index(key, node.items().len())?;
            node.items_mut().get_mut(index)
        } else if makes && node.text().is_none() {
            Some(node.entry(key))
        } else {
            node.get_mut(key)
        }
    })
}

fn remove(root: &mut Node, pointer: &str) -> Option<Node> {
    let mut keys = keys(pointer);
    let last = keys.pop()?;
    let parent = find(root, &keys, false)?;
    match &mut parent.value {
        Value::List(items) => Some(items.remove(index(&last, items.len())?)),
        _ => parent.remove(&last),
    }
}
