//! Unified diffs in which no secret shows. Pure.

use std::collections::BTreeMap;
use std::time::Duration;

use serde_json::Value as Json;
use similar::TextDiff;

use super::record::normal;
use crate::secrets::{MASK, Secrets};
use crate::tree::join;

pub(super) fn head(name: &str, is_new: bool) -> String {
    match is_new {
        true => format!("--- /dev/null\n+++ b/{name}\n"),
        false => format!("--- a/{name}\n+++ b/{name}\n"),
    }
}

/// `hides_old`: removed lines may hold an earlier secret, which is not known any more.
pub(super) fn of_lines(old: &[u8], new: &[u8], secrets: &Secrets, hides_old: bool) -> String {
    let [Ok(old), Ok(new)] = [old, new].map(|content| String::from_utf8(normal(content))) else {
        return "@@ binary file @@\n".to_owned();
    };
    let diff = TextDiff::configure()
        .timeout(Duration::from_secs(1))
        .diff_lines(&old, &new);
    let text = diff.unified_diff().to_string();
    let lines = text.lines().map(|line| match line.split_at_checked(1) {
        Some(("-", _)) if hides_old => format!("-{MASK}\n"),
        Some((sign @ ("+" | "-" | " "), rest)) => format!("{sign}{}\n", secrets.mask(rest)),
        _ => format!("{line}\n"),
    });
    lines.collect()
}

/// The names of the keys whose values differ, and no value.
pub(super) fn of_keys(old: &[Json], new: &[Json], secrets: &Secrets) -> String {
    let [old, new] = [old, new].map(|documents| {
        let mut values = BTreeMap::new();
        for (index, document) in documents.iter().enumerate() {
            let path = if index == 0 {
                String::new()
            } else {
                format!("(document {})", index + 1)
            };
            flatten(document, path, &mut values);
        }
        values
    });
    let mut lines = Vec::new();
    for (sign, own, other) in [('-', &old, &new), ('+', &new, &old)] {
        let changed = own
            .iter()
            .filter(|(path, value)| other.get(*path) != Some(value));
        lines.extend(
            changed.map(|(path, _)| (path, format!("{sign}{}: {MASK}\n", secrets.mask(path)))),
        );
    }
    lines.sort_by_key(|(path, _)| *path);
    if lines.is_empty() {
        return "@@ same values, re-encrypted for the recipients in .sops.yaml @@\n".to_owned();
    }
    let lines = lines.into_iter().map(|(_, line)| line);
    ["@@ encrypted: showing only the keys that differ @@\n".to_owned()]
        .into_iter()
        .chain(lines)
        .collect()
}

fn flatten<'a>(value: &'a Json, path: String, values: &mut BTreeMap<String, &'a Json>) {
    match value {
        Json::Object(fields) if !fields.is_empty() => {
            for (name, value) in fields {
                flatten(value, join(&path, name), values);
            }
        }
        _ => drop(values.insert(path, value)),
    }
}
