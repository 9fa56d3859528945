//! Checked access to the fields of `.sops.yaml` and of a file's metadata.

use nico_yaml::{Node, Value, scalar};

use crate::error::Error;

/// The value of a field, unless it is null or an empty string, which SOPS takes for not set.
pub(crate) fn field<'a>(owner: &'a Node, key: &str) -> Option<&'a Node> {
    (owner.get(key)).filter(|found| !found.is_null() && found.text() != Some(""))
}

/// The text of a field, if it is set.
pub(crate) fn text<'a>(owner: &'a Node, key: &str) -> Result<Option<&'a str>, Error> {
    let wrong = |found| Error::at(found, format!("`{key}` must be a scalar"));
    let text = field(owner, key).map(|found| found.text().ok_or_else(|| wrong(found)));
    text.transpose()
}

/// The text of a field that must be set.
pub(crate) fn required<'a>(owner: &'a Node, key: &str) -> Result<&'a str, Error> {
    let missing = || Error::at(owner, format!("`{key}` is missing; restore the file"));
    text(owner, key)?.ok_or_else(missing)
}

/// The items of the list in a field; none if it is not set.
pub(crate) fn list<'a>(owner: &'a Node, key: &str) -> Result<&'a [Node], Error> {
    match field(owner, key) {
        Some(found) if !found.is_list() => Err(Error::at(found, format!("`{key}` must be a list"))),
        found => Ok(found.map_or(&[], Node::items)),
    }
}

/// The boolean in a field; false if it is not set.
pub(crate) fn flag(owner: &Node, key: &str) -> Result<bool, Error> {
    let text = text(owner, key)?.unwrap_or("false");
    let flag = scalar::boolean(text).or(scalar::old_boolean(text));
    flag.ok_or_else(|| Error::at(owner, format!("`{key}` must be true or false")))
}

/// A map of these fields.
pub(crate) fn map(fields: Vec<(&str, Node)>) -> Node {
    let fields = fields.into_iter().map(|(key, node)| (key.to_owned(), node));
    Value::Map(fields.collect()).into()
}

/// The line of a value that was read.
pub(crate) fn line(node: &Node) -> usize {
    node.origin.as_ref().map_or(0, |origin| origin.line)
}
