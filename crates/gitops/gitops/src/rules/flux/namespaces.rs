//! Namespaces: missing ones, pruned ones, and ones that differ from the file.

use std::collections::{BTreeMap, BTreeSet};

use crate::certainty::Doubt;
use crate::finding::{Finding, Severity};
use crate::graph::{Graph, HELM_GROUP, KUSTOMIZE_GROUP, Kustomization, SOURCE_GROUP};
use crate::kustomize::{self, Object};
use crate::rules::{Context, Rule, installed_flux, preinstalled};
use crate::yaml::{Node, Value};

/// A namespace in a file that the build replaces.
pub(crate) static FLX017: Rule = Rule {
    id: "FLX017",
    title: "a Flux object is in the namespace that its file says",
    severity: Severity::Info,
    consequence: "readers of the file look for its sources and dependencies in the wrong namespace",
    fix: "write the namespace that the kustomization gives it, or leave the field out",
    page: include_str!("../pages/FLX017.md"),
};

/// A missing namespace.
pub(crate) static FLX018: Rule = Rule {
    id: "FLX018",
    title: "an object has a namespace, and that namespace is created",
    severity: Severity::Error,
    consequence: "on a new cluster the objects cannot be applied, because their namespace does not exist",
    fix: "add a Namespace object, or correct the namespace",
    page: include_str!("../pages/FLX018.md"),
};

/// A namespace that is pruned with its Kustomization.
pub(crate) static FLX019: Rule = Rule {
    id: "FLX019",
    title: "a Namespace is kept when its Kustomization is removed",
    severity: Severity::Info,
    consequence: "removing the Kustomization removes the namespace with everything in it, also what others have put there",
    fix: "annotate it with `kustomize.toolkit.fluxcd.io/prune: disabled`",
    page: include_str!("../pages/FLX019.md"),
};

/// Namespaces of every cluster, and of Flux's installation.
const GIVEN: [&str; 5] = [
    "default",
    "kube-system",
    "kube-public",
    "kube-node-lease",
    "flux-system",
];

/// Checks the rules of this module.
pub(crate) fn check(context: &Context<'_>) -> Vec<Finding> {
    let graph = context.graph;
    let mut findings = missing(context);
    // Early releases of Flux ran `kubectl apply`, which has a default.
    let has_default = installed_flux::predates_2(graph);
    findings.extend(without(graph).into_iter().map(|finding| match has_default {
        true => finding.unproven(Doubt::ClusterDefault),
        false => finding,
    }));
    for (kustomization, object) in graph.objects() {
        findings.extend(moved(object));
        findings.extend(removed_with(kustomization, object));
    }
    findings
}

fn moved(object: &Object) -> Option<Finding> {
    let is_flux = [HELM_GROUP, KUSTOMIZE_GROUP, SOURCE_GROUP].contains(&object.group());
    let written = object.written_namespace().filter(|_| is_flux)?;
    let message = format!(
        "the file says namespace {:?}, and the kustomization puts the object into {:?}",
        written.text()?,
        object.namespace()
    );
    Some(Finding::new(&FLX017, written.at, message).about(object))
}

fn removed_with(kustomization: &Kustomization, object: &Object) -> Option<Finding> {
    let prunes = kustomization.spec("prune")?.value == Value::Bool(true);
    let keeps = |field| {
        let prune = object.metadata(field, "kustomize.toolkit.fluxcd.io/prune");
        prune.is_some_and(|prune| prune.eq_ignore_ascii_case("disabled"))
    };
    let is_kept = !prunes || object.is_of_set() || keeps("annotations") || keeps("labels");
    let is_namespace = object.is("", "Namespace") && !GIVEN.contains(&object.name());
    let message = "the Namespace may be pruned";
    // The name may come from a kustomization; the annotation belongs to the object.
    let at = object
        .node
        .field("metadata")
        .map_or(object.node.at, |field| field.key_at);
    (is_namespace && !is_kept).then(|| Finding::new(&FLX019, at, message).about(object))
}

