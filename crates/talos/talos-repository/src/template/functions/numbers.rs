//! Sprig's functions for numbers. They convert their arguments, and take 0 for what is no number.

use serde_json::Value::{self, Bool, Number, String as Text};

use super::MAX_COUNT;

pub(super) fn call(name: &str, arguments: &[Value]) -> Option<Value> {
    let integers = Vec::from_iter(arguments.iter().map(integer));
    let floats = || arguments.iter().map(float);
    let all = || integers.iter().copied();
    Some(match (name, integers.as_slice()) {
        ("int" | "int64", &[number]) => number.into(),
        ("atoi", [_]) => arguments[0].as_str()?.parse::<i64>().unwrap_or(0).into(),
        ("toDecimal", [_]) => i64::from_str_radix(&super::format::text(&arguments[0]), 8)
            .unwrap_or(0)
            .into(),
        ("add1", [number]) => number.wrapping_add(1).into(),
        ("add", _) => all().fold(0, i64::wrapping_add).into(),
        ("sub", &[one, other]) => one.wrapping_sub(other).into(),
        ("mul", _) => all().reduce(i64::wrapping_mul)?.into(),
        ("div", &[one, other]) => one.checked_div(other)?.into(),
        ("mod", &[one, other]) => one.checked_rem(other)?.into(),
        ("max" | "biggest", _) => all().max()?.into(),
        ("min", _) => all().min()?.into(),
        ("until", &[end]) => steps(0, end, if end < 0 { -1 } else { 1 })?.into(),
        ("untilStep", &[start, end, step]) => steps(start, end, step)?.into(),
        ("seq", &[end]) => sequence(1, None, end)?,
        ("seq", &[start, end]) => sequence(start, None, end)?,
        ("seq", &[start, step, end]) => sequence(start, Some(step), end)?,
        ("float64", [_]) => floats().next()?.into(),
        ("floor", [_]) => floats().next()?.floor().into(),
        ("ceil", [_]) => floats().next()?.ceil().into(),
        ("round", &[_, digits]) => {
            let scale = 10_f64.powi(i32::try_from(digits).ok()?);
            decimal((floats().next()? * scale).round() / scale)?
        }
        ("maxf", _) => floats().reduce(f64::max)?.into(),
        ("minf", _) => floats().reduce(f64::min)?.into(),
        ("add1f", [_]) => decimal(floats().next()? + 1.0)?,
        ("addf", _) => decimal(floats().sum())?,
        ("mulf", _) => decimal(floats().product())?,
        ("subf", _) => decimal(floats().reduce(|one, other| one - other)?)?,
        ("divf", _) => Number(serde_json::Number::from_f64(
            floats().reduce(|one, other| one / other)?,
        )?),
        _ => return None,
    })
}

/// Sprig calculates in decimal, where 0.1 + 0.2 is 0.3.
fn decimal(number: f64) -> Option<Value> {
    serde_json::Number::from_f64(format!("{number:.14e}").parse().ok()?).map(Number)
}

fn integer(value: &Value) -> i64 {
    let Text(text) = value else {
        return value.as_i64().unwrap_or(float(value) as i64);
    };
    // Go reads the prefixes of its literals, so "010" is 8.
    let (digits, base) = match (text.strip_prefix("0x"), text.strip_prefix('0')) {
        (Some(digits), _) => (digits, 16),
        (_, Some(digits)) => (digits.trim_start_matches('o'), 8),
        _ => (text.strip_suffix(".0").unwrap_or(text), 10),
    };
    i64::from_str_radix(digits, base).unwrap_or(0)
}

fn float(value: &Value) -> f64 {
    match value {
        Bool(value) => f64::from(*value),
        Text(text) => text.parse().unwrap_or(0.0),
        _ => value.as_f64().unwrap_or(0.0),
    }
}

/// The numbers from `start` up or down to `end`, without it.
fn steps(start: i64, end: i64, step: i64) -> Option<Vec<i64>> {
    let numbers = std::iter::successors(Some(start), |it| it.checked_add(step));
    let numbers = numbers.take_while(|it| (step > 0 && *it < end) || (step < 0 && *it > end));
    Some(Vec::from_iter(numbers.take(MAX_COUNT + 1))).filter(|all| all.len() <= MAX_COUNT)
}

fn sequence(start: i64, step: Option<i64>, end: i64) -> Option<Value> {
    let direction = if end < start { -1 } else { 1 };
    let numbers = steps(
        start,
        end.checked_add(direction)?,
        step.unwrap_or(direction),
    )?;
    Some(
        Vec::from_iter(numbers.iter().map(ToString::to_string))
            .join(" ")
            .into(),
    )
}
