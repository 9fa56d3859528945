//! CEL timestamps and durations: their text format, and their parts in any time zone.

use std::sync::{Arc, LazyLock};

use jiff::Timestamp;
use jiff::tz::{Offset, TimeZone};
use kube_cel::cel::{ExecutionError, ResolveResult, Value, functions};
use regex::Regex;

use super::evaluation::failure;

/// Units for people, in nanoseconds: their names, and how other names of them begin.
const WORDS: [(&[&str], &str, i64); 8] = [
    (&["ns"], "nano", 1),
    (&["us", "µs"], "micro", 1_000),
    (&["ms"], "milli", 1_000_000),
    (&["s"], "sec", 1_000_000_000),
    (&["m"], "min", 60_000_000_000),
    (&["h", "hr"], "hour", 3_600_000_000_000),
    (&["d"], "day", 86_400_000_000_000),
    (&["w", "wk"], "week", 604_800_000_000_000),
];

static AMOUNT: LazyLock<Regex> = LazyLock::new(|| {
    Regex::new(r"([0-9]+)\s*([A-Za-zµ]+)").expect("the pattern of this file is valid")
});

/// Reads a timestamp (RFC 3339).
pub(super) fn timestamp(text: &str) -> Option<Value> {
    functions::timestamp(Arc::new(text.to_owned())).ok()
}

/// The timestamp that is so many seconds after 1970.
pub(super) fn timestamp_of(seconds: i64) -> Option<Value> {
    timestamp(&Timestamp::from_second(seconds).ok()?.to_string())
}

/// Reads a duration as Go writes it: `1h30m`.
pub(super) fn duration(text: &str) -> Option<Value> {
    let duration = text
        .parse::<kube_core::Duration>()
        .ok()
        .filter(|_| !text.trim_start_matches(['-', '+']).is_empty())?;
    let nanoseconds = i64::try_from(std::time::Duration::from(duration).as_nanos()).ok()?;
    duration_of(if duration.is_negative() {
        -nanoseconds
    } else {
        nanoseconds
    })
}

/// Reads a duration as fields of the format `duration` have it: also in words, `2 days`.
pub(super) fn duration_in_words(text: &str) -> Option<Value> {
    duration(text).or_else(|| {
        let amounts = AMOUNT.captures_iter(text).filter_map(|found| {
            let unit = found[2].to_lowercase();
            let is_meant = |(names, start, _): &&(&[&str], &str, i64)| {
                names.contains(&unit.as_str()) || unit.starts_with(start)
            };
            let (_, _, scale) = WORDS.iter().find(is_meant)?;
            found[1].parse::<i64>().ok()?.checked_mul(*scale)
        });
        let total = amounts.reduce(i64::saturating_add)?;
        duration_of(total)
    })
}

fn duration_of(nanoseconds: i64) -> Option<Value> {
    let sign = if nanoseconds < 0 { "-" } else { "" };
    let amount = nanoseconds.unsigned_abs();
    let (seconds, rest) = (amount / 1_000_000_000, amount % 1_000_000_000);
    functions::duration(Arc::new(format!("{sign}{seconds}s{rest}ns"))).ok()
}

/// A timestamp or duration as CEL writes it; nothing for other values.
pub(super) fn text_of(value: &Value) -> Option<String> {
    match value {
        Value::Duration(duration) => {
            let rest = f64::from(duration.subsec_nanos()) / 1e9;
            Some(format!("{}s", duration.num_seconds() as f64 + rest))
        }
        Value::Timestamp(time) => {
            let fraction = match time.timestamp_subsec_nanos() {
                0 => String::new(),
                nanoseconds => format!(".{nanoseconds:09}")
                    .trim_end_matches('0')
                    .to_owned(),
            };
            let zone = match time.format("%:z").to_string() {
                utc if utc == "+00:00" => "Z".to_owned(),
                zone => zone,
            };
            Some(format!(
                "{}{fraction}{zone}",
                time.format("%Y-%m-%dT%H:%M:%S")
            ))
        }
        _ => None,
    }
}

