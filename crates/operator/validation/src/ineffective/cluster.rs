//! The ineffective fields of a KubernetesCluster.

use std::collections::BTreeSet;
use std::time::Duration;

use k8s_openapi::api::batch::v1::JobSpec;
use nico_api::{KubernetesCluster, Machine, duration};
use serde_json::{Value, json};

use super::Check;

pub(super) fn fields(check: &mut Check<'_>) {
    overridden(check);
    bounds(check);
    patterns(check);
    for gate in check.items("rollout.gates") {
        let path = format!("{gate}.job.spec");
        let written = check.get(&path);
        if let Ok(read) = serde_json::from_value::<JobSpec>(written.clone()) {
            dropped(check, &path, written, &json!(read));
        }
    }
}

/// Fields that another field makes irrelevant.
fn overridden(check: &mut Check<'_>) {
    for plane in ["controlPlane", "dataPlane"] {
        let named = check.items(&format!("{plane}.machines")).len();
        if named > 0 {
            check.ignores(plane, &["machineSelector"], "beside `machines`");
            if check.get(plane)["count"] != named {
                check.ignores(plane, &["count"], "beside `machines`");
            }
        }
    }
    for (former, current) in [
        ("maintenance", "schedule"),
        ("before", "certificateRenewalDays"),
    ] {
        if check.has(&format!("rollout.{current}")) {
            check.ignores("rollout", &[former], &format!("beside `{current}`"));
        }
    }
    if check.get("rollout.drain.enabled") == false {
        check.ignores("rollout.drain", &["skip"], "while drains are disabled");
    }
    if check.has("adopted") && check.has("startupTaint") {
        check.warn(
            "startupTaint",
            "has no effect, because the flake of an adopted cluster gets no cluster.nix",
        );
    }
}

/// Numbers that NICO raises, or that switch their feature off.
fn bounds(check: &mut Check<'_>) {
    let groups = check
        .items("rollout.workerGroups")
        .into_iter()
        .map(|it| format!("{it}.maxUnavailable"));
    for path in groups
        .chain(["rollout.maxUnavailableWorkers", "remediation.maxUnhealthy"].map(str::to_owned))
    {
        if check.text(&path) == "0%" {
            check.warn(&path, "is 0%, but one node is always allowed");
        }
    }
    let [step, backup] = ["remediation.stepTimeout", "backup.interval"]
        .map(|it| duration::parse(check.text(it)).ok().map(Duration::from));
    if step == Some(Duration::ZERO) {
        check.warn(
            "remediation.stepTimeout",
            "leaves a node no time to recover before the next step; it must cover a boot",
        );
    }
    if backup.is_some_and(|it| !it.is_zero() && it.as_secs() < 60) {
        check.warn("backup.interval", "is raised to the minimum of one minute");
    }
}

/// Names and patterns that can never match.
fn patterns(check: &mut Check<'_>) {
    for list in [
        "harmlessChanges.units",
        "harmlessChanges.files",
        "harmlessChanges.packages",
        "exemptFromHealthCheck",
    ] {
        for path in check.items(&format!("rollout.{list}")) {
            let pattern = check.text(&path);
            let prefix = pattern.strip_suffix('*');
            let advice = match list {
                _ if prefix.unwrap_or(pattern).contains('*') => "only a final * is a wildcard",
                "harmlessChanges.units" if !pattern.contains(['.', '*']) => {
                    "write the whole name, such as backup.service"
                }
                "harmlessChanges.files"
                    if !pattern.starts_with("/etc/")
                        && prefix.is_none_or(|it| !"/etc/".starts_with(it)) =>
                {
                    "write a path that starts with /etc/"
                }
                _ => continue,
            };
            check.warn(&path, &format!("can never match: {advice}"));
        }
    }
    for path in check.items("ignoredPaths") {
        if check.text(&path).starts_with('!') {
            check.warn(&path, "makes no exception: ! has no special meaning");
        }
    }
    for path in check
        .items("rollout.drain.skip")
        .iter()
        .map(|it| format!("{it}.namespace"))
    {
        if !nico_api::names::is_object_name(check.text(&path)) {
            check.warn(&path, "can never match: write the name of one namespace");
        }
    }
}

/// Warns about each field that is in `written`, and no longer in `read`.
fn dropped(check: &mut Check<'_>, path: &str, written: &Value, read: &Value) {
    for (index, item) in written.as_array().into_iter().flatten().enumerate() {
        dropped(check, &format!("{path}[{index}]"), item, &read[index]);
    }
    for (name, field) in written
        .as_object()
        .into_iter()
        .flatten()
        .filter(|it| !it.1.is_null())
    {
        let path = format!("{path}.{name}");
        match read.get(name) {
            Some(read) => dropped(check, &path, field, read),
            None => check.warn(
                &path,
                "is an unknown field, so the gate's Job runs without it",
            ),
        }
    }
}

pub(super) fn empty_groups(cluster: &KubernetesCluster, workers: &[&Machine]) -> Vec<String> {
    let used = BTreeSet::from_iter(
        workers
            .iter()
            .filter_map(|it| Some(cluster.worker_group(it)?.0)),
    );
    let groups = cluster
        .spec
        .rollout
        .iter()
        .flat_map(|it| &it.worker_groups)
        .enumerate();
    groups
        .filter(|(index, _)| !used.contains(index))
        .map(|(_, group)| format!("the worker group {} is empty; a worker belongs to the first group that matches the `metadata.labels` of its Machine", group.name))
        .collect()
}

pub(super) fn misplaced_domain(cluster: &KubernetesCluster, machine: &Machine) -> Option<String> {
    let label = cluster.spec.failure_domain_label.as_ref()?;
    (machine.spec.node.as_ref()?.labels.contains_key(label)
        && cluster.failure_domain(machine).is_none())
    .then(|| format!("spec.node.labels sets no failure domain; move {label} to `metadata.labels`"))
}
