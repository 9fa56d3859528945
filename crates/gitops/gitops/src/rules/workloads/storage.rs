//! PersistentVolumeClaims: `ReadWriteOnce` volumes with several Pods, and missing StorageClasses.

use crate::certainty::Doubt;
use crate::finding::{Finding, Severity};
use crate::graph::{Graph, HELM_GROUP};
use crate::kustomize::Object;
use crate::rules::absence::misspelling_of;
use crate::rules::{Context, Rule};
use crate::yaml::{Node, Value};

use super::pods::{Workload, workloads};

/// A `ReadWriteOnce` volume that two Pods use.
pub(crate) static WKL001: Rule = Rule {
    id: "WKL001",
    title: "a volume for one node is used by one Pod at a time",
    severity: Severity::Warning,
    consequence: "the new Pod waits for the volume of the old one, and the old one waits for the new one",
    fix: "set `strategy.type: Recreate` and one replica, or use a volume for many nodes",
    page: include_str!("../pages/WKL001.md"),
};

/// An update strategy with fields of another type.
pub(crate) static WKL002: Rule = Rule {
    id: "WKL002",
    title: "a Deployment with the strategy Recreate has no `rollingUpdate`",
    severity: Severity::Error,
    consequence: "the API server refuses the Deployment",
    fix: "remove `rollingUpdate`; in a patch, set it to null",
    page: include_str!("../pages/WKL002.md"),
};

/// A missing StorageClass.
pub(crate) static WKL005: Rule = Rule {
    id: "WKL005",
    title: "the class of a volume exists",
    severity: Severity::Warning,
    consequence: "the volume is never provisioned, and the Pods wait for it",
    fix: "correct `storageClassName`, or mark a StorageClass as the default",
    page: include_str!("../pages/WKL005.md"),
};

const DEFAULT: &str = "storageclass.kubernetes.io/is-default-class";

/// Classes that come with k3s, kind, MicroK8s, and the clusters of the large clouds.
const GIVEN: [&str; 10] = [
    "default",
    "gp2",
    "gp3",
    "hostpath",
    "local-path",
    "managed-csi",
    "microk8s-hostpath",
    "premium-rwo",
    "standard",
    "standard-rwo",
];

/// Kinds that install charts, which may have classes.
const INSTALLERS: [(&str, &str); 4] = [
    (HELM_GROUP, "HelmRelease"),
    ("helm.cattle.io", "HelmChart"),
    ("argoproj.io", "Application"),
    ("argoproj.io", "ApplicationSet"),
];

/// Checks the rules of this module.
pub(crate) fn check(context: &Context<'_>) -> Vec<Finding> {
    let graph = context.graph;
    let mut findings = Vec::new();
    for workload in workloads(graph) {
        let kind = workload.object.kind();
        if matches!(kind, "Deployment" | "StatefulSet" | "DaemonSet") {
            findings.extend(deadlock(graph, &workload));
        }
        if kind == "Deployment" {
            findings.extend(leftover(workload.object));
        }
    }
    findings.extend(classes(context));
    findings
}

fn deadlock(graph: &Graph, workload: &Workload<'_>) -> Option<Finding> {
    let object = workload.object;
    let volumes = workload.pod()?.get("volumes")?.items();
    let claim = volumes.iter().find_map(|volume| {
        let name = volume.path(&["persistentVolumeClaim", "claimName"])?;
        is_for_one_node(graph, object.namespace(), name.text()?).then_some(name)
    })?;
    let name = claim.text().unwrap_or_default();
    let is_for_one_pod = modes(graph, object.namespace(), name).eq(["ReadWriteOncePod"]);
    let weighed = |finding: Finding| match is_for_one_pod {
        true => finding.about(object),
        false => finding.about(object).unproven(Doubt::Scheduling),
    };
    let is_on_each_node = object.kind() == "DaemonSet";
    if is_on_each_node || workload.replicas().is_some_and(|replicas| replicas > 1) {
        let message =
            format!("several Pods share the volume {name:?}, which one node at a time can use");
        let finding = Finding::new(&WKL001, object.spec_field_at("replicas"), message);
        return Some(weighed(finding));
    }
    // A StatefulSet removes the old Pod first.
    if object.kind() == "StatefulSet" {
        return None;
    }
    let strategy = object.spec(&["strategy"]);
    let is_recreate = strategy.and_then(|strategy| strategy.text_of("type")) == Some("Recreate");
    // Without a surge, the old Pod is removed first.
    let surge = strategy.and_then(|strategy| strategy.path(&["rollingUpdate", "maxSurge"]));
    let has_no_surge = surge
        .and_then(Node::scalar_text)
        .is_some_and(|surge| matches!(surge, "0" | "0%"));
    if is_recreate || has_no_surge || workload.replicas() == Some(0) {
        return None;
    }
    let message = format!(
        "a rolling update starts a second Pod with the volume {name:?}, which one node at a time can use"
    );
    let finding = Finding::new(&WKL001, object.spec_field_at("strategy"), message);
    Some(weighed(finding))
}

