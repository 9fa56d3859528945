//! Sprig's functions for texts, regular expressions, paths, encodings and checksums.

use std::collections::BTreeMap;

use base64::prelude::{BASE64_STANDARD, Engine as _};
use regex::{Captures, NoExpand, Regex};
use ring::digest;
use serde_json::Value::{self, Bool, String as Text};
use serde_json::json;

use super::{compiled, count};

const BASE32: &[u8; 32] = b"ABCDEFGHIJKLMNOPQRSTUVWXYZ234567";

pub(super) fn call(name: &str, arguments: &[Value]) -> Option<Value> {
    Some(match (name, arguments) {
        ("contains", [Text(part), Text(text)]) => Bool(text.contains(part)),
        ("hasPrefix", [Text(part), Text(text)]) => Bool(text.starts_with(part)),
        ("hasSuffix", [Text(part), Text(text)]) => Bool(text.ends_with(part)),
        ("isAbs" | "osIsAbs", [Text(path)]) => Bool(path.starts_with('/')),
        ("splitList", [Text(at), Text(text)]) => split(at, usize::MAX, text).into(),
        ("split", [Text(at), Text(text)]) => numbered(split(at, usize::MAX, text)),
        ("splitn", [Text(at), limit, Text(text)]) => numbered(split(at, self::limit(limit)?, text)),
        ("urlParse", [Text(url)]) => url_parts(url)?,
        (_, [Text(pattern), Text(text), rest @ ..]) if name.starts_with("regex") => {
            regular(name, &*compiled(pattern)?, text, rest)?
        }
        (_, [Text(text)]) => Text(of_one(name, text)?),
        _ => Text(of_several(name, arguments)?),
    })
}

fn of_one(name: &str, text: &str) -> Option<String> {
    let checksum = |algorithm| hex::encode(digest::digest(algorithm, text.as_bytes()).as_ref());
    let last = || text.rsplit('/').next().unwrap_or_default();
    Some(match name {
        "upper" => text.to_uppercase(),
        "lower" => text.to_lowercase(),
        "trim" => text.trim().to_owned(),
        "nospace" => text.split_whitespace().collect(),
        "initials" => text
            .split_whitespace()
            .filter_map(|word| word.chars().next())
            .collect(),
        "title" => first_letters(
            text,
            |it| !it.is_alphanumeric() && it != '_',
            str::to_uppercase,
        ),
        "untitle" => first_letters(text, char::is_whitespace, str::to_lowercase),
        "swapcase" => (text.chars())
            .map(|it| {
                if it.is_uppercase() {
                    it.to_lowercase().to_string()
                } else {
                    it.to_uppercase().to_string()
                }
            })
            .collect(),
        "snakecase" => joined(text, "_")?,
        "kebabcase" => joined(text, "-")?,
        // Sprig repeats the last separator of a text without words.
        "camelcase" if text.trim_matches(['-', '_', ' ']).is_empty() => {
            text.chars().chain(text.chars().last()).collect()
        }
        "camelcase" => {
            let word = compiled(r"(^[-_\s]*|[-_\s])(?:(\p{Lu})(\p{Lu}*)|([^-_\s]))")?;
            let capitalized = |found: &Captures<'_>| {
                let part = |at| found.get(at).map_or("", |it| it.as_str());
                let lead = if found.get_match().start() == 0 {
                    part(1)
                } else {
                    ""
                };
                [
                    lead,
                    part(2),
                    &part(3).to_lowercase(),
                    &part(4).to_uppercase(),
                ]
                .concat()
            };
            word.replace_all(text, capitalized).into_owned()
        }
        "regexQuoteMeta" => (text.chars())
            .flat_map(|it| {
                r"\.+*?()|[]{}^$"
                    .contains(it)
                    .then_some('\\')
                    .into_iter()
                    .chain([it])
            })
            .collect(),
        "b64enc" => BASE64_STANDARD.encode(text),
        "b64dec" => String::from_utf8(
            BASE64_STANDARD
                .decode(text.replace(['\r', '\n'], ""))
                .ok()?,
        )
        .ok()?,
        "b32enc" => {
            let digits = regroup(text.bytes(), 8, 5, true).into_iter();
            let encoded = String::from_iter(digits.map(|it| char::from(BASE32[usize::from(it)])));
            format!(
                "{encoded}{}",
                "=".repeat(encoded.len().next_multiple_of(8) - encoded.len())
            )
        }
        "b32dec" => {
            let digit = |letter| {
                BASE32
                    .iter()
                    .position(|it| *it == letter)
                    .map(|it| it as u8)
            };
            let digits: Vec<u8> = text
                .trim_end_matches('=')
                .bytes()
                .map(digit)
                .collect::<Option<_>>()?;
            String::from_utf8(regroup(digits.into_iter(), 5, 8, false)).ok()?
        }
        "sha1sum" => checksum(&digest::SHA1_FOR_LEGACY_USE_ONLY),
        "sha256sum" => checksum(&digest::SHA256),
        "sha512sum" => checksum(&digest::SHA512),
        "adler32sum" => {
            let (low, high) = text.bytes().fold((1, 0), |(low, high), byte| {
                let low = (low + u32::from(byte)) % 65521;
                (low, (high + low) % 65521)
            });
            ((high << 16) | low).to_string()
        }
        "clean" | "osClean" => clean(text),
        "dir" | "osDir" => clean(&text[..text.len() - last().len()]),
        "ext" | "osExt" => last()
            .rfind('.')
            .map_or("", |dot| &last()[dot..])
            .to_owned(),
        "base" | "osBase" if text.is_empty() => ".".to_owned(),
        "base" | "osBase" => text
            .rsplit('/')
            .find(|it| !it.is_empty())
            .unwrap_or("/")
            .to_owned(),
        _ => return None,
    })
}

