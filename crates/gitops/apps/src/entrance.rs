//! The IngressClasses and Gateways of a cluster, and the host name of an app behind them.

use std::iter::once;

use nico_gitops::graph::Graph;
use nico_gitops::kustomize::Object;
use nico_gitops::rules::helm::values::values;
use nico_gitops::yaml::Node;
use serde_json::Value;

use crate::error::Error;
use crate::fields::texts;
use crate::majority::most_frequent;
use crate::request::{Exposure, is_label};
use crate::survey::Survey;

const NETWORKING: &str = "networking.k8s.io";
const GATEWAY: &str = "gateway.networking.k8s.io";
const DNS_TARGET: &str = "external-dns.alpha.kubernetes.io/target";

/// The ways into the cluster for one exposure. At least one is there.
#[derive(Debug)]
pub(crate) struct Entrance {
    pub(crate) host: String,
    pub(crate) class: Option<String>,
    /// An entry of `parentRefs`.
    pub(crate) gateway: Option<Value>,
    /// Those of an Ingress. For a route, external-dns reads the target from the Gateway.
    pub(crate) annotations: Option<Value>,
}

/// The exposure that a name such as `envoy-internal` or `PUBLIC_DOMAIN` stands for.
fn exposure_of(name: &str) -> Option<Exposure> {
    let name = name.to_ascii_lowercase();
    let has = |words: [&str; 3]| name.split(['-', '_', '.']).any(|it| words.contains(&it));
    if has(["external", "public", "internet"]) {
        Some(Exposure::External)
    } else {
        has(["internal", "private", "lan"]).then_some(Exposure::Internal)
    }
}

/// The entrance for an app, or a sentence on what is missing. `variables` are those that Flux can put in.
pub(crate) fn find(
    survey: &Survey<'_>,
    exposure: Exposure,
    variables: &[&str],
) -> Result<Result<Entrance, String>, Error> {
    let (app, wish) = (&survey.request.app, &survey.request.ingress);
    let word = if exposure == Exposure::External {
        "external"
    } else {
        "internal"
    };
    let named = wish.class.as_deref();
    if let Some(name) = named.filter(|it| exposure_of(it).is_some_and(|it| it != exposure)) {
        let why = format!(
            "the name {name} suggests that it is not {word}; specify the exposure with --ingress"
        );
        return Err(Error::Request(why));
    }
    let fits = |name: &str| named.map_or(exposure_of(name) == Some(exposure), |it| it == name);
    let classes = classes(survey);
    let class = most_frequent(classes.iter().filter(|it| fits(it))).cloned();
    let gateways = || applied(survey.graph, GATEWAY, "Gateway");
    let mut fitting = gateways().filter(|it| fits(it.name()));
    let gateway = fitting.find_map(|it| Some((it, listener(it, &app.namespace)?)));
    if class.is_none() && gateway.is_none() {
        let mut known: Vec<_> = gateways().map(Object::name).collect();
        known.extend(classes.iter().map(String::as_str));
        known.sort_unstable();
        known.dedup();
        let advice = if known.is_empty() {
            "; if one is created elsewhere, list it under `ingressClasses` in .nico.yaml".to_owned()
        } else {
            format!("; pass --class with one of: {}", known.join(", "))
        };
        let word = named.unwrap_or(word);
        return Ok(Err(format!(
            "the repository has no {word} IngressClass, and no matching Gateway for this \
             namespace{advice}"
        )));
    }

    let wildcard = gateway.and_then(|(_, it)| it.text_of("hostname")?.strip_prefix("*."));
    let wildcard = wildcard.filter(|it| !it.contains("${")).map(str::to_owned);
    let domain = domain_variable(survey, exposure, variables)
        .or(wildcard)
        .or_else(|| {
            domain_in_use(
                survey.graph,
                class.as_deref(),
                gateway.map(|it| it.0.name()),
            )
        });
    let label = wish.host.as_deref().unwrap_or(&app.name);
    let host = match &domain {
        _ if label.contains('.') => label.to_owned(),
        Some(domain) => format!("{label}.{domain}"),
        None => {
            return Ok(Err(
                "cannot determine the repository's domain; pass a fully qualified name with --host"
                    .into(),
            ));
        }
    };
    let target = class
        .as_deref()
        .filter(|_| exposure == Exposure::External)
        .map(|class| {
            let own = host.split_once('.').map_or("", |(_, domain)| domain);
            let domain = domain.as_deref().unwrap_or(own);
            dns_target(survey).unwrap_or_else(|| format!("{class}.{domain}"))
        });
    let gateway = gateway.map(|(gateway, listener)| {
        let section = listener.text_of("name").unwrap_or_default();
        let (name, namespace) = (gateway.name(), gateway.namespace());
        texts(&[
            ("name", name),
            ("namespace", namespace),
            ("sectionName", section),
        ])
    });
    Ok(Ok(Entrance {
        host,
        class,
        gateway,
        annotations: target.map(|target| texts(&[(DNS_TARGET, &target)])),
    }))
}

/// True for a DNS name, whose labels may be variables.
pub(crate) fn is_host(host: &str) -> bool {
    let is_variable = |label: &str| {
        let name = label.strip_prefix("${").and_then(|it| it.strip_suffix('}'));
        name.is_some_and(|name| {
            name.chars()
                .all(|it| it.is_ascii_alphanumeric() || it == '_')
        })
    };
    host.len() <= 253 && host.split('.').all(|it| is_label(it) || is_variable(it))
}

fn applied<'a>(
    graph: &'a Graph,
    group: &'a str,
    kind: &'a str,
) -> impl Iterator<Item = &'a Object> {
    let objects = graph.objects().map(|(_, object)| object);
    objects.filter(move |object| object.is(group, kind))
}