/// The access modes of a claim.
fn modes<'a>(
    graph: &'a Graph,
    namespace: &str,
    name: &str,
) -> impl Iterator<Item = &'a str> + use<'a> {
    let mut claims = graph.with_name("", "PersistentVolumeClaim", name);
    let claim = claims.find(|claim| claim.namespace() == namespace);
    let modes = claim.and_then(|claim| claim.spec(&["accessModes"]));
    modes
        .into_iter()
        .flat_map(Node::items)
        .filter_map(Node::text)
}

fn is_for_one_node(graph: &Graph, namespace: &str, name: &str) -> bool {
    let mut modes = modes(graph, namespace, name).peekable();
    modes.peek().is_some() && modes.all(|mode| matches!(mode, "ReadWriteOnce" | "ReadWriteOncePod"))
}

fn leftover(object: &Object) -> Option<Finding> {
    let strategy = object.spec(&["strategy"])?;
    let field = strategy
        .field("rollingUpdate")
        .filter(|field| !field.node.is_null())?;
    let message = "`rollingUpdate` stands beside the strategy Recreate";
    let is_recreate = strategy.text_of("type") == Some("Recreate");
    is_recreate.then(|| Finding::new(&WKL002, field.key_at, message).about(object))
}

fn classes(context: &Context<'_>) -> Vec<Finding> {
    let graph = context.graph;
    let classes: Vec<&Object> = graph.of_kind("storage.k8s.io", "StorageClass").collect();
    let has_charts = INSTALLERS
        .iter()
        .any(|(group, kind)| graph.of_kind(group, kind).next().is_some());
    if classes.is_empty() || has_charts || !graph.is_complete() {
        return Vec::new();
    }
    let has_default = classes
        .iter()
        .any(|class| class.metadata("annotations", DEFAULT) == Some("true"));
    // A claim binds to a volume of its class, whether or not an object has that name.
    let volumes = graph.of_kind("", "PersistentVolume");
    let of_volumes = volumes.map(|volume| {
        volume
            .spec(&["storageClassName"])
            .and_then(Node::text)
            .unwrap_or_default()
    });
    let names: Vec<&str> = classes
        .iter()
        .map(|class| class.name())
        .chain(of_volumes)
        .collect();
    let missing = |claim: &Node| {
        let Some(class) = claim
            .get("storageClassName")
            .filter(|class| !class.is_null())
        else {
            let message = "no class is named, and no StorageClass is the default";
            let is_served = has_default || names.contains(&"");
            return (!is_served).then(|| unless_given(Finding::new(&WKL005, claim.at, message)));
        };
        let name = class
            .text()
            .filter(|name| !name.is_empty() && !name.contains("${"))?;
        if names.contains(&name)
            || GIVEN.contains(&name)
            || context.settings.is_outside("StorageClass", "", name)
        {
            return None;
        }
        let finding = Finding::new(
            &WKL005,
            class.at,
            format!("nothing makes the StorageClass {name:?}"),
        );
        Some(match misspelling_of(name, names.iter().copied()) {
            Some(similar) => finding.fix(format!("write `{similar}`")),
            None => unless_given(finding),
        })
    };
    let mut findings = Vec::new();
    for object in graph.all_objects() {
        findings.extend(
            claims(object)
                .into_iter()
                .filter_map(missing)
                .map(|finding| finding.about(object)),
        );
    }
    findings
}

fn unless_given(finding: Finding) -> Finding {
    finding
        .severity(Severity::Info)
        .consequence("unless the cluster comes with such a class, the volume is never provisioned")
}

/// The specifications of the claims that an object is or has as templates. A claim with `volumeName` needs no
/// class.
fn claims(object: &Object) -> Vec<&Node> {
    let all: Vec<&Node> = match (object.group(), object.kind()) {
        ("", "PersistentVolumeClaim") => object.node.get("spec").into_iter().collect(),
        ("apps", "StatefulSet") => {
            let templates = object
                .spec(&["volumeClaimTemplates"])
                .map_or(&[][..], Node::items);
            templates
                .iter()
                .filter_map(|template| template.get("spec"))
                .collect()
        }
        _ => Vec::new(),
    };
    let has_volume = |claim: &&Node| {
        claim
            .get("volumeName")
            .is_some_and(|name| name.value != Value::Null)
    };
    all.into_iter().filter(|claim| !has_volume(claim)).collect()
}
