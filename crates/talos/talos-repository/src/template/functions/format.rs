//! Values as text: Go's `fmt`, quoting and JSON.

use std::collections::BTreeMap;

use serde_json::Value::{self, Array, Bool, Null, Number, Object, String as Text};

use super::MAX_COUNT;

pub(super) fn call(name: &str, arguments: &[Value]) -> Option<Value> {
    let set = || arguments.iter().filter(|it| !it.is_null()).map(text);
    let spaced = |words: &mut dyn Iterator<Item = String>| Vec::from_iter(words).join(" ");
    Some(Text(match (name, arguments) {
        ("toString", [value]) => text(value),
        ("print", values) => {
            let mut result = String::new();
            for (index, value) in values.iter().enumerate() {
                if index > 0 && !value.is_string() && !values[index - 1].is_string() {
                    result.push(' ');
                }
                result += &text(value);
            }
            result
        }
        ("println", values) => spaced(&mut values.iter().map(text)) + "\n",
        ("printf", [Text(format), values @ ..]) => formatted(format, values)?,
        ("cat", _) => spaced(&mut set()),
        ("quote", _) => spaced(&mut set().map(|it| Text(it).to_string())),
        ("squote", _) => spaced(&mut set().map(|it| format!("'{it}'"))),
        ("join", [Text(between), value]) => strings(value).join(between),
        ("toJson" | "toRawJson" | "toPrettyJson", [value]) => {
            let mut sorted = value.clone();
            sorted.sort_all_objects();
            let json = if name == "toPrettyJson" {
                format!("{sorted:#}")
            } else {
                sorted.to_string()
            };
            match name {
                "toRawJson" => json,
                _ => json
                    .replace('&', "\\u0026")
                    .replace('<', "\\u003c")
                    .replace('>', "\\u003e"),
            }
        }
        ("fromJson", [Text(json)]) => return serde_json::from_str(json).ok(),
        _ => return None,
    }))
}

/// The text of a value in the output.
pub(in crate::template) fn printed(value: &Value) -> String {
    match value {
        Null => "<no value>".to_owned(),
        _ => text(value),
    }
}

/// Go's `%v`.
pub(super) fn text(value: &Value) -> String {
    match value {
        Text(text) => text.clone(),
        Number(number) if number.is_f64() => number.as_f64().unwrap_or_default().to_string(),
        Number(_) | Bool(_) => value.to_string(),
        Null => "<nil>".to_owned(),
        Array(items) => format!("[{}]", Vec::from_iter(items.iter().map(text)).join(" ")),
        Object(fields) => {
            let fields = BTreeMap::from_iter(fields).into_iter();
            let fields = fields.map(|(key, value)| format!("{key}:{}", text(value)));
            format!("map[{}]", Vec::from_iter(fields).join(" "))
        }
    }
}

/// The items of a list that are set, or a single value, as texts.
pub(super) fn strings(value: &Value) -> Vec<String> {
    let items = value
        .as_array()
        .map_or(std::slice::from_ref(value), Vec::as_slice);
    items.iter().filter(|it| !it.is_null()).map(text).collect()
}

/// `printf` with the flags `-` and `0`, a width and a precision. None where Go would print a complaint.
fn formatted(format: &str, values: &[Value]) -> Option<String> {
    let (mut values, mut result, mut rest) = (values.iter(), String::new(), format);
    while let Some((before, after)) = rest.split_once('%') {
        result += before;
        let (options, after) =
            after.split_at(after.find(|it: char| !it.is_ascii_digit() && !"-.".contains(it))?);
        let (verb, after) = after.split_at_checked(1)?;
        rest = after;
        if verb == "%" {
            result.push('%');
            continue;
        }
        let number = |text: &str| {
            text.parse()
                .ok()
                .filter(|it: &usize| *it <= MAX_COUNT.min(u16::MAX.into()))
        };
        let (width, precision) = match options.split_once('.') {
            Some((width, precision)) => (width, Some(number(precision)?)),
            None => (options, None),
        };
        let value = values.next()?;
        let piece = match (verb, value, precision) {
            ("s", Text(text), Some(length)) => text.chars().take(length).collect(),
            ("s", Text(_) | Array(_), None) | ("v", _, None) | ("t", Bool(_), None) => text(value),
            ("q", Text(_), None) => value.to_string(),
            ("d", _, None) => value.as_i64()?.to_string(),
            ("x", Text(text), None) => super::texts::hex(text.as_bytes()),
            ("x", _, None) => format!("{:x}", value.as_u64()?),
            ("X", _, None) => format!("{:X}", value.as_u64()?),
            ("o", _, None) => format!("{:o}", value.as_u64()?),
            ("b", _, None) => format!("{:b}", value.as_u64()?),
            ("f", _, _) if value.is_f64() => {
                format!("{:.*}", precision.unwrap_or(6), value.as_f64()?)
            }
            _ => return None,
        };
        let size = match width.trim_start_matches(['-', '0']) {
            "" => 0,
            digits => number(digits)?,
        };
        result += &match (
            width.chars().next(),
            piece.strip_prefix('-').filter(|_| value.is_number()),
        ) {
            (Some('-'), _) => format!("{piece:<size$}"),
            (Some('0'), Some(digits)) => format!("-{digits:0>0$}", size.saturating_sub(1)),
            (Some('0'), None) => format!("{piece:0>size$}"),
            _ => format!("{piece:>size$}"),
        };
    }
    values.next().is_none().then(|| result + rest)
}
