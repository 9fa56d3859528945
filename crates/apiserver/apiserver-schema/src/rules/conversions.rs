//! Type conversions in CEL, such as `int(text)`, worded as kube-apiserver does.

use kube_cel::cel::{ResolveResult, Value};

use super::evaluation::failure;
use super::{times, value_types};

/// Whether a function converts its argument to the type that it is named after.
pub(super) fn is_conversion(name: &str) -> bool {
    matches!(
        name,
        "bool" | "bytes" | "double" | "duration" | "int" | "string" | "timestamp" | "uint"
    )
}

/// Converts a value to the type that the function is named after.
///
/// # Errors
/// If the value has no equivalent of that type.
pub(super) fn convert(function: &str, value: &Value) -> ResolveResult {
    let same = value_types::name_of(value) == value_types::result_of(function);
    let converted = match (function, value) {
        _ if same => Some(value.clone()),
        ("string", _) => text_of(value).map(Value::from),
        ("int", _) => to_int(value).map(Value::Int),
        ("uint", _) => to_uint(value).map(Value::UInt),
        ("double", Value::Int(number)) => Some(Value::Float(*number as f64)),
        ("double", Value::UInt(number)) => Some(Value::Float(*number as f64)),
        ("double", Value::String(text)) => text.parse().ok().map(Value::Float),
        ("bool", Value::String(text)) => to_bool(text).map(Value::Bool),
        ("bytes", Value::String(text)) => Some(text.as_bytes().to_vec().into()),
        ("timestamp", Value::String(text)) => times::timestamp(text),
        ("timestamp", Value::Int(seconds)) => times::timestamp_of(*seconds),
        ("duration", Value::String(text)) => times::duration(text),
        _ => None,
    };
    converted.ok_or_else(|| {
        let is_number = matches!(value, Value::Int(_) | Value::UInt(_) | Value::Float(_));
        match function {
            "int" if is_number => failure("integer overflow"),
            "uint" if is_number => failure("unsigned integer overflow"),
            "timestamp" if is_number => failure("timestamp overflow"),
            _ => failure(format!(
                "type conversion error from '{}' to '{}'",
                value_types::name_of(value),
                value_types::result_of(function),
            )),
        }
    })
}

fn to_int(value: &Value) -> Option<i64> {
    match value {
        Value::UInt(number) => (*number).try_into().ok(),
        Value::Float(number) => {
            let fits = *number > i64::MIN as f64 && *number < i64::MAX as f64;
            fits.then_some(*number as i64)
        }
        Value::String(text) => text.parse().ok(),
        Value::Timestamp(time) => Some(time.timestamp()),
        Value::Duration(duration) => duration.num_nanoseconds(),
        _ => None,
    }
}

fn to_uint(value: &Value) -> Option<u64> {
    match value {
        Value::Int(number) => (*number).try_into().ok(),
        Value::Float(number) => {
            let fits = *number >= 0.0 && *number < u64::MAX as f64;
            fits.then_some(*number as u64)
        }
        Value::String(text) => text.parse().ok(),
        _ => None,
    }
}

/// The words that Go takes for true and false.
fn to_bool(text: &str) -> Option<bool> {
    match text {
        "1" | "t" | "T" | "true" | "TRUE" | "True" => Some(true),
        "0" | "f" | "F" | "false" | "FALSE" | "False" => Some(false),
        _ => None,
    }
}

/// A value as `string(value)` writes it; nothing if that has no text for it.
pub(super) fn text_of(value: &Value) -> Option<String> {
    match value {
        Value::String(text) => Some(text.to_string()),
        Value::Bool(flag) => Some(flag.to_string()),
        Value::Int(number) => Some(number.to_string()),
        Value::UInt(number) => Some(number.to_string()),
        Value::Float(number) => Some(double_text(*number)),
        Value::Bytes(bytes) => String::from_utf8(bytes.to_vec()).ok(),
        _ => times::text_of(value),
    }
}

/// A number as Go writes it: with an exponent if it is large or small, which has two digits at least.
fn double_text(number: f64) -> String {
    if number.is_infinite() {
        return if number > 0.0 { "+Inf" } else { "-Inf" }.to_owned();
    }
    let scientific = format!("{number:e}");
    match scientific.split_once('e') {
        Some((digits, exponent)) => match exponent.parse::<i32>() {
            Ok(exponent) if !(-4..=5).contains(&exponent) => {
                let sign = if exponent < 0 { '-' } else { '+' };
                format!("{digits}e{sign}{:02}", exponent.unsigned_abs())
            }
            _ => number.to_string(),
        },
        None => number.to_string(),
    }
}

#[cfg(test)]
mod tests {
    use super::super::evaluation::value_of;

    #[test]
    fn values_are_converted_as_in_kubernetes() {
        for source in [
            "string(true) == 'true' && string(3u) == '3' && string(b'a') == 'a'",
            "string(1e6) == '1e+06' && string(100000.0) == '100000' && string(0.00001) == '1e-05'",
            "string(1e21) == '1e+21' && string(123456789.0) == '1.23456789e+08'",
            "string(1.0 / 0.0) == '+Inf' && string(1.5) == '1.5'",
            "bool('true') && bool('TRUE') && bool('1') && !bool('f')",
            "int('42') == 42 && int(3.9) == 3 && int(3u) == 3 && uint('3') == 3u",
            "int(timestamp('2024-01-01T00:00:00Z')) == 1704067200",
            "timestamp(1700000000) == timestamp('2023-11-14T22:13:20Z')",
            "double('1.5') == 1.5 && bytes('a') == b'a'",
        ] {
            assert_eq!(value_of(source), Ok(true.into()), "{source}");
        }
    }

    #[test]
    fn what_cannot_be_converted_is_said() {
        for (source, message) in [
            ("int('x')", "type conversion error from 'string' to 'int'"),
            (
                "duration('1d')",
                "type conversion error from 'string' to 'google.protobuf.Duration'",
            ),
            ("int(1e30)", "integer overflow"),
            ("uint(-1)", "unsigned integer overflow"),
        ] {
            let error = value_of(source).unwrap_err().to_string();
            assert!(error.ends_with(message), "{source}: {error}");
        }
    }
}
