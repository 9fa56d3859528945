//! Release names: length and uniqueness.

use std::collections::HashMap;

use crate::api_groups::HELM_GROUP;
use crate::finding::{Finding, Severity};
use crate::kustomize::Object;
use crate::rules::{Context, Rule};
use crate::yaml::Node;

/// A release name that is too long or not unique.
pub static HR006: Rule = Rule {
    id: "HR006",
    title: "the name of a release is short enough, and used once",
    severity: Severity::Error,
    consequence: "Helm refuses the release, or two HelmReleases overwrite each other",
    fix: "set another `releaseName`",
    page: include_str!("../pages/HR006.md"),
};

/// Helm's limit.
pub(crate) const MAX_NAME: usize = 53;

/// Checks the rules of this module.
pub fn check(context: &Context<'_>) -> Vec<Finding> {
    let mut findings = Vec::new();
    let mut known: HashMap<[String; 3], &Object> = HashMap::new();
    let applied = context.graph.objects();
    for (by, release) in applied.filter(|(_, object)| object.is(HELM_GROUP, "HelmRelease")) {
        let name = name(release);
        if name.contains("${") {
            continue;
        }
        findings.extend(too_long(release, &name));
        let cluster = [&by.object, release].map(remote_cluster).join("\n");
        let key = [cluster, storage_namespace(release).to_owned(), name.clone()];
        if let Some(other) = known
            .insert(key, release)
            .filter(|other| other.id() != release.id())
        {
            let message = format!(
                "{} makes a release {name:?} in the same namespace",
                other.display_name()
            );
            let at = written(release).map_or(release.name_at(), |node| node.at);
            findings.push(Finding::new(&HR006, at, message).about(release));
        }
    }
    findings
}

/// The cluster to which a Kustomization or HelmRelease applies its objects; empty for its own one.
fn remote_cluster(object: &Object) -> String {
    let access = object
        .spec(&["kubeConfig"])
        .filter(|access| !access.fields().is_empty());
    // The Secret of `kubeConfig` is in the namespace of the object.
    access.map_or_else(String::new, |access| {
        format!("{} {}", object.namespace(), access.to_json())
    })
}

fn written(release: &Object) -> Option<&Node> {
    release.spec(&["releaseName"])
}

/// The release name, before Flux shortens it.
pub(crate) fn name(release: &Object) -> String {
    if let Some(name) = written(release).and_then(Node::text) {
        return name.to_owned();
    }
    match release.spec(&["targetNamespace"]).and_then(Node::text) {
        Some(target) => format!("{target}-{}", release.name()),
        None => release.name().to_owned(),
    }
}

fn storage_namespace(release: &Object) -> &str {
    let storage = release.spec(&["storageNamespace"]).and_then(Node::text);
    storage.unwrap_or(release.namespace())
}

fn too_long(release: &Object, name: &str) -> Option<Finding> {
    let length = name.len();
    if length <= MAX_NAME {
        return None;
    }
    let message =
        format!("the release name {name:?} has {length} characters; Helm takes {MAX_NAME}");
    if let Some(node) = written(release) {
        return Some(Finding::new(&HR006, node.at, message).about(release));
    }
    let finding = Finding::new(&HR006, release.name_at(), message).about(release);
    let finding = finding
        .severity(Severity::Info)
        .fix("set a shorter `releaseName`");
    Some(finding.consequence(
        "Flux truncates the name and adds a hash, so the release cannot be found by its name",
    ))
}
