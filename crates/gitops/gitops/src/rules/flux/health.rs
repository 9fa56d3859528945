//! `healthChecks` and `healthCheckExprs` of Kustomizations.

use crate::certainty::Doubt;
use crate::finding::{Finding, Severity};
use crate::graph::{Graph, HELM_GROUP, KUSTOMIZE_GROUP, Kustomization, SOURCE_GROUP};
use crate::kustomize::{self, Object};
use crate::rules::{Context, Rule};
use crate::yaml::Node;

use super::scope;

/// `healthChecks` that `wait` overrides.
pub static FLX007: Rule = Rule {
    id: "FLX007",
    title: "`healthChecks` and `wait: true` are not used together",
    severity: Severity::Info,
    consequence: "Flux ignores the `healthChecks` and waits for every object",
    fix: "remove `healthChecks`, or set `wait: false`",
    page: include_str!("../pages/FLX007.md"),
};

/// `healthCheckExprs` that are never evaluated.
pub static FLX008: Rule = Rule {
    id: "FLX008",
    title: "`healthCheckExprs` are used with `wait: true` or `healthChecks`",
    severity: Severity::Info,
    consequence: "the expressions are never evaluated, and the Kustomization is ready at once",
    fix: "set `wait: true`, or name the objects in `healthChecks`",
    page: include_str!("../pages/FLX008.md"),
};

/// A health check without a namespace, or of a missing object.
pub static FLX026: Rule = Rule {
    id: "FLX026",
    title: "an object that is checked for health has a namespace, and exists",
    severity: Severity::Error,
    consequence: "the Kustomization waits for the object until its timeout, and is never ready",
    fix: "name the namespace and the name of an object that is applied",
    page: include_str!("../pages/FLX026.md"),
};

/// A health check that makes dependants wait for a refresh of secrets.
pub static FLX027: Rule = Rule {
    id: "FLX027",
    title: "the dependents of a Kustomization do not wait for its ExternalSecrets",
    severity: Severity::Info,
    consequence: "while the store of secrets cannot be reached, everything that depends on this Kustomization stops",
    fix: "set `wait: false`, and name the workloads, or the Secrets they need, in `healthChecks`",
    page: include_str!("../pages/FLX027.md"),
};

/// Checks the rules of this module.
pub fn check(context: &Context<'_>) -> Vec<Finding> {
    let mut findings = Vec::new();
    for kustomization in context.graph.kustomizations.values() {
        findings.extend(ignored_checks(kustomization));
        findings.extend(ignored_expressions(context.graph, kustomization));
        if !kustomization.waits() {
            findings.extend(unanswered(context, kustomization));
        }
        findings.extend(refreshed_secrets(context.graph, kustomization));
    }
    findings
}

fn ignored_checks(kustomization: &Kustomization) -> Option<Finding> {
    let is_ignored = kustomization.waits() && kustomization.has_health_checks();
    let object = &kustomization.object;
    let message = "`healthChecks` stands beside `wait: true`";
    is_ignored
        .then(|| Finding::new(&FLX007, object.spec_field_at("healthChecks"), message).about(object))
}

fn ignored_expressions(graph: &Graph, kustomization: &Kustomization) -> Option<Finding> {
    let expressions = kustomization.spec("healthCheckExprs")?;
    let is_ignored = !kustomization.signals_readiness() && !expressions.items().is_empty();
    let object = &kustomization.object;
    let message = "`healthCheckExprs` stands there without `wait: true` and without `healthChecks`";
    is_ignored.then(|| {
        let finding =
            Finding::new(&FLX008, object.spec_field_at("healthCheckExprs"), message).about(object);
        if graph.cannot_wait(kustomization) {
            finding.fix("name the objects in `healthChecks`")
        } else {
            finding
        }
    })
}

