//! CEL functions for rules: those of the library, and those that it lacks or that differ from
//! kube-apiserver's.

use std::cell::RefCell;
use std::cmp::Ordering;
use std::collections::HashMap;

use kube_cel::KubeCelExt;
use kube_cel::cel::common::ast::{CallExpr, Expr, IdedExpr, operators};
use kube_cel::cel::objects::KeyRef;
use kube_cel::cel::{Context, ExecutionError, ResolveResult, Value};

use super::evaluation::failure;
use super::lists::{self, Items};
use super::name_formats::NameFormat;
use super::optionals::{self, optional};
use super::refusals::reworded;
use super::{conversions, format, macros, times, value_types};
use crate::pattern::Pattern;

/// How many compiled patterns a thread keeps at most.
const REMEMBERED_PATTERNS: usize = 32;

thread_local! {
    /// The functions of the library. A thread's own, as contexts cannot be shared.
    static LIBRARY: Context<'static> = Context::default().with_all();
    /// Patterns that were looked for last.
    static PATTERNS: RefCell<HashMap<String, Pattern>> = RefCell::default();
}

/// Calls a function or an operator. The target of a method is its first argument.
///
/// # Errors
/// If the function is not for such arguments, or fails.
pub(super) fn call(name: &str, is_method: bool, arguments: Vec<Value>) -> ResolveResult {
    let is_list = arguments.first().and_then(lists::items).is_some();
    match name {
        operators::ADD => match <[Value; 2]>::try_from(arguments) {
            Ok([left, right]) => lists::add(left, right),
            Err(_) => Err(ExecutionError::NoSuchOverload),
        },
        macros::INSERT => macros::insert(arguments),
        _ if name.starts_with(|first: char| !first.is_ascii_alphabetic()) => {
            operator(name, &arguments)
        }
        "max" | "min" | "sum" if is_list => of_list(name, &arguments),
        _ => function(name, &arguments).unwrap_or_else(|| {
            library(name, is_method, &arguments).map_err(|error| match arguments.first() {
                Some(Value::String(text)) => reworded(name, text, error),
                _ => error,
            })
        }),
    }
}

fn operator(name: &str, operands: &[Value]) -> ResolveResult {
    let compare = |left: &Value, right| {
        left.partial_cmp(right)
            .ok_or(ExecutionError::NoSuchOverload)
    };
    let value = match (name, operands) {
        (operators::EQUALS, [left, right]) => lists::equal(left, right),
        (operators::NOT_EQUALS, [left, right]) => !lists::equal(left, right),
        (operators::LESS, [left, right]) => compare(left, right)?.is_lt(),
        (operators::LESS_EQUALS, [left, right]) => compare(left, right)?.is_le(),
        (operators::GREATER, [left, right]) => compare(left, right)?.is_gt(),
        (operators::GREATER_EQUALS, [left, right]) => compare(left, right)?.is_ge(),
        (operators::IN, [value, container]) => is_in(value, container)?,
        (operators::LOGICAL_NOT, [Value::Bool(value)]) => !value,
        (operators::SUBSTRACT, [left, right]) => return left.clone() - right.clone(),
        (operators::MULTIPLY, [left, right]) => return left.clone() * right.clone(),
        (operators::DIVIDE, [left, right]) => return left.clone() / right.clone(),
        (operators::MODULO, [left, right]) => return left.clone() % right.clone(),
        (operators::NEGATE, [Value::Int(_)]) => return Value::Int(0) - operands[0].clone(),
        (operators::NEGATE, [Value::Float(number)]) => return Ok((-number).into()),
        (operators::NEGATE, [Value::Duration(time)]) => return Ok(Value::Duration(-*time)),
        _ => return macros::call(name, operands),
    };
    Ok(value.into())
}

fn is_in(value: &Value, container: &Value) -> Result<bool, ExecutionError> {
    match (lists::items(container), container) {
        (Some(items), _) => Ok(items.iter().any(|item| lists::equal(item, value))),
        (None, Value::Map(map)) => {
            let key = KeyRef::try_from(value).map_err(|_| ExecutionError::NoSuchOverload)?;
            Ok(map.get(&key).is_some())
        }
        _ => Err(ExecutionError::NoSuchOverload),
    }
}

/// `max`, `min` and `sum` of a list.
fn of_list(name: &str, arguments: &[Value]) -> ResolveResult {
    let items = arguments.first().and_then(lists::items);
    let mut items = items.into_iter().flat_map(|items| items.iter());
    let first = items.next().cloned();
    if name == "sum" {
        return items.try_fold(first.unwrap_or(Value::Int(0)), |sum, item| {
            sum + item.clone()
        });
    }
    let wanted = if name == "max" {
        Ordering::Greater
    } else {
        Ordering::Less
    };
    let first = first.ok_or_else(|| failure(format!("{name} called on empty list")))?;
    items.try_fold(first, |best, item| match item.partial_cmp(&best) {
        Some(order) if order == wanted => Ok(item.clone()),
        Some(_) => Ok(best),
        None => Err(ExecutionError::NoSuchOverload),
    })
}

