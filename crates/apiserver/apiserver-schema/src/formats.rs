//! String formats that Kubernetes checks in custom resources.

use std::sync::LazyLock;

use regex::Regex;

use super::internet_formats::{is_cidr, is_email, is_hostname, is_ipv4, is_ipv6, is_mac, is_uri};

/// Compiles the pattern of a format. `\d` is a digit of ASCII, as in Go.
pub(super) fn pattern(text: &str) -> Regex {
    Regex::new(&text.replace(r"\d", "[0-9]")).expect("the patterns of formats are valid")
}

static TIME: LazyLock<Regex> = LazyLock::new(|| {
    pattern(r"^([01]\d|2[0-3]):[0-5]\d:[0-5]\d(.[0-9]+)?([Zz]|[+-][0-9]{2}:[0-9]{2})$")
});
static DURATION: LazyLock<Regex> =
    LazyLock::new(|| pattern(r"^[+-]?(0|((\d+(\.\d*)?|\.\d+)(ns|us|µs|μs|ms|s|m|h))+)$"));
/// A duration for people, which may stand anywhere in the text.
static PLAIN_DURATION: LazyLock<Regex> = LazyLock::new(|| {
    let short = "ns|us|µs|ms|s|m|h|hr|d|w|wk";
    let long = "(nano|micro|milli|sec|min|hour|day|week)[a-zµ]*";
    pattern(&format!(r"(?i)\d\s*({short}|{long})([^a-zµ]|$)"))
});
static UUID: LazyLock<Regex> = LazyLock::new(|| {
    pattern(
        r"^(?i)[0-9a-f]{8}-?[0-9a-f]{4}-?([0-9a-f])[0-9a-f]{3}-?([0-9a-f])[0-9a-f]{3}-?[0-9a-f]{12}$",
    )
});
static BASE64: LazyLock<Regex> = LazyLock::new(|| {
    let four = "[A-Za-z0-9+/]{4}";
    pattern(&format!(
        "^({four})*({four}|[A-Za-z0-9+/]{{3}}=|[A-Za-z0-9+/]{{2}}==)$"
    ))
});
static HEX_COLOR: LazyLock<Regex> =
    LazyLock::new(|| pattern(r"^#?([0-9a-fA-F]{3}|[0-9a-fA-F]{6})$"));
static SHORT_NAME: LazyLock<Regex> =
    LazyLock::new(|| pattern(r"^[a-z0-9]([-a-z0-9]{0,61}[a-z0-9])?$"));
static LONG_NAME: LazyLock<Regex> =
    LazyLock::new(|| pattern(r"^[a-z0-9]([-a-z0-9]*[a-z0-9])?(\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*$"));
static RGB_COLOR: LazyLock<Regex> = LazyLock::new(|| {
    let part = r"\s*(0|[1-9]\d?|1\d\d|2[0-4]\d|25[0-5])\s*";
    pattern(&format!(r"^rgb\({part},{part},{part}\)$"))
});
static SOCIAL_SECURITY: LazyLock<Regex> = LazyLock::new(|| pattern(r"^\d{3}[- ]\d{2}[- ]\d{4}$"));
/// What the numbers of each company look like.
static CREDIT_CARD: LazyLock<Regex> = LazyLock::new(|| {
    let numbers = [
        r"4\d{12}",
        r"4\d{15}",
        r"(5[1-5]|35)\d{14}",
        r"(6011|65\d\d)\d{12}",
        r"3[47]\d{13}",
        r"(30[0-5]|3[68]\d)\d{11}",
        r"(2131|1800)\d{11}",
    ];
    pattern(&format!("^({})$", numbers.join("|")))
});

/// Whether a text has a format.
type Check = fn(&str) -> bool;

/// The formats of texts, without hyphens, and what checks them.
const OF_TEXTS: &[(&str, Check)] = &[
    ("bsonobjectid", is_object_id),
    ("byte", |text| BASE64.is_match(text)),
    ("cidr", is_cidr),
    ("creditcard", is_credit_card),
    ("date", is_date),
    ("datetime", is_date_and_time),
    ("duration", |text| {
        is_duration(text) || PLAIN_DURATION.is_match(text)
    }),
    ("email", is_email),
    ("hexcolor", |text| HEX_COLOR.is_match(text)),
    ("hostname", is_hostname),
    ("ipv4", is_ipv4),
    ("ipv6", is_ipv6),
    ("isbn", |text| is_isbn(text, 10) || is_isbn(text, 13)),
    ("isbn10", |text| is_isbn(text, 10)),
    ("isbn13", |text| is_isbn(text, 13)),
    ("k8slongname", |text| {
        text.len() <= 253 && LONG_NAME.is_match(text)
    }),
    ("k8sshortname", |text| SHORT_NAME.is_match(text)),
    ("mac", is_mac),
    ("password", |_| true),
    ("rgbcolor", |text| RGB_COLOR.is_match(text)),
    ("ssn", |text| SOCIAL_SECURITY.is_match(text)),
    ("uri", is_uri),
    ("uuid", |text| UUID.is_match(text)),
    ("uuid3", |text| is_uuid_of_version(text, "3")),
    ("uuid4", |text| is_uuid_of_version(text, "4")),
    ("uuid5", |text| is_uuid_of_version(text, "5")),
];

/// Whether a text is a duration as Go writes them: `1h30m`, `1.5s`, `0`.
pub fn is_duration(text: &str) -> bool {
    DURATION.is_match(text)
}

