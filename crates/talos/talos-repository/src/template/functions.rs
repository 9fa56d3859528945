//! The functions of Go's templates and of sprig that are understood.

use std::collections::BTreeMap;

use base64::prelude::{BASE64_STANDARD, Engine as _};
use serde_json::Value::{self, Array, Bool, Null, Number, Object, String as Text};

/// The widest indentation.
const MAX_INDENT: u64 = 1000;

/// Calls a function. An error is the construct that is not understood; it has no value in it.
pub(super) fn call(
    name: &str,
    arguments: &[Value],
    environment: &BTreeMap<String, String>,
) -> Result<Value, String> {
    let unknown = || format!("the function `{name}` with these arguments");
    Ok(match (name, arguments) {
        ("and" | "or", [.., last]) => last.clone(),
        ("not" | "empty", [value]) => Bool(!is_true(value)),
        ("eq", [first, others @ ..]) if are_comparable(arguments) => Bool(others.contains(first)),
        ("ne", [first, second]) if are_comparable(arguments) => Bool(first != second),
        ("lt" | "le" | "gt" | "ge", [first, second]) => {
            let order = match (first, second) {
                (Text(first), Text(second)) => Some(first.cmp(second)),
                (Number(first), Number(second)) => first.as_f64().partial_cmp(&second.as_f64()),
                _ => None,
            };
            let order = order.ok_or_else(unknown)?;
            Bool(match name {
                "lt" => order.is_lt(),
                "le" => order.is_le(),
                "gt" => order.is_gt(),
                _ => order.is_ge(),
            })
        }
        ("default", [default, value]) => if is_true(value) { value } else { default }.clone(),
        ("ternary", [yes, no, Bool(condition)]) => if *condition { yes } else { no }.clone(),
        ("len", [Array(items)]) => items.len().into(),
        ("len", [Object(fields)]) => fields.len().into(),
        ("len", [Text(text)]) => text.len().into(),
        ("index", [value, keys @ ..]) => {
            let found = keys
                .iter()
                .try_fold(value, |value, key| match (value, key) {
                    (Object(fields), Text(key)) => Some(fields.get(key).unwrap_or(&Null)),
                    (Array(items), Number(index)) => {
                        items.get(usize::try_from(index.as_u64()?).ok()?)
                    }
                    _ => None,
                });
            found.ok_or_else(unknown)?.clone()
        }
        ("hasKey", [Object(fields), Text(key)]) => Bool(fields.contains_key(key)),
        ("has", [item, Array(items)]) => Bool(items.contains(item)),
        ("list", items) => items.into(),
        ("first", [Array(items)]) => items.first().cloned().unwrap_or_default(),
        ("last", [Array(items)]) => items.last().cloned().unwrap_or_default(),
        ("contains", [Text(part), Text(text)]) => Bool(text.contains(part)),
        ("hasPrefix", [Text(part), Text(text)]) => Bool(text.starts_with(part)),
        ("hasSuffix", [Text(part), Text(text)]) => Bool(text.ends_with(part)),
        ("splitList", [Text(at), Text(text)]) if !at.is_empty() => text.split(at).collect(),
        ("env", [Text(name)]) => Text(environment.get(name).cloned().unwrap_or_default()),
        _ => Text(text_function(name, arguments)?.ok_or_else(unknown)?),
    })
}