/// The classes that the repository makes or uses, once for each mention.
fn classes(survey: &Survey<'_>) -> Vec<String> {
    let graph = survey.graph;
    let mut names = survey.settings.ingress_classes.clone();
    names.extend(applied(graph, NETWORKING, "IngressClass").map(|it| it.name().to_owned()));
    let used = applied(graph, NETWORKING, "Ingress");
    names.extend(used.filter_map(|it| Some(it.spec(&["ingressClassName"])?.text()?.to_owned())));
    for release in graph.helm_releases() {
        for part in values(graph, release).parts {
            visit(&part, &mut |key, node| {
                let name = match key {
                    "ingressClassResource" | "ingressClass" => node.text_of("name"),
                    "ingressClassName" => node.text(),
                    // Some charts keep their Ingresses by name.
                    "ingress" => once(node)
                        .chain(node.children())
                        .find_map(|it| it.text_of("className")),
                    _ => None,
                };
                names.extend(name.filter(|it| is_host(it)).map(str::to_owned));
            });
        }
    }
    names
}

fn visit(node: &Node, see: &mut dyn FnMut(&str, &Node)) {
    for field in node.fields() {
        see(&field.key, &field.node);
    }
    node.children().for_each(|child| visit(child, see));
}

/// The listener that takes routes from a namespace, with TLS if there is one.
fn listener<'a>(gateway: &'a Object, namespace: &str) -> Option<&'a Node> {
    let listeners = gateway.spec(&["listeners"])?.items();
    let is_open = |it: &Node| {
        let from = it
            .path(&["allowedRoutes", "namespaces", "from"])
            .and_then(Node::text);
        from == Some("All") || from != Some("Selector") && gateway.namespace() == namespace
    };
    ["HTTPS", "HTTP"].iter().find_map(|protocol| {
        let mut all = listeners.iter();
        all.find(|it| it.text_of("protocol") == Some(protocol) && is_open(it))
    })
}

/// The variable for the domain: one for this exposure, else the one that ends most names.
fn domain_variable(survey: &Survey<'_>, exposure: Exposure, variables: &[&str]) -> Option<String> {
    let uses = |name: &str| {
        let (files, end) = (survey.repository.sources.iter(), format!(".${{{name}}}"));
        files.filter(|(_, file)| file.text.contains(&end)).count()
    };
    // `CLUSTER_DOMAIN` is mostly `cluster.local`.
    let is_domain = |name: &str| {
        let upper = name.to_ascii_uppercase();
        upper.contains("DOMAIN") && (upper != "CLUSTER_DOMAIN" || uses(name) > 0)
    };
    let fitting = variables
        .iter()
        .filter(|name| is_domain(name) && exposure_of(name).is_none_or(|it| it == exposure));
    let best = fitting.max_by_key(|name| {
        (
            exposure_of(name).is_some(),
            uses(name),
            usize::MAX - name.len(),
        )
    })?;
    Some(format!("${{{best}}}"))
}

/// The domain of most hosts behind a class or a Gateway: in Ingresses, HTTPRoutes and the values of releases.
fn domain_in_use(graph: &Graph, class: Option<&str>, gateway: Option<&str>) -> Option<String> {
    let objects = applied(graph, NETWORKING, "Ingress").chain(applied(graph, GATEWAY, "HTTPRoute"));
    let mut open = Vec::from_iter(objects.filter_map(|it| it.spec(&[])).cloned());
    open.extend(
        graph
            .helm_releases()
            .flat_map(|release| values(graph, release).parts),
    );
    let is_behind = |node: &Node| {
        let classes = ["ingressClassName", "className"].map(|key| node.text_of(key));
        let mut parents = node.items_of("parentRefs").iter();
        class.is_some() && classes.contains(&class)
            || gateway.is_some() && parents.any(|parent| parent.text_of("name") == gateway)
    };
    let mut domains = Vec::new();
    while let Some(node) = open.pop() {
        if is_behind(&node) {
            domains.extend(hosts(&node).filter_map(domain_of).map(str::to_owned));
        } else {
            open.extend(node.children().cloned());
        }
    }
    most_frequent(domains.into_iter().rev())
}

/// The hosts of an Ingress or a route, or of the values for one.
fn hosts(node: &Node) -> impl Iterator<Item = &str> {
    let lists = ["hostnames", "hosts", "rules"].into_iter();
    let listed = lists.flat_map(move |key| node.items_of(key));
    let listed = listed.filter_map(|item| item.text().or_else(|| item.text_of("host")));
    listed
        .chain(node.text_of("hostname"))
        .chain(node.text_of("host"))
}

/// The domain of a host, whose first label may be a template such as `{{ .Release.Name }}`.
fn domain_of(host: &str) -> Option<&str> {
    let (_, domain) = host.rsplit("}}").next()?.split_once('.')?;
    (domain.contains('.') && domain.split('.').all(is_label)).then_some(domain)
}

/// The name to which the records of external Ingresses point, as it is written.
fn dns_target(survey: &Survey<'_>) -> Option<String> {
    let mut targets = Vec::new();
    let documents = survey.repository.documents.iter();
    for document in documents.filter(|it| survey.clusters.applied.contains(&it.file)) {
        visit(&document.root, &mut |key, node| {
            let target = node
                .text()
                .filter(|it| exposure_of(it) != Some(Exposure::Internal));
            targets.extend(target.filter(|_| key == DNS_TARGET).map(str::to_owned));
        });
    }
    most_frequent(targets)
}
