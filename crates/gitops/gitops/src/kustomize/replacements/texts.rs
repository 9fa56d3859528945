//! Replacements within strings that contain JSON or YAML, such as files in a ConfigMap.
//!
//! kustomize formats the whole text again, without empty lines. Here, a YAML text keeps its lines if only scalars
//! change, which is equivalent.

use std::ops::Range;

use crate::kustomize::go_json;
use crate::load::{is_plain_text, parse, plain_scalar};
use crate::yaml::{Node, Value};

use super::paths::each;
use super::{Options, Problem, Unsupported, Wrong, set};

/// Follows a path into a string with JSON or YAML, and sets the value there. False if the path does not lead into a
/// string, or the string has no such field.
pub(super) fn put_into_text(
    node: &mut Node,
    parts: &[String],
    value: &Node,
    create: Option<&Node>,
) -> Result<bool, Problem> {
    let Some(length) = (1..parts.len()).find(|length| leads_to_text(node, &parts[..*length]))
    else {
        return Ok(false);
    };
    let (above, below) = parts.split_at(length);
    let mut outcome = Ok(false);
    // The search has shown that it exists.
    let found = each(node, above, None, &mut |field| {
        outcome = put_into(field, below, value, create);
        Ok(())
    });
    found.map_err(Wrong)?;
    outcome
}

fn leads_to_text(node: &Node, parts: &[String]) -> bool {
    let mut is_text = false;
    let mut node = node.clone();
    let found = each(&mut node, parts, None, &mut |field| {
        is_text = field.text().is_some();
        Ok(())
    });
    found.is_ok() && is_text
}

fn put_into(
    field: &mut Node,
    parts: &[String],
    value: &Node,
    create: Option<&Node>,
) -> Result<bool, Problem> {
    let text = field.text().unwrap_or_default().to_owned();
    let mut documents = parse(field.at.file, &text).documents;
    let Some(document) = documents.first_mut() else {
        return Ok(false);
    };
    let is_json = text.trim_start().starts_with(['{', '[']);
    let (mut places, mut is_lost) = (Vec::new(), false);
    let options = Options::none();
    let found = each(document, parts, create, &mut |inner| {
        places.push(inner.at.start as usize..inner.at.end as usize);
        let is_new = create.is_some() && inner.at == value.at;
        is_lost |= !is_new && !takes(inner, value, is_json);
        set(inner, value, &options)
    });
    if found.is_err() || places.is_empty() {
        return Ok(false);
    }
    let new = if is_json && is_lost {
        return Ok(true);
    } else if is_json {
        let is_spread = text.contains('\n') && text.contains("  ");
        go_json::text(&document.to_json(), is_spread)
    } else if is_lost {
        let message = "inside of a text of YAML, a value takes the place of one of another type: \
                       kustomize writes what cannot be read, such as `!!int a`";
        return Err(Unsupported(message.to_owned()));
    } else {
        let value = value.scalar_text().unwrap_or_default();
        places.sort_unstable_by_key(|place| place.start);
        let ways = [Quotes::IfNoText, Quotes::Always].into_iter();
        let mut kept = ways.filter_map(|quotes| with_scalars(&text, &places, value, quotes));
        let kept = kept.find(|new| {
            let read = parse(field.at.file, new).documents;
            matches!(&read[..], [one] if one == document)
        });
        let new = kept.unwrap_or_else(|| {
            serde_saphyr::to_string(&document.to_json()).expect("JSON becomes YAML")
        });
        new.trim_end().to_owned()
    };
    field.value = Value::Text(new.into());
    Ok(true)
}

/// The use of quotes around a scalar that had none before.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Quotes {
    /// Only if the text would be read as a number or another type.
    IfNoText,
    Always,
}

/// Writes `value` at each of the ranges, which are in order. Existing quotes stay.
fn with_scalars(
    text: &str,
    places: &[Range<usize>],
    value: &str,
    quotes: Quotes,
) -> Option<String> {
    let mut text = text.to_owned();
    for place in places.iter().rev() {
        let old = text.get(place.clone())?;
        let is_text = is_plain_text(old);
        let in_one = || format!("'{}'", value.replace('\'', "''"));
        let new = if old.starts_with('\'') {
            in_one()
        } else if old.starts_with('"') || is_text && !is_plain_text(value) {
            serde_json::Value::from(value).to_string()
        } else if is_text && quotes == Quotes::Always {
            in_one()
        } else {
            value.to_owned()
        };
        text.replace_range(place.clone(), &new);
    }
    Some(text)
}

/// True if kustomize keeps a value that is set within a string. A number accepts a number of its kind; with any
/// other value, JSON loses the field, and YAML becomes unreadable.
fn takes(field: &Node, value: &Node, is_json: bool) -> bool {
    let new = plain_scalar(value.scalar_text().unwrap_or_default());
    let is_whole = |number: &str| number.parse::<i64>().is_ok();
    match (&field.value, &new) {
        (Value::Number(old), Value::Number(new)) => is_whole(old) == is_whole(new),
        (Value::Bool(_), Value::Bool(_)) => true,
        (Value::Number(_) | Value::Bool(_), _) => false,
        (Value::Null, _) => is_json,
        _ => true,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::source::FileId;

    #[test]
    fn scalars_in_a_text_of_yaml_change_where_they_stand() {
        for (text, path, value, expected) in [
            ("a: 1 # why\n\nb: x\n", "b", "y", "a: 1 # why\n\nb: y"),
            ("a: 'x'\nb: \"x\"", "a", "it's", "a: 'it''s'\nb: \"x\""),
            ("a: x", "a", "8080", "a: \"8080\""),
            ("a: 80", "a", "8080", "a: 8080"),
            (
                "l:\n  - {n: x}\n  - {n: z}",
                "l.*.n",
                "y",
                "l:\n  - {n: y}\n  - {n: y}",
            ),
            // Without quotes, a flow sequence would have two items.
            ("l: [x]", "l.0", "y, z", "l: ['y, z']"),
            ("a: x", "a", "#y", "a: '#y'"),
            // kustomize keeps the first document alone.
            ("a: x\n---\nb: x", "a", "z", "a: z"),
        ] {
            let mut documents = parse(FileId::default(), &format!("{{at: {value:?}}}")).documents;
            let value = documents.remove(0).get("at").cloned().expect("it is there");
            let mut field = value.clone();
            field.value = Value::Text(text.into());
            let parts: Vec<String> = path.split('.').map(str::to_owned).collect();
            assert_eq!(
                put_into(&mut field, &parts, &value, None),
                Ok(true),
                "{text}"
            );
            assert_eq!(field.text(), Some(expected), "{text}");
        }
    }
}
