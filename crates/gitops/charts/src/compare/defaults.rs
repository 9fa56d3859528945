//! Defaults that change: beneath a mapping that we set, under a value of ours, or elsewhere.

use nico_gitops::Severity;
use nico_terminal::text::abridge;
use nico_terminal::text::count;
use serde_json::Value;

use super::{Comparison, images};
use crate::finding::{Finding, Topic, some_of};
use crate::tree::{self, Path, is_blank};

pub(super) fn compare(comparison: &Comparison<'_>) -> Vec<Finding> {
    let mut changes = Vec::new();
    let (old, new) = (comparison.old.defaults(), comparison.new.defaults());
    differences(&old, &new, &[], &mut changes);
    let (mut findings, mut others) = (Vec::new(), Vec::new());
    for (path, old, new) in changes {
        let is_digest = |value: &Value| value.as_str().is_some_and(|it| it.starts_with("sha256:"));
        if images::is_about_image(&path) || is_digest(old) && is_digest(new) {
            continue;
        }
        let ours = &comparison.ours.tree;
        let above = || (1..path.len()).rev().map(|length| &path[..length]);
        let is_subchart = |path: &[String]| comparison.new.parts.iter().any(|part| part.0 == path);
        let nearest = above().find(|above| tree::get(ours, above).is_some() && !is_subchart(above));
        let is_replaced = nearest
            .and_then(|above| tree::get(ours, above))
            .is_some_and(|ours| !ours.is_object());
        let name = tree::name(&path);
        let change = format!(
            "the default of {name} changes from {} to {}",
            shown(old),
            shown(new)
        );
        let (severity, message) = match (tree::get(ours, &path), nearest) {
            _ if is_replaced || comparison.is_off(&path) => continue,
            (Some(ours), _) if ours == new => (
                Severity::Info,
                format!("{change}, which is the value you set"),
            ),
            (Some(_), _) => (Severity::Info, format!("{change}; your value overrides it")),
            (None, Some(above)) if is_related(above, &path) => (
                Severity::Warning,
                format!(
                    "{change}, inside {}, which you customize",
                    tree::name(above)
                ),
            ),
            (None, _) => {
                others.push(format!("{name} ({} → {})", shown(old), shown(new)));
                continue;
            }
        };
        findings
            .push(Finding::new(severity, Topic::Default, message).at(comparison.ours.place(&path)));
    }
    if !others.is_empty() {
        let message = format!(
            "{} that you do not override changed: {}",
            count(others.len(), "default"),
            some_of(&others)
        );
        findings.push(Finding::new(Severity::Info, Topic::Default, message));
    }
    findings
}

/// True if a default may interact with our values in the mapping `above` it. A root key such as `controller` holds a
/// whole component, so only its direct keys count.
fn is_related(above: &[String], path: &[String]) -> bool {
    above.len() > 1 || path.len() == 2 || above.iter().any(|key| is_one_setting(key))
}

/// True for the mappings whose keys apply together.
fn is_one_setting(key: &str) -> bool {
    key == "resources" || key.ends_with("ecurityContext")
}

/// The values that differ. A key that comes or goes is an option and not a default, unless its mapping is empty on
/// the other side, as in `resources: {}`.
fn differences<'a>(
    old: &'a Value,
    new: &'a Value,
    path: &[String],
    changes: &mut Vec<(Path, &'a Value, &'a Value)>,
) {
    if old == new || is_blank(old) && is_blank(new) {
        return;
    }
    let is_mapping = |value: &Value| value.is_object() || value.is_null();
    if !is_mapping(old) || !is_mapping(new) {
        return changes.push((path.to_vec(), old, new));
    }
    let is_free = !path.is_empty() && (is_blank(old) || is_blank(new))
        || path.iter().any(|key| is_one_setting(key));
    let added = tree::fields(new).filter(|(key, _)| old.get(key).is_none());
    for (key, _) in tree::fields(old).chain(added) {
        if is_free || old.get(key).is_some() && new.get(key).is_some() {
            differences(&old[key], &new[key], &tree::child(path, key), changes);
        }
    }
}

fn shown(value: &Value) -> String {
    match value {
        Value::Null => "nothing".to_owned(),
        _ => abridge(value.to_string(), 60),
    }
}
