//! Gateway API: routes without a matching Gateway or listener, and missing certificates.

use crate::finding::{Finding, Severity};
use crate::graph::Graph;
use crate::kustomize::Object;
use crate::rules::helm::values::is_made;
use crate::rules::{Context, Rule};
use crate::yaml::{Field, Node};

/// A route that no listener accepts.
pub(crate) static NET003: Rule = Rule {
    id: "NET003",
    title: "a route names a listener of a gateway that exists and accepts its hostnames",
    severity: Severity::Error,
    consequence: "the route is not attached, and its hostnames are not served",
    fix: "correct the gateway, the section or the hostname",
    page: include_str!("../pages/NET003.md"),
};

const GROUP: &str = "gateway.networking.k8s.io";

/// The kinds of routes.
const ROUTES: [&str; 5] = ["HTTPRoute", "GRPCRoute", "TLSRoute", "TCPRoute", "UDPRoute"];

/// Checks the rules of this module.
pub(crate) fn check(context: &Context<'_>) -> Vec<Finding> {
    let graph = context.graph;
    let mut findings = Vec::new();
    for kind in ROUTES {
        for route in graph.of_kind(GROUP, kind) {
            findings.extend(attachment(context, route));
        }
    }
    for gateway in graph.of_kind(GROUP, "Gateway") {
        findings.extend(certificates(context, gateway));
    }
    findings
}

fn attachment(context: &Context<'_>, route: &Object) -> Vec<Finding> {
    let mut findings = Vec::new();
    // The hostnames of the listeners that accept the route; none if one may accept any hostname.
    let mut wanted = Some(Vec::new());
    for parent in route.spec(&["parentRefs"]).map_or(&[][..], Node::items) {
        let listeners = match listeners(context, route, parent) {
            Ok(listeners) => listeners,
            Err(finding) => {
                findings.push(finding);
                None
            }
        };
        if listeners.is_some() && parent.get("sectionName").is_none() {
            findings.push(without_section(route, parent));
        }
        let hostnames = listeners.and_then(|listeners| {
            let hostnames = listeners.into_iter();
            let hostnames = hostnames.map(|listener| listener.text_of("hostname"));
            hostnames
                .map(|name| name.filter(|name| !is_hidden(name)))
                .collect::<Option<Vec<_>>>()
        });
        wanted = wanted
            .zip(hostnames)
            .map(|(known, more)| [known, more].concat());
    }
    if let Some(wanted) = wanted.filter(|wanted| !wanted.is_empty()) {
        findings.extend(hostnames(route, &wanted));
    }
    findings
}

fn without_section(route: &Object, parent: &Node) -> Finding {
    let at = parent.get("name").map_or(parent.at, |name| name.at);
    Finding::new(&NET003, at, "the parent has no `sectionName`")
        .about(route)
        .severity(Severity::Info)
        .consequence("the route attaches to whatever listener is there, also those that come later")
        .fix("add `sectionName`")
}

/// The listeners of a `parentRef` that accept a route. None if the Gateway is unknown.
fn listeners<'a>(
    context: &Context<'a>,
    route: &Object,
    parent: &Node,
) -> Result<Option<Vec<&'a Node>>, Finding> {
    let graph = context.graph;
    let is_gateway = parent.text_of("kind").is_none_or(|kind| kind == "Gateway");
    let name = parent.get("name").filter(|_| is_gateway);
    let Some((name, called)) = name.and_then(|name| Some((name, name.text()?))) else {
        return Ok(None);
    };
    let namespace = parent.text_of("namespace").unwrap_or(route.namespace());
    let section = parent.text_of("sectionName").unwrap_or_default();
    let is_unknown = [called, namespace, section]
        .iter()
        .any(|text| is_hidden(text));
    if is_unknown || context.settings.is_outside("Gateway", namespace, called) {
        return Ok(None);
    }
    let report = |at, message: String| Finding::new(&NET003, at, message).about(route);
    let mut gateways = graph.with_name(GROUP, "Gateway", called);
    let gateway = gateways.find(|it| it.namespace() == namespace && graph.is_fact(it));
    let gateway = gateway.ok_or_else(|| {
        let message = format!("there is no Gateway {namespace}/{called}");
        context.missing(
            report(name.at, message),
            GROUP,
            "Gateway",
            namespace,
            called,
        )
    })?;
    let listeners = gateway.spec(&["listeners"]).map_or(&[][..], Node::items);
    let mut listeners: Vec<&Node> = listeners.iter().collect();
    if let Some(section) = parent.get("sectionName") {
        listeners.retain(|listener| {
            let name = listener.text_of("name");
            name == section.text() || name.is_some_and(is_hidden)
        });
        if listeners.is_empty() {
            let name = section.text().unwrap_or_default();
            let message = format!("the Gateway has no listener {name:?}");
            return Err(report(section.at, message));
        }
    }
    let from = ["allowedRoutes", "namespaces", "selector"];
    let has_selector = listeners.iter().any(|it| it.path(&from).is_some());
    listeners.retain(|listener| is_open_to(graph, gateway, listener, route));
    if listeners.is_empty() {
        let from = route.namespace();
        let message =
            format!("the Gateway {namespace}/{called} takes no route from the namespace {from:?}");
        let fix = "allow the namespace in `allowedRoutes` of the listener";
        let finding = report(name.at, message).fix(fix);
        // A Namespace keeps the labels that are set outside of Git.
        return Err(match has_selector {
            true => finding.warning_if_new(),
            false => finding,
        });
    }
    Ok(Some(listeners))
}

