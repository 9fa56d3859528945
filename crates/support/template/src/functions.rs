//! The functions of Go's templates and of sprig.
//!
//! [`call`] has the functions that depend on Go's types or keep references. All others work on plain
//! JSON values, in [`compute`].

mod addresses;
mod certificates;
mod collections;
mod dates;
mod format;
mod layout;
mod numbers;
mod printf;
mod random;
mod secrets;
mod texts;
mod versions;

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::rc::Rc;

use regex::Regex;
use serde_json::Value::{self as Json, Array, Bool, Null, Number, Object, String as Text};

use crate::value::Value;
pub use dates::timestamp;
pub(super) use format::{printed, text};
pub use layout::nanoseconds;
pub(super) use numbers::parse_integer;

/// The beginning of the error of `fail`, which its message follows.
pub(super) const FAILS: &str = "fail: ";

/// The most items or repetitions that a function makes.
const MAX_COUNT: usize = 100_000;

/// Whether a function makes random text that can serve as a password or a key.
pub(super) fn makes_secret(name: &str) -> bool {
    name.starts_with("rand")
        || name.starts_with("gen")
        || matches!(name, "bcrypt" | "htpasswd" | "encryptAES")
}

/// Whether the result of a call differs between runs.
pub(super) fn is_changing(name: &str, arguments: &[Json]) -> bool {
    makes_secret(name)
        || matches!(name, "shuffle" | "uuidv4" | "getHostByName")
        || dates::uses_clock(name, arguments)
}

/// The result of a function that ignores a failure, unlike its twin with `must`.
fn despite_failure(name: &str, arguments: &[Json]) -> Option<Json> {
    match (name, arguments) {
        ("toDate", [Text(_), Text(_)]) => Some(dates::ZERO.into()),
        ("dateModify" | "date_modify", [Text(_), date @ Text(_)]) => Some(date.clone()),
        ("fromJson", [Text(_)]) => Some(Null),
        _ => None,
    }
}

/// The name of a function without `must`.
fn plain_name(name: &str) -> String {
    match name
        .strip_prefix("must")
        .and_then(|rest| rest.split_at_checked(1))
    {
        Some((first, rest)) => first.to_lowercase() + rest,
        None => name.to_owned(),
    }
}

/// Whether a function only picks or arranges values, so that it makes no new text from a secret.
pub(super) fn only_selects(name: &str) -> bool {
    let names = "index get dig pluck pick omit set unset merge mergeOverwrite dict keys values deepCopy kindOf typeOf";
    names.split(' ').any(|it| it == plain_name(name))
}

/// Calls a function, or returns `None` if it belongs to [`compute`]. An error names the unsupported
/// construct, and never contains an argument, which could be a secret.
pub(super) fn call(name: &str, arguments: &[Value]) -> Result<Option<Value>, String> {
    let name = &*plain_name(name);
    match collections::extend(name, arguments)?.or_else(|| collections::call(name, arguments)) {
        None => format::call(name, arguments),
        found => Ok(found),
    }
}

/// Calls a method that `methods.txt` cannot express.
pub(super) fn method(value: &Value, name: &str, arguments: &[Value]) -> Option<Value> {
    let arguments = Vec::from_iter(arguments.iter().map(Value::plain));
    match (
        value.kind.trim_start_matches('*'),
        name,
        arguments.as_slice(),
    ) {
        (_, "String", []) => format::described(value).map(Value::of),
        ("time.Time", ..) => dates::method(value.as_str()?, name, &arguments),
        ("time.Duration", "Truncate" | "Round", [unit]) => {
            let (length, unit) = (value.as_i64()?, whole(unit)?.max(1));
            let half = if name == "Round" {
                unit / 2 * length.signum()
            } else {
                0
            };
            Some(Value::new(
                value.kind,
                length.checked_add(half)? / unit * unit,
            ))
        }
        ("semver.Version", "Compare", [Text(other)]) => {
            versions::compare(value.as_str()?, other).map(Value::of)
        }
        ("netip.Addr" | "netip.Prefix", ..) => addresses::method(value.as_str()?, name, &arguments),
        _ => None,
    }
}

/// The arguments for [`compute`].
pub(super) fn plain_arguments(name: &str, arguments: &[Value]) -> Result<Vec<Json>, String> {
    Ok(vec![Text(match (name, arguments) {
        ("html" | "js" | "urlquery", _) => {
            let shown = arguments.iter().map(|it| {
                if it.is_unset() {
                    Value::of("<no value>")
                } else {
                    it.clone()
                }
            });
            format::print(&Vec::from_iter(shown))?
        }
        ("toDecimal", [value]) => text(value)?,
        // These two read an `int64`, and take any other number for 0.
        ("duration", [number]) if number.kind == "int64" => text(number)?,
        ("durationRound", [number]) if number.kind == "int64" => text(number)? + "ns",
        _ => return Ok(arguments.iter().map(Value::plain).collect()),
    })])
}

