//! Durations as people write them: those of Go, and days.

use k8s_openapi::jiff::{SignedDuration, Timestamp};
use kube::core::Duration;
use serde::de::Error;
use serde::{Deserialize, Deserializer};

/// The pattern of a duration in a CRD.
pub const PATTERN: &str = r"^([0-9]+(\.[0-9]+)?(ns|us|ms|s|m|h|d))+$";

/// About as much as a duration of Go can hold.
const MAX_SECONDS: f64 = 290.0 * 365.0 * 86400.0;

/// Parses a duration such as `90s`, `1h30m` or `7d`.
///
/// # Errors
/// Advice on what to write.
pub fn parse(text: &str) -> Result<Duration, &'static str> {
    const ADVICE: &str = "write a number and one of the units s, m, h and d, such as 30m, 6h or 1d";
    if text.contains('*') || text.starts_with('@') {
        return Err("cron schedules are not supported; write a duration such as 6h or 1d");
    }
    let is_number = |it: char| it.is_ascii_digit() || it == '.';
    let (mut rest, mut seconds, mut parts) = (text.strip_prefix('+').unwrap_or(text), 0.0, vec![]);
    while !rest.is_empty() {
        let (digits, tail) = rest.split_at(rest.find(|it| !is_number(it)).ok_or(ADVICE)?);
        let (unit, tail) = tail.split_at(tail.find(is_number).unwrap_or(tail.len()));
        let number: f64 = digits.parse().map_err(|_| ADVICE)?;
        seconds += number
            * match unit {
                "ns" => 1e-9,
                "us" | "µs" => 1e-6,
                "ms" => 1e-3,
                "s" => 1.0,
                "m" => 60.0,
                "h" => 3600.0,
                "d" => 86400.0,
                _ => return Err(ADVICE),
            };
        parts.push(match unit {
            "d" => format!("{}h", number * 24.0),
            _ => format!("{digits}{unit}"),
        });
        rest = tail;
    }
    // The parser of `kube` panics on an overflow.
    if seconds > MAX_SECONDS {
        return Err("write a duration of at most 290 years");
    }
    parts
        .concat()
        .parse()
        .ok()
        .filter(|_| !parts.is_empty())
        .ok_or(ADVICE)
}

/// Formats a duration to the second, such as `1h30m`.
pub fn format(duration: Duration) -> String {
    let seconds = std::time::Duration::from(duration).as_secs();
    let parts = [
        (seconds / 86400, 'd'),
        (seconds / 3600 % 24, 'h'),
        (seconds / 60 % 60, 'm'),
        (seconds % 60, 's'),
    ];
    let shown = parts
        .iter()
        .filter(|(count, unit)| *count > 0 || seconds == 0 && *unit == 's');
    Vec::from_iter(shown.map(|(count, unit)| format!("{count}{unit}"))).concat()
}

pub(crate) fn deserialize<'de, D: Deserializer<'de>>(
    deserializer: D,
) -> Result<Duration, D::Error> {
    parse_field(&String::deserialize(deserializer)?)
}

pub(crate) fn deserialize_option<'de, D: Deserializer<'de>>(
    deserializer: D,
) -> Result<Option<Duration>, D::Error> {
    let text = Option::<String>::deserialize(deserializer)?;
    text.as_deref().map(parse_field).transpose()
}

fn parse_field<E: Error>(text: &str) -> Result<Duration, E> {
    parse(text).map_err(|advice| E::custom(format!("invalid duration {text:?}: {advice}")))
}

/// Whether `limit` has passed between `since` and `now`.
pub fn has_elapsed(since: Timestamp, limit: std::time::Duration, now: Timestamp) -> bool {
    now.duration_since(since) >= SignedDuration::try_from(limit).unwrap_or(SignedDuration::MAX)
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    #[test]
    fn days_are_a_unit() {
        for (text, same) in [
            ("24h", "1d"),
            ("1.5d", "1d12h"),
            ("7d90m", "7d1h30m"),
            ("0ms", "0s"),
        ] {
            assert_eq!(parse(text).map(format).as_deref(), Ok(same));
        }
        for text in [
            "",
            "d",
            "3600",
            "30min",
            "-1h",
            "1 d",
            "99999999999999999999h",
        ] {
            assert!(parse(text).is_err(), "{text}");
        }
    }

    proptest! {
        /// Durations are part of the hash of a rollout.
        #[test]
        fn a_duration_of_go_keeps_its_value(text in r"([0-9]{1,4}(\.[0-9]{1,3})?(ns|us|ms|s|m|h)){1,3}") {
            prop_assert_eq!(parse(&text).unwrap(), text.parse::<Duration>().unwrap());
        }

        #[test]
        fn no_text_causes_a_panic(text in r"([0-9.]{0,30}[nuµmshd-]{0,2}){0,3}") {
            let _ = parse(&text);
        }
    }
}