fn unanswered(context: &Context<'_>, kustomization: &Kustomization) -> Vec<Finding> {
    let checks = kustomization.spec("healthChecks");
    let checks = checks.map_or(&[][..], Node::items).iter();
    checks
        .filter_map(|check| {
            let object = Object::new(with_name(check)?)?;
            let at = check.get("name").map_or(check.at, |name| name.at);
            let report = |message| Finding::new(&FLX026, at, message).about(&kustomization.object);
            let (kind, namespace, name) = (object.kind(), object.namespace(), object.name());
            let scope = is_namespaced(context.graph, &object);
            let mut applied = kustomization.objects.iter();
            let applied = applied.find(|it| it.is(object.group(), kind) && it.name() == name);
            if namespace.is_empty() && scope != Some(false) {
                let finding = report(format!(
                    "the health check of {kind} {name} names no namespace"
                ));
                // kustomize also gives a namespace to cluster-scoped kinds that it does not know.
                let has_one = applied.is_some_and(|it| !it.namespace().is_empty());
                return match scope {
                    Some(_) => Some(finding),
                    None => has_one.then(|| finding.unproven(Doubt::UnknownDefinition)),
                };
            }
            let is_beside =
                scope == Some(true) && applied.is_some_and(|it| !it.namespace().contains("${"));
            if context.settings.is_outside(kind, namespace, name)
                || !is_missing(context.graph, kustomization, &object, is_beside)
            {
                return None;
            }
            let message =
                format!("nothing applies {kind} {namespace}/{name}, which is checked for health");
            Some(context.missing(report(message), object.group(), kind, namespace, name))
        })
        .collect()
}

/// The object of a health check, as far as its fields tell.
fn with_name(check: &Node) -> Option<Node> {
    let mut object = check.clone();
    object.set(&["metadata", "name"], check.get("name")?.clone());
    if let Some(namespace) = check.get("namespace") {
        object.set(&["metadata", "namespace"], namespace.clone());
    }
    Some(object)
}

/// Whether the kind of an object is namespaced; none if its definition is unknown.
fn is_namespaced(graph: &Graph, object: &Object) -> Option<bool> {
    if kustomize::is_built_in(object) {
        return Some(kustomize::is_namespaced(object));
    }
    let mut definitions = graph.of_kind("apiextensions.k8s.io", "CustomResourceDefinition");
    let defined = definitions.find_map(|definition| {
        let text = |path: &[&str]| definition.spec(path)?.text();
        let is_it =
            text(&["group"])? == object.group() && text(&["names", "kind"])? == object.kind();
        text(&["scope"]).filter(|_| is_it)
    });
    let defined = defined.map(|scope| scope == "Namespaced");
    defined.or_else(|| scope::of_custom_kind(object.group(), object.kind()))
}

/// True if the object of a health check does not exist. `is_beside` says that the Kustomization applies one of this
/// kind and name, in whatever namespace.
fn is_missing(
    graph: &Graph,
    kustomization: &Kustomization,
    object: &Object,
    is_beside: bool,
) -> bool {
    let (kind, namespace, name) = (object.kind(), object.namespace(), object.name());
    let is_flux = [HELM_GROUP, KUSTOMIZE_GROUP, SOURCE_GROUP].contains(&object.group());
    if name.contains("${") || namespace.contains("${") {
        return false;
    }
    // Objects of charts are unknown; those of Flux itself are known.
    let is_known = if is_flux {
        graph.is_complete()
    } else {
        let mut made = kustomization.objects.iter();
        let has_releases = graph.helm_releases().next().is_some()
            || made.any(|object| !kustomize::is_built_in(object));
        kustomization.is_here
            && kustomization.is_complete
            && kustomize::is_built_in(object)
            && !has_releases
    };
    let exists = match object.group() {
        KUSTOMIZE_GROUP => graph
            .kustomizations
            .contains_key(&(namespace.to_owned(), name.to_owned())),
        group => graph.find(group, kind, namespace, name).is_some(),
    };
    (is_known || is_beside) && !exists
}

fn refreshed_secrets(graph: &Graph, kustomization: &Kustomization) -> Option<Finding> {
    let mut objects = kustomization.objects.iter();
    let secret = objects.find(|object| object.is("external-secrets.io", "ExternalSecret"))?;
    let dependants = graph.dependants(&kustomization.key()).count();
    let object = &kustomization.object;
    let message = format!(
        "`wait: true` includes {}, and {dependants} other(s) depend on this Kustomization",
        secret.display_name()
    );
    let is_hurt = kustomization.waits() && dependants > 0;
    is_hurt.then(|| Finding::new(&FLX027, object.spec_field_at("wait"), message).about(object))
}
