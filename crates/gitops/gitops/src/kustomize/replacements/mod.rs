//! The transformer `replacements`: copies a value of one object into fields of others.

mod paths;
mod texts;

use crate::load::plain_scalar;
use crate::yaml::{Field, Node, Value};

use super::identity::Identity;
use super::limits::{check_object, check_path};
use super::linked_labels;
use super::object::{Object, text_at};
use super::patches::Target;
use paths::{each, exactly, split};
use texts::put_into_text;

/// The error of a replacement.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum Problem {
    /// The source object is not in this build.
    NoSource(String),
    /// kustomize refuses it.
    Wrong(String),
    /// kustomize supports it, and this program does not.
    Unsupported(String),
}

use Problem::{NoSource, Unsupported, Wrong};

/// The default `fieldPath` of a source.
const DEFAULT_PATH: &str = "metadata.name";

/// The source of a replacement.
struct Source {
    value: Node,
    /// The index of the source object, and the path. None if the value is only a part of that field, or is inline.
    place: Option<(usize, Vec<String>)>,
}

/// Applies one replacement.
pub(super) fn replace(replacement: &Node, objects: &mut [Object]) -> Result<(), Problem> {
    let targets = replacement
        .get("targets")
        .filter(|targets| !targets.is_null())
        .ok_or_else(|| Wrong("a replacement has `targets`".to_owned()))?;
    let mut source = match (replacement.get("source"), replacement.get("sourceValue")) {
        (Some(source), None) => find_source(source, objects)?,
        (None, Some(value)) => Source {
            value: Node {
                at: value.at,
                value: plain_scalar(value.scalar_text().unwrap_or_default()),
            },
            place: None,
        },
        _ => {
            let message = "a replacement has either `source` or `sourceValue`";
            return Err(Wrong(message.to_owned()));
        }
    };
    for target in targets.items() {
        let select = target
            .get("select")
            .ok_or_else(|| Wrong("a target of a replacement has `select`".to_owned()))?;
        let select = Target::parse(select).map_err(Unsupported)?;
        let rejects = target.get("reject").map_or(&[][..], Node::items).iter();
        let rejects = rejects.map(Target::parse).collect::<Result<Vec<_>, _>>();
        let rejects = rejects.map_err(Unsupported)?;
        for (index, object) in objects.iter_mut().enumerate() {
            if !is_target(object, &select, &rejects) {
                continue;
            }
            let name = object.display_name();
            let before = object.node.clone();
            let outcome = put(object, index, target, &mut source);
            linked_labels::settle(object);
            let outcome = outcome.and_then(|()| check_object(&object.node).map_err(Wrong));
            outcome.map_err(|problem| {
                object.node = before;
                match problem {
                    Wrong(problem) => Wrong(format!("{name}: {problem}")),
                    other => other,
                }
            })?;
        }
    }
    Ok(())
}

/// True if an object is selected by a current or an earlier identity, and not rejected. As in kustomize, a `reject`
/// matches either by labels and annotations or by kind and names.
fn is_target(object: &Object, select: &Target, rejects: &[Target]) -> bool {
    let now = Identity {
        namespace: object.namespace().to_owned(),
        ..object.identity()
    };
    let identities = || object.earlier.iter().chain([&now]);
    let is_rejected = rejects.iter().any(|reject| {
        reject.asks_for_metadata() && reject.fits_metadata(object)
            || reject.asks_for_identity() && identities().any(|identity| reject.fits(identity))
    });
    !is_rejected
        && select.fits_metadata(object)
        && identities().any(|identity| select.fits(identity))
}

/// True if an object is the source. Names are compared, not matched as patterns.
fn is_source(object: &Object, source: &Node) -> bool {
    let fits = |key, text: &str| {
        let wanted = source.text_of(key).filter(|wanted| !wanted.is_empty());
        wanted.is_none_or(|wanted| wanted == text)
    };
    object.identities().any(|identity| {
        fits("group", identity.group())
            && fits("version", identity.version())
            && fits("kind", &identity.kind)
            && fits("namespace", &identity.namespace)
            && fits("name", &identity.name)
    })
}

fn find_source(source: &Node, objects: &[Object]) -> Result<Source, Problem> {
    let chosen = objects.iter().enumerate();
    let mut chosen = chosen.filter(|(_, object)| is_source(object, source));
    let (index, object) = chosen.next().ok_or_else(|| {
        NoSource("no object of this build is the source of the replacement".to_owned())
    })?;
    if let Some((_, other)) = chosen.next() {
        let (one, other) = (object.display_name(), other.display_name());
        return Err(Wrong(format!(
            "the source of the replacement may be {one} or {other}"
        )));
    }
    let path = source.text_of("fieldPath").unwrap_or(DEFAULT_PATH);
    let parts: Vec<String> = split(path).into_iter().map(exactly).collect();
    if parts.iter().any(|part| part == "*") {
        let message =
            format!("the source of a replacement is one value, and {path} may be several");
        return Err(Wrong(message));
    }
    let found = first_at(&mut object.node.clone(), &parts).map_err(Wrong)?;
    let is_empty = |found: &Node| match &found.value {
        Value::Null => true,
        Value::Mapping(fields) => fields.is_empty(),
        Value::Sequence(items) => items.is_empty(),
        _ => false,
    };
    let found = found.filter(|found| !is_empty(found));
    let value = found.ok_or_else(|| {
        let name = object.display_name();
        Wrong(format!(
            "{name}, the source of the replacement, has no {path}"
        ))
    })?;
    let options = Options::of(source);
    let Some(delimiter) = options.delimiter else {
        let place = Some((index, parts));
        return Ok(Source { value, place });
    };
    let text = value
        .scalar_text()
        .ok_or_else(|| Wrong(format!("{path} is no text that could be taken apart")))?;
    let mut parts = text.split(delimiter);
    let part = usize::try_from(options.index)
        .ok()
        .and_then(|index| parts.nth(index));
    let part = part.ok_or_else(|| {
        let index = options.index;
        Wrong(format!("{path} has no part {index} between {delimiter:?}"))
    })?;
    Ok(Source {
        value: text_at(part, value.at),
        place: None,
    })
}

