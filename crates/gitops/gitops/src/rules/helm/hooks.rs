//! Helm hooks that workloads wait for: a deadlock, for Helm waits for the workloads first.

use crate::finding::{Finding, Severity};
use crate::graph::Graph;
use crate::kustomize::Object;
use crate::rules::{Context, Rule};
use crate::yaml::{Node, Value};

use super::chart;

/// A Helm hook that the workloads wait for.
pub static HR009: Rule = Rule {
    id: "HR009",
    title: "a release does not wait for workloads that wait for its hooks",
    severity: Severity::Warning,
    consequence: "the Pods wait for the hook, the hook begins when the Pods are ready, and the release fails at its timeout",
    fix: "set `useHelmHooks: false`, or `disableWait: true`",
    page: include_str!("../pages/HR009.md"),
};

/// The jobs of the Airflow chart that its Pods wait for.
const AIRFLOW_JOBS: [&str; 2] = ["createUserJob", "migrateDatabaseJob"];

/// Checks the rules of this module.
pub fn check(context: &Context<'_>) -> Vec<Finding> {
    let releases = context.graph.helm_releases();
    let mut findings = Vec::new();
    for release in releases {
        let waits = ["install", "upgrade"].iter().any(|action| {
            let disabled = release.spec(&[action, "disableWait"]);
            disabled.is_none_or(|disabled| disabled.value != Value::Bool(true))
        });
        if waits {
            // Only of Airflow is it known that the Pods wait for the jobs.
            let is_known = is_airflow(context.graph, release);
            findings.extend(written(release).into_iter().map(|finding| match is_known {
                true => finding,
                false => finding.warning_if_new(),
            }));
            findings.extend(by_default(context.graph, release));
        }
    }
    findings
}

fn written(release: &Object) -> Vec<Finding> {
    let mut found = Vec::new();
    if let Some(values) = release.spec(&["values"]) {
        collect(values, &mut found);
    }
    let message = "jobs run as hooks, and the release waits for its workloads";
    let finding = |node: &Node| Finding::new(&HR009, node.at, message).about(release);
    found.into_iter().map(finding).collect()
}

fn is_disabled(values: &Node) -> bool {
    values
        .get("enabled")
        .is_some_and(|enabled| enabled.value == Value::Bool(false))
}

/// Collects every `useHelmHooks: true` of a job that is not disabled.
fn collect<'a>(node: &'a Node, found: &mut Vec<&'a Node>) {
    if is_disabled(node) {
        return;
    }
    for field in node.fields() {
        if &*field.key == "useHelmHooks" && field.node.value == Value::Bool(true) {
            found.push(&field.node);
        }
        collect(&field.node, found);
    }
    for item in node.items() {
        collect(item, found);
    }
}

fn is_airflow(graph: &Graph, release: &Object) -> bool {
    chart::name(graph, release).as_deref() == Some("airflow")
}

/// Reports the Airflow chart, which uses hooks by default.
fn by_default(graph: &Graph, release: &Object) -> Option<Finding> {
    let has_more = release.spec(&["valuesFrom"]).is_some();
    let job = AIRFLOW_JOBS.into_iter().find(|&job| {
        let values = release.spec(&["values", job]);
        let user = release.spec(&["values", "webserver", "defaultUser"]);
        let is_off = values.is_some_and(is_disabled)
            || job == "createUserJob" && user.is_some_and(is_disabled);
        !is_off && values.is_none_or(|values| values.get("useHelmHooks").is_none())
    })?;
    let message =
        format!("the chart runs `{job}` as a hook, and the release waits for its workloads");
    let at = release.spec_field_at("values");
    (is_airflow(graph, release) && !has_more)
        .then(|| Finding::new(&HR009, at, message).about(release))
}
