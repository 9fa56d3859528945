//! YAML 1.1 booleans (`yes`, `on`, `y`) as kustomize reads them.
//!
//! kustomize converts its own files and JSON patches to JSON with a YAML 1.1 parser. Objects and other patches are
//! read with YAML 1.2, except for their keys: a key that is a number cannot be converted to JSON.

use crate::load::is_plain_text;
use crate::source::Location;
use crate::yaml::{Field, Node, Value};

/// Reads a kustomization as kustomize does.
pub(super) fn read(mut document: Node) -> Node {
    // Mutable access copies the nodes, and most files have no such word.
    if has_older_word(&document) {
        read_again(&mut document);
    }
    document
}

/// Reads a JSON patch as kustomize does: keys become strings.
pub(super) fn to_json(document: Node) -> Node {
    let mut document = read(document);
    quote_keys(&mut document);
    document
}

/// The first key that is not a string to kustomize.
pub(super) fn key_that_is_no_text(node: &Node) -> Option<&Field> {
    let own = node.fields().iter();
    let of_fields = own.map(|field| {
        let is_text = field.is_quoted || is_plain_text(&field.key);
        let below = || key_that_is_no_text(&field.node);
        if is_text { below() } else { Some(field) }
    });
    let of_items = node.items().iter().map(key_that_is_no_text);
    of_fields.chain(of_items).flatten().next()
}

/// The YAML 1.1 value of a plain scalar at `at`; none if YAML 1.2 reads it alike.
fn older_word(text: &str, at: Location) -> Option<Value> {
    // A quoted scalar is longer than its text.
    let written = (at.end - at.start) as usize;
    match text {
        _ if written == "2024-02-29".len() && text.len() > written => text
            .strip_suffix("T00:00:00Z")
            .map(|date| Value::Text(date.into())),
        _ if written != text.len() => None,
        "y" | "Y" | "yes" | "Yes" | "YES" | "on" | "On" | "ON" => Some(Value::Bool(true)),
        "n" | "N" | "no" | "No" | "NO" | "off" | "Off" | "OFF" => Some(Value::Bool(false)),
        _ => None,
    }
}

fn has_older_word(node: &Node) -> bool {
    match &node.value {
        Value::Text(text) => older_word(text, node.at).is_some(),
        Value::Sequence(items) => items.iter().any(has_older_word),
        Value::Mapping(fields) => fields.iter().any(|field| has_older_word(&field.node)),
        _ => false,
    }
}

fn read_again(node: &mut Node) {
    match &mut node.value {
        Value::Text(text) => {
            if let Some(value) = older_word(text, node.at) {
                node.value = value;
            }
        }
        Value::Sequence(items) => items.iter_mut().for_each(read_again),
        Value::Mapping(fields) => {
            for field in fields {
                read_again(&mut field.node);
            }
        }
        _ => {}
    }
}

fn quote_keys(node: &mut Node) {
    match &mut node.value {
        Value::Sequence(items) => items.iter_mut().for_each(quote_keys),
        Value::Mapping(fields) => {
            for field in fields {
                field.is_quoted = true;
                quote_keys(&mut field.node);
            }
        }
        _ => {}
    }
}