/// What a function such as `getHours` gives. Without a zone, the time is that of UTC.
///
/// # Errors
/// If the value has no such part, or the zone is not known.
pub(super) fn part(name: &str, value: &Value, zone: Option<&str>) -> ResolveResult {
    let part = match value {
        Value::Duration(duration) => match name {
            "getHours" => duration.num_hours(),
            "getMinutes" => duration.num_minutes(),
            "getSeconds" => duration.num_seconds(),
            "getMilliseconds" => duration.num_milliseconds(),
            _ => return Err(ExecutionError::NoSuchOverload),
        },
        Value::Timestamp(time) => {
            let moment = Timestamp::from_second(time.timestamp())
                .map_err(|_| failure("timestamp overflow"))?;
            let local = moment.to_zoned(time_zone(zone.unwrap_or("UTC"))?);
            match name {
                "getFullYear" => local.year().into(),
                "getMonth" => i64::from(local.month()) - 1,
                "getDate" => local.day().into(),
                "getDayOfMonth" => i64::from(local.day()) - 1,
                "getDayOfWeek" => local.weekday().to_sunday_zero_offset().into(),
                "getDayOfYear" => i64::from(local.day_of_year()) - 1,
                "getHours" => local.hour().into(),
                "getMinutes" => local.minute().into(),
                "getSeconds" => local.second().into(),
                "getMilliseconds" => (time.timestamp_subsec_nanos() / 1_000_000).into(),
                _ => return Err(ExecutionError::NoSuchOverload),
            }
        }
        _ => return Err(ExecutionError::NoSuchOverload),
    };
    Ok(part.into())
}

/// A time zone by its name or as hours and minutes: `Europe/Berlin`, `+05:30`.
fn time_zone(name: &str) -> Result<TimeZone, ExecutionError> {
    match name.split_once(':') {
        Some((hours, minutes)) => offset(hours, minutes)
            .map(TimeZone::fixed)
            .ok_or_else(|| failure(format!("timezone offset out of range: {name}"))),
        None if matches!(name, "" | "UTC") => Ok(TimeZone::UTC),
        None => TimeZone::get(name).map_err(|_| failure(format!("unknown time zone {name}"))),
    }
}

fn offset(hours: &str, minutes: &str) -> Option<Offset> {
    let number = |text: &str, most| text.parse::<i32>().ok().filter(|number| *number <= most);
    let unsigned = hours.strip_prefix(['-', '+']).unwrap_or(hours);
    let seconds = number(unsigned, 23)? * 3600 + number(minutes, 59)? * 60;
    let sign = if hours.starts_with('-') { -1 } else { 1 };
    Offset::from_seconds(sign * seconds).ok()
}

#[cfg(test)]
mod tests {
    use super::super::evaluation::value_of;
    use super::*;

    #[test]
    fn times_have_parts_in_any_zone() {
        let time = "timestamp('2024-03-05T06:07:08.009Z')";
        for (part, expected) in [
            ("getFullYear()", 2024),
            ("getMonth()", 2),
            ("getDate()", 5),
            ("getDayOfMonth()", 4),
            ("getDayOfWeek()", 2),
            ("getDayOfYear()", 64),
            ("getHours()", 6),
            ("getMilliseconds()", 9),
            ("getHours('Europe/Berlin')", 7),
            ("getHours('+05:30')", 11),
            ("getMinutes('+05:30')", 37),
            ("getDate('-07:00')", 4),
        ] {
            let found = value_of(&format!("{time}.{part}"));
            assert_eq!(found, Ok(Value::Int(expected)), "{part}");
        }
        for zone in ["Nowhere/X", "+5", "24:00"] {
            assert!(value_of(&format!("{time}.getHours('{zone}')")).is_err());
        }
        let offset = "timestamp('2024-01-01T00:00:00+02:00').getHours() == 22";
        assert_eq!(value_of(offset), Ok(true.into()));
    }

    #[test]
    fn times_are_written_as_go_writes_them() {
        for (source, text) in [
            ("duration('90m')", "5400s"),
            ("duration('100ms')", "0.1s"),
            ("duration('-1.5s')", "-1.5s"),
            (
                "timestamp('2024-01-01T00:00:00.120Z')",
                "2024-01-01T00:00:00.12Z",
            ),
            (
                "timestamp('2024-01-01T00:00:00+02:00')",
                "2024-01-01T00:00:00+02:00",
            ),
        ] {
            let found = value_of(&format!("string({source})"));
            assert_eq!(found, Ok(text.into()), "{source}");
        }
    }

    #[test]
    fn durations_may_be_words_in_fields_only() {
        for (text, go, words) in [
            ("1h30m", Some("5400s"), Some("5400s")),
            ("0", Some("0s"), Some("0s")),
            ("2 days", None, Some("172800s")),
            ("1d", None, Some("86400s")),
            ("1 hour 10 minutes", None, Some("4200s")),
            ("3 mice", None, None),
            ("1h30x", None, Some("3600s")),
            ("", None, None),
        ] {
            let written = |value: Option<Value>| value.as_ref().and_then(text_of);
            let found = (written(duration(text)), written(duration_in_words(text)));
            let wanted = (go.map(str::to_owned), words.map(str::to_owned));
            assert_eq!(found, wanted, "{text}");
        }
    }
}
