//! Objects that several Kustomizations apply.

use std::collections::{BTreeSet, HashMap};

use crate::certainty::Certainty;
use crate::duration;
use crate::finding::{Finding, Severity};
use crate::graph::{Graph, KUSTOMIZE_GROUP, Key, Kustomization, key_of};
use crate::kustomize::{Id, Object};
use crate::rules::{Context, Rule};
use crate::yaml::{Node, Value};

/// An object with two owners.
pub(crate) static FLX016: Rule = Rule {
    id: "FLX016",
    title: "an object is applied by one Kustomization",
    severity: Severity::Error,
    consequence: "the two change it back and forth, and removing one of them removes the object of the other",
    fix: "leave the object to one of the two",
    page: include_str!("../pages/FLX016.md"),
};

/// The consequence if the two agree on the object.
const PRUNED: &str = "removing one of the two removes the object until the other one reconciles";

/// Fields by which Kustomizations may create different objects from the same files.
const CHANGES: [&str; 5] = [
    "patches",
    "postBuild",
    "components",
    "namePrefix",
    "nameSuffix",
];

/// Fields whose keys have no defaults.
const DATA: [&str; 4] = ["binaryData", "data", "stringData", "values"];

/// Fields that say how often or how long a controller tries.
const TIMINGS: [&str; 4] = ["interval", "refreshInterval", "retryInterval", "timeout"];

/// How far an item of a list is looked for in another version of the list.
const MAX_MOVE: usize = 16;

/// Checks the rules of this module.
pub(crate) fn check(context: &Context<'_>) -> Vec<Finding> {
    let graph = context.graph;
    let (mut findings, same) = same_path(graph);
    let mut owners: HashMap<(String, Id), (&Kustomization, &Object)> = HashMap::new();
    for (kustomization, object) in graph.objects() {
        // Variables may lead to different names.
        if object.name().contains("${")
            || object.namespace().contains("${")
            || kustomization.certainty != Certainty::Proven
        {
            continue;
        }
        let place = (cluster(kustomization), object.id());
        let Some((owner, other)) = owners.insert(place, (kustomization, object)) else {
            continue;
        };
        let pair = (owner.key(), kustomization.key());
        if owner.key() != kustomization.key() && !same.contains(&pair) {
            let is_own = object.is(KUSTOMIZE_GROUP, "Kustomization")
                && [&pair.0, &pair.1].contains(&&key_of(object));
            findings.push(match is_own {
                true => applies_itself(object),
                false => two_owners([(owner, other), (kustomization, object)]),
            });
        }
    }
    findings
}

/// A Kustomization, and its version of an object.
type Version<'a> = (&'a Kustomization, &'a Object);

fn two_owners(versions: [Version<'_>; 2]) -> Finding {
    let [(owner, _), (_, object)] = versions;
    let (namespace, name) = owner.key();
    let message = format!("Kustomization {namespace}/{name} applies this object too");
    let finding = Finding::new(&FLX016, object.name_at(), message).about(object);
    let is_left_alone = versions.iter().any(|(_, object)| {
        let policy = object.metadata("annotations", "kustomize.toolkit.fluxcd.io/ssa");
        policy.is_some_and(|it| ["ifnotpresent", "ignore"].contains(&&*it.to_lowercase()))
    });
    let is_encrypted = versions.iter().any(|(_, it)| it.node.get("sops").is_some());
    let [(one, one_metadata), (other, other_metadata)] = versions.map(content);
    let is_same = |a: &Node, b: &Node| a == b || a.to_json() == b.to_json();
    match (is_same(&one, &other), one_metadata == other_metadata) {
        (true, true) => finding.severity(Severity::Info).consequence(PRUNED),
        _ if is_left_alone => finding.severity(Severity::Info).consequence(PRUNED),
        (false, _) if !is_encrypted && contradict(&one, &other, false) => finding,
        _ => finding.warning_if_new(),
    }
}

/// True if two versions of an object cannot mean the same. A field that only one of them has may have its default
/// value, unless it `is_data`. A list may have any order, and timings do not change what runs.
fn contradict(one: &Node, other: &Node, is_data: bool) -> bool {
    if one.is_unknown() || other.is_unknown() {
        return false;
    }
    match (&one.value, &other.value) {
        (Value::Mapping(_), Value::Mapping(_)) => {
            let has_more =
                |a: &Node, b: &Node| a.fields().iter().any(|it| b.get(&it.key).is_none());
            let fields = one.fields().iter();
            let mut fields = fields.filter(|it| is_data || !TIMINGS.contains(&&*it.key));
            is_data && (has_more(one, other) || has_more(other, one))
                || fields.any(|field| {
                    let is_data = is_data || DATA.contains(&&*field.key);
                    let same = other.get(&field.key);
                    same.is_some_and(|same| contradict(&field.node, same, is_data))
                })
        }
        (Value::Sequence(_), Value::Sequence(_)) => {
            let (items, others) = (one.items(), other.items());
            // Comparing all pairs is only affordable for short lists.
            let is_new = |(index, item): (usize, &Node)| {
                let near = index.saturating_sub(MAX_MOVE)..others.len().min(index + MAX_MOVE);
                others[near].iter().all(|it| contradict(item, it, is_data))
            };
            items.len() != others.len() || items.iter().enumerate().any(is_new)
        }
        _ if one.is_null() || other.is_null() => false,
        _ => match one.scalar_text().zip(other.scalar_text()) {
            Some((a, b)) => {
                let is_same_time =
                    duration::parse(a).is_some_and(|it| duration::parse(b) == Some(it));
                a.trim_end_matches(['/', '\n']) != b.trim_end_matches(['/', '\n']) && !is_same_time
            }
            None => true,
        },
    }
}

/// The content of an object, and its labels and annotations. Those that only name its owner, by `commonMetadata` or
/// the usual labels, are left out: it does no harm if they change.
fn content<'a>((owner, object): Version<'a>) -> (Node, BTreeSet<(&'a str, Option<&'a str>)>) {
    let mut node = object.node.clone();
    for key in ["apiVersion", "metadata", "sops"] {
        node.remove(key);
    }
    let pairs = ["labels", "annotations"].into_iter().flat_map(|field| {
        let common = owner.object.spec(&["commonMetadata", field]);
        let all = object
            .node
            .path(&["metadata", field])
            .into_iter()
            .flat_map(Node::fields);
        all.filter(move |pair| {
            !pair.key.starts_with("app.kubernetes.io/")
                && common.is_none_or(|it| it.get(&pair.key).is_none())
        })
    });
    (
        node,
        pairs
            .map(|pair| (&*pair.key, pair.node.scalar_text()))
            .collect(),
    )
}