fn of_several(name: &str, arguments: &[Value]) -> Option<String> {
    Some(match (name, arguments) {
        ("trimPrefix", [Text(part), Text(text)]) => {
            text.strip_prefix(part).unwrap_or(text).to_owned()
        }
        ("trimSuffix", [Text(part), Text(text)]) => {
            text.strip_suffix(part).unwrap_or(text).to_owned()
        }
        ("trimAll" | "trimall", [Text(signs), Text(text)]) => {
            text.trim_matches(|it| signs.contains(it)).to_owned()
        }
        ("replace", [Text(old), Text(new), Text(text)]) => text.replace(old, new),
        ("repeat", [times, Text(text)]) => text.repeat(count(times)?),
        ("plural", [Text(one), Text(many), number]) => {
            if number.as_i64()? == 1 { one } else { many }.clone()
        }
        ("trunc", [length, Text(text)]) => {
            let kept = text
                .len()
                .min(usize::try_from(length.as_i64()?.unsigned_abs()).ok()?);
            if length.is_u64() {
                text.get(..kept)
            } else {
                text.get(text.len() - kept..)
            }?
            .to_owned()
        }
        ("substr", [start, end, Text(text)]) => {
            let start = usize::try_from(start.as_i64()?).unwrap_or(0);
            text.get(start..limit(end)?.min(text.len()))?.to_owned()
        }
        ("slice", [Text(text), start, end @ ..]) => text
            .get(count(start)?..end.first().map_or(Some(text.len()), count)?)?
            .to_owned(),
        ("abbrev", [width, Text(text)]) => match count(width)? {
            width if width < 4 || text.len() <= width => text.clone(),
            width => format!("{}...", text.get(..width - 3)?),
        },
        ("indent" | "nindent", [width, Text(text)]) => {
            let start = format!("\n{}", " ".repeat(count(width)?));
            format!("\n{text}").replace('\n', &start)[usize::from(name == "indent")..].to_owned()
        }
        _ => return None,
    })
}

fn regular(name: &str, pattern: &Regex, text: &str, rest: &[Value]) -> Option<Value> {
    Some(match (name, rest) {
        ("regexMatch", []) => Bool(pattern.is_match(text)),
        ("regexFind", []) => pattern.find(text).map_or("", |it| it.as_str()).into(),
        ("regexFindAll", [most]) if limit(most)? == 0 || !pattern.is_match(text) => Value::Null,
        ("regexFindAll", [most]) => pattern
            .find_iter(text)
            .take(limit(most)?)
            .map(|it| it.as_str())
            .collect(),
        ("regexSplit", [most]) => pattern.splitn(text, limit(most)?).collect(),
        ("regexReplaceAll", [Text(new)]) => pattern.replace_all(text, new).into(),
        ("regexReplaceAllLiteral", [Text(new)]) => pattern.replace_all(text, NoExpand(new)).into(),
        _ => return None,
    })
}

/// Go's `os.ExpandEnv`.
pub(super) fn expand(text: &str, environment: &BTreeMap<String, String>) -> Option<String> {
    let variable = compiled(r"\$(?:\{([^}]+)\}|([0-9]|[A-Za-z0-9_]+))")?;
    let value = |found: &Captures<'_>| {
        let name = found.get(1).or(found.get(2)).map_or("", |it| it.as_str());
        environment.get(name).cloned().unwrap_or_default()
    };
    Some(variable.replace_all(text, value).into_owned())
}

/// A number of results, where a negative one means all.
fn limit(value: &Value) -> Option<usize> {
    Some(usize::try_from(value.as_i64()?).unwrap_or(usize::MAX))
}

fn split<'a>(at: &str, most: usize, text: &'a str) -> Vec<&'a str> {
    match at {
        "" => text.split_inclusive(|_| true).collect(),
        _ => text.splitn(most, at).collect(),
    }
}

