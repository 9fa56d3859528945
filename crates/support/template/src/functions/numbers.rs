//! Sprig's functions for numbers. They convert their arguments, and take 0 for what is no number.

use serde_json::Value::{self, Bool, String as Text};

use super::MAX_COUNT;

pub(super) fn call(name: &str, arguments: &[Value]) -> Option<Value> {
    let integers = Vec::from_iter(arguments.iter().map(integer));
    let floats = || arguments.iter().map(float);
    let all = || integers.iter().copied();
    Some(match (name, integers.as_slice()) {
        ("int" | "int64", &[number]) => number.into(),
        ("atoi", [_]) => arguments[0].as_str()?.parse::<i64>().unwrap_or(0).into(),
        ("toDecimal", [_]) => i64::from_str_radix(arguments[0].as_str()?, 8)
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
        ("round", &[_, digits, ..]) => {
            let scale = 10_f64.powi(i8::try_from(digits).ok()?.into());
            let scaled = floats().next()? * scale;
            let rounds_up = scaled.fract() >= floats().nth(2).unwrap_or(0.5);
            (if rounds_up {
                scaled.ceil()
            } else {
                scaled.floor()
            } / scale)
                .into()
        }
        ("maxf", _) => floats().reduce(f64::max)?.into(),
        ("minf", _) => floats().reduce(f64::min)?.into(),
        ("add1f", [_]) => decimal("addf", floats().chain([1.0]))?,
        ("addf", _) => decimal(name, floats().chain([0.0]))?,
        ("subf" | "mulf" | "divf", _) => decimal(name, floats())?,
        _ => return None,
    })
}

/// Sprig calculates in decimal, where 0.1 + 0.2 is 0.3, and rounds a quotient to 16 places.
fn decimal(name: &str, numbers: impl Iterator<Item = f64>) -> Option<Value> {
    // A number is held as its digits and the power of ten that goes with them.
    let mut numbers = numbers.map(|number| {
        let text = format!("{number:e}");
        let (digits, power) = text.split_once('e')?;
        let places = digits.split_once('.').map_or(0, |it| it.1.len() as i32);
        Some((
            digits.replace('.', "").parse::<i128>().ok()?,
            power.parse::<i32>().ok()? - places,
        ))
    });
    let scaled = |digits: i128, by: i32| digits.checked_mul(10_i128.checked_pow(by.max(0) as u32)?);
    let first = numbers.next()??;
    let (digits, power) = numbers.try_fold(first, |(one, own), next| {
        let (other, its) = next?;
        Some(match name {
            "mulf" => (one.checked_mul(other)?, own + its),
            "divf" => {
                let doubled = scaled(one.checked_mul(2)?, own - its + 16)?
                    .checked_div(scaled(other, its - own - 16)?)?;
                ((doubled + doubled.signum()) / 2, -16)
            }
            _ => {
                let other = if name == "subf" { -other } else { other };
                (
                    scaled(one, own - its)?.checked_add(scaled(other, its - own)?)?,
                    own.min(its),
                )
            }
        })
    })?;
    Some(format!("{digits}e{power}").parse::<f64>().ok()?.into())
}

pub(super) fn integer(value: &Value) -> i64 {
    let Text(text) = value else {
        return value.as_i64().unwrap_or(float(value) as i64);
    };
    // Go reads the prefixes of its literals, so "010" is 8.
    let whole = text
        .split_once('.')
        .filter(|(_, zeros)| !zeros.is_empty() && zeros.bytes().all(|it| it == b'0'));
    parse_integer(whole.map_or(text.as_str(), |it| it.0)).unwrap_or(0)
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

/// An integer in any of Go's notations.
pub(crate) fn parse_integer(text: &str) -> Option<i64> {
    let text = text.replace('_', "").to_lowercase();
    let (sign, number) = text.split_at(usize::from(text.starts_with(['-', '+'])));
    let (base, digits) = match number.split_at_checked(2) {
        Some(("0x", digits)) => (16, digits),
        Some(("0o", digits)) => (8, digits),
        Some(("0b", digits)) => (2, digits),
        _ => (if number.starts_with('0') { 8 } else { 10 }, number),
    };
    i64::from_str_radix(&format!("{sign}{digits}"), base).ok()
}