/// The functions that are not the library's; nothing for the others.
fn function(name: &str, arguments: &[Value]) -> Option<ResolveResult> {
    let result = match (name, arguments) {
        ("size", [value]) => size(value),
        ("contains", [Value::String(text), Value::String(part)]) => {
            Ok(text.contains(part.as_str()).into())
        }
        ("startsWith", [Value::String(text), Value::String(start)]) => {
            Ok(text.starts_with(start.as_str()).into())
        }
        ("endsWith", [Value::String(text), Value::String(end)]) => {
            Ok(text.ends_with(end.as_str()).into())
        }
        ("matches", [Value::String(text), Value::String(pattern)]) => {
            search(pattern, |pattern| pattern.is_match(text).into())
        }
        ("find", [Value::String(text), Value::String(pattern)]) => search(pattern, |pattern| {
            let first = pattern.find_all(text).next();
            first.unwrap_or_default().into()
        }),
        ("findAll", [Value::String(text), Value::String(pattern), most @ ..]) => {
            search(pattern, |pattern| {
                let found = pattern.find_all(text).take(at_most(most));
                found.collect::<Vec<_>>().into()
            })
        }
        ("charAt", [Value::String(text), Value::Int(index)]) => tail(text, *index).map(|rest| {
            let character = rest.chars().next();
            character.map_or_default(String::from).into()
        }),
        ("substring", [Value::String(text), Value::Int(start)]) => {
            tail(text, *start).map(Value::from)
        }
        ("substring", [Value::String(text), Value::Int(start), Value::Int(end)]) => {
            substring(text, *start, *end)
        }
        ("split", [Value::String(text), Value::String(separator), most @ ..]) => {
            Ok(split(text, separator, at_most(most)).into())
        }
        ("format", [Value::String(template), values]) => {
            let values: &Items = lists::items(values)?;
            format::format(template, values).map(Value::from)
        }
        ("dyn", [value]) => Ok(value.clone()),
        ("type", [value]) => Ok(value_types::type_of(value)),
        ("string", [Value::Opaque(_)]) => return None,
        (_, [value]) if conversions::is_conversion(name) => conversions::convert(name, value),
        (_, [value @ (Value::Timestamp(_) | Value::Duration(_))]) if name.starts_with("get") => {
            times::part(name, value, None)
        }
        (_, [value @ Value::Timestamp(_), Value::String(zone)]) if name.starts_with("get") => {
            times::part(name, value, Some(zone))
        }
        ("optional.none", []) => Ok(optional(None)),
        ("optional.of", [value]) => Ok(optional(Some(value.clone()))),
        ("optional.ofNonZeroValue", [value]) => {
            let empty = lists::plain(value).is_zero();
            Ok(optional((!empty).then(|| value.clone())))
        }
        ("value", [value]) => optionals::value(value),
        ("hasValue", [value]) => optionals::content(value).map(|content| content.is_some().into()),
        ("validate", [format, Value::String(text)]) => {
            let problems = NameFormat::of(format)?.problems(text);
            Ok(optional((!problems.is_empty()).then(|| problems.into())))
        }
        ("format.named", [Value::String(name)]) => {
            let format = named_format(name);
            Ok(optional(format.filter(|format| *format != Value::Null)))
        }
        ("semver", [Value::String(text), how @ ..]) if text.contains('+') => {
            without_build(text, how)
        }
        _ => {
            return name
                .strip_prefix("format.")
                .and_then(NameFormat::find)
                .map(Ok);
        }
    };
    Some(result)
}

/// Does something with a pattern, which is compiled once for all rounds of a loop.
fn search(pattern: &str, look: impl FnOnce(&Pattern) -> Value) -> ResolveResult {
    PATTERNS.with_borrow_mut(|known| {
        if let Some(pattern) = known.get(pattern) {
            return Ok(look(pattern));
        }
        let compiled = Pattern::parse(pattern).map_err(|error| failure(error.to_string()))?;
        if known.len() == REMEMBERED_PATTERNS {
            known.clear();
        }
        Ok(look(known.entry(pattern.to_owned()).or_insert(compiled)))
    })
}

/// How many results are wanted: all, if nothing or a negative number is said.
fn at_most(argument: &[Value]) -> usize {
    match argument {
        [Value::Int(most)] => usize::try_from(*most).unwrap_or(usize::MAX),
        _ => usize::MAX,
    }
}

fn size(value: &Value) -> ResolveResult {
    let size = match (lists::items(value), value) {
        (Some(items), _) => items.len(),
        (None, Value::String(text)) => text.chars().count(),
        (None, Value::Bytes(bytes)) => bytes.len(),
        (None, Value::Map(map)) => map.map.len(),
        _ => return Err(ExecutionError::NoSuchOverload),
    };
    Ok(Value::Int(i64::try_from(size).unwrap_or(i64::MAX)))
}

