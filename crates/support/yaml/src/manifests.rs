//! Reads Kubernetes manifests as `kubectl apply` does.
//!
//! kubectl converts YAML 1.1 to JSON with go-yaml v2, without knowing the types of the fields. So `yes` is a
//! boolean, `022` is 18, and the last of two equal keys wins.

use std::collections::HashMap;

use base64::Engine;
use base64::prelude::BASE64_STANDARD;
use granit_parser::Tag;
use serde_json::Value as Json;

use crate::encoding::decode;
use crate::error::{Error, Origin};
use crate::node::{Node, Value};
use crate::read::{Dialect, read_as};
use crate::{Normalized, scalar, spaces};

/// A Kubernetes object from a file. It has no `Debug`, because it may be a Secret.
pub struct Manifest {
    /// The file and line where the object starts.
    pub origin: Origin,
    /// The object. `apiVersion`, `kind` and `metadata.name` are non-empty strings.
    pub object: Json,
}

/// Reads the objects of a YAML or JSON file in UTF-8, or in UTF-16 with a byte order mark.
///
/// Lists such as `kind: List` are replaced by their items, and empty documents are skipped.
///
/// # Errors
/// If the file has a syntax error or contains something other than objects. The error names `file`, the line and
/// the cause, and quotes no value.
pub fn read_manifests(bytes: &[u8], file: &str) -> Result<Vec<Manifest>, Error> {
    let mut text = decode(bytes).map_err(|it| it.in_file(file))?;
    // kubectl completes the last line, which matters in a block scalar.
    if !text.ends_with('\n') {
        text.push('\n');
    }
    spaces::check(&text, file)?;
    let mut manifests = Vec::new();
    for document in documents(&text, file)? {
        check_scalars(&document)?;
        flatten(document, &mut manifests)?;
    }
    Ok(manifests)
}

/// Parses a sequence of JSON values, or YAML.
fn documents(text: &str, file: &str) -> Result<Vec<Node>, Error> {
    let yaml = || read_as(Dialect::Kubectl, Normalized::of(text).text(), file, 1);
    if !text.trim_start().starts_with('{') {
        return yaml();
    }
    json_documents(text, file).or_else(|json_error| {
        // The parser that got further has probably understood the format.
        yaml().map_err(
            |yaml_error| match yaml_error.origin() > json_error.origin() {
                true => yaml_error,
                false => json_error,
            },
        )
    })
}

fn json_documents(text: &str, file: &str) -> Result<Vec<Node>, Error> {
    let mut stream = serde_json::Deserializer::from_str(text).into_iter::<Json>();
    let (mut documents, mut line, mut counted) = (Vec::new(), 1, 0);
    loop {
        let start = text.len() - text[stream.byte_offset()..].trim_start().len();
        line += text[counted..start].matches('\n').count();
        counted = start;
        match stream.next() {
            None => return Ok(documents),
            Some(Ok(Json::Null)) => {}
            Some(Ok(json)) => {
                documents.push(Node::from_json(&json, Some(&Origin::new(file, line))));
            }
            Some(Err(error)) => {
                let message = error.to_string();
                let cause = message.split(" at line ").next().unwrap_or_default();
                let origin = Origin::new(file, error.line());
                return Err(Error::new(Some(&origin), format!("invalid JSON: {cause}")));
            }
        }
    }
}

/// Converts a YAML scalar. A value with an unknown tag is a string.
pub(crate) fn scalar(text: &str, is_plain: bool, tag: Option<&Tag>) -> Result<Value, &'static str> {
    let name = tag.map(|tag| {
        tag.suffix_in_namespace("tag:yaml.org,2002:")
            .unwrap_or_default()
    });
    match name.as_deref() {
        Some("binary") => {
            let bytes = BASE64_STANDARD.decode(text.replace(['\r', '\n'], "")).ok();
            let text = bytes.and_then(|bytes| String::from_utf8(bytes).ok());
            text.map(Value::Text)
                .ok_or("a !!binary value must be UTF-8 text in base64")
        }
        None if !is_plain => Ok(Value::Text(text.to_owned())),
        None | Some("bool" | "float" | "int" | "merge" | "null") => {
            Ok(scalar::old_boolean(text).map_or_else(|| Value::unquoted(text), Value::Bool))
        }
        Some(_) => Ok(Value::Text(text.to_owned())),
    }
}

