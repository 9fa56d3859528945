//! SOPS recipients: encrypted files against the `creation_rules` of `.sops.yaml`.

use std::cmp::Reverse;
use std::collections::BTreeSet;
use std::sync::Arc;

use regex::Regex;

use crate::finding::{Finding, Severity};
use crate::load::Repository;
use crate::pattern;
use crate::rules::{Rule, Whole};
use crate::yaml::{Node, Value};

use super::encryption::{about, is_encrypted};

/// A file with other recipients than its rule.
pub(crate) static SEC003: Rule = Rule {
    id: "SEC003",
    title: "an encrypted file follows the rules in `.sops.yaml`",
    severity: Severity::Warning,
    consequence: "an intended recipient cannot read the file, or a removed one still can",
    fix: "run `sops updatekeys` on the file",
    page: include_str!("../pages/SEC003.md"),
};

/// The name of the configuration.
const FILE: &str = ".sops.yaml";

/// Encrypted files that do not follow the rules. SOPS reads the configuration that is nearest to its working
/// directory, so each one around a file may apply.
pub(crate) fn check(whole: &Whole<'_>) -> Vec<Finding> {
    let repository = whole.repository;
    let configurations = configurations(repository);
    let mut findings = Vec::new();
    for document in &repository.documents {
        let root = &document.root;
        if !is_encrypted(root) {
            continue;
        }
        findings.extend(without_mac(root));
        let file = &repository.sources.get(document.file).path;
        let around = configurations.iter();
        let around = around.filter_map(|configuration| {
            let path = configuration.path_of(file)?;
            Some(against(configuration, path, root))
        });
        let around: Vec<_> = around.collect();
        if around.iter().all(|findings| !findings.is_empty()) {
            let nearest = around.into_iter().take(1).flatten();
            findings.extend(nearest.map(Finding::warning_if_new));
        }
    }
    findings
}

/// A creation rule: its files, and the age recipients, if it has only such.
struct CreationRule {
    path: Option<Arc<Regex>>,
    recipients: Option<BTreeSet<String>>,
}

/// A `.sops.yaml`.
struct Configuration<'a> {
    path: &'a str,
    rules: Vec<CreationRule>,
}

impl Configuration<'_> {
    /// The path of a file from the folder of the configuration; none if it is outside of that.
    fn path_of<'a>(&self, file: &'a str) -> Option<&'a str> {
        file.strip_prefix(self.path.strip_suffix(FILE)?)
    }
}

/// All configurations of a repository, innermost first.
fn configurations(repository: &Repository) -> Vec<Configuration<'_>> {
    let files = repository.sources.iter();
    let files = files.filter(|(_, file)| file.path.rsplit('/').next() == Some(FILE));
    let mut configurations: Vec<_> = files
        .filter_map(|(id, file)| {
            let root = &repository.documents_of(id).first()?.root;
            let rules = root.get("creation_rules")?.items().iter();
            Some(Configuration {
                path: &file.path,
                rules: rules.map(CreationRule::of).collect(),
            })
        })
        .collect();
    configurations.sort_by_key(|configuration| Reverse(configuration.path.len()));
    configurations
}

impl CreationRule {
    fn of(rule: &Node) -> Self {
        let text = rule.text_of("path_regex");
        // An unsupported pattern matches everything: nothing is reported for it.
        let path = text.and_then(pattern::compile);
        let others = [
            "key_groups",
            "kms",
            "pgp",
            "gcp_kms",
            "azure_keyvault",
            "hc_vault_transit_uri",
        ];
        let has_others = others.iter().any(|key| rule.get(key).is_some());
        let recipients = rule.get("age").filter(|_| !has_others).map(recipients);
        CreationRule { path, recipients }
    }
}

/// Parses recipients: a list, or one text with commas.
fn recipients(node: &Node) -> BTreeSet<String> {
    let texts: Vec<&str> = match &node.value {
        Value::Sequence(items) => items.iter().filter_map(Node::text).collect(),
        _ => node.text().into_iter().collect(),
    };
    let parts = texts.iter().flat_map(|text| text.split(','));
    parts
        .map(|part| part.trim().to_owned())
        .filter(|part| !part.is_empty())
        .collect()
}

fn without_mac(root: &Node) -> Option<Finding> {
    let sops = root
        .field("sops")
        .filter(|sops| sops.node.get("mac").is_none())?;
    let finding = Finding::new(&SEC003, sops.key_at, "the encrypted file has no `mac`");
    let finding =
        finding.consequence("the integrity of the file cannot be verified, and SOPS refuses it");
    Some(about(finding.fix("encrypt the file again"), root))
}

/// Checks an encrypted file against a configuration. `path` is relative to the folder of that.
fn against(configuration: &Configuration<'_>, path: &str, root: &Node) -> Vec<Finding> {
    let Some(field) = root.field("sops") else {
        return Vec::new();
    };
    let report = |at, message: String| about(Finding::new(&SEC003, at, message), root);
    let name = configuration.path;
    let mut rules = configuration.rules.iter();
    let fits = |rule: &&CreationRule| {
        rule.path
            .as_ref()
            .is_none_or(|pattern| pattern.is_match(path))
    };
    let Some(rule) = rules.find(fits) else {
        let finding = report(field.key_at, format!("no rule of {name} is for {path}"));
        let finding = finding
            .consequence("the next edit may encrypt it for the wrong recipients, or not at all");
        let fix = "add a rule whose `path_regex` matches the file, or move the file";
        return vec![finding.fix(fix)];
    };
    let Some(wanted) = &rule.recipients else {
        return Vec::new();
    };
    let mut findings = Vec::new();
    let entries = field.node.get("age").map_or(&[][..], Node::items);
    for entry in entries {
        let Some(recipient) = entry.get("recipient") else {
            continue;
        };
        if recipient.text().is_some_and(|name| !wanted.contains(name)) {
            let message =
                format!("the file is encrypted for a recipient who is not in its rule in {name}");
            findings.push(report(recipient.at, message));
        }
    }
    let has: BTreeSet<&str> = entries
        .iter()
        .filter_map(|entry| entry.text_of("recipient"))
        .collect();
    if wanted.iter().any(|name| !has.contains(name.as_str())) {
        let message =
            format!("the file is not encrypted for every recipient of its rule in {name}");
        findings.push(report(field.key_at, message));
    }
    findings
}
