//! `dependsOn`: missing dependencies, cycles, and dependencies without a meaningful readiness.

use std::collections::{BTreeMap, BTreeSet};

use crate::finding::{Finding, Severity};
use crate::graph::{self, Graph, Key, Kustomization, key_of};
use crate::kustomize::Object;
use crate::rules::{Context, Rule};
use crate::source::Location;
use crate::yaml::Node;

/// A missing dependency.
pub(crate) static FLX003: Rule = Rule {
    id: "FLX003",
    title: "what a Kustomization or HelmRelease depends on exists",
    severity: Severity::Error,
    consequence: "it stays DependencyNotReady, and nothing of it is ever applied",
    fix: "correct the name or the namespace of the dependency",
    page: include_str!("../pages/FLX003.md"),
};

/// A dependency cycle.
pub(crate) static FLX004: Rule = Rule {
    id: "FLX004",
    title: "Kustomizations and HelmReleases have no circular dependencies",
    severity: Severity::Error,
    consequence: "none of them is ever applied",
    fix: "remove one of the dependencies",
    page: include_str!("../pages/FLX004.md"),
};

/// A dependency that becomes ready before its objects.
pub(crate) static FLX005: Rule = Rule {
    id: "FLX005",
    title: "a Kustomization that others depend on checks that its objects are ready",
    severity: Severity::Info,
    consequence: "what depends on it begins as soon as it is applied, before it works",
    fix: "set `wait: true` on the dependency, or give it `healthChecks`",
    page: include_str!("../pages/FLX005.md"),
};

/// Checks the rules of this module.
pub(crate) fn check(context: &Context<'_>) -> Vec<Finding> {
    let graph = context.graph;
    let kustomizations = graph
        .kustomizations
        .values()
        .map(|known| (known.key(), &known.object));
    let releases = graph
        .helm_releases()
        .map(|release| (key_of(release), release));
    let kustomizations = Objects::from_iter(kustomizations);
    let releases = Objects::from_iter(releases);
    let mut findings = Vec::new();
    for objects in [&kustomizations, &releases] {
        for object in objects.values() {
            findings.extend(dangling(context, objects, object));
        }
    }
    let awaited = |key: &Key| {
        let known = graph.kustomizations.get(key);
        known.map_or_else(Vec::new, Kustomization::awaited)
    };
    findings.extend(circles(&kustomizations, &awaited));
    findings.extend(circles(&releases, &|_| Vec::new()));
    for kustomization in graph.kustomizations.values() {
        findings.extend(weak(graph, kustomization));
    }
    findings
}

/// The possible dependencies, by namespace and name.
type Objects<'a> = BTreeMap<Key, &'a Object>;

fn dangling(context: &Context<'_>, objects: &Objects<'_>, object: &Object) -> Vec<Finding> {
    let mut findings = Vec::new();
    for (key, entry) in graph::dependencies(object) {
        let (namespace, name) = &key;
        let kind = object.kind();
        let is_outside = || context.settings.is_outside(kind, namespace, name);
        if objects.contains_key(&key)
            || name.contains("${")
            || namespace.contains("${")
            || is_outside()
        {
            continue;
        }
        let message = format!("it depends on {kind} {namespace}/{name}, which does not exist");
        let finding = Finding::new(&FLX003, name_of(entry), message).about(object);
        let finding = match elsewhere(objects, name) {
            Some(namespace) => finding.fix(format!(
                "set `namespace: {namespace}`, where there is one of this name"
            )),
            None => finding,
        };
        findings.push(context.missing(finding, object.group(), kind, namespace, name));
    }
    findings
}

