//! PodDisruptionBudgets and replicas: workloads that block or do not survive a drain.

use std::collections::HashMap;

use crate::finding::{Finding, Severity};
use crate::graph::Graph;
use crate::kustomize::Object;
use crate::rules::{Context, Rule};
use crate::settings::Settings;
use crate::yaml::Node;

use super::pods::{Workload, workloads};

/// A workload that does not survive, or does not allow, the drain of a node.
pub(crate) static WKL004: Rule = Rule {
    id: "WKL004",
    title: "critical workloads have two replicas, and every budget allows a disruption",
    severity: Severity::Info,
    consequence: "a node cannot be drained, or the workload is unavailable during the drain",
    fix: "run two replicas or more, and let the budget allow one to be unavailable",
    page: include_str!("../pages/WKL004.md"),
};

/// Checks the rules of this module.
pub(crate) fn check(context: &Context<'_>) -> Vec<Finding> {
    let graph = context.graph;
    let mut findings = Vec::new();
    let workloads = Vec::from_iter(workloads(graph));
    let mut by_namespace: HashMap<_, Vec<_>> = HashMap::new();
    for workload in &workloads {
        let namespace = workload.object.namespace();
        by_namespace.entry(namespace).or_default().push(workload);
    }
    for budget in graph.of_kind("policy", "PodDisruptionBudget") {
        let beside = by_namespace.get(budget.namespace());
        findings.extend(blocked(
            graph,
            budget,
            beside.map_or(&[][..], Vec::as_slice),
        ));
    }
    for workload in &workloads {
        findings.extend(single(graph, context.settings, workload));
    }
    findings
}

/// A budget that allows no disruption. `workloads` are those in its namespace.
fn blocked(graph: &Graph, budget: &Object, workloads: &[&Workload<'_>]) -> Option<Finding> {
    let report = |node: &Node, message: String| {
        Some(
            Finding::new(&WKL004, node.at, message)
                .about(budget)
                .warning_if_new(),
        )
    };
    if let Some(node) = budget.spec(&["maxUnavailable"]) {
        let allows_none = matches!(node.scalar_text(), Some("0" | "0%"));
        return if allows_none {
            report(node, "the budget allows no Pod to be away".to_owned())
        } else {
            None
        };
    }
    let node = budget.spec(&["minAvailable"])?;
    let text = node.scalar_text()?;
    if text == "100%" {
        return report(node, "the budget wants every Pod to be there".to_owned());
    }
    let least: u64 = text.parse().ok()?;
    let selector = budget.spec(&["selector"])?;
    let mut selected = workloads.iter().filter(|it| it.is_selected_by(selector));
    let workload = selected.next()?;
    let replicas = workload.replicas()?;
    if is_scaled(graph, workload.object) {
        return None;
    }
    // The replicas of several workloads add up.
    let is_alone = selected.next().is_none();
    let message = format!(
        "the budget wants {least} Pod(s), and {} has {replicas}",
        workload.object.display_name()
    );
    if is_alone && replicas > 0 && least >= replicas {
        report(node, message)
    } else {
        None
    }
}

/// True if an autoscaler sets the replicas.
fn is_scaled(graph: &Graph, object: &Object) -> bool {
    let scalers = [
        ("autoscaling", "HorizontalPodAutoscaler"),
        ("keda.sh", "ScaledObject"),
    ];
    let mut scalers = scalers
        .into_iter()
        .flat_map(|(group, kind)| graph.of_kind(group, kind));
    scalers.any(|scaler| {
        let target = scaler.spec(&["scaleTargetRef"]);
        let text = |key| target.and_then(|target| target.text_of(key));
        // KEDA's default kind is Deployment.
        scaler.namespace() == object.namespace()
            && text("name") == Some(object.name())
            && text("kind").unwrap_or("Deployment") == object.kind()
    })
}

/// A critical Deployment behind a Service with a single replica.
fn single(graph: &Graph, settings: &Settings, workload: &Workload<'_>) -> Option<Finding> {
    let object = workload.object;
    let is_one = object.kind() == "Deployment" && workload.replicas() == Some(1);
    let is_reached = || {
        graph.of_kind("", "Service").any(|service| {
            let wanted = service.spec(&["selector"]).map_or(&[][..], Node::fields);
            let labels = workload.template.path(&["metadata", "labels"]);
            service.namespace() == object.namespace()
                && !wanted.is_empty()
                && wanted.iter().all(|field| {
                    let label = labels.and_then(|labels| labels.get(&field.key));
                    label.and_then(Node::scalar_text) == field.node.scalar_text()
                })
        })
    };
    let is_wrong = is_one
        && settings.is_critical(object.namespace())
        && is_reached()
        && !is_scaled(graph, object);
    let message = "a critical workload has one replica";
    let finding = Finding::new(&WKL004, object.spec_field_at("replicas"), message);
    is_wrong.then(|| finding.about(object))
}
