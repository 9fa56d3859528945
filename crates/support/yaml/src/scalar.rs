//! Types of scalars without quotes, by the rules of Go's YAML library.

/// True for the spellings of null.
pub fn is_null(text: &str) -> bool {
    matches!(text, "" | "~" | "null" | "Null" | "NULL")
}

/// A boolean wherever it stands.
pub fn boolean(text: &str) -> Option<bool> {
    match text {
        "true" | "True" | "TRUE" => Some(true),
        "false" | "False" | "FALSE" => Some(false),
        _ => None,
    }
}

/// A boolean of YAML 1.1, which is one only in a field of that type, there even within quotes.
pub fn old_boolean(text: &str) -> Option<bool> {
    match text {
        "y" | "Y" | "yes" | "Yes" | "YES" | "on" | "On" | "ON" => Some(true),
        "n" | "N" | "no" | "No" | "NO" | "off" | "Off" | "OFF" => Some(false),
        _ => None,
    }
}

/// An integer in any base: `0644` is octal.
pub fn integer(text: &str) -> Option<i128> {
    if !text.starts_with(|sign: char| sign.is_ascii_digit() || "+-".contains(sign)) {
        return None;
    }
    let text = text.replace('_', "").to_ascii_lowercase();
    let unsigned = text.strip_prefix(['+', '-']).unwrap_or(&text);
    let (digits, radix) = match unsigned.split_at_checked(2) {
        Some(("0x", digits)) => (digits, 16),
        Some(("0o", digits)) => (digits, 8),
        Some(("0b", digits)) => (digits, 2),
        _ if unsigned.starts_with('0') => (unsigned, 8),
        _ => (unsigned, 10),
    };
    if digits.starts_with('+') {
        return None;
    }
    let value = i128::from(u64::from_str_radix(digits, radix).ok()?);
    Some(if text.starts_with('-') { -value } else { value })
}

/// A number, in the one spelling that equal numbers share.
pub fn number(text: &str) -> Option<String> {
    if let Some(integer) = integer(text) {
        return Some(integer.to_string());
    }
    let unsigned = text.strip_prefix(['+', '-']).unwrap_or(text);
    if matches!(unsigned, ".inf" | ".Inf" | ".INF") || matches!(text, ".nan" | ".NaN" | ".NAN") {
        return Some(text.trim_start_matches('+').to_ascii_lowercase());
    }
    if !unsigned.starts_with(|sign: char| sign.is_ascii_digit() || sign == '.') {
        return None;
    }
    let float: f64 = text.replace('_', "").parse().ok()?;
    float.is_finite().then(|| float.to_string())
}

/// True if the text is read as something else than a string.
pub(crate) fn has_type(text: &str) -> bool {
    is_null(text) || boolean(text).is_some() || number(text).is_some()
}

/// True if Go quotes the text, lest any reader take it for something else than a string.
pub(crate) fn is_ambiguous(text: &str) -> bool {
    let is_digits = |part: &str| !part.is_empty() && part.bytes().all(|byte| byte.is_ascii_digit());
    let is_sexagesimal = text.split_once(':').is_some_and(|(first, rest)| {
        let is_below_sixty = |part: &str| is_digits(part) && (part.len(), part) < (2, "60");
        is_digits(first) && rest.split(':').all(is_below_sixty)
    });
    let day = text.split(['T', 't', ' ']).next().unwrap_or(text);
    let is_date =
        day.find('-') == Some(4) && day.split('-').count() == 3 && day.split('-').all(is_digits);
    has_type(text) || old_boolean(text).is_some() || is_sexagesimal || is_date || text == "<<"
}
