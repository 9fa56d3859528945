//! `semver` and `semverCompare`.

use nico_versions::{Constraint, Version};
use serde_json::Value::{self, String as Text};

pub(super) fn call(name: &str, arguments: &[Value]) -> Option<Value> {
    match (name, arguments) {
        ("semver", [Text(text)]) => Some(Version::parse(text).ok()?.as_str().into()),
        ("semverCompare", [Text(range), Text(text)]) => {
            let version = text.parse().ok()?;
            Some(Constraint::parse(range).ok()?.matches(&version).into())
        }
        _ => None,
    }
}

pub(super) fn normalized(text: &str) -> Option<String> {
    Some(Version::parse(text).ok()?.normalized())
}

/// -1, 0 or 1.
pub(super) fn compare(one: &str, other: &str) -> Option<i8> {
    Some(Version::parse(one).ok()?.cmp(&other.parse().ok()?) as i8)
}