/// What is left of a text from a character on.
fn tail(text: &str, index: i64) -> Result<&str, ExecutionError> {
    let starts = text.char_indices().map(|(start, _)| start);
    let start = usize::try_from(index)
        .ok()
        .and_then(|index| starts.chain([text.len()]).nth(index));
    start
        .map(|start| &text[start..])
        .ok_or_else(|| failure(format!("index out of range: {index}")))
}

fn substring(text: &str, start: i64, end: i64) -> ResolveResult {
    if start > end {
        let range = format!("start: {start}, end: {end}");
        return Err(failure(format!("invalid substring range. {range}")));
    }
    let (rest, behind) = (tail(text, start)?, tail(text, end)?);
    Ok(rest[..rest.len() - behind.len()].into())
}

/// The parts of a text, the last of which has the rest if there would be more than `most`. An empty
/// separator stands between all characters.
fn split(text: &str, separator: &str, most: usize) -> Vec<String> {
    if most == 0 {
        return Vec::new();
    }
    if !separator.is_empty() {
        let parts = text.splitn(most, separator);
        return parts.map(str::to_owned).collect();
    }
    let mut characters = text.chars();
    let mut parts: Vec<String> = characters
        .by_ref()
        .take(most - 1)
        .map(String::from)
        .collect();
    let rest = characters.as_str();
    parts.extend((!rest.is_empty()).then(|| rest.to_owned()));
    parts
}

fn named_format(name: &str) -> Option<Value> {
    NameFormat::find(name).or_else(|| library("format.named", false, &[name.into()]).ok())
}

/// A version without what it says of its build, which does not count in comparisons.
fn without_build(text: &str, how: &[Value]) -> ResolveResult {
    let read = |text: &str| {
        let arguments: Vec<Value> = std::iter::once(text.into()).chain(how.to_vec()).collect();
        library("semver", false, &arguments)
    };
    read(text)?;
    read(text.split('+').next().unwrap_or_default())
}

/// Lets the library call one of its functions.
fn library(name: &str, is_method: bool, arguments: &[Value]) -> ResolveResult {
    let names = ["a", "b", "c", "d"];
    let mut operands = names.iter().take(arguments.len()).map(|name| IdedExpr {
        id: 0,
        expr: Expr::Ident((*name).to_owned()),
    });
    let target = operands.by_ref().take(usize::from(is_method)).next();
    let call = IdedExpr {
        id: 0,
        expr: Expr::Call(CallExpr {
            func_name: name.to_owned(),
            target: target.map(Box::new),
            args: operands.collect(),
        }),
    };
    LIBRARY.with(|library| {
        let mut context = library.new_inner_scope();
        for (name, argument) in names.iter().zip(arguments) {
            context.add_variable_from_value(*name, lists::plain(argument));
        }
        context.resolve(&call)
    })
}

#[cfg(test)]
mod tests {
    use super::super::evaluation::value_of;

    #[test]
    fn functions_give_what_they_give_in_kubernetes() {
        for source in [
            "size('äöü') == 3 && 'äöü'.size() == 3",
            "'äöü'.indexOf('ü') == 2 && 'äöü'.lastIndexOf('ä') == 0",
            "'äöü'.substring(1) == 'öü' && 'äöü'.substring(1, 2) == 'ö' && 'äöü'.reverse() == 'üöä'",
            "'äöü'.charAt(1) == 'ö' && 'ä'.charAt(1) == '' && 'ä'.substring(1) == ''",
            "'abc'.split('') == ['a', 'b', 'c'] && ''.split('') == []",
            "'abc'.split('', 2) == ['a', 'bc'] && 'a,b,c'.split(',', 2) == ['a', 'b,c']",
            "'a,b'.split(',', 0) == [] && 'a,b'.split(',', -1) == ['a', 'b']",
            "[duration('1s'), duration('2s')].sum() == duration('3s') && [].sum() == 0",
            "[3, 1, 2].min() == 1 && ['b', 'a'].max() == 'b'",
            "dyn(1) == dyn(1u) && dyn(0) == dyn(0.0) && 1 < 1.5",
            "1 in [1.0] && !('a' in {'b': 1}) && 'b' in {'b': 1}",
            "-(3) == 0 - 3 && -duration('1s') < duration('0s')",
            "semver('1.2.3') == semver('1.2.3+b')",
            "!semver('1.2.3+b').isGreaterThan(semver('1.2.3'))",
            "'a1b22'.find('[0-9]+') == '1' && 'a'.find('[0-9]') == '' && !'a'.matches('^b')",
            "'a1b2'.findAll('[0-9]') == ['1', '2'] && 'a1b2'.findAll('[0-9]', 1) == ['1']",
            "sets.contains([1, 2], [2]) && lists.range(3) == [0, 1, 2]",
            "quantity('1Gi').isGreaterThan(quantity('1G')) && ip('::1').family() == 6",
            "format.named('dns1123Label').hasValue() && !format.named('x').hasValue()",
            "format.named('uuid').value().validate('x').hasValue()",
            "optional.ofNonZeroValue(0) == optional.none()",
        ] {
            assert_eq!(value_of(source), Ok(true.into()), "{source}");
        }
    }
}