/// A Kustomization that its parent applies, and whose path also contains its own file.
fn applies_itself(object: &Object) -> Finding {
    let message = "its path contains its own file, so both it and its parent apply it";
    Finding::new(&FLX016, object.spec_field_at("path"), message)
        .about(object)
        .severity(Severity::Info)
        .consequence(PRUNED)
        .fix("point the path at a directory that does not contain this file")
}

/// The remote cluster of a Kustomization, by its `kubeConfig`; empty for its own one.
fn cluster(kustomization: &Kustomization) -> String {
    let access = kustomization.spec("kubeConfig");
    let access = access.filter(|access| !access.fields().is_empty());
    // The Secret of `kubeConfig` is in the namespace of the Kustomization.
    let namespace = kustomization.object.namespace();
    access.map_or_else(String::new, |access| {
        format!("{namespace} {}", access.to_json())
    })
}

/// Kustomizations with the same path and namespace: one finding for all their objects.
fn same_path(graph: &Graph) -> (Vec<Finding>, BTreeSet<(Key, Key)>) {
    let mut findings = Vec::new();
    let mut pairs = BTreeSet::new();
    let mut known: HashMap<[String; 3], &Kustomization> = HashMap::new();
    for kustomization in graph
        .kustomizations
        .values()
        .filter(|known| known.is_here && known.certainty == Certainty::Proven)
    {
        let text = |key| {
            kustomization
                .spec(key)
                .and_then(Node::text)
                .unwrap_or_default()
        };
        let path = text("path")
            .trim_start_matches("./")
            .trim_end_matches('/')
            .to_owned();
        let target = text("targetNamespace").to_owned();
        let is_changed =
            |known: &Kustomization| CHANGES.iter().any(|field| known.spec(field).is_some());
        let place = [cluster(kustomization), path, target];
        let Some(other) = known.insert(place, kustomization) else {
            continue;
        };
        if (is_changed(kustomization) || is_changed(other))
            && kustomization
                .objects
                .iter()
                .all(|object| !makes(other, object))
        {
            continue;
        }
        pairs.insert((other.key(), kustomization.key()));
        let (namespace, name) = other.key();
        let message =
            format!("Kustomization {namespace}/{name} applies this path into the same namespace");
        let object = &kustomization.object;
        let finding = Finding::new(&FLX016, object.spec_field_at("path"), message).about(object);
        let finding = finding.warning_if_new();
        findings.push(finding.fix("correct the path, or remove one of the two"));
    }
    (findings, pairs)
}

fn makes(kustomization: &Kustomization, object: &Object) -> bool {
    let id = object.id();
    kustomization.objects.iter().any(|object| object.id() == id)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::config::Config;
    use crate::graph::Clusters;
    use crate::{disk, rules};

    #[test]
    fn a_kustomization_in_its_own_path_is_judged_with_what_its_parent_applies() {
        let root = concat!(
            env!("CARGO_MANIFEST_DIR"),
            "/tests/rules/FLX016-itself/wrong"
        );
        let repository = disk::load(std::path::Path::new(root)).unwrap();
        let (clusters, settings) = (Clusters::of(&repository), Config::default().settings);
        let findings = rules::check_for(&rules::all(), &repository, &clusters, &settings);
        let found = Vec::from_iter(findings.iter().map(|it| (it.rule.id, it.severity)));
        assert_eq!(found, [(FLX016.id, Severity::Info)]);
    }
}
