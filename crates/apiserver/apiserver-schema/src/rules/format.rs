//! The CEL function `format`: `'%s has %d'.format([self.name, self.count])`.

use kube_cel::cel::objects::Key;
use kube_cel::cel::{ExecutionError, Value};

use super::conversions::text_of;
use super::evaluation::failure;
use super::value_types::{self, Type};
use super::{lists, times};

/// How many digits stand behind the point if nobody says so.
const PRECISION: usize = 6;
const SUPERSCRIPTS: [char; 10] = ['⁰', '¹', '²', '³', '⁴', '⁵', '⁶', '⁷', '⁸', '⁹'];

/// Puts values where the template has `%s`, `%d` and the like.
///
/// # Errors
/// If the template is wrong, or a value does not fit where it should stand.
pub(super) fn format(template: &str, values: &[Value]) -> Result<String, ExecutionError> {
    let mut text = String::new();
    let mut values = values.iter();
    let mut rest = template;
    while let Some((before, behind)) = rest.split_once('%') {
        text.push_str(before);
        if let Some(behind) = behind.strip_prefix('%') {
            text.push('%');
            rest = behind;
            continue;
        }
        let (precision, behind) = precision(behind)?;
        let mut letters = behind.chars();
        let clause = letters
            .next()
            .ok_or_else(|| failure("unexpected end of string"))?;
        rest = letters.as_str();
        let value = values
            .next()
            .ok_or_else(|| failure("not enough arguments for the clauses of the format"))?;
        let written = write(clause, precision, value).ok_or_else(|| {
            let given = value_types::name_of(value);
            failure(format!(
                "error during formatting: %{clause} cannot be used on {given}"
            ))
        })?;
        text.push_str(&written);
    }
    text.push_str(rest);
    Ok(text)
}

/// The digits behind the point that `%.2f` asks for, and what follows them.
fn precision(clause: &str) -> Result<(usize, &str), ExecutionError> {
    let Some(behind) = clause.strip_prefix('.') else {
        return Ok((PRECISION, clause));
    };
    let end = behind.find(|each: char| !each.is_ascii_digit());
    let (digits, behind) = behind.split_at(end.unwrap_or(behind.len()));
    let precision = digits.parse::<u8>();
    let precision = precision.map_err(|_| failure("error while parsing precision"))?;
    Ok((precision.into(), behind))
}

/// A value as a clause writes it; nothing if the clause is not for such values.
fn write(clause: char, precision: usize, value: &Value) -> Option<String> {
    match (clause, value) {
        ('s', _) => plain(value),
        ('f', Value::Float(number)) => Some(grouped(&format!("{number:.precision$}"))),
        ('e', Value::Float(number)) => Some(scientific(*number)),
        ('b', Value::Bool(flag)) => Some(u8::from(*flag).to_string()),
        ('x' | 'X', Value::String(text)) => Some(hexadecimal(clause, text.as_bytes())),
        ('x' | 'X', Value::Bytes(bytes)) => Some(hexadecimal(clause, bytes)),
        (_, Value::Int(number)) => {
            let sign = if *number < 0 { "-" } else { "" };
            Some(sign.to_owned() + &whole(clause, number.unsigned_abs())?)
        }
        (_, Value::UInt(number)) => whole(clause, *number),
        _ => None,
    }
}

fn whole(clause: char, number: u64) -> Option<String> {
    match clause {
        'd' => Some(number.to_string()),
        'b' => Some(format!("{number:b}")),
        'o' => Some(format!("{number:o}")),
        'x' => Some(format!("{number:x}")),
        'X' => Some(format!("{number:X}")),
        _ => None,
    }
}

fn hexadecimal(clause: char, bytes: &[u8]) -> String {
    let lower = hex::encode(bytes);
    if clause == 'X' {
        lower.to_uppercase()
    } else {
        lower
    }
}

/// A number with a comma before each three digits in front of the point.
fn grouped(number: &str) -> String {
    let start = usize::from(number.starts_with('-'));
    let point = number.find('.').unwrap_or(number.len());
    let mut grouped = String::with_capacity(number.len() + point / 3);
    for (position, digit) in number.char_indices() {
        if position > start && position < point && (point - position).is_multiple_of(3) {
            grouped.push(',');
        }
        grouped.push(digit);
    }
    grouped
}

