//! The functions of Go's templates and of sprig.
//!
//! Go's `call` is left out: it needs a function as a value, and neither tool gives templates one.

mod certificates;
mod collections;
mod dates;
mod format;
mod layout;
mod numbers;
mod random;
mod secrets;
mod texts;
mod versions;

use std::collections::BTreeMap;

use serde_json::Value::{self, Array, Bool, Null, Number, Object, String as Text};

pub(super) use format::printed;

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
pub(super) fn is_changing(name: &str, arguments: &[Value]) -> bool {
    makes_secret(name)
        || matches!(name, "shuffle" | "uuidv4" | "getHostByName")
        || dates::uses_clock(name, arguments)
}

/// Whether Go holds the result of a function as `int64`, and not as `int`.
pub(super) fn gives_int64(name: &str) -> bool {
    let names = "int64 toDecimal add1 add sub mul div mod max biggest min";
    names.split(' ').any(|it| it == name)
}

/// The result of a function that ignores a failure, unlike its twin with `must`.
fn despite_failure(name: &str, arguments: &[Value]) -> Option<Value> {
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

/// Whether a function also stores its result in its first argument.
pub(super) fn changes_argument(name: &str) -> bool {
    matches!(
        plain_name(name).as_str(),
        "set" | "unset" | "merge" | "mergeOverwrite"
    )
}

/// Whether a function only picks or arranges values, so that it makes no new text from a secret.
pub(super) fn only_selects(name: &str) -> bool {
    let names = "index get dig pluck pick omit set unset merge mergeOverwrite dict keys values deepCopy kindOf typeOf";
    names.split(' ').any(|it| it == plain_name(name))
}

/// Calls a function. An error is the construct that is not understood; it has no value in it.
pub(super) fn call(
    name: &str,
    arguments: &[Value],
    environment: &BTreeMap<String, String>,
) -> Result<Value, String> {
    let unknown = || format!("the function `{name}` with these arguments");
    let is_lenient = !name.starts_with("must");
    let name = &*plain_name(name);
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
        ("default", [default]) => default.clone(),
        ("coalesce", values) => values
            .iter()
            .find(|it| is_true(it))
            .cloned()
            .unwrap_or_default(),
        ("all", values) => Bool(values.iter().all(is_true)),
        ("any", values) => Bool(values.iter().any(is_true)),
        ("deepEqual", [one, other]) => Bool(one == other),
        ("deepCopy", [value]) => value.clone(),
        ("kindOf", [value]) => types(value)[0].into(),
        ("typeOf", [value]) => types(value)[1].into(),
        ("kindIs", [kind, value]) => Bool(kind == types(value)[0]),
        ("typeIs" | "typeIsLike", [name, value]) => Bool(name == types(value)[1]),
        ("fail", [Text(message)]) => return Err(format!("{FAILS}{message}")),
        ("env", [Text(name)]) => Text(environment.get(name).cloned().unwrap_or_default()),
        ("expandenv", [Text(text)]) => Text(texts::expand(text, environment).ok_or_else(unknown)?),
        _ => {
            let groups = [
                format::call,
                texts::call,
                layout::call,
                dates::call,
                secrets::call,
                random::call,
                certificates::call,
                numbers::call,
                collections::call,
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

/// The kind and the type that a value has in Go.
fn types(value: &Value) -> [&'static str; 2] {
    match value {
        Null => ["invalid", "<nil>"],
        Bool(_) => ["bool"; 2],
        Number(number) if number.is_f64() => ["float64"; 2],
        Number(_) => ["int"; 2],
        Text(_) => ["string"; 2],
        Array(_) => ["slice", "[]interface {}"],
        Object(_) => ["map", "map[string]interface {}"],
    }
}

/// A number of items or repetitions.
fn count(value: &Value) -> Option<usize> {
    usize::try_from(value.as_u64()?)
        .ok()
        .filter(|it| *it <= MAX_COUNT)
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

/// The indices and items of a list, the keys and values of a mapping in the order of the keys, or the
/// numbers below a number.
pub(super) fn entries(value: &Value) -> Result<Vec<(Value, Value)>, String> {
    match (value, count(value)) {
        (Array(items), _) => Ok((0_u64..).map(Value::from).zip(items.clone()).collect()),
        (Object(fields), _) => {
            let sorted = BTreeMap::from_iter(fields.clone()).into_iter();
            Ok(sorted.map(|(key, value)| (Text(key), value)).collect())
        }
        (_, Some(count)) => Ok((0..count).map(|it| (it.into(), it.into())).collect()),
        _ => Err("`range` over a scalar".to_owned()),
    }
}