/// Pairs the keys and values of a YAML map. Later keys override earlier ones, even if they come from `<<`.
pub(crate) fn fields(children: Vec<Node>) -> Result<Vec<(String, Node)>, Error> {
    let mut fields: Vec<(String, Node)> = Vec::new();
    let mut positions = HashMap::new();
    let mut insert = |(name, value): (String, Node)| {
        let position = *positions.entry(name.clone()).or_insert(fields.len());
        match fields.get_mut(position) {
            Some(field) => field.1 = value,
            None => fields.push((name, value)),
        }
    };
    let mut children = children.into_iter();
    while let (Some(mut key), Some(mut value)) = (children.next(), children.next()) {
        if matches!(&key.value, Value::Plain(text) if text == "<<") {
            let maps = match value.value {
                Value::List(maps) => maps,
                _ => vec![value],
            };
            for map in maps.into_iter().rev() {
                let Value::Map(merged) = map.value else {
                    return Err(key.error("`<<` takes a map or a list of maps"));
                };
                merged.into_iter().for_each(&mut insert);
            }
            continue;
        }
        key.resolve();
        let Some(name) = key.text() else {
            return Err(
                key.error("a key must be a string; is this a template that was not rendered?")
            );
        };
        value.origin.clone_from(&key.origin);
        insert((name.to_owned(), value));
    }
    Ok(fields)
}

/// Rejects values that JSON cannot represent.
fn check_scalars(node: &Node) -> Result<(), Error> {
    if matches!(&node.value, Value::Plain(text) if text != "<<" && node.to_json().is_string()) {
        return Err(node.error("JSON has no infinity or NaN; quote the value"));
    }
    node.children().into_iter().try_for_each(check_scalars)
}

/// Adds an object, or the items of a list. As in kubectl, any object with `items` is a list.
fn flatten(mut node: Node, manifests: &mut Vec<Manifest>) -> Result<(), Error> {
    if !node.is_map() {
        return Err(
            node.error("expected a Kubernetes object with apiVersion, kind and metadata.name")
        );
    }
    let kind = required(&node, "kind")?.to_owned();
    let Some(items) = node.remove("items") else {
        required(&node, "apiVersion")?;
        required(&node, "metadata.name")?;
        check_string_maps(&node, &kind)?;
        manifests.push(Manifest {
            object: node.to_json(),
            origin: node.origin.expect("parsed nodes have an origin"),
        });
        return Ok(());
    };
    let items = match items.value {
        Value::List(items) => items,
        Value::Null => Vec::new(),
        _ => return Err(items.error("items must be a list")),
    };
    for mut item in items {
        // The API omits the type of the items in a typed list such as SecretList.
        let item_kind = kind.strip_suffix("List").unwrap_or(&kind);
        if item.is_map() && item.at("kind").is_none() && item.at("apiVersion").is_none() {
            *item.entry("apiVersion") = node.at("apiVersion").cloned().unwrap_or_default();
            *item.entry("kind") = item_kind.into();
        }
        flatten(item, manifests)?;
    }
    Ok(())
}

fn required<'a>(object: &'a Node, path: &str) -> Result<&'a str, Error> {
    match object.at(path).filter(|node| !node.is_empty()) {
        Some(Node {
            value: Value::Text(text),
            ..
        }) => Ok(text),
        Some(other) => Err(other.error(format!("{path} must be a string; quote the value"))),
        None => Err(object.error(format!("the object has no {path}"))),
    }
}