fn text_function(name: &str, arguments: &[Value]) -> Result<Option<String>, String> {
    Ok(Some(match (name, arguments) {
        ("print" | "toString", [value]) => printed(value)?,
        ("printf", [Text(format), values @ ..]) => return formatted(format, values),
        ("quote", [value]) => Text(printed(value)?).to_string(),
        ("squote", [value]) => format!("'{}'", printed(value)?),
        ("toJson", [value]) => {
            let mut sorted = value.clone();
            sorted.sort_all_objects();
            let json = sorted.to_string().replace('&', "\\u0026");
            json.replace('<', "\\u003c").replace('>', "\\u003e")
        }
        ("join", [Text(between), Array(items)]) => {
            let texts: Result<Vec<_>, _> = items.iter().map(printed).collect();
            texts?.join(between)
        }
        ("upper", [Text(text)]) => text.to_uppercase(),
        ("lower", [Text(text)]) => text.to_lowercase(),
        ("trim", [Text(text)]) => text.trim().to_owned(),
        ("trimPrefix", [Text(part), Text(text)]) => {
            text.strip_prefix(part).unwrap_or(text).to_owned()
        }
        ("trimSuffix", [Text(part), Text(text)]) => {
            text.strip_suffix(part).unwrap_or(text).to_owned()
        }
        ("replace", [Text(old), Text(new), Text(text)]) => text.replace(old, new),
        ("b64enc", [Text(text)]) => BASE64_STANDARD.encode(text),
        ("indent" | "nindent", [Number(width), Text(text)]) => {
            let Some(width) = width.as_u64().filter(|width| *width <= MAX_INDENT) else {
                return Ok(None);
            };
            let start = format!("\n{}", " ".repeat(width as usize));
            let indented = format!("\n{text}").replace('\n', &start);
            indented[usize::from(name == "indent")..].to_owned()
        }
        _ => return Ok(None),
    }))
}

/// `printf` with `%s`, `%d`, `%v`, `%q` and `%%`.
fn formatted(format: &str, values: &[Value]) -> Result<Option<String>, String> {
    let mut values = values.iter();
    let mut result = String::new();
    let mut letters = format.chars();
    while let Some(letter) = letters.next() {
        if letter != '%' {
            result.push(letter);
            continue;
        }
        let verb = letters.next();
        let value = values.as_slice().first();
        result += &match (verb, value) {
            (Some('%'), _) => {
                result.push('%');
                continue;
            }
            (Some('s'), Some(Text(text))) => text.clone(),
            (Some('d'), Some(Number(number))) if !number.is_f64() => number.to_string(),
            (Some('q'), Some(text @ Text(_))) => text.to_string(),
            (Some('v'), Some(value)) => printed(value)?,
            _ => return Ok(None),
        };
        values.next();
    }
    Ok(values.next().is_none().then_some(result))
}

/// Go compares only values of one kind, and anything with `nil`.
fn are_comparable(values: &[Value]) -> bool {
    let mut kinds = values
        .iter()
        .filter(|value| !value.is_null())
        .map(std::mem::discriminant);
    let first = kinds.next();
    values.len() > 1 && kinds.all(|kind| Some(kind) == first)
}

/// False for the empty value of each type.
pub(super) fn is_true(value: &Value) -> bool {
    match value {
        Null => false,
        Bool(value) => *value,
        Number(number) => number.as_f64() != Some(0.0),
        Text(text) => !text.is_empty(),
        Array(items) => !items.is_empty(),
        Object(fields) => !fields.is_empty(),
    }
}

/// The text of a value in the output.
pub(super) fn printed(value: &Value) -> Result<String, String> {
    match value {
        Text(text) => Ok(text.clone()),
        Number(number) if number.is_f64() => Ok(number.as_f64().unwrap_or_default().to_string()),
        Number(_) | Bool(_) => Ok(value.to_string()),
        Null => Err("printing a value that is not set".to_owned()),
        Array(_) | Object(_) => Err("printing a list or a mapping without `toJson`".to_owned()),
    }
}

/// The indices and items of a list, or the keys and values of a mapping in the order of the keys.
pub(super) fn entries(value: &Value) -> Result<Vec<(Value, &Value)>, String> {
    match value {
        Array(items) => Ok((0_u64..).map(Value::from).zip(items).collect()),
        Object(fields) => {
            let sorted: BTreeMap<_, _> = fields.iter().collect();
            let entries = sorted.into_iter();
            Ok(entries
                .map(|(key, value)| (Text(key.clone()), value))
                .collect())
        }
        _ => Err("`range` over a scalar".to_owned()),
    }
}
