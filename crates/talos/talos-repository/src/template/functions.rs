//! The functions of Go's templates and of sprig.
//!
//! Left out are those that use the clock, random numbers or the network: with them, every plan would
//! show a change. So are `buildCustomCert` and `call`.

mod collections;
mod dates;
mod format;
mod layout;
mod numbers;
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

/// Functions whose result differs between runs, besides `rand…` and `gen…`.
const CHANGING: &str = "now ago shuffle uuidv4 getHostByName bcrypt htpasswd encryptAES";

/// The name of a function without `must`. Every failure is an error here, so the two are the same.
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
    if name.starts_with("rand")
        || name.starts_with("gen")
        || CHANGING.split(' ').any(|it| it == name)
    {
        return Err(format!(
            "the function `{name}`: its result differs between runs, so a plan could not show what is sent"
        ));
    }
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
                numbers::call,
                collections::call,
                versions::call,
            ];
            groups
                .iter()
                .find_map(|call| call(name, arguments))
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
