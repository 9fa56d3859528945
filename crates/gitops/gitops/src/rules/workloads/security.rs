//! Pod Security Standards: the level `baseline`.

use crate::certainty::Doubt;
use crate::finding::{Finding, Severity};
use crate::graph::Graph;
use crate::rules::{Context, Rule};
use crate::source::Location;
use crate::yaml::{Node, Value};

use super::pods::{Workload, workloads};

/// A privileged workload in a namespace that does not allow it.
pub(crate) static WKL006: Rule = Rule {
    id: "WKL006",
    title: "a namespace with privileged workloads says so",
    severity: Severity::Warning,
    consequence: "where Pod Security is enforced, as on Talos, the Pods are refused",
    fix: "label the Namespace with `pod-security.kubernetes.io/enforce: privileged`",
    page: include_str!("../pages/WKL006.md"),
};

const LABEL: &str = "pod-security.kubernetes.io/enforce";

/// The capabilities that the level `baseline` allows to add.
const CAPABILITIES: [&str; 13] = [
    "AUDIT_WRITE",
    "CHOWN",
    "DAC_OVERRIDE",
    "FOWNER",
    "FSETID",
    "KILL",
    "MKNOD",
    "NET_BIND_SERVICE",
    "SETFCAP",
    "SETGID",
    "SETPCAP",
    "SETUID",
    "SYS_CHROOT",
];

/// Checks the rules of this module.
pub(crate) fn check(context: &Context<'_>) -> Vec<Finding> {
    let graph = context.graph;
    let mut findings = Vec::new();
    for workload in workloads(graph) {
        let namespace = workload.object.namespace();
        // Talos exempts this one.
        if namespace == "kube-system" || is_allowed(graph, namespace) {
            continue;
        }
        if let Some((at, what)) = privileges(&workload) {
            let message =
                format!("the Pods want {what}, and the namespace {namespace:?} does not allow it");
            let finding = Finding::new(&WKL006, at, message).about(workload.object);
            let own = graph.find("", "Namespace", "", namespace);
            findings.push(match own.and_then(|own| own.metadata("labels", LABEL)) {
                Some("baseline" | "restricted") => finding,
                _ => finding.unproven(Doubt::ClusterDefault),
            });
        }
    }
    findings
}

fn is_allowed(graph: &Graph, namespace: &str) -> bool {
    let mut found = graph.with_name("", "Namespace", namespace);
    found.any(|object| object.metadata("labels", LABEL) == Some("privileged"))
}

/// The first violation of the level `baseline` in the Pods, with its location.
fn privileges(workload: &Workload<'_>) -> Option<(Location, &'static str)> {
    let pod = workload.pod()?;
    let is_true = |node: Option<&Node>| node.is_some_and(|node| node.value == Value::Bool(true));
    for (key, what) in [
        ("hostNetwork", "the network of the host"),
        ("hostPID", "the processes of the host"),
        ("hostIPC", "the memory of the host"),
    ] {
        if let Some(field) = pod.field(key).filter(|field| is_true(Some(&field.node))) {
            return Some((field.key_at, what));
        }
    }
    for volume in pod.get("volumes").map_or(&[][..], Node::items) {
        if let Some(field) = volume.field("hostPath") {
            return Some((field.key_at, "a folder of the host"));
        }
    }
    workload.all_containers().find_map(|container| {
        let context = container.get("securityContext");
        let privileged = context.and_then(|context| context.field("privileged"));
        if let Some(field) = privileged.filter(|field| is_true(Some(&field.node))) {
            return Some((field.key_at, "a privileged container"));
        }
        let added = context.and_then(|context| context.path(&["capabilities", "add"]));
        let mut added = added.map_or(&[][..], Node::items).iter();
        let is_more = |capability: &&Node| {
            let name = capability.text();
            name.is_some_and(|name| !name.contains("${") && !CAPABILITIES.contains(&name))
        };
        if let Some(capability) = added.find(is_more) {
            return Some((capability.at, "more rights than containers have"));
        }
        let ports = container.get("ports").map_or(&[][..], Node::items).iter();
        let mut ports = ports.filter_map(|port| port.field("hostPort"));
        let port = ports.find(|port| !matches!(port.node.scalar_text(), None | Some("0")))?;
        Some((port.key_at, "a port of the host"))
    })
}