/// Checks the types of fields that may contain secrets, because the API server's error would quote the value.
fn check_string_maps(object: &Node, kind: &str) -> Result<(), Error> {
    let secret = ["data", "stringData"]
        .into_iter()
        .filter(|_| kind == "Secret");
    for path in ["metadata.labels", "metadata.annotations"]
        .into_iter()
        .chain(secret)
    {
        let Some(map) = object.at(path) else { continue };
        if !map.is_map() {
            return Err(map.error(format!("{path} must be a map of strings")));
        }
        let mut values = map.children().into_iter();
        if let Some(value) = values.find(|it| !matches!(it.value, Value::Text(_) | Value::Null)) {
            return Err(value.error(format!(
                "the values of {path} must be strings; quote this one"
            )));
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::encode_like;

    const HEAD: &str = "apiVersion: v1\nkind: Secret\nmetadata: {name: a}\n";
    const JSON: &str = r#"{"apiVersion": "v1", "kind": "Secret", "metadata": {"name": "a"}}"#;

    #[test]
    fn every_file_format_yields_the_same_objects_with_their_lines() {
        let expected: Json = serde_json::from_str(JSON).unwrap();
        let typed = "apiVersion: v1\nkind: SecretList\nitems:\n- metadata: {name: a}\n";
        for (text, lines) in [
            (String::new(), &[][..]),
            ("# comment\n---\n---\nkind: List\nitems:\n".to_owned(), &[]),
            (
                format!("{HEAD}---\n# comment\n---\n\u{feff}{HEAD}...\n"),
                &[1, 7],
            ),
            (HEAD.replace('\n', "\r\n"), &[1]),
            (format!("\n{JSON}{JSON}\n\n\t{JSON}"), &[2, 2, 4]),
            (format!("{JSON}\n---\n{HEAD}"), &[1, 3]),
            (
                format!("kind: List\nitems:\n- {JSON}\n- kind: List\n  items: [{JSON}]"),
                &[3, 5],
            ),
            (typed.to_owned(), &[4]),
        ] {
            for mark in [&b""[..], b"\xef\xbb\xbf", b"\xff\xfe", b"\xfe\xff"] {
                let manifests = read_manifests(&encode_like(&text, mark), "f").unwrap();
                assert!(manifests.iter().all(|it| it.object == expected), "{text}");
                let found: Vec<_> = manifests.iter().map(|it| it.origin.line).collect();
                assert_eq!(found, lines, "{text}");
            }
        }
    }

    #[test]
    fn scalars_and_keys_are_converted_as_in_kubectl() {
        for (yaml, expected) in [
            (
                "[022, 0o22, 0x12, 1_8, 018, 1.8e1]",
                json!([18, 18, 18, 18, 18, 18]),
            ),
            (
                "[yes, Off, 'yes', ~, 1:30, 2026-01-02]",
                json!([true, false, "yes", null, "1:30", "2026-01-02"]),
            ),
            (
                "[!!str 1, !!int '1', !int 1, !!binary aGk=]",
                json!(["1", 1, "1", "hi"]),
            ),
            (
                "{on: a, 010: b, c: 1, c: 2}",
                json!({"true": "a", "8": "b", "c": 2}),
            ),
            (
                "{a: 1, <<: [{a: 2, b: 2}, {a: 3, c: 3}], b: 1}",
                json!({"a": 2, "b": 1, "c": 3}),
            ),
            ("[&x {a: 1}, {!!merge <<: *x}]", json!([{"a": 1}, {"a": 1}])),
            ("|\n  no line break", json!("no line break\n")),
        ] {
            let manifests = read_manifests(format!("{HEAD}spec: {yaml}").as_bytes(), "f").unwrap();
            assert_eq!(manifests[0].object["spec"], expected, "{yaml}");
        }
    }

    #[test]
    fn errors_name_the_line_and_the_cause_but_no_value() {
        let secret = |rest: &[u8]| [HEAD.as_bytes(), rest].concat();
        for (bytes, expected) in [
            (
                secret(b"data: [hunter2"),
                "f:4: invalid YAML: unclosed bracket",
            ),
            (secret(b"data: *hunter2"), "f:4: invalid YAML: "),
            (
                secret(b"data: hunter2"),
                "f:4: data must be a map of strings",
            ),
            (
                secret(b"stringData:\n  a: [hunter2]"),
                "f:5: the values of stringData must be strings",
            ),
            (
                secret(b"# cafe\ntype: hunter2\xe9"),
                "f:5: the text is not valid UTF-8",
            ),
            (secret(b"a: {{ hunter2 }}"), "f:4: a key must be a string"),
            (secret(b"a: .inf"), "f:4: JSON has no infinity"),
            (secret(b"---\nhunter2"), "f:5: expected a Kubernetes object"),
            (
                secret(b"---\nkind: List\nitems:\n- a: hunter2"),
                "f:7: the object has no kind",
            ),
            (
                b"apiVersion: v1\nkind: Pod\nmetadata: {name: 1}".to_vec(),
                "f:3: metadata.name must be a string",
            ),
            (
                format!("{JSON}\n{JSON}\n{{\"a\" \"hunter2\"}}").into_bytes(),
                "f:3: invalid JSON: expected `:`",
            ),
            (b"a\0:\0".to_vec(), "f:1: the text is not valid UTF-8"),
        ] {
            let error = read_manifests(&bytes, "f").err().unwrap().to_string();
            assert!(
                error.starts_with(expected) && !error.contains("hunter2"),
                "{error}"
            );
        }
    }
}
