//! Sprig's functions for dates. A date is held as the text that Go prints for it.

use std::sync::LazyLock;

use jiff::fmt::strtime::{self, BrokenDownTime};
use jiff::tz::{Offset, TimeZone};
use jiff::{SignedDuration, Span, Timestamp, Zoned, civil};
use regex::Regex;
use serde_json::Value::{self, String as Text};

use super::layout::{duration, nanoseconds, rounded, seconds};
use super::{compiled, whole};
use crate::value::Value as Typed;

/// Go's zero time.
pub(super) const ZERO: &str = "0001-01-01 00:00:00 +0000 UTC";

const DAY: &str = "2006-01-02";

/// The parts of Go's layouts, each before those that it starts with: the same for `strftime`, and the
/// texts that it reads.
const PARTS: [(&str, &str, &str); 22] = [
    ("January", "%B", "[A-Za-z]+"),
    ("Jan", "%b", "[A-Za-z]{3}"),
    ("Monday", "%A", "[A-Za-z]+"),
    ("Mon", "%a", "[A-Za-z]{3}"),
    ("MST", "%Z", "[A-Z]{3,5}"),
    ("2006", "%Y", "[0-9]{4}"),
    ("002", "%j", "[0-9]{3}"),
    ("__2", "%_j", " {0,2}[0-9]{1,3}"),
    ("01", "%m", "[0-9]{2}"),
    ("02", "%d", "[0-9]{2}"),
    ("03", "%I", "[0-9]{2}"),
    ("04", "%M", "[0-9]{2}"),
    ("05", "%S", "[0-9]{2}(?:[.,][0-9]+)??"),
    ("06", "%y", "[0-9]{2}"),
    ("15", "%H", "[0-9]{1,2}"),
    ("_2", "%e", " ?[0-9]{1,2}"),
    ("1", "%-m", "[0-9]{1,2}"),
    ("2", "%-d", "[0-9]{1,2}"),
    ("3", "%-I", "[0-9]{1,2}"),
    ("4", "%-M", "[0-9]{1,2}"),
    ("5", "%-S", "[0-9]{1,2}(?:[.,][0-9]+)??"),
    ("PM", "%p", "[AP]M"),
];

/// At the start of a layout: an offset, a fraction of a second, or text that only looks like a part.
static SPECIAL: LazyLock<Regex> = LazyLock::new(|| {
    let parts =
        "^(?:([-Z]07(?::00:00|0000|:00|00)?)|([.,](?:0+|9+))(?:$|[^0-9])|(_)2006|(Jan|Mon)[a-z])";
    Regex::new(parts).expect("the expression is valid")
});