/// The first node at a path.
fn first_at(node: &mut Node, path: &[String]) -> Result<Option<Node>, String> {
    let mut found = None;
    each(node, path, None, &mut |node| {
        found.get_or_insert_with(|| node.clone());
        Ok(())
    })?;
    Ok(found)
}

/// Sets the value in the object with this index.
fn put(
    object: &mut Object,
    index: usize,
    target: &Node,
    source: &mut Source,
) -> Result<(), Problem> {
    let options = Options::of(target);
    let paths = target.get("fieldPaths").map_or(&[][..], Node::items).iter();
    let mut paths: Vec<&str> = paths.filter_map(Node::text).collect();
    if paths.is_empty() {
        paths.push(DEFAULT_PATH);
    }
    for path in paths {
        let value = &source.value;
        let create = options.create.then_some(value);
        let parts = split(path);
        check_path(&parts).map_err(Wrong)?;
        if put_into_text(&mut object.node, &parts, value, create)? {
            continue;
        }
        let mut count = 0;
        let outcome = each(&mut object.node, &parts, create, &mut |field| {
            count += 1;
            let is_new = create.is_some() && field.at == value.at;
            let before = field.value.clone();
            set(field, value, &options)?;
            if is_new || takes(&before, &field.value) {
                return Ok(());
            }
            let new = field.scalar_text().unwrap_or("null");
            Err(format!("{new} is of another type than what is at {path}"))
        });
        outcome.map_err(Wrong)?;
        if count == 0 && create.is_none() {
            return Err(Wrong(format!("it has no {path}; `create` is not set")));
        }
        // kustomize reads the source again for each target, also after a change.
        if let Some((_, own)) = source.place.as_ref().filter(|(own, _)| *own == index) {
            let changed = first_at(&mut object.node, own).map_err(Wrong)?;
            source.value = changed.unwrap_or_else(|| source.value.clone());
        }
    }
    keep_texts(&mut object.node);
    Ok(())
}

/// Converts labels and annotations to strings.
fn keep_texts(object: &mut Node) {
    for field in ["labels", "annotations"] {
        if let Some(Value::Mapping(pairs)) = object
            .path_mut(&["metadata", field])
            .map(|node| &mut node.value)
        {
            for Field { node, .. } in pairs {
                if let Some(text) = node.scalar_text() {
                    node.value = Value::Text(text.into());
                }
            }
        }
    }
}

/// True if kustomize can write a scalar in place of another one, whose type it keeps.
fn takes(old: &Value, new: &Value) -> bool {
    let is_whole = |number: &str| number.starts_with("0x") || !number.contains(['.', 'e', 'E']);
    match (old, new) {
        (_, Value::Mapping(_) | Value::Sequence(_)) => true,
        (Value::Number(old), Value::Number(new)) => is_whole(new) || !is_whole(old),
        (Value::Number(_) | Value::Bool(_) | Value::Null, _) => {
            std::mem::discriminant(old) == std::mem::discriminant(new)
        }
        _ => true,
    }
}

/// Sets a field. A scalar keeps its type if the new text allows it.
fn set(field: &mut Node, value: &Node, options: &Options<'_>) -> Result<(), String> {
    let is_scalar = !matches!(field.value, Value::Mapping(_) | Value::Sequence(_));
    let mut text = value.scalar_text().unwrap_or_default().to_owned();
    if let Some(delimiter) = options.delimiter {
        if !is_scalar {
            return Err("a delimiter is for text only".to_owned());
        }
        let old = field.scalar_text().unwrap_or_default().to_owned();
        let mut parts: Vec<&str> = old.split(delimiter).collect();
        match usize::try_from(options.index) {
            Err(_) => parts.insert(0, &text),
            Ok(index) if index >= parts.len() => parts.push(&text),
            Ok(index) => parts[index] = &text,
        }
        text = parts.join(delimiter);
    } else if !is_scalar || value.scalar_text().is_none() {
        *field = value.clone();
        return Ok(());
    }
    field.value = match field.value {
        Value::Text(_) => Value::Text(text.into()),
        _ => plain_scalar(&text),
    };
    field.at = value.at;
    Ok(())
}

/// The `options` of a source or target: `delimiter`, `index` and `create`.
struct Options<'a> {
    delimiter: Option<&'a str>,
    index: i64,
    create: bool,
}

impl<'a> Options<'a> {
    /// The whole text.
    const fn none() -> Self {
        Self {
            delimiter: None,
            index: 0,
            create: false,
        }
    }

    fn of(node: &'a Node) -> Self {
        let option = |key| node.path(&["options", key]);
        let delimiter = option("delimiter").and_then(Node::text);
        Self {
            delimiter: delimiter.filter(|delimiter| !delimiter.is_empty()),
            index: option("index")
                .and_then(|index| index.to_json().as_i64())
                .unwrap_or_default(),
            create: option("create").and_then(Node::scalar_text) == Some("true"),
        }
    }
}
