//! kustomize components whose Namespace is a placeholder for that of the user.

use std::collections::BTreeSet;

use crate::finding::{Finding, Severity};
use crate::graph::Graph;
use crate::kustomize::{self, Object};
use crate::load::Repository;
use crate::rules::{Rule, Whole};
use crate::source::Location;
use crate::yaml::Node;

/// A component in a kustomization without `namespace`.
pub(crate) static FLX020: Rule = Rule {
    id: "FLX020",
    title: "a kustomization gives its namespace to a component that needs one",
    severity: Severity::Error,
    consequence: "a Namespace with the component's placeholder name is created, and the component's objects end up in the wrong namespace",
    fix: "add `namespace:` to the kustomization",
    page: include_str!("../pages/FLX020.md"),
};

/// Checks the rules of this module.
pub(crate) fn check(whole: &Whole<'_>) -> Vec<Finding> {
    let repository = whole.repository;
    let left = left_as_written(whole.clusters);
    let mut findings = Vec::new();
    for folder in kustomize::folders(repository) {
        let Some(root) = kustomize::kustomization_of(repository, &folder) else {
            continue;
        };
        let components = root.get("components").map_or(&[][..], Node::items);
        if root.get("namespace").is_some() || components.is_empty() {
            continue;
        }
        for entry in components {
            let path = entry.text().and_then(|path| kustomize::join(&folder, path));
            let placeholder = path.and_then(|path| placeholder(repository, &path));
            // An outer kustomization may still set it.
            if placeholder.is_some_and(|namespace| left.contains(&namespace.at)) {
                let message = "the component needs a namespace, and this kustomization gives none";
                findings.push(Finding::new(&FLX020, entry.at, message));
            }
        }
    }
    findings
}

/// Locations of the Namespaces that are applied under their original names.
fn left_as_written(clusters: &[Graph]) -> BTreeSet<Location> {
    let applied = clusters.iter().flat_map(Graph::objects);
    let left = applied
        .filter(|(_, object)| object.is("", "Namespace") && object.name() == object.written_name());
    left.map(|(_, object)| object.node.at).collect()
}

/// The Namespace of a component with other objects that have no namespace.
fn placeholder<'a>(repository: &'a Repository, folder: &str) -> Option<&'a Node> {
    let root = kustomize::kustomization_of(repository, folder)?;
    let entries = root.get("resources").map_or(&[][..], Node::items).iter();
    let files = entries.filter_map(|entry| {
        let path = kustomize::join(folder, entry.text()?)?;
        repository.sources.find(&path)
    });
    let documents: Vec<&Node> = files
        .flat_map(|file| repository.documents_of(file))
        .map(|document| &document.root)
        .collect();
    let objects = documents
        .iter()
        .filter_map(|node| Object::new((*node).clone()));
    let mut needing =
        objects.filter(|object| kustomize::is_namespaced(object) && object.namespace().is_empty());
    let is_namespace = |node: &&&Node| {
        node.text_of("kind") == Some("Namespace") && node.text_of("apiVersion") == Some("v1")
    };
    needing.next()?;
    documents.iter().find(is_namespace).copied()
}