/// Gives a result of [`compute`] the type that it has in Go.
pub(super) fn typed(name: &str, result: Json) -> Value {
    let kind = match &*plain_name(name) {
        "int64" | "toDecimal" | "add1" | "add" | "sub" | "mul" | "div" | "mod" | "max"
        | "biggest" | "min" => "int64",
        "splitList" | "regexSplit" | "regexFindAll" => "[]string",
        "until" | "untilStep" => "[]int",
        "split" | "splitn" => "map[string]string",
        "now" | "toDate" | "dateModify" | "date_modify" | "_date_modify" => "time.Time",
        "semver" => "*semver.Version",
        _ if name == "buildCustomCert" || name.starts_with("gen") && result.is_object() => {
            let fields = ["Cert", "Key"].map(|it| (it, result[it].clone().into()));
            return Value::record("sprig.certificate", fields, []);
        }
        _ => return result.into(),
    };
    Value::new(kind, result)
}

/// Calls a function that takes and returns plain values. Its errors are like those of [`call`].
pub(super) fn compute(
    name: &str,
    arguments: &[Json],
    environment: &BTreeMap<String, String>,
) -> Result<Json, String> {
    let unknown = || format!("the function `{name}` with these arguments");
    let is_lenient = !name.starts_with("must");
    let name = &*plain_name(name);
    Ok(match (name, arguments) {
        ("eq", [first, others @ ..]) if are_comparable(arguments) => Bool(others.contains(first)),
        ("ne", [first, second]) if are_comparable(arguments) => Bool(first != second),
        ("lt" | "le" | "gt" | "ge", [first, second]) => {
            let order = match (first, second) {
                (Text(first), Text(second)) => Some(first.cmp(second)),
                _ if first.is_i64() && second.is_i64() => {
                    Some(first.as_i64().cmp(&second.as_i64()))
                }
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
        ("fail", [Text(message)]) => return Err(format!("{FAILS}{message}")),
        ("call", _) => {
            return Err(format!(
                "{FAILS}`call` needs a function as a value, and neither talhelper nor topf provides one; \
                 write the function or method without `call`"
            ));
        }
        ("fromJson", [Text(json)]) if let Ok(json) = serde_json::from_str(json) => {
            with_floats(json)
        }
        ("env", [Text(name)]) => Text(environment.get(name).cloned().unwrap_or_default()),
        ("expandenv", [Text(text)]) => Text(texts::expand(text, environment).ok_or_else(unknown)?),
        _ => {
            let groups = [
                texts::call,
                layout::call,
                dates::call,
                secrets::call,
                random::call,
                certificates::call,
                numbers::call,
                versions::call,
            ];
            groups
                .iter()
                .find_map(|call| call(name, arguments))
                .or_else(|| despite_failure(name, arguments).filter(|_| is_lenient))
                .ok_or_else(unknown)?
        }
    })
}

/// Go reads every number in JSON as a float.
fn with_floats(json: Json) -> Json {
    match json {
        Number(number) => number.as_f64().into(),
        Array(items) => items.into_iter().map(with_floats).collect(),
        Object(all) => (all.into_iter().map(|(key, it)| (key, with_floats(it)))).collect(),
        _ => json,
    }
}

/// Compiles a regular expression once, because that takes much longer than matching it.
fn compiled(pattern: &str) -> Option<Rc<Regex>> {
    thread_local!(static CACHE: RefCell<BTreeMap<String, Option<Rc<Regex>>>> = RefCell::default());
    let compile = || Regex::new(pattern).ok().map(Rc::new);
    CACHE.with_borrow_mut(|cache| {
        cache
            .entry(pattern.to_owned())
            .or_insert_with(compile)
            .clone()
    })
}

/// An integer argument, for which Go also takes a constant such as `1e3`.
fn whole(value: &Json) -> Option<i64> {
    let float = value.as_f64().filter(|it| it.fract() == 0.0);
    value.as_i64().or(float.map(|it| it as i64))
}

/// A number of items or repetitions.
fn count(value: &Json) -> Option<usize> {
    usize::try_from(whole(value)?)
        .ok()
        .filter(|it| *it <= MAX_COUNT)
}

/// Go compares only values of one kind, and anything with `nil`.
fn are_comparable(values: &[Json]) -> bool {
    let mut kinds = values
        .iter()
        .filter(|value| !value.is_null())
        .map(std::mem::discriminant);
    let first = kinds.next();
    values.len() > 1 && kinds.all(|kind| Some(kind) == first)
}

/// The indices and items of a list, the keys and values of a map in the order of the keys, or the
/// numbers below a number.
pub(super) fn entries(value: &Value) -> Result<Vec<(Value, Value)>, String> {
    if let Some(all) = value.entries() {
        return Ok(all
            .into_iter()
            .map(|(key, it)| (Value::of(key), it))
            .collect());
    }
    let items = match value.as_i64() {
        _ if value.is_unset() => Some(Vec::new()),
        Some(end) if end <= MAX_COUNT as i64 => {
            Some((0..end).map(|it| Value::new(value.kind, it)).collect())
        }
        // The bytes of a key would be printed as numbers, which a plan does not hide.
        _ => value.items().filter(|_| value.kind != "[]uint8"),
    };
    let items = items.ok_or_else(|| format!("`range` over this `{}`", value.kind))?;
    Ok((0_u64..).map(Value::of).zip(items).collect())
}
