//! Floating image tags.

use crate::finding::{Finding, Severity};
use crate::graph::Graph;
use crate::rules::{Context, Rule};
use crate::yaml::Node;

use super::pods::workloads;

/// An image with a floating tag.
pub(crate) static WKL003: Rule = Rule {
    id: "WKL003",
    title: "an image has a fixed tag or a digest",
    severity: Severity::Info,
    consequence: "another version runs after a restart, on some nodes, without a commit here",
    fix: "write the tag of a release, or a digest",
    page: include_str!("../pages/WKL003.md"),
};

/// Checks the rules of this module.
pub(crate) fn check(context: &Context<'_>) -> Vec<Finding> {
    let graph = context.graph;
    let mut findings = Vec::new();
    for workload in workloads(graph) {
        for image in workload
            .all_containers()
            .filter_map(|container| container.get("image"))
        {
            if let Some(message) = image.text().and_then(moves) {
                findings.push(Finding::new(&WKL003, image.at, message).about(workload.object));
            }
        }
    }
    findings.extend(in_values(graph));
    findings
}

/// Tags that are moved from one image to the next.
const MOVING: [&str; 9] = [
    "canary", "dev", "develop", "edge", "latest", "main", "master", "nightly", "stable",
];

fn moves(image: &str) -> Option<String> {
    if image.contains("${") || image.contains('@') {
        return None;
    }
    let name = image.rsplit('/').next().unwrap_or(image);
    match name.split_once(':') {
        None => Some(format!("the image {image} has no tag")),
        Some((_, tag)) if MOVING.contains(&tag) => Some(format!(
            "the image {image} has the tag `{tag}`, which moves"
        )),
        Some(_) => None,
    }
}

/// Floating tags beside `repository` in the values of a chart.
fn in_values(graph: &Graph) -> Vec<Finding> {
    let mut findings = Vec::new();
    for release in graph.helm_releases() {
        let mut open: Vec<&Node> = release.spec(&["values"]).into_iter().collect();
        while let Some(node) = open.pop() {
            let has_digest = node
                .text_of("digest")
                .is_some_and(|digest| !digest.is_empty());
            if let (Some(tag), Some(repository)) = (node.get("tag"), node.text_of("repository"))
                && !has_digest
            {
                let message = tag
                    .text()
                    .and_then(|tag| moves(&format!("{repository}:{tag}")));
                let findings_of_tag = message.map(|message| Finding::new(&WKL003, tag.at, message));
                findings.extend(findings_of_tag.map(|finding| finding.about(release)));
            }
            open.extend(node.fields().iter().map(|field| &field.node));
            open.extend(node.items());
        }
    }
    findings
}
