//! The script `check-flux-config`: six checks of files, and a tally of intervals.
//!
//! The script searched for words; here, objects are checked, so that a comment is not a setting. If the only
//! `resources` in a file is commented out, the script accepted it: that is still a finding, but only of severity
//! `info`, so that the number of warnings is the same. As in the script, a file counts once for each check, and the
//! root Kustomizations of a cluster do not count.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

use crate::finding::{Finding, Severity};
use crate::graph::{Graph, HELM_GROUP, KUSTOMIZE_GROUP};
use crate::kustomize::Object;
use crate::load::Repository;
use crate::rules::Rule;
use crate::rules::check_flux_config::{CFC001, CFC002, CFC003, CFC004, CFC005, CFC006, RULES};
use crate::source::{FileId, Location};
use crate::yaml::{Node, Value};

/// Findings, one for each file and check.
pub(super) fn check(repository: &Repository, clusters: &[Graph]) -> Vec<Finding> {
    let mut found = BTreeSet::new();
    let mut findings = Vec::new();
    for (graph, object) in looked_at(clusters) {
        let file = object.node.at.file;
        for (rule, at, message) in mistakes(graph, object) {
            if found.insert((file, rule.id)) {
                let finding = Finding::new(rule, at, message).about(object);
                let is_thought_of = rule.id == CFC006.id && comments_on_resources(repository, file);
                findings.push(if is_thought_of {
                    finding.severity(Severity::Info)
                } else {
                    finding
                });
            }
        }
    }
    findings
}

/// One line for each check, with the number of files that fail it.
pub fn tally(findings: &[Finding]) -> String {
    let lines = RULES.iter().map(|rule| {
        let counts = |finding: &&Finding| {
            finding.rule.id == rule.id && finding.severity == Severity::Warning
        };
        let files = findings.iter().filter(counts).count();
        format!("files against {}, {}: {files}\n", rule.id, rule.title)
    });
    lines.collect()
}

/// Kustomizations and HelmReleases that a Kustomization applies.
fn looked_at(clusters: &[Graph]) -> impl Iterator<Item = (&Graph, &Object)> {
    let objects = clusters.iter().flat_map(|graph| {
        let objects = graph
            .objects()
            .filter(|(by, object)| !by.is_made_of_sync() || is_release(object));
        objects.map(move |(_, object)| (graph, object))
    });
    objects.filter(|(_, object)| is_release(object) || object.is(KUSTOMIZE_GROUP, "Kustomization"))
}

fn is_release(object: &Object) -> bool {
    object.is(HELM_GROUP, "HelmRelease")
}

type Mistake = (&'static Rule, Location, &'static str);

fn mistakes(graph: &Graph, object: &Object) -> Vec<Mistake> {
    let spec = |path: &[&str]| object.node.get("spec").and_then(|spec| spec.path(path));
    let at = object
        .node
        .field("spec")
        .map_or(object.node.at, |spec| spec.key_at);
    let mut mistakes = Vec::new();
    if is_release(object) {
        for action in ["install", "upgrade"] {
            let retries = spec(&[action, "remediation", "retries"]);
            let retries = retries.filter(|retries| retries.to_json() == -1);
            let message = "`retries` is -1";
            mistakes.extend(retries.map(|retries| (&CFC001, retries.at, message)));
        }
        if !spec(&["values"]).is_some_and(has_resources) {
            mistakes.push((&CFC006, at, "the values have no `resources`"));
        }
    } else {
        for (field, rule, message) in [
            ("healthChecks", &CFC002, "it has no `healthChecks`"),
            ("wait", &CFC003, "it has no `wait`"),
            ("timeout", &CFC004, "it has no `timeout`"),
        ] {
            if spec(&[field]).is_none() {
                mistakes.push((rule, at, message));
            }
        }
    }
    for path in [&["sourceRef"][..], &["chart", "spec", "sourceRef"]] {
        let reference = spec(path).filter(|reference| reference.get("namespace").is_none());
        if let Some(reference) = reference.filter(|reference| !is_beside(graph, object, reference))
        {
            let message = "its `sourceRef` has no `namespace`";
            mistakes.push((&CFC005, reference.at, message));
        }
    }
    mistakes
}

/// True if the source is in the namespace of the object.
fn is_beside(graph: &Graph, object: &Object, reference: &Node) -> bool {
    graph.objects().any(|(_, source)| {
        Some(source.kind()) == reference.text_of("kind")
            && Some(source.name()) == reference.text_of("name")
            && source.namespace() == object.namespace()
    })
}

fn has_resources(node: &Node) -> bool {
    match &node.value {
        Value::Mapping(fields) => fields
            .iter()
            .any(|field| &*field.key == "resources" || has_resources(&field.node)),
        Value::Sequence(items) => items.iter().any(has_resources),
        _ => false,
    }
}

fn comments_on_resources(repository: &Repository, file: FileId) -> bool {
    let mut lines = repository.sources.get(file).text.lines();
    lines.any(|line| {
        let comment = line.trim_start().strip_prefix('#');
        comment.is_some_and(|comment| comment.trim_start().starts_with("resources:"))
    })
}

/// Number of occurrences of each interval, by kind.
#[derive(Debug, Default, PartialEq, Eq)]
pub struct Intervals(BTreeMap<&'static str, BTreeMap<String, usize>>);

impl Intervals {
    /// Counts the intervals of all objects, and the first `interval` in each file with such an object, which may be
    /// that of a source.
    pub fn of(repository: &Repository, clusters: &[Graph]) -> Self {
        let mut intervals = Self::default();
        let mut files = BTreeSet::new();
        for (_, object) in looked_at(clusters) {
            let interval = object.node.path(&["spec", "interval"]);
            let text = interval.and_then(Node::scalar_text).unwrap_or("none");
            let (kind, in_files) = if is_release(object) {
                ("HelmRelease", "first in a file with a HelmRelease")
            } else {
                ("Kustomization", "first in a file with a Kustomization")
            };
            intervals.count(kind, text);
            if files.insert((object.node.at.file, in_files)) {
                let first = first_interval(repository, object.node.at.file);
                intervals.count(in_files, first.unwrap_or("none"));
            }
        }
        intervals
    }

    fn count(&mut self, kind: &'static str, interval: &str) {
        let counts = self.0.entry(kind).or_default();
        *counts.entry(interval.to_owned()).or_default() += 1;
    }
}

fn first_interval(repository: &Repository, file: FileId) -> Option<&str> {
    let documents = repository.documents_of(file).iter();
    let mut intervals = documents.filter_map(|document| {
        let interval = document.root.path(&["spec", "interval"]);
        interval.and_then(Node::scalar_text)
    });
    intervals.next()
}

/// A line for each kind, the most frequent interval first.
impl fmt::Display for Intervals {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        for (kind, counts) in &self.0 {
            let mut counts: Vec<_> = counts.iter().collect();
            counts.sort_by_key(|(interval, count)| (std::cmp::Reverse(**count), *interval));
            let counts: Vec<_> = counts
                .into_iter()
                .map(|(interval, count)| format!("{interval} ×{count}"))
                .collect();
            writeln!(formatter, "intervals, {kind}: {}", counts.join(", "))?;
        }
        Ok(())
    }
}
