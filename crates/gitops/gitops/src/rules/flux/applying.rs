//! `wait` and `prune` of Kustomizations.

use crate::finding::{Finding, Severity};
use crate::graph::{Graph, Kustomization};
use crate::rules::{Context, Rule};
use crate::yaml::Value;

use super::timing::is_written_by_bootstrap;

/// Neither `wait` nor `healthChecks`.
pub(crate) static FLX010: Rule = Rule {
    id: "FLX010",
    title: "a Kustomization with a timeout says whether it waits for its objects",
    severity: Severity::Info,
    consequence: "it is ready as soon as it is applied, whatever its `timeout` suggests",
    fix: "write `wait: true` or `wait: false`",
    page: include_str!("../pages/FLX010.md"),
};

/// Objects that stay when they are removed from Git.
pub(crate) static FLX011: Rule = Rule {
    id: "FLX011",
    title: "a Kustomization removes what is no longer in Git",
    severity: Severity::Info,
    consequence: "objects that are taken out of Git stay in the cluster for ever",
    fix: "set `prune: true`",
    page: include_str!("../pages/FLX011.md"),
};

/// Checks the rules of this module.
pub(crate) fn check(context: &Context<'_>) -> Vec<Finding> {
    let mut findings = Vec::new();
    for kustomization in context.graph.kustomizations.values() {
        if !is_written_by_bootstrap(context, kustomization) {
            findings.extend(undecided(context.graph, kustomization));
        }
        findings.extend(unpruned(kustomization));
    }
    findings
}

/// A `timeout` suggests that waiting was meant.
fn undecided(graph: &Graph, kustomization: &Kustomization) -> Option<Finding> {
    let is_undecided = kustomization.spec("wait").is_none() && !kustomization.has_health_checks();
    kustomization.spec("timeout").filter(|_| is_undecided)?;
    let object = &kustomization.object;
    let message = "the Kustomization does not say whether it waits";
    let finding = Finding::new(&FLX010, object.spec_at(), message).about(object);
    Some(if graph.cannot_wait(kustomization) {
        finding.fix("write `wait: false`")
    } else {
        finding
    })
}

fn unpruned(kustomization: &Kustomization) -> Option<Finding> {
    let prune = kustomization.spec("prune")?;
    let object = &kustomization.object;
    let is_off = prune.value == Value::Bool(false);
    is_off.then(|| Finding::new(&FLX011, prune.at, "`prune` is off").about(object))
}