fn weak(graph: &Graph, kustomization: &Kustomization) -> Vec<Finding> {
    let mut findings = Vec::new();
    for (key, entry) in kustomization.dependencies() {
        let provider = graph.kustomizations.get(&key);
        if let Some(provider) = provider.filter(|provider| !provider.signals_readiness()) {
            let (namespace, name) = &key;
            let message = format!(
                "it depends on Kustomization {namespace}/{name}, which has neither `wait` nor `healthChecks`"
            );
            let mut finding = Finding::new(&FLX005, name_of(entry), message);
            if graph.ahead_of(&kustomization.key()).begun.contains(&key) {
                finding = finding.fix(format!("remove the dependency: {name} creates this Kustomization, and so is applied before it"));
            } else if graph.cannot_wait(provider) {
                finding = finding
                    .fix("give the dependency `healthChecks` for the objects that are needed");
            }
            findings.push(finding.about(&kustomization.object));
        }
    }
    findings
}

fn name_of(entry: &Node) -> Location {
    entry.get("name").map_or(entry.at, |name| name.at)
}

/// The only namespace with an object of this name.
fn elsewhere(objects: &Objects<'_>, name: &str) -> Option<String> {
    let mut namespaces = objects.keys().filter(|(_, known)| known == name);
    let (namespace, _) = namespaces.next()?;
    namespaces.next().is_none().then(|| namespace.clone())
}

/// Returns the Kustomizations that must be ready before this one, besides its `dependsOn`.
type Awaited<'a> = &'a dyn Fn(&Key) -> Vec<(Key, Location)>;

/// One finding for each cycle, located at one of its dependencies.
fn circles(objects: &Objects<'_>, awaited: Awaited<'_>) -> Vec<Finding> {
    let next = |key: &Key| {
        let awaited = awaited(key).into_iter().map(|(key, _)| key);
        let known = objects.get(key).into_iter();
        let needed = known.flat_map(|known| graph::dependencies(known));
        awaited.chain(needed.map(|(key, _)| key)).collect()
    };
    let mut finished = BTreeSet::new();
    let mut findings = Vec::new();
    for start in objects.keys() {
        if let Some(circle) = circle_from(&next, start, &mut finished) {
            findings.push(closed(objects, circle));
        }
    }
    findings
}

/// Reports a cycle, in which each object depends on the next one.
fn closed(objects: &Objects<'_>, mut circle: Vec<Key>) -> Finding {
    let entry = |circle: &[Key], index: usize| {
        let next = &circle[(index + 1) % circle.len()];
        let mut needed = graph::dependencies(objects[&circle[index]]);
        needed.find_map(|(key, entry)| (key == *next).then(|| name_of(entry)))
    };
    let has_entry = |index: &usize| entry(&circle, *index).is_some();
    let (with, without): (Vec<_>, Vec<_>) = (0..circle.len()).partition(has_entry);
    circle.rotate_left(with.first().copied().unwrap_or_default());
    let first = objects[&circle[0]];
    let at = entry(&circle, 0).unwrap_or(first.node.at);
    let names = circle.iter().chain([&circle[0]]);
    let names: Vec<_> = names
        .map(|(namespace, name)| format!("{namespace}/{name}"))
        .collect();
    let message = format!("it waits for itself: {}", names.join(" -> "));
    let finding = Finding::new(&FLX004, at, message).about(first);
    if without.is_empty() {
        return finding;
    }
    finding.fix("remove the dependency: a Kustomization that waits for its objects also waits for the Kustomizations that it creates")
}

/// A cycle that is reachable from `start` and has no finished object. `next` returns dependencies. Depth-first,
/// without recursion.
fn circle_from(
    next: &dyn Fn(&Key) -> Vec<Key>,
    start: &Key,
    finished: &mut BTreeSet<Key>,
) -> Option<Vec<Key>> {
    let mut path: Vec<(Key, Vec<Key>)> = Vec::new();
    let mut circle = None;
    let open = |key: &Key| (key.clone(), next(key));
    if !finished.contains(start) {
        path.push(open(start));
    }
    while let Some((key, next)) = path.last_mut() {
        let Some(next) = next.pop() else {
            finished.insert(key.clone());
            path.pop();
            continue;
        };
        if let Some(begin) = path.iter().position(|(open, _)| *open == next) {
            circle
                .get_or_insert_with(|| path[begin..].iter().map(|(key, _)| key.clone()).collect());
        } else if !finished.contains(&next) {
            path.push(open(&next));
        }
    }
    circle
}
