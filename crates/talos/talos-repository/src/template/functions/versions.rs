//! `semver` and `semverCompare`, by the rules of Masterminds/semver. They differ from Cargo's: a
//! version without an operator is exact, and one pre-release in a range admits all others.

use semver::{Prerelease, Version};
use serde_json::Value::{self, String as Text};

use super::compiled;

pub(super) fn call(name: &str, arguments: &[Value]) -> Option<Value> {
    match (name, arguments) {
        ("semver", [Text(text)]) => parse(text)
            .filter(|(_, given)| *given > 0)
            .map(|_| text.as_str().into()),
        ("semverCompare", [Text(ranges), Text(text)]) => {
            let (version, _) = parse(text).filter(|(_, given)| *given > 0)?;
            let results = ranges.split("||").map(|range| is_in(range, &version));
            Some(results.collect::<Option<Vec<_>>>()?.contains(&true).into())
        }
        _ => None,
    }
}

/// A version with all three numbers, and without `v`.
pub(super) fn normalized(text: &str) -> Option<String> {
    let metadata = text.find('+').map_or("", |at| &text[at..]);
    Some(format!("{}{metadata}", parse(text)?.0))
}

/// -1, 0 or 1.
pub(super) fn compare(one: &str, other: &str) -> Option<i8> {
    Some(parse(one)?.0.cmp(&parse(other)?.0) as i8)
}

/// A version, and how many of its three numbers are given. The others are missing, `x` or `*`, and are 0.
fn parse(text: &str) -> Option<(Version, usize)> {
    let text = text.strip_prefix('v').unwrap_or(text).split('+').next()?;
    let (core, pre) = text.split_once('-').unwrap_or((text, ""));
    let (mut numbers, mut given) = ([0; 3], 0);
    for part in core
        .split('.')
        .take_while(|it| !matches!(*it, "x" | "X" | "*"))
    {
        *numbers.get_mut(given)? = part.parse().ok()?;
        given += 1;
    }
    let mut version = Version::new(numbers[0], numbers[1], numbers[2]);
    version.pre = Prerelease::new(pre).ok()?;
    Some((version, given))
}

/// Whether a version meets all conditions of a range, which commas or spaces separate.
fn is_in(range: &str, version: &Version) -> Option<bool> {
    let range = compiled(r"(\S+)\s+-\s+(\S+)")?.replace_all(range, ">=$1 <=$2");
    let condition = compiled(r"([=!<>~^]*)\s*([^\s,=!<>~^]+)")?;
    let (mut is_met, mut has_pre_release) = (None, false);
    for found in condition.captures_iter(&range) {
        let (bound, given) = parse(&found[2])?;
        has_pre_release |= !bound.pre.is_empty();
        let numbers = |it: &Version| [it.major, it.minor, it.patch];
        let shares = |count: usize| numbers(version)[..count] == numbers(&bound)[..count];
        let is_at_least = *version >= bound;
        let is_equal = if given == 3 {
            *version == bound
        } else {
            is_at_least && shares(given)
        };
        let meets = match &found[1] {
            "" | "=" => is_equal,
            "!=" => !is_equal,
            ">=" | "=>" => is_at_least,
            ">" => is_at_least && !is_equal,
            "<" => !is_at_least,
            "<=" | "=<" => !is_at_least || is_equal,
            "~" | "~>" => is_at_least && shares(given.min(2)),
            "^" => {
                let first = numbers(&bound).iter().position(|it| *it > 0).unwrap_or(2);
                is_at_least && shares(given.min(first + 1))
            }
            _ => return None,
        };
        *is_met.get_or_insert(true) &= meets;
    }
    Some(is_met? && (version.pre.is_empty() || has_pre_release))
}