fn missing(context: &Context<'_>) -> Vec<Finding> {
    let Context {
        graph, settings, ..
    } = context;
    // The objects of rendered charts are located where the chart is named.
    let namespaces = graph.of_kind("", "Namespace");
    let namespaces = namespaces.filter(|object| graph.applied.contains(&object.node.at.file));
    let made: BTreeSet<&str> = namespaces
        .chain(preinstalled::objects(context, "Namespace"))
        .map(Object::name)
        .chain(graph.helm_releases().filter_map(created_by))
        .chain(GIVEN)
        .collect();
    let mut missing = BTreeMap::new();
    for (kustomization, object) in graph.objects() {
        let is_remote = kustomization.spec("kubeConfig").is_some();
        let used = object.node.path(&["metadata", "namespace"]);
        // An API server ignores the namespace of a cluster-scoped object.
        let is_of_cluster = object.kind().starts_with("Cluster") && object.kind() != "Cluster";
        let used = used.filter(|_| kustomize::is_namespaced(object) && !is_of_cluster);
        let target = object.spec(&["targetNamespace"]);
        let is_target_remote = is_remote || object.spec(&["kubeConfig"]).is_some();
        for (node, is_remote) in [(used, is_remote), (target, is_target_remote)] {
            let Some(node) = node else {
                continue;
            };
            let is_made =
                |name: &str| made.contains(name) || settings.is_outside("Namespace", "", name);
            let namespace = node
                .text()
                .filter(|name| !name.is_empty() && !node.is_unknown() && !is_made(name));
            if let Some(namespace) = namespace {
                missing
                    .entry(namespace)
                    .or_insert((node.at, object, is_remote));
            }
        }
    }
    let findings = missing
        .into_iter()
        .map(|(namespace, (at, object, is_remote))| {
            let message = format!("no Namespace object makes the namespace {namespace:?}");
            let finding = Finding::new(&FLX018, at, message).about(object);
            if is_remote {
                return finding.unproven(Doubt::RemoteCluster);
            }
            context.missing(finding, "", "Namespace", "", namespace)
        });
    findings.collect()
}

/// Namespaced objects without a namespace.
fn without(graph: &Graph) -> Vec<Finding> {
    let definitions = graph.of_kind("apiextensions.k8s.io", "CustomResourceDefinition");
    let namespaced = definitions.filter(|definition| {
        let scope = definition.spec(&["scope"]).and_then(Node::text);
        scope == Some("Namespaced")
    });
    let namespaced: BTreeSet<(&str, &str)> = namespaced
        .filter_map(|definition| {
            let group = definition.spec(&["group"])?.text()?;
            Some((group, definition.spec(&["names", "kind"])?.text()?))
        })
        .collect();
    let is_namespaced = |object: &Object| {
        let group = object.group();
        kustomize::is_built_in(object) && kustomize::is_namespaced(object)
            || group.ends_with(".toolkit.fluxcd.io")
            || namespaced.contains(&(group, object.kind()))
    };
    let objects = graph.objects().map(|(_, object)| object);
    let without = objects.filter(|object| object.namespace().is_empty() && is_namespaced(object));
    without
        .map(|object| {
            Finding::new(&FLX018, object.name_at(), "the object has no namespace")
                .about(object)
                .consequence("Flux cannot apply it, and the Kustomization is never ready")
                .fix("write `metadata.namespace`, or set `targetNamespace` of the Kustomization")
        })
        .collect()
}

/// The namespace that a HelmRelease creates for itself (`createNamespace`).
fn created_by(release: &Object) -> Option<&str> {
    let creates = release.spec(&["install", "createNamespace"])?;
    let target = release.spec(&["targetNamespace"]).and_then(Node::text);
    target.filter(|_| creates.value == Value::Bool(true))
}
