//! Validation beyond schemas: object names, keys of ConfigMaps and Secrets, selectors of workloads.

use nico_objects::names::is_named_freely;

use crate::kustomize::Object;
use crate::pattern;
use crate::yaml::Node;

use super::validate::Problem;

/// The names of nearly all objects.
const NAME: &str = r"^[a-z0-9]([-a-z0-9]*[a-z0-9])?(\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*$";

/// The keys of ConfigMaps and Secrets.
const KEY: &str = "^[-._a-zA-Z0-9]+$";

/// Validates an object of any kind.
pub(super) fn check(object: &Object) -> Vec<Problem> {
    let mut problems = Vec::new();
    problems.extend(name(object));
    problems.extend(keys(object));
    problems.extend(selector(object));
    problems
}

fn fits(text: &str, wanted: &str) -> bool {
    text.contains("${") || pattern::compile(wanted).is_none_or(|wanted| wanted.is_match(text))
}

fn name(object: &Object) -> Option<Problem> {
    let is_wrong = !is_named_freely(object.group(), object.kind()) && !fits(object.name(), NAME);
    let message = "`metadata.name` may have small letters, digits, `-` and `.`, and begins and ends with a letter or digit";
    is_wrong.then(|| Problem::new(object.name_at(), message))
}

fn keys(object: &Object) -> Vec<Problem> {
    if !object.is("", "ConfigMap") && !object.is("", "Secret") {
        return Vec::new();
    }
    let fields = ["data", "binaryData", "stringData"].into_iter();
    let values = fields.flat_map(|field| object.node.get(field).map_or(&[][..], Node::fields));
    let wrong = values.filter(|value| !fits(&value.key, KEY));
    wrong
        .map(|value| {
            let key = &value.key;
            let message = format!("the key {key:?} may have letters, digits, `-`, `_` and `.`");
            Problem::new(value.key_at, message)
        })
        .collect()
}

/// A workload whose selector does not match its own Pod template.
fn selector(object: &Object) -> Option<Problem> {
    let wanted = object.spec(&["selector", "matchLabels"]);
    let wanted = wanted.filter(|_| object.group() == "apps")?;
    let labels = object.spec(&["template", "metadata", "labels"]);
    let is_there = |key: &str, value: &Node| {
        let label = labels.and_then(|labels| labels.get(key));
        let is_unclear = |node: &Node| node.text().is_some_and(|text| text.contains("${"));
        is_unclear(value) || label.is_some_and(|label| label == value || is_unclear(label))
    };
    let mut wanted = wanted.fields().iter();
    let missing = wanted.find(|field| !is_there(&field.key, &field.node))?;
    let message = format!(
        "the selector wants the label `{}: {}`, which `spec.template` does not have",
        missing.key,
        missing.node.scalar_text().unwrap_or_default()
    );
    Some(Problem::new(missing.key_at, message))
}