/// A number such as `1.500000×10⁰³`, whose precision is always the same in kube-apiserver.
fn scientific(number: f64) -> String {
    let plain = format!("{number:.PRECISION$e}");
    let Some((digits, exponent)) = plain.split_once('e') else {
        return plain;
    };
    let (sign, exponent) = match exponent.strip_prefix('-') {
        Some(exponent) => ("⁻", exponent),
        None => ("", exponent),
    };
    let exponent = format!("{exponent:0>2}");
    let raised = exponent
        .bytes()
        .map(|digit| SUPERSCRIPTS[usize::from(digit - b'0')]);
    format!("{digits}×10{sign}{}", raised.collect::<String>())
}

/// A value as `%s` writes it.
fn plain(value: &Value) -> Option<String> {
    match value {
        Value::Null | Value::Map(_) => literal(value),
        _ if lists::items(value).is_some() => literal(value),
        _ => match Type::of(value) {
            Some(of_values) => Some(of_values.name().to_owned()),
            None => text_of(value),
        },
    }
}

/// A value within a list or map, as an expression could write it.
fn literal(value: &Value) -> Option<String> {
    if let Some(items) = lists::items(value) {
        let items: Option<Vec<String>> = items.iter().map(literal).collect();
        return Some(format!("[{}]", items?.join(", ")));
    }
    match value {
        Value::Null => Some("null".to_owned()),
        Value::String(text) => Some(format!("{text:?}")),
        Value::Bytes(_) => Some(format!("b{:?}", text_of(value)?)),
        Value::Float(number) if number.is_finite() => Some(format!("{number:.PRECISION$}")),
        Value::Float(_) => Some(format!("{:?}", text_of(value)?)),
        Value::Timestamp(_) => Some(format!("timestamp({:?})", times::text_of(value)?)),
        Value::Duration(_) => Some(format!("duration({:?})", times::text_of(value)?)),
        Value::Map(map) => {
            let entry = |(key, value): (&Key, &Value)| {
                Some(format!("{}:{}", literal(&key.into())?, literal(value)?))
            };
            let entries: Option<Vec<String>> = map.map.iter().map(entry).collect();
            let mut entries = entries?;
            entries.sort();
            Some(format!("{{{}}}", entries.join(", ")))
        }
        _ => plain(value),
    }
}

#[cfg(test)]
mod tests {
    use super::super::evaluation::value_of;

    #[test]
    fn clauses_write_values_as_in_kubernetes() {
        for (source, text) in [
            ("'%s is %d%%'.format(['a', 5])", "a is 5%"),
            ("'%s %s'.format([1.0, 1e15])", "1 1e+15"),
            ("'%s'.format([duration('1h1m1.5s')])", "3661.5s"),
            (
                "'%s'.format([timestamp('2024-01-01T00:00:00.5Z')])",
                "2024-01-01T00:00:00.5Z",
            ),
            ("'%s %s'.format([b'abc', type(1)])", "abc int"),
            (
                "'%s'.format([[b'a', duration('1s'), type(1), 1.5, 'x', null]])",
                "[b\"a\", duration(\"1s\"), int, 1.500000, \"x\", null]",
            ),
            (
                "'%s'.format([{'b': 1.0, 'a': 'q'}])",
                "{\"a\":\"q\", \"b\":1.000000}",
            ),
            (
                "'%f %.2f'.format([1234567.891, 1.005])",
                "1,234,567.891000 1.00",
            ),
            ("'%e'.format([1234.5])", "1.234500×10⁰³"),
            (
                "'%x %X %o %b %b'.format([b'az', -255, 8, 5, true])",
                "617a -FF 10 101 1",
            ),
        ] {
            assert_eq!(value_of(source), Ok(text.into()), "{source}");
        }
    }

    #[test]
    fn clauses_are_for_their_own_values() {
        for source in ["'%d'.format(['a'])", "'%s'.format([])", "'%'.format([1])"] {
            assert!(value_of(source).is_err(), "{source}");
        }
    }
}