/// A mapping with the keys `_0`, `_1`, ….
fn numbered(parts: Vec<&str>) -> Value {
    parts
        .into_iter()
        .enumerate()
        .map(|(index, part)| (format!("_{index}"), part))
        .collect()
}

fn first_letters(text: &str, separates: fn(char) -> bool, change: fn(&str) -> String) -> String {
    let changed = |word: &str| {
        let (first, rest) = word.split_at(word.chars().next().map_or(0, char::len_utf8));
        change(first) + rest
    };
    text.split_inclusive(separates).map(changed).collect()
}

/// A name in lower case, with `between` between its words. The rules are those of huandu/xstrings.
fn joined(text: &str, between: &str) -> Option<String> {
    let classes = r"([-_\s])|(\p{P}+)|(\p{Lu}\p{Ll}+)|(\p{Lu})|(\p{Ll}+)|(\p{N}+)|[^\s\p{P}\p{Lu}\p{Ll}\p{N}]+";
    let classes = compiled(classes)?;
    // One letter for each group of the expression: `_` separator, `.` punctuation, `W` capitalized word,
    // `U` uppercase letter, `l` lowercase letters, `0` digits. `?` is any other text.
    let words = Vec::from_iter(classes.captures_iter(text).map(|found| {
        let class = (1..)
            .zip("_.WUl0".chars())
            .find(|it| found.get(it.0).is_some());
        (class.map_or('?', |it| it.1), found.get_match().as_str())
    }));
    let (mut result, mut previous, mut follows_digits) = (String::new(), '_', false);
    for (at, &(class, word)) in words.iter().enumerate() {
        let is_attached = match (previous, class) {
            ('_' | '.', _) | (_, '_' | '.') | ('U', 'U') => true,
            (_, 'l' | '0') if follows_digits => true,
            (_, '0') => words.get(at + 1).is_none_or(|it| it.0 != 'l'),
            _ => false,
        };
        result += if is_attached { "" } else { between };
        result += &if class == '_' {
            between.to_owned()
        } else {
            word.to_lowercase()
        };
        follows_digits = class == '0' || class == 'l' && follows_digits;
        previous = class;
    }
    Some(result)
}

/// Turns digits of `from` bits into digits of `to` bits. With `pads`, the rest is filled with zeros.
fn regroup(digits: impl Iterator<Item = u8>, from: u32, to: u32, pads: bool) -> Vec<u8> {
    let (mut result, mut buffer, mut bits) = (Vec::new(), 0_u32, 0);
    for digit in digits {
        (buffer, bits) = ((buffer << from) | u32::from(digit), bits + from);
        while bits >= to {
            bits -= to;
            result.push((buffer >> bits) as u8);
            buffer &= (1 << bits) - 1;
        }
    }
    result.extend((pads && bits > 0).then(|| (buffer << (to - bits)) as u8));
    result
}

/// Go's `path.Clean`.
fn clean(path: &str) -> String {
    let mut parts = Vec::new();
    for part in path.split('/').filter(|it| !matches!(*it, "" | ".")) {
        match (part, parts.last()) {
            ("..", Some(last)) if *last != ".." => drop(parts.pop()),
            ("..", None) if path.starts_with('/') => {}
            _ => parts.push(part),
        }
    }
    match path.starts_with('/') {
        true => format!("/{}", parts.join("/")),
        false if parts.is_empty() => ".".to_owned(),
        false => parts.join("/"),
    }
}

/// The parts of a URL, as Go's `url.Parse` finds them.
fn url_parts(url: &str) -> Option<Value> {
    let host = r"(?:\[([^\]]*)\]|([^:/?#%\s]*))(?::[0-9]*)?";
    let pattern = format!(
        r"^(?:([A-Za-z][A-Za-z0-9+.-]*):)?(?://(?:([^@/?#]*)@)?({host})(/[^?#]*)?|(/?(?:[^/?#][^?#]*)?))(?:\?([^#]*))?(?:#(.*))?$"
    );
    let found = compiled(&pattern)?.captures(url)?;
    let part = |index| found.get(index).map_or("", |it| it.as_str());
    let decoded = |text: &str| {
        let mut pieces = text.split('%');
        let mut bytes = pieces.next()?.as_bytes().to_vec();
        for piece in pieces {
            bytes.push(u8::from_str_radix(piece.get(..2)?, 16).ok()?);
            bytes.extend(piece[2..].bytes());
        }
        String::from_utf8(bytes).ok()
    };
    let is_opaque = !part(1).is_empty() && !part(7).starts_with('/');
    let (opaque, path) = if is_opaque {
        (part(7), "")
    } else {
        ("", part(7))
    };
    Some(json!({
        "scheme": part(1).to_lowercase(), "userinfo": part(2), "host": part(3), "hostname": format!("{}{}", part(4), part(5)),
        "path": decoded(&[part(6), path].concat())?, "query": part(8), "fragment": decoded(part(9))?, "opaque": opaque,
    }))
}
