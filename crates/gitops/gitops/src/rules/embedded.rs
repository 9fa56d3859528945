//! YAML files in the keys of ConfigMaps.

use crate::finding::{Finding, Severity};
use crate::kustomize::Object;
use crate::load;
use crate::rules::{Context, Rule};
use crate::yaml::{Field, Node};

/// A YAML file in a ConfigMap with a syntax error.
pub(crate) static FLX029: Rule = Rule {
    id: "FLX029",
    title: "a ConfigMap key named `*.yaml` contains valid YAML",
    severity: Severity::Warning,
    consequence: "the ConfigMap is applied, and the program that reads the file fails",
    fix: "correct the YAML",
    page: include_str!("pages/FLX029.md"),
};

/// Signs that a program fills in the text before it is parsed.
const TEMPLATES: [&str; 5] = ["{{", "{%", "<%", "${", "ENC["];

/// Checks the rules of this module.
pub(crate) fn check(context: &Context<'_>) -> Vec<Finding> {
    let mut findings = Vec::new();
    // The files of a generator are checked when they are loaded.
    let maps = context.graph.of_kind("", "ConfigMap");
    for map in maps.filter(|map| !map.is_generated()) {
        let files = map.node.get("data").into_iter().flat_map(Node::fields);
        findings.extend(files.filter_map(|file| broken(map, file)));
    }
    findings
}

fn broken(map: &Object, file: &Field) -> Option<Finding> {
    let is_yaml = file.key.ends_with(".yaml") || file.key.ends_with(".yml");
    let text = file.node.text().filter(|_| is_yaml)?;
    // Some programs read JSON with comments from any file.
    let has_comment = || text.lines().any(|line| line.trim_start().starts_with("//"));
    if TEMPLATES.iter().any(|sign| text.contains(sign)) || text.starts_with('{') && has_comment() {
        return None;
    }
    // Programs differ in what they make of duplicate keys, so only syntax errors count.
    let errors = load::parse(file.key_at.file, text).findings;
    let (at, why) = errors.iter().find_map(|error| {
        Some((
            error.location,
            error.message.strip_prefix("this is not YAML: ")?,
        ))
    })?;
    let before = text.get(..at.start as usize).unwrap_or(text);
    let line = before.matches('\n').count() + 1;
    let message = format!("`{}` is not valid YAML: {why}", file.key);
    let fix = format!("correct line {line} of the value");
    Some(
        Finding::new(&FLX029, file.key_at, message)
            .about(map)
            .fix(fix),
    )
}