/// Whether Kubernetes knows a format of a type; it does not check the others. A value without a type
/// counts as a text.
pub fn is_recognized(value_type: &str, format: &str) -> bool {
    match value_type {
        "" | "string" => check_of(format).is_some(),
        "integer" => matches!(format, "int32" | "int64"),
        "number" => matches!(format, "float" | "double"),
        _ => false,
    }
}

/// What checks the texts of a format, if Kubernetes knows it. Hyphens in its name do not matter.
pub(super) fn check_of(format: &str) -> Option<Check> {
    let plain = format.replace('-', "");
    let (_, check) = OF_TEXTS.iter().find(|(name, _)| *name == plain)?;
    Some(*check)
}

fn is_object_id(text: &str) -> bool {
    text.len() == 24 && text.bytes().all(|byte| byte.is_ascii_hexdigit())
}

fn is_date(text: &str) -> bool {
    text.len() == 10 && text.parse::<jiff::civil::Date>().is_ok()
}

fn is_date_and_time(text: &str) -> bool {
    let parts = text.split_once(['T', 't']);
    parts.is_some_and(|(date, time)| is_date(date) && TIME.is_match(time))
}

/// Digits with anything between them, the last of which is a check of the others (Luhn).
fn is_credit_card(text: &str) -> bool {
    let digits: String = text.chars().filter(char::is_ascii_digit).collect();
    let doubled = |digit: u32| digit * 2 / 10 + digit * 2 % 10;
    let from_the_last = digits.chars().rev().filter_map(|digit| digit.to_digit(10));
    let sum = from_the_last.enumerate().map(|(index, digit)| {
        if index % 2 == 1 {
            doubled(digit)
        } else {
            digit
        }
    });
    CREDIT_CARD.is_match(&digits) && sum.sum::<u32>() % 10 == 0
}

/// The number of a book, whose last digit is a check of the others. In the old form it may be X.
fn is_isbn(text: &str, length: usize) -> bool {
    let (body, last) = match text.strip_suffix('X') {
        Some(body) if length == 10 => (body, Some(10)),
        _ => (text, None),
    };
    let Some(mut digits) = digits(body) else {
        return false;
    };
    digits.extend(last);
    let weight = |index: u32| match length {
        10 => 10 - index,
        _ => 1 + index % 2 * 2,
    };
    let sum = (0..)
        .zip(&digits)
        .map(|(index, digit)| weight(index) * digit);
    digits.len() == length && sum.sum::<u32>() % if length == 10 { 11 } else { 10 } == 0
}

/// The digits of a number that is written with hyphens and blanks; none if there is anything else.
fn digits(text: &str) -> Option<Vec<u32>> {
    let digits = text
        .chars()
        .filter(|character| !matches!(character, '-' | ' '));
    digits
        .map(|character| character.to_digit(10))
        .take(20)
        .collect()
}

/// From version 4 on, the variant is that of RFC 9562.
fn is_uuid_of_version(text: &str, version: &str) -> bool {
    UUID.captures(text).is_some_and(|found| {
        let variant = found[2].to_ascii_lowercase();
        &found[1] == version && (version == "3" || "89ab".contains(&variant))
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_format_takes_its_own_and_refuses_others() {
        for (format, good, bad) in [
            (
                "date-time",
                "2024-02-29T10:00:00.5+02:00",
                "2023-02-29T10:00:00Z",
            ),
            ("date-time", "2024-01-01T00:00:00Z", "2024-01-01 00:00:00"),
            ("date", "2024-02-29", "2024-13-01"),
            ("duration", "1h30m", "an hour"),
            ("duration", "2 days", "2 parsecs"),
            ("date-time", "2024-01-01t23:59:59z", "2024-01-01T24:00:00Z"),
            ("duration", "10 minutes", "10 mice"),
            ("byte", "aGFsbG8=", "!"),
            ("byte", "aGE=", ""),
            ("uuid", "3f2504e0-4f89-41d3-9a0c-0305e82c3301", "3f2504e0"),
            (
                "uuid4",
                "3f2504e0-4f89-41d3-9a0c-0305e82c3301",
                "3f2504e0-4f89-11d3-9a0c-0305e82c3301",
            ),
            ("hexcolor", "#ff00ff", "red"),
            ("ssn", "078-05-1120", "078051120"),
            ("rgbcolor", "rgb(255, 0,10)", "rgb(256,0,0)"),
            ("bsonobjectid", "507f1f77bcf86cd799439011", "507f1f77"),
            ("creditcard", "4111 1111 1111 1111", "4111-1111-1111-1112"),
            ("creditcard", "3530.1113.3330.0000", "1234567812345670"),
            ("creditcard", "30000000000004", "30190239451016"),
            ("isbn10", "0-8044-2957-X", "0-8044-2958-X"),
            ("isbn13", "978-3-16-148410-0", "978-3-16-148410-1"),
            ("isbn", "0306406152", "0306406153"),
            ("k8s-short-name", "web-1", "Web"),
            ("k8s-long-name", "a.example.com", "a..b"),
        ] {
            let check = check_of(format).unwrap();
            assert!(check(good), "{format}: {good}");
            assert!(!check(bad), "{format}: {bad}");
        }
    }

    #[test]
    fn each_type_has_formats_of_its_own() {
        for (value_type, format, expected) in [
            ("string", "date-time", true),
            ("string", "k8s-short-name", true),
            ("string", "da-te", true),
            ("string", "my-own", false),
            ("string", "int32", false),
            ("", "ipv4", true),
            ("integer", "int64", true),
            ("integer", "uint32", false),
            ("number", "double", true),
            ("number", "int32", false),
            ("boolean", "byte", false),
        ] {
            let found = is_recognized(value_type, format);
            assert_eq!(found, expected, "{value_type} {format}");
        }
    }
}