enum Part<'a> {
    Literal(&'a str),
    /// The last two columns of [`PARTS`].
    Field(&'static str, &'static str),
    Offset(&'a str),
    Fraction(&'a str),
}

/// Whether the result of a call depends on the time. Sprig takes the current time for what is no date.
pub(super) fn uses_clock(name: &str, arguments: &[Value]) -> bool {
    match (name, arguments) {
        ("date" | "dateInZone" | "date_in_zone", [_, date, ..])
        | ("htmlDate" | "htmlDateInZone", [date, ..]) => instant(date).is_none(),
        ("durationRound", [Text(date)]) => held(date).is_some(),
        _ => matches!(name, "now" | "ago"),
    }
}

pub(super) fn call(name: &str, arguments: &[Value]) -> Option<Value> {
    let age = |date: Timestamp| Timestamp::now().duration_since(date).as_secs_f64();
    Some(Text(match (name, arguments) {
        ("now", []) => printed(&Zoned::now())?,
        ("ago", [date]) => {
            duration((instant(date).map_or(0.0, age).round() as i64).saturating_mul(1_000_000_000))
        }
        ("durationRound", [Text(text)]) => rounded(match held(text) {
            Some(date) => age(date.timestamp()).abs(),
            None => seconds(text).unwrap_or(0.0),
        }),
        ("durationRound", [_]) => rounded(0.0),
        ("date", [Text(layout), date]) => formatted(layout, date, "Local")?,
        ("dateInZone" | "date_in_zone", [Text(layout), date, Text(zone)]) => {
            formatted(layout, date, zone)?
        }
        ("htmlDate", [date]) => formatted(DAY, date, "Local")?,
        ("htmlDateInZone", [date, Text(zone)]) => formatted(DAY, date, zone)?,
        ("toDate", [Text(layout), Text(text)]) => printed(&parsed(layout, text)?)?,
        ("unixEpoch", [Text(date)]) => held(date)?.timestamp().as_second().to_string(),
        ("dateModify" | "date_modify" | "_date_modify", [Text(change), Text(date)]) => {
            let change = SignedDuration::from_nanos(nanoseconds(change)?);
            printed(&held(date)?.checked_add(change).ok()?)?
        }
        _ => return None,
    }))
}

/// The methods of `time.Time` that `methods.txt` builds on.
pub(super) fn method(date: &str, name: &str, arguments: &[Value]) -> Option<Typed> {
    let time = held(date)?;
    let moved = |by: i64| time.checked_add(SignedDuration::from_nanos(by)).ok();
    let result = match (name, arguments) {
        ("Format", [Text(layout)]) => return in_layout(layout, &time).map(Typed::of),
        ("Weekday", []) => {
            return Some(Typed::new(
                "time.Weekday",
                time.weekday().to_sunday_zero_offset(),
            ));
        }
        ("Compare", [Text(other)]) => return Some(Typed::of(time.cmp(&held(other)?) as i8)),
        ("Sub", [Text(other)]) => {
            let length = time.duration_since(&held(other)?).as_nanos();
            return Some(Typed::new(
                "time.Duration",
                length.clamp(i64::MIN.into(), i64::MAX.into()) as i64,
            ));
        }
        ("UTC", []) => time.with_time_zone(TimeZone::UTC),
        ("Local", []) => time.with_time_zone(TimeZone::system()),
        ("Add", [length]) => moved(whole(length)?)?,
        ("Truncate" | "Round", [unit]) => {
            let unit = whole(unit)?.max(1);
            let over = time
                .duration_since(&held(ZERO)?)
                .as_nanos()
                .rem_euclid(unit.into()) as i64;
            moved(if name == "Round" && over >= unit - over {
                unit - over
            } else {
                -over
            })?
        }
        // Go lets a day that the month does not have overflow into the next month.
        ("AddDate", [years, months, days]) => {
            let span = Span::new()
                .try_months(whole(years)?.checked_mul(12)?.checked_add(whole(months)?)?)
                .ok()?;
            let days = Span::new()
                .try_days(whole(days)?.checked_add(i64::from(time.day()) - 1)?)
                .ok()?;
            let day = time
                .date()
                .first_of_month()
                .checked_add(span)
                .ok()?
                .checked_add(days)
                .ok()?;
            day.to_datetime(time.time())
                .to_zoned(time.time_zone().clone())
                .ok()?
        }
        _ => return None,
    };
    Some(Typed::new("time.Time", printed(&result)?))
}

/// The time that Go's YAML decoder makes of an unquoted text.
pub fn timestamp(text: &str) -> Option<Typed> {
    text.get(4..5).filter(|it| *it == "-")?;
    let layouts = [
        ("2006-1-2T15:4:5Z07:00", ""),
        ("2006-1-2 15:4:5Z07", "Z"),
        ("2006-1-2Z07", "Z"),
    ];
    let time = layouts
        .iter()
        .find_map(|(layout, zone)| parsed(layout, &(text.to_uppercase() + zone)))?;
    Some(Typed::new("time.Time", printed(&time)?))
}

/// A date as Go writes it in JSON.
pub(super) fn rfc3339(date: &str) -> Option<String> {
    in_layout("2006-01-02T15:04:05.999999999Z07:00", &held(date)?)
}

fn parts(mut layout: &str) -> Vec<Part<'_>> {
    let mut parts = Vec::new();
    while let Some(letter) = layout.chars().next() {
        let special = SPECIAL.captures(layout);
        let special =
            special.and_then(|all| (1..=4).find_map(|at| Some((at, all.get(at)?.as_str()))));
        let mut fields = PARTS.iter().chain(&[("pm", "%P", "[ap]m")]);
        let (text, part) = match (special, fields.find(|it| layout.starts_with(it.0))) {
            (Some((1, text)), _) => (text, Part::Offset(text)),
            (Some((2, text)), _) => (text, Part::Fraction(text)),
            (Some((_, text)), field) if field.is_none_or(|it| it.0.len() <= 3) => {
                (text, Part::Literal(text))
            }
            (_, Some(&(text, format, pattern))) => (text, Part::Field(format, pattern)),
            _ => {
                let text = &layout[..letter.len_utf8()];
                (text, Part::Literal(text))
            }
        };
        parts.push(part);
        layout = &layout[text.len()..];
    }
    parts
}

/// A date, or a number of seconds.
fn instant(date: &Value) -> Option<Timestamp> {
    match date {
        Text(date) => Some(held(date)?.timestamp()),
        _ => Timestamp::from_second(date.as_i64()?).ok(),
    }
}

fn formatted(layout: &str, date: &Value, zone: &str) -> Option<String> {
    let time = (instant(date).unwrap_or_else(Timestamp::now)).to_zoned(match zone {
        "Local" => TimeZone::system(),
        _ => TimeZone::get(zone).unwrap_or(TimeZone::UTC),
    });
    in_layout(layout, &time)
}

fn in_layout(layout: &str, time: &Zoned) -> Option<String> {
    let text = |part| match part {
        Part::Literal(text) => Some(text.to_owned()),
        Part::Field("%Z", _)
            if time
                .time_zone()
                .to_fixed_offset()
                .is_ok_and(|it| it != Offset::UTC) =>
        {
            strtime::format("%z", time).ok()
        }
        Part::Field(format, _) => strtime::format(format, time).ok(),
        Part::Offset(form) if form.starts_with('Z') && time.offset() == Offset::UTC => {
            Some("Z".to_owned())
        }
        Part::Offset(form) => {
            let mut full = strtime::format("%::z", time).ok()?;
            full.retain(|letter| letter != ':' || form.contains(':'));
            full.get(..form.len()).map(str::to_owned)
        }
        Part::Fraction(form) => {
            let mut text = format!("{}{:09}", &form[..1], time.subsec_nanosecond());
            text.truncate(form.len());
            if form.ends_with('9') {
                text = text.trim_end_matches(['0', '.', ',']).to_owned();
            }
            Some(text)
        }
    };
    parts(layout).into_iter().map(text).collect()
}

fn parsed(layout: &str, text: &str) -> Option<Zoned> {
    let parts = parts(layout);
    let patterns = parts.iter().map(|part| match part {
        Part::Literal(text) => format!("({})", regex::escape(text)),
        Part::Field(_, pattern) => format!("({pattern})"),
        Part::Offset(form) => format!("(Z|[-+][0-9:]{{{}}})", form.len() - 1),
        Part::Fraction(_) => "((?:[.,][0-9]+)?)".to_owned(),
    });
    let found = compiled(&format!("^{}$", String::from_iter(patterns)))?;
    let found = found.captures(text)?;
    // Without its zone and fraction, the date is rewritten into a form that jiff reads.
    let (mut format, mut fields) = (String::new(), String::new());
    let (mut zone, mut fraction) = (None, 0.0);
    let decimals = |text: &str| format!("0.{}", text.get(1..).unwrap_or("0")).parse::<f64>();
    for (part, text) in parts.iter().zip(found.iter().skip(1)) {
        let text = text?.as_str().trim();
        match part {
            Part::Literal(_) | Part::Field("%a" | "%A", _) => {}
            Part::Offset(_) | Part::Field("%Z", _) if matches!(text, "Z" | "UTC") => {
                zone = Some(TimeZone::UTC);
            }
            // Go gives an abbreviation that is not the local one the offset 0.
            Part::Field("%Z", _) => {
                let local =
                    [1, 7].map(|month| civil::date(2020, month, 1).to_zoned(TimeZone::system()));
                let mut names = local
                    .iter()
                    .flatten()
                    .map(|it| it.strftime("%Z").to_string());
                if zone.is_none() && !names.any(|name| name == text) {
                    zone = Some(TimeZone::UTC);
                }
            }
            Part::Offset(_) => {
                let digits = format!("{:0<7}", text.replace(':', ""));
                zone = Some(TimeZone::fixed(
                    BrokenDownTime::parse("%z", digits).ok()?.offset()?,
                ));
            }
            Part::Fraction(_) => fraction += decimals(text).ok()?,
            Part::Field(own, _) => {
                let (whole, rest) = text.split_at(text.find(['.', ',']).unwrap_or(text.len()));
                fraction += decimals(rest).ok()?;
                format.extend([*own, "|"]);
                fields.extend([whole, "|"]);
            }
        }
    }
    let read = BrokenDownTime::parse(format, fields).ok()?;
    let day = read.to_date().or_else(|_| {
        let (month, day) = (read.month().unwrap_or(1), read.day().unwrap_or(1));
        civil::Date::new(read.year().unwrap_or(0), month, day)
    });
    let [hour, minute, second] =
        [read.hour(), read.minute(), read.second()].map(Option::unwrap_or_default);
    let time = civil::Time::new(hour, minute, second, (fraction * 1e9).round() as i32);
    let time = day.ok()?.to_datetime(time.ok()?);
    let local = time.to_zoned(TimeZone::system()).ok()?;
    match zone {
        Some(zone) if zone == TimeZone::UTC || zone.to_fixed_offset().ok()? != local.offset() => {
            time.to_zoned(zone).ok()
        }
        _ => Some(local),
    }
}

fn printed(time: &Zoned) -> Option<String> {
    let name = strtime::format("%Z", time).ok()?;
    let zone = if name.starts_with(['+', '-']) {
        "%z"
    } else {
        "%Z"
    };
    strtime::format(format!("%Y-%m-%d %H:%M:%S%.f %z {zone}"), time).ok()
}

/// The date in a text from `printed`.
fn held(text: &str) -> Option<Zoned> {
    let (time, zone) = text.rsplit_once(' ')?;
    let parts = BrokenDownTime::parse("%Y-%m-%d %H:%M:%S%.f %z", time).ok()?;
    let (time, offset) = (parts.to_timestamp().ok()?, parts.offset()?);
    let local = time.to_zoned(TimeZone::system());
    Some(if zone != "UTC" && local.offset() == offset {
        local
    } else {
        time.to_zoned(TimeZone::fixed(offset))
    })
}
