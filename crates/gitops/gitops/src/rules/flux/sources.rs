//! `sourceRef` and `chartRef`: missing sources, and missing namespaces of sources.

use crate::certainty::Certainty;
use crate::finding::{Finding, Severity};
use crate::graph::{Graph, SOURCE_GROUP, SourceName, source_name};
use crate::kustomize::Object;
use crate::rules::{Context, Rule};
use crate::yaml::{Field, Node};

/// A missing source.
pub(crate) static FLX001: Rule = Rule {
    id: "FLX001",
    title: "the source of a Kustomization or HelmRelease exists",
    severity: Severity::Error,
    consequence: "the object is never ready: its source is not found",
    fix: "correct the kind, name or namespace of the source",
    page: include_str!("../pages/FLX001.md"),
};

/// A source in another namespace, without `namespace`.
pub(crate) static FLX002: Rule = Rule {
    id: "FLX002",
    title: "a `sourceRef` names the namespace of its source, where that is not its own",
    severity: Severity::Warning,
    consequence: "the source is looked for in the namespace of the object itself, and is not there",
    fix: "write the namespace of the source",
    page: include_str!("../pages/FLX002.md"),
};

/// Checks the rules of this module.
pub(crate) fn check(context: &Context<'_>) -> Vec<Finding> {
    let mut findings = Vec::new();
    for kustomization in context.graph.kustomizations.values() {
        let object = &kustomization.object;
        findings.extend(look_up(context, object, &["sourceRef"]));
    }
    for release in context.graph.helm_releases() {
        findings.extend(look_up(context, release, &["chart", "spec", "sourceRef"]));
        findings.extend(look_up(context, release, &["chartRef"]));
    }
    findings
}

fn look_up(context: &Context<'_>, object: &Object, path: &[&str]) -> Vec<Finding> {
    let graph = context.graph;
    let Some((last, parents)) = path.split_last() else {
        return Vec::new();
    };
    let parent = object.spec(parents);
    let Some(field) = parent.and_then(|parent| parent.field(last)) else {
        return Vec::new();
    };
    let source = source_name(object, &field.node);
    // Missing fields are for the schema to report; names with variables are only known in the cluster.
    let is_unclear = source.name.is_empty()
        || source.kind.is_empty()
        || source.name.contains("${")
        || source.namespace.contains("${");
    let SourceName {
        kind,
        namespace,
        name,
    } = &source;
    let is_outside = context.settings.is_outside(kind, namespace, name);
    if is_unclear || is_outside || graph.has_source(&source) {
        return Vec::new();
    }
    let elsewhere = elsewhere(graph, &source);
    let finding = missing(object, &field.node, &source, elsewhere.as_deref());
    let finding = context.missing(finding, SOURCE_GROUP, kind, namespace, name);
    let is_proven = finding.certainty == Certainty::Proven;
    let mut findings = vec![finding];
    if is_proven
        && field.node.text_of("namespace").is_none()
        && let Some(namespace) = elsewhere
    {
        findings.push(without_namespace(object, field, &namespace));
    }
    findings
}

fn missing(
    object: &Object,
    reference: &Node,
    source: &SourceName,
    elsewhere: Option<&str>,
) -> Finding {
    let SourceName {
        kind,
        namespace,
        name,
    } = source;
    let at = reference.get("name").map_or(reference.at, |name| name.at);
    let message = format!("the source {kind} {namespace}/{name} does not exist");
    let mut finding = Finding::new(&FLX001, at, message).about(object);
    if let Some(elsewhere) = elsewhere {
        finding = finding.fix(format!(
            "set `namespace: {elsewhere}`, where there is one of this name"
        ));
    }
    finding
}

fn without_namespace(object: &Object, field: &Field, namespace: &str) -> Finding {
    let message = format!(
        "without a namespace, the source is looked for in {:?}; it is in {namespace:?}",
        object.namespace()
    );
    let fix = format!("add `namespace: {namespace}`");
    Finding::new(&FLX002, field.key_at, message)
        .about(object)
        .fix(fix)
}

/// The only namespace with a source of this kind and name.
fn elsewhere(graph: &Graph, source: &SourceName) -> Option<String> {
    let SourceName { kind, name, .. } = source;
    let named = graph.with_name(SOURCE_GROUP, kind, name);
    let mut namespaces: Vec<&str> = named.map(Object::namespace).collect();
    namespaces.retain(|it| graph.find(SOURCE_GROUP, kind, it, name).is_some());
    let roots = graph.root_sources.iter();
    let roots = roots.filter(|root| root.kind == source.kind && root.name == source.name);
    namespaces.extend(roots.map(|root| root.namespace.as_str()));
    namespaces.sort_unstable();
    namespaces.dedup();
    match namespaces[..] {
        [only] => Some(only.to_owned()),
        _ => None,
    }
}
