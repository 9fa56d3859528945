//! Keys of our values that a chart no longer has, never had, or wants in another shape.

use nico_gitops::Severity::{self, Error, Info, Warning};
use nico_gitops::schema::validate::nearest;
use serde_json::Value;

use super::Comparison;
use crate::coalesce::Installation;
use crate::finding::{Finding, Topic};
use crate::knowledge::{self, Knowledge};
use crate::package::Package;
use crate::tree::{self, Path};

/// Compares our keys, except those that the schema has `refused` already.
pub(super) fn compare(comparison: &Comparison<'_>, refused: &[Path]) -> Vec<Finding> {
    let defaults = [comparison.old.defaults(), comparison.new.defaults()];
    let packages = [comparison.old.package, comparison.new.package];
    let mut findings = Vec::new();
    let mut done = refused.to_vec();
    // A null sets nothing.
    for (path, ours) in tree::walk(&comparison.ours.tree) {
        let is_unknown = path.iter().any(|key| key.contains("${"));
        if ours.is_null() || is_unknown || done.iter().any(|done| path.starts_with(done)) {
            continue;
        }
        let [old, new] = packages.map(|package| knowledge::of(package, &path));
        let verdict = verdict(old, new, &path, ours, &defaults)
            .or_else(|| unread(packages, &path, ours, &defaults))
            .or_else(|| unread_in_items(comparison, &path, ours, &defaults));
        if verdict.is_some() || new != Knowledge::Named {
            done.push(path.clone());
        }
        findings.extend(verdict.map(|(severity, text)| {
            let severity = if comparison.is_off(&path) {
                Info
            } else {
                severity
            };
            let message = format!("{} {text}", tree::name(&path));
            Finding::new(severity, Topic::Key, message).at(comparison.ours.place(&path))
        }));
    }
    findings
}

fn verdict(
    old: Knowledge,
    new: Knowledge,
    path: &[String],
    ours: &Value,
    defaults: &[Value; 2],
) -> Option<(Severity, String)> {
    use Knowledge::{Free, Named, Possible, Unknown};
    let (severity, text) = match (old, new) {
        (Named, Unknown | Possible) if is_default(ours, &defaults[0], path) => {
            (Info, "was removed; you set it to its old default")
        }
        (Named | Free, Unknown) => (Error, "was removed, and Helm will ignore your value"),
        (Named, Possible) if tree::get(&defaults[0], path).is_some() => (
            Warning,
            "is no longer mentioned by the chart, which may ignore your value",
        ),
        (Unknown | Possible, Unknown) => (Info, "is unknown to both versions"),
        (Unknown, Named) => {
            return Some((
                Info,
                "was ignored until now, and will take effect".to_owned(),
            ));
        }
        (_, Named) => return reshaped(path, ours, defaults),
        (_, Free | Possible) => return None,
    };
    Some((severity, format!("{text}{}", hint(path, defaults))))
}

/// A key that the templates no longer read, while a default, a comment or the schema still has it.
fn unread(
    packages: [&Package; 2],
    path: &[String],
    ours: &Value,
    defaults: &[Value; 2],
) -> Option<(Severity, String)> {
    let is_dropped = packages.map(|it| knowledge::is_read(it, path)) == [Some(true), Some(false)];
    let severity = if is_default(ours, &defaults[0], path) {
        Info
    } else {
        Warning
    };
    is_dropped.then(|| {
        (
            severity,
            format!("is no longer read by any template{}", hint(path, defaults)),
        )
    })
}

/// A key in the items of our list that both the templates and the items of the default have lost.
fn unread_in_items(
    comparison: &Comparison<'_>,
    path: &[String],
    ours: &Value,
    defaults: &[Value; 2],
) -> Option<(Severity, String)> {
    let mut keys = tree::items(ours).iter().flat_map(tree::fields);
    let (key, _) = keys.find(|(key, _)| {
        let has = |all| Some(tree::get(all, path)?.get(0)?.get(key).is_some());
        let reads = |side: &Installation<'_>| side.owner(path).reads.has_word(key);
        defaults.each_ref().map(has) == [Some(true), Some(false)]
            && reads(&comparison.old)
            && !reads(&comparison.new)
    })?;
    Some((
        Warning,
        format!("has items with `{key}`, which the chart no longer mentions"),
    ))
}

fn is_default(ours: &Value, defaults: &Value, path: &[String]) -> bool {
    tree::get(defaults, path).is_some_and(|default| repeats(ours, default))
}

/// True if our value says nothing but what the default says.
fn repeats(ours: &Value, default: &Value) -> bool {
    match ours {
        Value::Object(_) => tree::fields(ours).all(|(key, ours)| repeats(ours, &default[key])),
        _ => ours == default,
    }
}

/// The key that may be meant: a new one of the same name elsewhere, or a similar one beside it.
pub(super) fn hint(path: &[String], [old, new]: &[Value; 2]) -> String {
    let Some((key, parent)) = path.split_last() else {
        return String::new();
    };
    let mut moved = tree::walk(new).into_iter().map(|(path, _)| path);
    let mut is_moved = |other: &Path| {
        other.last() == Some(key) && other != path && tree::get(old, other).is_none()
    };
    let moved = moved
        .find(&mut is_moved)
        .filter(|_| !moved.any(|other| is_moved(&other)));
    let beside = tree::get(new, parent).into_iter().flat_map(tree::fields);
    let beside = beside
        .map(|(key, _)| key.as_str())
        .filter(|other| other != key);
    let similar = nearest(key, beside).map(|key| tree::child(parent, key));
    let meant = similar.or(moved);
    meant.map_or_else(String::new, |path| {
        format!("; the chart has {}", tree::name(&path))
    })
}

/// A value whose shape was that of the default, and is no longer.
fn reshaped(path: &[String], ours: &Value, defaults: &[Value; 2]) -> Option<(Severity, String)> {
    let shape = |value: &Value| match value {
        Value::Null => None,
        Value::String(text) if text.is_empty() || text.contains("${") => None,
        Value::Object(_) => Some("a mapping"),
        Value::Array(_) => Some("a list"),
        _ => Some("a scalar"),
    };
    let [old, new] = defaults.each_ref().map(|all| shape(tree::get(all, path)?));
    let (old, new) = (old?, new?);
    (shape(ours)? == old && old != new).then(|| {
        (
            Warning,
            format!("is now {new} in the chart, but your value is {old}"),
        )
    })
}
