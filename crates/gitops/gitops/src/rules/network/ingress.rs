//! Ingresses: missing IngressClasses, and unintended exposure.

use std::collections::BTreeSet;

use crate::certainty::Doubt;
use crate::finding::{Finding, Severity};
use crate::graph::Graph;
use crate::kustomize::Object;
use crate::rules::absence::misspelling_of;
use crate::rules::helm::{chart, values};
use crate::rules::{Context, Rule};
use crate::yaml::Node;

/// An Ingress without an existing class.
pub(crate) static NET001: Rule = Rule {
    id: "NET001",
    title: "an Ingress has a class that the repository defines",
    severity: Severity::Warning,
    consequence: "no controller serves the Ingress, or the default one does, whichever that is",
    fix: "set `ingressClassName` to a class that exists",
    page: include_str!("../pages/NET001.md"),
};

/// An Ingress that is more, or less, public than it looks.
pub(crate) static NET002: Rule = Rule {
    id: "NET002",
    title: "an external Ingress has its DNS target, and an internal one has none",
    severity: Severity::Info,
    consequence: "the name does not resolve from outside, or something internal is published",
    fix: "add the annotation `external-dns.alpha.kubernetes.io/target` to external Ingresses only",
    page: include_str!("../pages/NET002.md"),
};

const GROUP: &str = "networking.k8s.io";
const DEFAULT: &str = "ingressclass.kubernetes.io/is-default-class";
const TARGET: &str = "external-dns.alpha.kubernetes.io/target";

/// Charts of ingress controllers, and the default names of their classes.
const CHARTS: [(&str, &str); 4] = [
    ("cilium", "cilium"),
    ("ingress-nginx", "nginx"),
    ("tailscale-operator", "tailscale"),
    ("traefik", "traefik"),
];

/// Checks the rules of this module.
pub(crate) fn check(context: &Context<'_>) -> Vec<Finding> {
    let classes = classes(context);
    let mut findings = Vec::new();
    // If the repository creates no class, they come from elsewhere, and are unknown.
    let are_known = !classes.is_empty();
    let has_both = ["internal", "external"]
        .iter()
        .all(|class| classes.contains(*class));
    let is_default = |class: &Object| class.metadata("annotations", DEFAULT) == Some("true");
    let has_default = context.graph.of_kind(GROUP, "IngressClass").any(is_default);
    for ingress in context.graph.of_kind(GROUP, "Ingress") {
        if class_of(ingress).is_some() || !has_default {
            findings.extend(class(ingress, &classes, are_known));
        }
        if has_both {
            findings.extend(exposure(ingress).map(Finding::warning_if_new));
        }
        findings.extend(unexpected(context, ingress));
    }
    findings
}

/// The IngressClasses that objects and charts of the repository create.
fn classes(context: &Context<'_>) -> BTreeSet<String> {
    let graph = context.graph;
    let objects = graph.of_kind(GROUP, "IngressClass");
    let mut classes: BTreeSet<String> = objects.map(|class| class.name().to_owned()).collect();
    classes.extend(made_by_charts(graph));
    if !classes.is_empty() {
        classes.extend(context.settings.ingress_classes.iter().cloned());
        let charts = graph.helm_releases();
        let charts = charts.filter_map(|release| chart::name(graph, release));
        for name in charts {
            let made = CHARTS.iter().filter(|(chart, _)| *chart == name);
            classes.extend(made.map(|(_, class)| (*class).to_owned()));
        }
    }
    classes
}

fn made_by_charts(graph: &Graph) -> Vec<String> {
    let mut names = Vec::new();
    for release in graph.helm_releases() {
        for part in values::values(graph, release).parts {
            collect(&part, &mut names);
        }
    }
    names
}

/// Collects the names in `ingressClassResource` and `ingressClass` of chart values.
fn collect(node: &Node, names: &mut Vec<String>) {
    for field in node.fields() {
        if matches!(&*field.key, "ingressClassResource" | "ingressClass")
            && let Some(name) = field.node.text_of("name")
        {
            names.push(name.to_owned());
        }
        collect(&field.node, names);
    }
}

fn class_of(ingress: &Object) -> Option<&Node> {
    let old = ["metadata", "annotations", "kubernetes.io/ingress.class"];
    let class = ingress.spec(&["ingressClassName"]);
    class.or_else(|| ingress.node.path(&old))
}

fn class(ingress: &Object, classes: &BTreeSet<String>, are_known: bool) -> Option<Finding> {
    let Some(node) = class_of(ingress) else {
        let message = "the Ingress has no `ingressClassName`";
        let finding = Finding::new(&NET001, ingress.spec_at(), message).about(ingress);
        return Some(finding.unproven(Doubt::ClusterDefault));
    };
    let name = node.text().filter(|name| !name.contains("${"))?;
    let message = format!("nothing in the repository makes the class {name:?}");
    let is_unknown = are_known && !classes.contains(name);
    is_unknown.then(|| {
        let finding = Finding::new(&NET001, node.at, message).about(ingress);
        // Distributions and charts bring classes of their own.
        match misspelling_of(name, classes.iter().map(String::as_str)) {
            Some(_) => finding,
            None => finding.unproven(Doubt::MadeElsewhere),
        }
    })
}

/// An external Ingress that the settings do not list.
fn unexpected(context: &Context<'_>, ingress: &Object) -> Option<Finding> {
    let expected = context.settings.conventions.external_ingresses.as_ref()?;
    let class = class_of(ingress).filter(|class| class.text() == Some("external"))?;
    let name = format!("{}/{}", ingress.namespace(), ingress.name());
    if expected.iter().any(|pattern| pattern.is_match(&name)) {
        return None;
    }
    let message = "the Ingress is external, and no pattern of `externalIngresses` is for it";
    Some(
        Finding::new(&NET002, class.at, message)
            .about(ingress)
            .severity(Severity::Warning)
            .consequence("a service is exposed that is not declared as public")
            .fix("make it internal, or add it to `conventions.externalIngresses` in .nico.yaml"),
    )
}

fn exposure(ingress: &Object) -> Option<Finding> {
    let class = class_of(ingress)?;
    let target = ingress
        .node
        .path(&["metadata", "annotations"])
        .and_then(|all| all.field(TARGET));
    match (class.text()?, target) {
        ("external", None) => {
            let message = "the Ingress is external, and has no DNS target";
            Some(
                Finding::new(&NET002, class.at, message)
                    .about(ingress)
                    .fix(format!("annotate it with `{TARGET}`")),
            )
        }
        ("internal", Some(field)) => {
            let message = "the Ingress is internal, and has a DNS target";
            Some(
                Finding::new(&NET002, field.key_at, message)
                    .about(ingress)
                    .fix("remove the annotation"),
            )
        }
        _ => None,
    }
}
