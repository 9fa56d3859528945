//! Habits: rules of taste that most objects of a repository do not follow. That is a decision, and no oversight.

use std::collections::HashSet;

use crate::finding::Finding;
use crate::graph::{Graph, HELM_GROUP, KUSTOMIZE_GROUP};

use super::Rule;
use super::flux::timing::FLX013;
use super::helm::resources::HR005;

/// The rules, each with the kind that it is about.
static OF_TASTE: [(&Rule, &str, &str); 2] = [
    (&FLX013, KUSTOMIZE_GROUP, "Kustomization"),
    (&HR005, HELM_GROUP, "HelmRelease"),
];

/// Fewer objects are no habit.
const AT_LEAST: usize = 3;

/// The rules against which a repository has a habit.
pub(crate) fn of(findings: &[Finding], clusters: &[Graph]) -> Vec<&'static Rule> {
    let habits = OF_TASTE.iter().filter(|(rule, group, kind)| {
        let against = findings
            .iter()
            .filter(|finding| finding.rule.id == rule.id)
            .count();
        let objects = clusters.iter().flat_map(|graph| {
            let kustomizations = graph.kustomizations.values().map(|known| &known.object);
            kustomizations.chain(graph.helm_releases())
        });
        let all: HashSet<_> = objects
            .filter(|object| object.is(group, kind))
            .map(|object| object.node.at)
            .collect();
        against >= AT_LEAST && 2 * against > all.len()
    });
    habits.map(|(rule, ..)| *rule).collect()
}
