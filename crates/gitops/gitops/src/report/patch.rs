//! Patches of a parent Kustomization that correct many objects at once.

use std::collections::{BTreeSet, HashMap};

use crate::finding::{Finding, ObjectName};
use crate::graph::{Graph, HELM_GROUP, KUSTOMIZE_GROUP};

/// The Kustomization that applies each Kustomization and HelmRelease.
#[derive(Debug, Default)]
pub(super) struct Parents(HashMap<ObjectName, ObjectName>);

impl Parents {
    pub(super) fn of(clusters: &[Graph]) -> Self {
        let applied = clusters.iter().flat_map(Graph::objects);
        let applied = applied.filter(|(parent, object)| {
            [HELM_GROUP, KUSTOMIZE_GROUP].contains(&object.group()) && !parent.is_made_of_sync()
        });
        Self(
            applied
                .map(|(parent, object)| (object.display_name(), parent.object.display_name()))
                .collect(),
        )
    }
}

/// The fix and its patch, if one Kustomization applies several of the objects and a field corrects them.
pub(super) fn for_all(places: &[&Finding], parents: &Parents) -> Option<(String, String)> {
    const KUSTOMIZATION: (&str, &str, &str) = (KUSTOMIZE_GROUP, "v1", "Kustomization");
    let rule = places[0].rule;
    let ((group, version, kind), spec) = match rule.id {
        "FLX009" => (KUSTOMIZATION, "timeout: 5m"),
        "FLX013" => (KUSTOMIZATION, "retryInterval: 2m"),
        "HR001" | "HR002" => (
            (HELM_GROUP, "v2", "HelmRelease"),
            "install: {remediation: {retries: 3}}, upgrade: {remediation: {retries: 3}}",
        ),
        _ => return None,
    };
    let objects: BTreeSet<&ObjectName> = places
        .iter()
        .filter(|place| place.fix == rule.fix)
        .filter_map(|place| place.object.as_ref())
        .collect();
    let mut children: HashMap<&ObjectName, Vec<&str>> = HashMap::new();
    for object in &objects {
        if let Some(parent) = parents.0.get(object) {
            children.entry(parent).or_default().push(&object.name);
        }
    }
    let (parent, names) = children
        .into_iter()
        .max_by_key(|(parent, names)| (names.len(), *parent))?;
    if names.len() < 2 {
        return None;
    }
    // A patch overrides what the other objects set.
    let siblings = parents
        .0
        .iter()
        .filter(|(child, by)| child.kind == kind && *by == parent)
        .count();
    let only = if siblings > names.len() {
        format!(", name: '({})'", names.join("|"))
    } else {
        String::new()
    };
    let others = match objects.len() - names.len() {
        0 => String::new(),
        others => format!(", and in the files of the other {others}"),
    };
    let fix = format!("set it in `spec.patches` of {parent}{others}");
    let patch = format!(
        "- target: {{group: {group}, kind: {kind}{only}}}
  patch: |-
    apiVersion: {group}/{version}
    kind: {kind}
    metadata: {{name: all}}
    spec: {{{spec}}}
"
    );
    Some((fix, patch))
}
