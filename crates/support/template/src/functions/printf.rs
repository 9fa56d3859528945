//! Go's `fmt.Sprintf`.

use std::sync::LazyLock;

use regex::Regex;
use serde_json::Value as Json;

use super::format::described;
use crate::value::{Value, element_type};

/// The flags, the width, the precision and the verb. The last three can each follow an argument index.
static DIRECTIVE: LazyLock<Regex> = LazyLock::new(|| {
    let number = r"(?:(?:\[([0-9]+)\])?(\*)|([0-9]*))";
    let directive = format!(r"(?s)%([-+# 0]*){number}(\.{number})?(?:\[([0-9]+)\])?(.)?");
    Regex::new(&directive).expect("the expression is valid")
});

/// The limit for a width or a precision.
const MAX_WIDTH: i64 = 10_000;

#[derive(Clone, Copy)]
struct Directive<'a> {
    flags: &'a str,
    /// Negative for padding on the right.
    width: i64,
    precision: Option<usize>,
    verb: char,
}

pub(super) fn formatted(format: &str, values: &[Value]) -> Result<String, String> {
    let malformed =
        || "a `printf` format with an invalid width, precision or argument index".to_owned();
    let (mut result, mut end, mut next, mut is_reordered) = (String::new(), 0, 0, false);
    for found in DIRECTIVE.captures_iter(format) {
        result += &format[end..found.get_match().start()];
        end = found.get_match().end();
        let part = |at: usize| found.get(at).map_or("", |it| it.as_str());
        let mut take = |index: &str| {
            if !index.is_empty() {
                let index = index
                    .parse::<usize>()
                    .ok()
                    .filter(|it| (1..=values.len()).contains(it));
                (next, is_reordered) = (index.ok_or_else(malformed)? - 1, true);
            }
            next += 1;
            Ok::<_, String>(values.get(next - 1))
        };
        let mut number = |at: usize| {
            let number = match [part(at + 1), part(at + 2)] {
                ["*", _] => take(part(at))?.and_then(Value::as_i64),
                [_, digits] => format!("0{digits}").parse().ok(),
            };
            number
                .filter(|it| (-MAX_WIDTH..=MAX_WIDTH).contains(it))
                .ok_or_else(malformed)
        };
        let (flags, width) = (part(1), number(2)?);
        let precision = usize::try_from(number(6)?).map_err(|_| malformed())?;
        result += &match part(10).chars().next() {
            None => "%!(NOVERB)".to_owned(),
            Some('%') => "%".to_owned(),
            Some('[' | ']' | '.' | '*' | '0'..='9') => return Err(malformed()),
            Some(verb) => {
                let directive = Directive {
                    flags,
                    width: if flags.contains('-') {
                        -width.abs()
                    } else {
                        width
                    },
                    precision: found.get(5).map(|_| precision),
                    verb,
                };
                match take(part(9))? {
                    Some(value) => directive.value(value)?,
                    None => format!("%!{verb}(MISSING)"),
                }
            }
        };
    }
    result += &format[end..];
    if next < values.len() && !is_reordered {
        let extra = values[next..].iter().map(|it| match it.is_unset() {
            true => Ok("<nil>".to_owned()),
            false => formatted("%T=%[1]v", std::slice::from_ref(it)),
        });
        result += &format!(
            "%!(EXTRA {})",
            extra.collect::<Result<Vec<_>, _>>()?.join(", ")
        );
    }
    Ok(result)
}

/// The name of a value's type, unless it is one of Talos' own.
pub(super) fn type_name(value: &Value) -> Result<&'static str, String> {
    let name = value.kind.rsplit([']', '*']).next().unwrap_or_default();
    match !name.contains('.') && name.contains(char::is_uppercase) {
        true => Err(format!("the Go name of Talos' type `{}`", value.kind)),
        false => Ok(value.kind),
    }
}