/// True if a listener accepts routes from a namespace. The default is that of the Gateway. Unsupported selectors
/// accept all.
fn is_open_to(graph: &Graph, gateway: &Object, listener: &Node, route: &Object) -> bool {
    let allowed = listener.path(&["allowedRoutes", "namespaces"]);
    match allowed.and_then(|allowed| allowed.text_of("from")) {
        None | Some("Same") => route.namespace() == gateway.namespace(),
        Some("None") => false,
        Some("Selector") => {
            let wanted = allowed.and_then(|allowed| allowed.path(&["selector", "matchLabels"]));
            let namespace = graph.with_name("", "Namespace", route.namespace()).next();
            namespace.is_none_or(|namespace| {
                // Each Namespace has its name as a label.
                let has = |label: &Field| {
                    let value = match &*label.key {
                        "kubernetes.io/metadata.name" => Some(namespace.name()),
                        key => namespace.metadata("labels", key),
                    };
                    value == label.node.scalar_text()
                };
                wanted.map_or(&[][..], Node::fields).iter().all(has)
            })
        }
        Some(_) => true,
    }
}

/// True for a text that is encrypted, or has a variable.
fn is_hidden(text: &str) -> bool {
    text.contains("${") || text.starts_with("ENC[")
}

/// Hostnames of a route that no listener matches. A hostname that only some listeners match is ignored by the
/// others.
fn hostnames(route: &Object, wanted: &[&str]) -> Vec<Finding> {
    let hosts = route.spec(&["hostnames"]).map_or(&[][..], Node::items);
    let is_taken = |host: &str| wanted.iter().any(|wanted| intersects(host, wanted));
    let mut names = hosts.iter().filter_map(Node::text);
    let is_attached = names.any(|host| is_hidden(host) || is_taken(host));
    let wrong = hosts.iter().filter_map(|host| {
        let name = host
            .text()
            .filter(|host| !is_hidden(host) && !is_taken(host))?;
        let message = match wanted {
            [wanted] => format!("the listener takes {wanted:?}, and not {name:?}"),
            _ => format!("the listeners take {}, and not {name:?}", wanted.join(", ")),
        };
        let finding = Finding::new(&NET003, host.at, message).about(route);
        let finding = finding.consequence("this hostname is not served");
        Some(match is_attached {
            true => finding.warning_if_new(),
            false => finding,
        })
    });
    wrong.collect()
}

/// True if the hostnames of a route and a listener overlap. `*.` matches one label or more.
fn intersects(host: &str, listener: &str) -> bool {
    match (host.strip_prefix('*'), listener.strip_prefix('*')) {
        (None, None) => host == listener,
        (None, Some(end)) => host.ends_with(end) && host.len() > end.len(),
        (Some(end), None) => listener.ends_with(end) && listener.len() > end.len(),
        (Some(a), Some(b)) => a.ends_with(b) || b.ends_with(a),
    }
}

/// Missing certificate Secrets of listeners, unless an annotation makes cert-manager create them.
fn certificates(context: &Context<'_>, gateway: &Object) -> Vec<Finding> {
    let annotations = gateway
        .node
        .path(&["metadata", "annotations"])
        .map_or(&[][..], Node::fields);
    if annotations
        .iter()
        .any(|field| field.key.starts_with("cert-manager.io/"))
    {
        return Vec::new();
    }
    let listeners = gateway
        .spec(&["listeners"])
        .map_or(&[][..], Node::items)
        .iter();
    let references = listeners.flat_map(|listener| {
        listener
            .path(&["tls", "certificateRefs"])
            .map_or(&[][..], Node::items)
    });
    let missing = references.filter_map(|reference| {
        let name = reference.get("name")?;
        let namespace = reference
            .text_of("namespace")
            .unwrap_or(gateway.namespace());
        let called = name.text().filter(|name| !name.contains("${"))?;
        let message = format!("nothing makes Secret {namespace}/{called}");
        let finding = || {
            Finding::new(&NET003, name.at, message)
                .about(gateway)
                .severity(Severity::Warning)
        };
        (!is_made(context, "Secret", namespace, called)).then(|| {
            let finding = finding()
                .consequence("the listener serves nothing until the Secret is there")
                .fix("add a Certificate that creates it");
            context.missing(finding, "", "Secret", namespace, called)
        })
    });
    missing.collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_star_stands_for_labels() {
        for (host, listener, expected) in [
            ("a.example", "a.example", true),
            ("a.example", "b.example", false),
            ("a.example", "*.example", true),
            ("b.a.example", "*.example", true),
            ("example", "*.example", false),
            ("*.example", "a.example", true),
            ("*.a.example", "*.example", true),
            ("*.a.example", "*.b.example", false),
        ] {
            assert_eq!(intersects(host, listener), expected, "{host} {listener}");
        }
    }
}
