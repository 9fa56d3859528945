//! Values as text: printing, quoting and JSON.

use base64::prelude::{BASE64_STANDARD, Engine as _};
use serde_json::Value as Json;

use super::printf::{formatted, quoted, type_name};
use super::{dates, layout, versions};
use crate::value::{Data, Value};

pub(super) fn call(name: &str, arguments: &[Value]) -> Result<Option<Value>, String> {
    let set = || arguments.iter().filter(|it| !it.is_unset());
    let spaced = |words: &mut dyn Iterator<Item = Result<String, String>>| {
        words.collect::<Result<Vec<_>, _>>().map(|it| it.join(" "))
    };
    Ok(Some(Value::of(match (name, arguments) {
        ("toString", [value]) => string(value)?,
        ("print", _) => print(arguments)?,
        ("println", _) => spaced(&mut arguments.iter().map(text))? + "\n",
        ("printf", [format, values @ ..]) if let Some(format) = format.as_str() => {
            formatted(format, values)?
        }
        ("cat", _) => spaced(&mut set().map(text))?,
        ("quote", _) => spaced(&mut set().map(|it| Ok(quoted(&string(it)?, '"', false))))?,
        ("squote", _) => spaced(&mut set().map(|it| Ok(format!("'{}'", text(it)?))))?,
        ("join", [between, list]) if let Some(between) = between.as_str() => {
            strings(list)?.join(between)
        }
        ("typeOf", [value]) => type_name(value)?.to_owned(),
        ("typeIs" | "typeIsLike", [kind, value]) if let Some(kind) = kind.as_str() => {
            let own = type_name(value)?;
            let is_like = name == "typeIsLike" && own.strip_prefix('*') == Some(kind);
            return Ok(Some(Value::of(own == kind || is_like)));
        }
        // Sprig makes no copy of a list of strings, so it sorts the list itself.
        ("toStrings" | "sortAlpha", [list]) => {
            let list = match list.kind {
                "[]string" => list.clone(),
                "<nil>" if name == "sortAlpha" => Value::new("[]string", ["<nil>"]),
                _ => Value::new("[]string", strings(list)?),
            };
            if let ("sortAlpha", Data::List(items)) = (name, &list.data) {
                items
                    .borrow_mut()
                    .sort_by(|one, other| one.as_str().cmp(&other.as_str()));
            }
            return Ok(Some(list));
        }
        ("toRawJson", [value]) => json(value, "")?,
        ("toJson" | "toPrettyJson", [value]) => {
            json(value, if name == "toJson" { "" } else { "\n" })?
                .replace('&', "\\u0026")
                .replace('<', "\\u003c")
                .replace('>', "\\u003e")
        }
        _ => return Ok(None),
    })))
}

/// The text of a value in the output.
pub(crate) fn printed(value: &Value) -> Result<String, String> {
    match value.kind {
        "<nil>" => Ok("<no value>".to_owned()),
        "*bool" | "*uint32" => text(&value.plain().into()),
        _ => text(value),
    }
}

/// Go's `%v`.
pub(crate) fn text(value: &Value) -> Result<String, String> {
    match (value.kind, value.as_str()) {
        ("string", Some(text)) => Ok(text.to_owned()),
        _ => formatted("%v", std::slice::from_ref(value)),
    }
}

/// Sprig's conversion to a string, which takes bytes for text.
pub(super) fn string(value: &Value) -> Result<String, String> {
    match value.kind {
        "[]uint8" => Ok(value.as_str().unwrap_or_default().to_owned()),
        _ => text(value),
    }
}

/// Go's `fmt.Sprint`.
pub(super) fn print(values: &[Value]) -> Result<String, String> {
    let (mut result, mut follows_other) = (String::new(), false);
    for value in values {
        let is_other = value.reflect_kind() != "string";
        result.extend([
            if is_other && follows_other { " " } else { "" },
            &text(value)?,
        ]);
        follows_other = is_other;
    }
    Ok(result)
}

/// The result of a value's `String` method, if it has one.
pub(super) fn described(value: &Value) -> Option<String> {
    let name = |names: &str| {
        names
            .split(' ')
            .nth(usize::try_from(value.as_i64()?).ok()?)
            .map(Into::into)
    };
    match value.kind.trim_start_matches('*') {
        "time.Duration" => Some(layout::duration(value.as_i64()?)),
        "time.Month" => name(
            "- January February March April May June July August September October November December",
        ),
        "time.Weekday" => name("Sunday Monday Tuesday Wednesday Thursday Friday Saturday"),
        "FileMode" => Some(format!("0o{:o}", value.as_i64()?)),
        "semver.Version" => versions::normalized(value.as_str()?),
        "netip.Addr" if value.as_str()?.is_empty() => Some("invalid IP".to_owned()),
        "time.Time"
        | "url.URL"
        | "netip.Addr"
        | "netip.Prefix"
        | "machine.Type"
        | "EncryptionProviderType" => value.as_str().map(Into::into),
        _ => None,
    }
}

/// The items of a list that are set, or a single value, as texts.
fn strings(value: &Value) -> Result<Vec<String>, String> {
    let items = value.items().unwrap_or_else(|| vec![value.clone()]);
    items
        .iter()
        .filter(|it| !it.is_unset())
        .map(string)
        .collect()
}

/// Go's JSON. `margin` is the line break and the indentation of the value, or empty for a single line.
fn json(value: &Value, margin: &str) -> Result<String, String> {
    let (inner, colon) = match margin {
        "" => (String::new(), ":"),
        _ => (format!("{margin}  "), ": "),
    };
    let text = |text: &str| {
        let json = Json::from(text).to_string();
        json.replace('\u{2028}', "\\u2028")
            .replace('\u{2029}', "\\u2029")
    };
    let entry = |key: &str, value| Ok(format!("{}{colon}{}", text(key), json(value, &inner)?));
    let (entries, items) = (
        value.entries().unwrap_or_default(),
        value.items().unwrap_or_default(),
    );
    let (parts, [open, close]): (Result<Vec<_>, String>, _) = match &value.data {
        Data::List(_) => (
            items.iter().map(|it| json(it, &inner)).collect(),
            ['[', ']'],
        ),
        Data::Map(_) => (
            entries.iter().map(|(key, it)| entry(key, it)).collect(),
            ['{', '}'],
        ),
        Data::Struct(fields, _) => (
            fields.iter().map(|(key, it)| entry(key, it)).collect(),
            ['{', '}'],
        ),
        Data::Scalar(Json::String(own)) => {
            let own = match value.kind {
                "[]uint8" => Some(BASE64_STANDARD.encode(own)),
                "time.Time" => dates::rfc3339(own),
                "*url.URL" | "complex128" => None,
                "*semver.Version" | "semver.Version" => described(value),
                _ => Some(own.clone()),
            };
            return own
                .map(|it| text(&it))
                .ok_or(format!("a `{}` in JSON", value.kind));
        }
        Data::Scalar(scalar) => {
            return Ok(match scalar.as_f64().filter(|_| scalar.is_f64()) {
                Some(number) if number.abs() >= 1e21 => format!("{number:e}").replace('e', "e+"),
                Some(number) if number.abs() < 1e-6 && number != 0.0 => format!("{number:e}"),
                Some(number) => number.to_string(),
                None => scalar.to_string(),
            });
        }
    };
    Ok(match parts?.join(&format!(",{inner}")) {
        body if body.is_empty() => format!("{open}{close}"),
        body => format!("{open}{inner}{body}{margin}{close}"),
    })
}