impl Directive<'_> {
    fn has(self, flag: char) -> bool {
        // With `%v`, these two flags select another syntax.
        self.flags.contains(flag) && !(self.verb == 'v' && "+#".contains(flag))
    }

    fn is_go_syntax(self) -> bool {
        self.verb == 'v' && self.flags.contains('#')
    }

    fn value(self, value: &Value) -> Result<String, String> {
        let (kind, verb) = (value.kind, self.verb);
        let is_textual = "sqxX".contains(verb) || verb == 'v' && !self.is_go_syntax();
        let is_basic = kind == value.reflect_kind() || value.reflect_kind() == "string";
        let text = match (value.scalar(), described(value)) {
            _ if verb == 'T' && value.is_unset() => Some(self.padded(kind)),
            _ if verb == 'T' => self.string(type_name(value)?, 's'),
            _ if verb == 'p' => return Err("`%p`, which prints a memory address,".to_owned()),
            (_, Some(text)) if is_textual => self.string(&text, verb),
            _ if kind == "[]uint8" && is_textual && verb != 'v' => {
                self.string(value.as_str().unwrap_or_default(), verb)
            }
            _ if matches!(value.reflect_kind(), "slice" | "map") => Some(self.collection(value)?),
            (Some(Json::Null), _) if verb == 'v' || value.is_unset() => {
                (verb == 'v').then(|| self.padded("<nil>"))
            }
            (None, _) => {
                return Err(format!(
                    "printing the Go struct `{kind}` instead of one of its fields"
                ));
            }
            (Some(Json::Bool(_) | Json::Number(_)), _) if kind.starts_with('*') => {
                return Err(format!(
                    "formatting a `{kind}`, for which Go prints a memory address,"
                ));
            }
            (Some(Json::Bool(value)), _) => {
                "tv".contains(verb).then(|| self.padded(&value.to_string()))
            }
            (Some(Json::Number(number)), _) => match number.as_i128() {
                Some(number) => self.integer(number, value.reflect_kind().starts_with('u')),
                None => self.float(number.as_f64().unwrap_or_default()),
            },
            (Some(Json::String(text)), _)
                if kind == "complex128"
                    && (verb, self.flags, self.width, self.precision) == ('v', "", 0, None) =>
            {
                Some(text.clone())
            }
            (Some(Json::String(text)), _) if is_basic && kind != "complex128" => {
                self.string(text, if self.is_go_syntax() { 'q' } else { verb })
            }
            _ => return Err(format!("this format of `printf` for a `{kind}`")),
        };
        if let Some(text) = text {
            return Ok(text);
        }
        if value.is_unset() {
            return Ok(format!("%!{verb}(<nil>)"));
        }
        // The value is shown in its default format, in which the flags keep their usual meaning.
        let verb_of_kind = match value.reflect_kind() {
            "string" => 's',
            "bool" => 't',
            "float64" => 'g',
            _ => 'd',
        };
        let shown = Self {
            verb: verb_of_kind,
            ..self
        }
        .value(value)?;
        Ok(format!("%!{verb}({}={shown})", type_name(value)?))
    }

    fn collection(self, value: &Value) -> Result<String, String> {
        let item = |it: &Value| match it.is_unset() {
            true if self.is_go_syntax() => Ok(format!("{}(nil)", element_type(value.kind))),
            true => Ok("<nil>".to_owned()),
            false => self.value(it),
        };
        let mut parts = value
            .items()
            .unwrap_or_default()
            .iter()
            .map(item)
            .collect::<Result<Vec<_>, _>>()?;
        for (key, it) in value.entries().unwrap_or_default() {
            parts.push(format!("{}:{}", item(&Value::of(key))?, item(&it)?));
        }
        Ok(match value.reflect_kind() {
            _ if self.is_go_syntax() => {
                let name = type_name(value)?.replace("[]uint8", "[]byte");
                match value.is_nil() {
                    true => format!("{name}(nil)"),
                    false => format!("{name}{{{}}}", parts.join(", ")),
                }
            }
            "map" => format!("map[{}]", parts.join(" ")),
            _ => format!("[{}]", parts.join(" ")),
        })
    }

    fn string(self, text: &str, verb: char) -> Option<String> {
        let length = self.precision.unwrap_or(usize::MAX);
        let short = String::from_iter(text.chars().take(length));
        let is_raw = |it: char| (it >= ' ' || it == '\t') && !"`\x7f\u{feff}".contains(it);
        Some(self.padded(&match verb {
            's' | 'v' => short,
            'q' if self.has('#') && short.chars().all(is_raw) => format!("`{short}`"),
            'q' => quoted(&short, '"', self.has('+')),
            'x' | 'X' => {
                let bytes = text.bytes().take(length).enumerate().map(|(at, byte)| {
                    let space = if at > 0 && self.has(' ') { " " } else { "" };
                    let has_prefix = self.has('#') && (at == 0 || self.has(' '));
                    format!("{space}{}{byte:02x}", if has_prefix { "0x" } else { "" })
                });
                self.cased(bytes.collect())
            }
            _ => return None,
        }))
    }

    fn integer(self, number: i128, is_unsigned: bool) -> Option<String> {
        let letter = u32::try_from(number).ok().and_then(char::from_u32);
        let size = number.unsigned_abs();
        let (prefix, digits) = match self.verb {
            'v' if self.is_go_syntax() && is_unsigned => ("0x", format!("{size:x}")),
            'd' | 'v' => ("", size.to_string()),
            'b' => ("0b", format!("{size:b}")),
            'o' | 'O' => ("0", format!("{size:o}")),
            'x' | 'X' => ("0x", format!("{size:x}")),
            'c' => return Some(self.padded(&letter.unwrap_or('\u{fffd}').to_string())),
            'q' => {
                let letter = letter.unwrap_or('\u{fffd}').to_string();
                return Some(self.padded(&quoted(&letter, '\'', self.has('+'))));
            }
            'U' => {
                let shown = letter.filter(|it| self.has('#') && is_printable(*it));
                let shown = shown.map_or_default(|it| format!(" '{it}'"));
                let length = self.precision.unwrap_or(0).max(4);
                return Some(self.spaced(&format!("U+{:0length$X}{shown}", number as u64)));
            }
            _ => return None,
        };
        let sign = self.sign(number < 0);
        let digits = match self.precision {
            Some(0) if number == 0 => return Some(self.spaced("")),
            Some(length) => format!("{digits:0>length$}"),
            None => self.zeros(sign, &digits),
        };
        let has_prefix =
            self.verb == 'v' || self.has('#') && !(prefix == "0" && digits.starts_with('0'));
        let digits = self.cased(format!("{}{digits}", if has_prefix { prefix } else { "" }));
        let octal = if self.verb == 'O' { "0o" } else { "" };
        Some(self.spaced(&format!("{sign}{octal}{digits}")))
    }

    fn float(self, number: f64) -> Option<String> {
        let (size, bits) = (number.abs(), number.abs().to_bits());
        let scientific = |decimals: Option<usize>| {
            let text = decimals.map_or(format!("{size:e}"), |it| format!("{size:.it$e}"));
            let (digits, exponent) = text.split_once('e')?;
            Some((digits.to_owned(), exponent.parse::<i64>().ok()?))
        };
        let (mut digits, tail) = match self.verb {
            'f' | 'F' => (
                format!("{size:.*}", self.precision.unwrap_or(6)),
                String::new(),
            ),
            'e' | 'E' => scientific(self.precision.or(Some(6)))
                .map(|(it, power)| (it, format!("e{power:+03}")))?,
            'g' | 'G' | 'v' => {
                let precision = self.precision.map(|it| it.max(1));
                let (digits, power) = scientific(precision.map(|it| it - 1))?;
                let digits = if digits.contains('.') {
                    digits.trim_end_matches('0').trim_end_matches('.')
                } else {
                    &digits
                };
                if power < -4 || power >= precision.map_or(6, |it| it as i64) {
                    (digits.to_owned(), format!("e{power:+03}"))
                } else {
                    let decimals = usize::try_from(digits.len().saturating_sub(2) as i64 - power);
                    (format!("{size:.*}", decimals.unwrap_or(0)), String::new())
                }
            }
            'b' => {
                let power = (bits >> 52).max(1);
                (
                    (bits - ((power - 1) << 52)).to_string(),
                    format!("p{:+}", power as i64 - 1075),
                )
            }
            'x' | 'X' => {
                let (mut whole, mut power) = (
                    (bits % (1 << 52)) | (u64::from(size > 0.0) << 52),
                    (bits >> 52) as i64 - 1023,
                );
                if let Some(kept @ ..13) = self.precision {
                    let unit = (1_u64 << (52 - 4 * kept)) as f64;
                    whole = ((whole as f64 / unit).round_ties_even() * unit) as u64;
                    let carry = whole >> 53;
                    power += carry as i64;
                    whole >>= carry;
                }
                let fraction = format!("{:013x}", whole % (1 << 52));
                let fraction = format!(
                    "{:0<1$}",
                    fraction.trim_end_matches('0'),
                    self.precision.unwrap_or(0)
                );
                let digits = format!("0x{}.{fraction}", whole >> 52)
                    .trim_end_matches('.')
                    .to_owned();
                (
                    digits,
                    format!("p{:+03}", if size > 0.0 { power } else { 0 }),
                )
            }
            _ => return None,
        };
        if self.has('#') && self.verb != 'b' {
            // The flag keeps the decimal point, and with these verbs also the trailing zeros.
            let desired = if "gGx".contains(self.verb) {
                self.precision.unwrap_or(6)
            } else {
                0
            };
            let shown = digits
                .replace('.', "")
                .trim_start_matches('0')
                .len()
                .max(usize::from(digits == "0"));
            digits += if digits.contains('.') { "" } else { "." };
            digits += &"0".repeat(desired.saturating_sub(shown));
        }
        let sign = self.sign(number.is_sign_negative());
        Some(self.spaced(&format!(
            "{sign}{}",
            self.zeros(sign, &self.cased(digits + &tail))
        )))
    }

    fn sign(self, is_negative: bool) -> &'static str {
        match () {
            () if is_negative => "-",
            () if self.has('+') => "+",
            () if self.has(' ') => " ",
            () => "",
        }
    }

    fn cased(self, text: String) -> String {
        if self.verb.is_ascii_uppercase() {
            text.to_uppercase()
        } else {
            text
        }
    }

    /// With the flag `0`, fills the part of the width that a sign leaves.
    fn zeros(self, sign: &str, text: &str) -> String {
        let width = usize::try_from(self.width).ok().filter(|_| self.has('0'));
        format!("{text:0>0$}", width.unwrap_or(0).saturating_sub(sign.len()))
    }

    fn spaced(self, text: &str) -> String {
        let width = self.width.unsigned_abs() as usize;
        if self.width < 0 {
            format!("{text:<width$}")
        } else {
            format!("{text:>width$}")
        }
    }

    fn padded(self, text: &str) -> String {
        self.spaced(&self.zeros("", text))
    }
}

/// Go's `strconv.IsPrint`. Rust escapes the same characters, unless they come first or are quotes.
pub(super) fn is_printable(letter: char) -> bool {
    letter.is_ascii_graphic() || format!("a{letter}").escape_debug().count() == 2
}

/// A Go literal of a string or a character.
pub(super) fn quoted(text: &str, quote: char, is_ascii: bool) -> String {
    let escaped = text.chars().map(|letter| match u32::from(letter) {
        _ if letter == quote || letter == '\\' => format!("\\{letter}"),
        _ if is_printable(letter) && (letter.is_ascii() || !is_ascii) => letter.to_string(),
        code @ 7..=13 => format!("\\{}", char::from(b"abtnvfr"[code as usize - 7])),
        code @ ..0x80 => format!("\\x{code:02x}"),
        code @ ..0x10000 => format!("\\u{code:04x}"),
        code => format!("\\U{code:08x}"),
    });
    format!("{quote}{}{quote}", String::from_iter(escaped))
}
