//! Sprig's functions for dates. A date is held as the text that Go prints for it.

use jiff::fmt::strtime::{self, BrokenDownTime};
use jiff::tz::{Offset, TimeZone};
use jiff::{SignedDuration, Timestamp, Zoned, civil};
use serde_json::Value::{self, String as Text};

use super::layout::seconds;

/// The parts of Go's layouts, each before those that it starts with, and the same for `strftime`.
const PARTS: &str = "January=%B Jan=%b Monday=%A Mon=%a MST=%Z 2006=%Y 002=%j 01=%m 02=%d 03=%I 04=%M 05=%S \
    06=%y 15=%H _2006=_%Y _2=%e 1=%-m 2=%-d 3=%-I 4=%-M 5=%-S PM=%p pm=%P -07:00=%:z -0700=%z Z07:00=%:z \
    Z0700=%z .000000000=%.9f .000000=%.6f .000=%.3f .999999999=%.f %=%%";

const DAY: &str = "2006-01-02";

pub(super) fn call(name: &str, arguments: &[Value]) -> Option<Value> {
    Some(Text(match (name, arguments) {
        ("date", [Text(layout), date]) => formatted(layout, date, "Local")?,
        ("dateInZone" | "date_in_zone", [Text(layout), date, Text(zone)]) => {
            formatted(layout, date, zone)?
        }
        ("htmlDate", [date]) => formatted(DAY, date, "Local")?,
        ("htmlDateInZone", [date, Text(zone)]) => formatted(DAY, date, zone)?,
        ("toDate", [Text(layout), Text(text)]) => printed(&parsed(layout, text)?)?,
        ("unixEpoch", [Text(date)]) => held(date)?.timestamp().as_second().to_string(),
        ("dateModify" | "date_modify" | "_date_modify", [Text(change), Text(date)]) => {
            let sign = if change.starts_with('-') { -1.0 } else { 1.0 };
            let change = SignedDuration::try_from_secs_f64(sign * seconds(change)?).ok()?;
            printed(&held(date)?.checked_add(change).ok()?)?
        }
        _ => return None,
    }))
}

/// A layout for `strftime`. None if it has a part that is not in the table.
fn pattern(mut layout: &str, is_utc: bool) -> Option<String> {
    let mut pattern = String::new();
    while let Some(letter) = layout.chars().next() {
        let mut parts = PARTS.split(' ').filter_map(|it| it.split_once('='));
        let (old, new) = match parts.find(|(old, _)| layout.starts_with(*old)) {
            Some((old, _)) if is_utc && letter == 'Z' => (old, "Z"),
            Some(part) => part,
            None if letter.is_ascii_digit() => return None,
            None => (&layout[..letter.len_utf8()], &layout[..letter.len_utf8()]),
        };
        pattern.push_str(new);
        layout = &layout[old.len()..];
    }
    Some(pattern)
}

/// None for what is neither a date nor a number of seconds, for which sprig takes the current time.
fn formatted(layout: &str, date: &Value, zone: &str) -> Option<String> {
    let time = match date {
        Text(date) => held(date)?.timestamp(),
        _ => Timestamp::from_second(date.as_i64()?).ok()?,
    };
    let time = time.to_zoned(match zone {
        "Local" => TimeZone::system(),
        "" | "UTC" => TimeZone::UTC,
        _ => TimeZone::get(zone).ok()?,
    });
    strtime::format(pattern(layout, time.offset() == Offset::UTC)?, &time).ok()
}

fn parsed(layout: &str, text: &str) -> Option<Zoned> {
    let is_utc = layout.contains("Z07") && text.ends_with('Z');
    let parts = BrokenDownTime::parse(pattern(layout, is_utc)?, text).ok()?;
    let day = civil::Date::new(
        parts.year()?,
        parts.month().unwrap_or(1),
        parts.day().unwrap_or(1),
    );
    let time = day.ok()?.to_datetime(parts.to_time().ok()?);
    let local = time.to_zoned(TimeZone::system()).ok()?;
    match parts.offset() {
        _ if is_utc => time.to_zoned(TimeZone::UTC).ok(),
        Some(offset) if offset != local.offset() => time.to_zoned(TimeZone::fixed(offset)).ok(),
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
