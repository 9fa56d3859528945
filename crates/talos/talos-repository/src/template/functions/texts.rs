//! Sprig's functions for texts, regular expressions, paths, encodings and checksums.

use std::collections::BTreeMap;

use base64::prelude::{BASE64_STANDARD, Engine as _};
use regex::{Captures, NoExpand, Regex};
use ring::digest;
use serde_json::Value::{self, Bool, String as Text};
use serde_json::json;

use super::count;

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
            regular(name, &Regex::new(pattern).ok()?, text, rest)?
        }
        (_, [Text(text)]) => Text(of_one(name, text)?),
        _ => Text(of_several(name, arguments)?),
    })
}

fn of_one(name: &str, text: &str) -> Option<String> {
    let checksum = |algorithm| hex(digest::digest(algorithm, text.as_bytes()).as_ref());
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
        "snakecase" => words(text)?.join("_"),
        "kebabcase" => words(text)?.join("-"),
        "camelcase" => first_letters(
            &words(text)?.join(" "),
            char::is_whitespace,
            str::to_uppercase,
        )
        .replace(' ', ""),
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
    let variable = Regex::new(r"\$(?:\{([^}]+)\}|([0-9]|[A-Za-z0-9_]+))").ok()?;
    let value = |found: &Captures<'_>| {
        let name = found.get(1).or(found.get(2)).map_or("", |it| it.as_str());
        environment.get(name).cloned().unwrap_or_default()
    };
    Some(variable.replace_all(text, value).into_owned())
}

pub(super) fn hex(bytes: &[u8]) -> String {
    bytes.iter().map(|byte| format!("{byte:02x}")).collect()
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

/// The words of a name in lower case. None for digits and punctuation, for which sprig has rules of its own.
fn words(text: &str) -> Option<Vec<String>> {
    let word = Regex::new("[A-Z]?[a-z]+|[A-Z]+$").ok()?;
    let words = Vec::from_iter(word.find_iter(text).map(|it| it.as_str().to_lowercase()));
    (words.concat().len() == text.replace(['_', '-', ' '], "").len()).then_some(words)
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

/// The parts of a URL with a host. None if it has escapes, which Go would decode.
fn url_parts(url: &str) -> Option<Value> {
    let pattern = r"^([a-z][a-z0-9+.-]*)://(?:([^@/?#%]*)@)?((?:\[([^\]]*)\]|([^:/?#%]*))(?::\d*)?)(/[^?#%]*)?(?:\?([^#]*))?(?:#([^%]*))?$";
    let found = Regex::new(pattern).ok()?.captures(url)?;
    let part = |index| found.get(index).map_or("", |it| it.as_str());
    Some(json!({
        "scheme": part(1), "userinfo": part(2), "host": part(3), "hostname": format!("{}{}", part(4), part(5)),
        "path": part(6), "query": part(7), "fragment": part(8), "opaque": "",
    }))
}
