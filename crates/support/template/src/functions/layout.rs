//! Functions that escape, wrap or shorten a text, and those for durations.

use serde_json::Value::{self, Object, String as Text};

use super::count;
use super::printf::is_printable;

/// The units of `durationRound`, in seconds.
const ROUNDED: [(&str, u32); 6] = [
    ("y", 31_536_000),
    ("mo", 2_592_000),
    ("d", 86_400),
    ("h", 3600),
    ("m", 60),
    ("s", 1),
];

pub(super) fn call(name: &str, arguments: &[Value]) -> Option<Value> {
    Some(Text(match (name, arguments) {
        ("hello", []) => "Hello!".to_owned(),
        ("html", [Text(text)]) => text.chars().map(html).collect(),
        ("js", [Text(text)]) => text.chars().map(js).collect(),
        ("urlquery", [Text(text)]) => percent_encoded(text, " ").replace(' ', "+"),
        ("urlJoin", [parts @ Object(_)]) => url(parts),
        ("wrap", [width, Text(text)]) => wrap(text, count(width)?, "\n", false)?,
        ("wrapWith", [width, Text(end), Text(text)]) => wrap(
            text,
            count(width)?,
            if end.is_empty() { "\n" } else { end },
            true,
        )?,
        ("abbrevboth", [left, width, Text(text)]) => {
            abbreviated(text, count(left)?, count(width)?)?
        }
        ("duration", [value]) => {
            let seconds = value.as_str().and_then(|it| it.parse::<i64>().ok());
            duration(seconds.unwrap_or(0).wrapping_mul(1_000_000_000))
        }
        _ => return None,
    }))
}

fn html(letter: char) -> String {
    match letter {
        '"' | '\'' => format!("&#{};", u32::from(letter)),
        '&' => "&amp;".to_owned(),
        '<' => "&lt;".to_owned(),
        '>' => "&gt;".to_owned(),
        '\0' => "\u{fffd}".to_owned(),
        _ => letter.to_string(),
    }
}

fn js(letter: char) -> String {
    let is_hidden = !is_printable(letter) && letter != '\x7f';
    match letter {
        '\\' | '\'' | '"' => format!("\\{letter}"),
        _ if is_hidden || "<>&=".contains(letter) => format!("\\u{:04X}", u32::from(letter)),
        _ => letter.to_string(),
    }
}

fn percent_encoded(text: &str, kept: &str) -> String {
    let encoded = |byte: u8| match char::from(byte) {
        it if it.is_ascii_alphanumeric() || "-_.~".contains(it) || kept.contains(it) => {
            it.to_string()
        }
        _ => format!("%{byte:02X}"),
    };
    text.bytes().map(encoded).collect()
}

/// Go's `URL.String`.
fn url(parts: &Value) -> String {
    let part = |key: &str| parts[key].as_str().unwrap_or_default();
    let around = |before: &str, text: &str, after: &str| match text {
        "" => String::new(),
        _ => format!("{before}{text}{after}"),
    };
    let scheme = around("", part("scheme"), ":");
    let host = around("", part("userinfo"), "@") + part("host");
    let path = percent_encoded(part("path"), "$&+,/:;=@");
    let middle = match part("opaque") {
        "" if host.is_empty() && scheme.is_empty() => path,
        "" if host.is_empty() => around("//", &path, ""),
        "" if path.is_empty() || path.starts_with('/') => format!("//{host}{path}"),
        "" => format!("//{host}/{path}"),
        opaque => opaque.to_owned(),
    };
    let fragment = percent_encoded(part("fragment"), "$&+,/:;=?@!()*");
    [
        scheme,
        middle,
        around("?", part("query"), ""),
        around("#", &fragment, ""),
    ]
    .concat()
}

/// Lines of at most `width` bytes. With `cuts`, a longer word is cut.
fn wrap(mut text: &str, width: usize, end: &str, cuts: bool) -> Option<String> {
    let (width, mut lines) = (width.max(1), Vec::new());
    while text.len() > width {
        let space = text.as_bytes()[..=width].iter().rposition(|it| *it == b' ');
        let (stop, next) = match space {
            _ if text.starts_with(' ') => {
                text = &text[1..];
                continue;
            }
            Some(at) => (at, at + 1),
            None if cuts => (width, width),
            None => match text.find(' ') {
                Some(at) => (at, at + 1),
                None => break,
            },
        };
        lines.push(text.get(..stop)?);
        text = text.get(next..)?;
    }
    lines.push(text);
    Some(lines.join(end))
}

/// At most `width` bytes around the position `left`, with dots for the rest.
fn abbreviated(text: &str, left: usize, width: usize) -> Option<String> {
    if width < 4 || (left > 0 && width < 7) || text.len() <= width {
        return Some(text.to_owned());
    }
    let left = left.min(text.len() - (width - 3));
    Some(if left <= 4 {
        format!("{}...", text.get(..width - 3)?)
    } else if left + width - 3 < text.len() {
        format!("...{}", abbreviated(text.get(left..)?, 0, width - 3)?)
    } else {
        format!("...{}", text.get(left..)?)
    })
}

pub(super) fn rounded(seconds: f64) -> String {
    let unit = ROUNDED.iter().find(|(_, size)| seconds > f64::from(*size));
    unit.map_or("0s".to_owned(), |(unit, size)| {
        format!("{}{unit}", (seconds / f64::from(*size)).floor())
    })
}

/// Go's `Duration.String`.
pub(super) fn duration(nanoseconds: i64) -> String {
    let (sign, all) = (
        if nanoseconds < 0 { "-" } else { "" },
        nanoseconds.unsigned_abs(),
    );
    let (minutes, rest) = (all / 60_000_000_000, (all % 60_000_000_000) as f64);
    match (all, minutes) {
        (1..1000, _) => format!("{sign}{rest}ns"),
        (1000..1_000_000, _) => format!("{sign}{}µs", rest / 1e3),
        (1_000_000..1_000_000_000, _) => format!("{sign}{}ms", rest / 1e6),
        (_, 0) => format!("{sign}{}s", rest / 1e9),
        (_, ..60) => format!("{sign}{minutes}m{}s", rest / 1e9),
        _ => format!("{sign}{}h{}m{}s", minutes / 60, minutes % 60, rest / 1e9),
    }
}

/// Go's `time.ParseDuration`.
pub fn nanoseconds(text: &str) -> Option<i64> {
    let sign = if text.starts_with('-') { -1e9 } else { 1e9 };
    Some((seconds(text)? * sign).round() as i64)
}

/// The length of a duration such as `1h30m`, without its sign.
pub(super) fn seconds(text: &str) -> Option<f64> {
    let duration = text
        .parse::<kube_core::Duration>()
        .ok()
        .filter(|_| !text.is_empty())?;
    Some(std::time::Duration::from(duration).as_secs_f64())
}
