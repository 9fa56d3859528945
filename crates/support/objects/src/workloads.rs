//! Defaults of workloads, and validation of PodDisruptionBudgets.

use serde_json::{Value, json};

use crate::Cause;

use super::values::{fields, items_mut, set_default, text};
use super::{claims, pods, selectors};

/// The label by which a Job selects its Pods.
const CONTROLLER_UID: &str = "batch.kubernetes.io/controller-uid";
const EVICTION_POLICIES: &[&str] = &["AlwaysAllow", "IfHealthyBudget"];

/// Defaults of the workload kinds.
pub fn defaults(kind: &str, object: &mut Value) {
    let path: &[&str] = match kind {
        "CronJob" => &["spec", "jobTemplate", "spec", "template", "spec"],
        "Deployment" | "ReplicaSet" | "DaemonSet" | "StatefulSet" | "Job" => {
            &["spec", "template", "spec"]
        }
        // Only here the template can be missing.
        "ReplicationController" if object["spec"]["template"].is_object() => {
            &["spec", "template", "spec"]
        }
        "ReplicationController" => &["spec"],
        _ => return,
    };
    let mut part = &mut *object;
    for field in path {
        set_default(part, field, json!({}));
        part = &mut part[*field];
    }
    if path.len() > 1 {
        pods::spec_defaults(part);
    }
    if matches!(kind, "Job" | "ReplicationController") {
        // Without labels of its own it has those of its pods.
        let labels = object["spec"]["template"]["metadata"]
            .get("labels")
            .cloned();
        if let Some(labels) = labels.filter(|_| object["metadata"]["labels"].is_null()) {
            object["metadata"]["labels"] = labels;
        }
    }
    if kind == "DaemonSet" {
        set_default(&mut object["metadata"], "annotations", json!({}));
        let annotations = &mut object["metadata"]["annotations"];
        set_default(annotations, TEMPLATE_GENERATION, "0".into());
    }
    let spec = &mut object["spec"];
    let defaults = match kind {
        "Deployment" => {
            let share = json!({"maxUnavailable": "25%", "maxSurge": "25%"});
            strategy_defaults(spec, "strategy", &share);
            json!({"replicas": 1, "revisionHistoryLimit": 10, "progressDeadlineSeconds": 600})
        }
        "ReplicaSet" => json!({"replicas": 1}),
        "ReplicationController" => {
            let labels = spec["template"]["metadata"].get("labels").cloned();
            if let Some(labels) = labels.filter(|_| fields(&spec["selector"]).next().is_none()) {
                spec["selector"] = labels;
            }
            json!({"replicas": 1})
        }
        "DaemonSet" => {
            let one = json!({"maxUnavailable": 1, "maxSurge": 0});
            strategy_defaults(spec, "updateStrategy", &one);
            json!({"revisionHistoryLimit": 10})
        }
        "StatefulSet" => {
            // Who names the strategy gets no details that were not asked for.
            if spec["updateStrategy"]["type"].is_null()
                || spec["updateStrategy"]["rollingUpdate"].is_object()
            {
                strategy_defaults(spec, "updateStrategy", &json!({"partition": 0}));
            }
            let retention = json!({"whenDeleted": "Retain", "whenScaled": "Retain"});
            fill(spec, "persistentVolumeClaimRetentionPolicy", &retention);
            for claim in items_mut(spec.get_mut("volumeClaimTemplates")) {
                claims::template_defaults(claim);
            }
            json!({
                "replicas": 1, "podManagementPolicy": "OrderedReady", "revisionHistoryLimit": 10,
            })
        }
        "Job" => {
            // A number of workers without a number of completions is a work queue.
            if spec["completions"].is_null() && spec["parallelism"].is_null() {
                spec["completions"] = 1.into();
            }
            for rule in items_mut(spec.pointer_mut("/podFailurePolicy/rules")) {
                for condition in items_mut(rule.get_mut("onPodConditions")) {
                    set_default(condition, "status", "True".into());
                }
            }
            let retries = if spec["backoffLimitPerIndex"].is_null() {
                6
            } else {
                i32::MAX
            };
            let replaced = if spec["podFailurePolicy"].is_null() {
                "TerminatingOrFailed"
            } else {
                "Failed"
            };
            json!({
                "parallelism": 1, "backoffLimit": retries,
                "completionMode": "NonIndexed", "suspend": false,
                "podReplacementPolicy": replaced, "manualSelector": false,
            })
        }
        "CronJob" => json!({
            "concurrencyPolicy": "Allow", "suspend": false,
            "successfulJobsHistoryLimit": 3, "failedJobsHistoryLimit": 1,
        }),
        _ => return,
    };
    for (field, value) in fields(&defaults) {
        set_default(spec, field, value.clone());
    }
}

/// How Pods are replaced, and by how many at once if that happens by itself.
fn strategy_defaults(spec: &mut Value, field: &str, rolling: &Value) {
    fill(spec, field, &json!({"type": "RollingUpdate"}));
    if spec[field]["type"] == "RollingUpdate" {
        fill(&mut spec[field], "rollingUpdate", rolling);
    }
}

/// Sets what is missing of an object in a field.
fn fill(object: &mut Value, field: &str, defaults: &Value) {
    if !object[field].is_object() {
        object[field] = json!({});
    }
    for (name, value) in fields(defaults) {
        set_default(&mut object[field], name, value.clone());
    }
}

/// DaemonSets count their templates in an annotation, from the time when they had a field for it.
pub const TEMPLATE_GENERATION: &str = "deprecated.daemonset.template.generation";

/// The count begins with the first template, or goes on where that of another DaemonSet was.
pub fn count_first_template(daemon_set: &mut Value) {
    let count = &mut daemon_set["metadata"]["annotations"][TEMPLATE_GENERATION];
    if !text(count).parse::<i64>().is_ok_and(|count| count > 0) {
        *count = "1".into();
    }
}

/// Another template is counted; nobody else changes the count.
pub fn count_template(daemon_set: &mut Value, old: &Value) {
    let was = text(&old["metadata"]["annotations"][TEMPLATE_GENERATION]);
    let changed = daemon_set["spec"]["template"] != old["spec"]["template"];
    let count = was.parse::<i64>().unwrap_or_default() + i64::from(changed);
    daemon_set["metadata"]["annotations"][TEMPLATE_GENERATION] = count.to_string().into();
}

/// The labels by which the Pods of a Job are known.
pub(crate) fn own_labels(job: &Value) -> Value {
    let (uid, name) = (&job["metadata"]["uid"], &job["metadata"]["name"]);
    json!({
        CONTROLLER_UID: text(uid), "batch.kubernetes.io/job-name": text(name),
        "controller-uid": text(uid), "job-name": text(name),
    })
}

/// A Job selects its Pods by its uid, and they have it as a label; so has the Job if it has the
/// labels of its Pods. One without labels gets them only when it is stored.
pub fn select_own_pods(job: &mut Value) {
    if job["spec"]["manualSelector"] == true {
        return;
    }
    let labels = &job["metadata"]["labels"];
    let shared = labels.is_object() && *labels == job["spec"]["template"]["metadata"]["labels"];
    let own = own_labels(job);
    let spec = &mut job["spec"];
    fill(spec, "selector", &json!({"matchLabels": {}}));
    set_default(
        &mut spec["selector"]["matchLabels"],
        CONTROLLER_UID,
        own[CONTROLLER_UID].clone(),
    );
    let metadata = &mut spec["template"]["metadata"];
    if !metadata.is_object() {
        *metadata = json!({});
    }
    set_default(metadata, "labels", json!({}));
    for (label, value) in fields(&own) {
        set_default(&mut metadata["labels"], label, value.clone());
    }
    if shared {
        job["metadata"]["labels"] = job["spec"]["template"]["metadata"]["labels"].clone();
    }
}

/// A budget has one limit, which is a number or a share.
pub(crate) fn validate_budget(budget: &Value) -> Vec<Cause> {
    let spec = &budget["spec"];
    let mut causes = Vec::new();
    if !spec["minAvailable"].is_null() && !spec["maxUnavailable"].is_null() {
        let why = "minAvailable and maxUnavailable cannot be both set";
        causes.push(Cause::invalid("spec", spec, why));
    }
    for field in ["minAvailable", "maxUnavailable"] {
        causes.extend(
            share_problem(&spec[field])
                .map(|why| Cause::invalid(format!("spec.{field}"), &spec[field], why)),
        );
    }
    causes.extend(selectors::validate(&spec["selector"], "spec.selector"));
    let policy = &spec["unhealthyPodEvictionPolicy"];
    if !policy.is_null() && !EVICTION_POLICIES.contains(&text(policy)) {
        let field = "spec.unhealthyPodEvictionPolicy";
        causes.push(Cause::not_supported(field, policy, EVICTION_POLICIES));
    }
    causes
}

/// What is wrong with a number or a share of the whole.
pub(crate) fn share_problem(value: &Value) -> Option<&'static str> {
    match value {
        Value::Number(number) if number.as_i64().is_some_and(|n| n < 0) => {
            Some("must be greater than or equal to 0")
        }
        Value::String(text) => match text.strip_suffix('%').map(str::parse::<u32>) {
            Some(Ok(0..=100)) => None,
            Some(Ok(_)) => Some("must not be greater than 100%"),
            _ => Some(
                "a valid percent string must be a numeric string followed by an ending '%' (e.g. \
                 '1%',  or '93%', regex used for validation is '[0-9]+%')",
            ),
        },
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn defaulted(kind: &str, spec: &Value) -> Value {
        let mut object = json!({"spec": spec});
        defaults(kind, &mut object);
        object["spec"].take()
    }

    #[test]
    fn half_a_strategy_is_completed() {
        for (kind, field, given, whole) in [
            (
                "DaemonSet",
                "updateStrategy",
                json!({"type": "OnDelete"}),
                json!({"type": "OnDelete"}),
            ),
            (
                "DaemonSet",
                "updateStrategy",
                json!({"rollingUpdate": {"maxUnavailable": 2}}),
                json!({"type": "RollingUpdate", "rollingUpdate": {"maxUnavailable": 2, "maxSurge": 0}}),
            ),
            (
                "StatefulSet",
                "updateStrategy",
                json!({}),
                json!({"type": "RollingUpdate", "rollingUpdate": {"partition": 0}}),
            ),
            (
                "StatefulSet",
                "updateStrategy",
                json!({"type": "RollingUpdate"}),
                json!({"type": "RollingUpdate"}),
            ),
            (
                "Deployment",
                "strategy",
                json!({"rollingUpdate": {"maxSurge": 1}}),
                json!({"type": "RollingUpdate",
                    "rollingUpdate": {"maxUnavailable": "25%", "maxSurge": 1}}),
            ),
        ] {
            let spec = defaulted(kind, &json!({field: given}));
            assert_eq!(spec[field], whole, "{kind}");
        }
    }

    #[test]
    fn the_templates_of_a_daemon_set_are_counted_from_one_or_on() {
        for (given, count) in [(json!({}), "1"), (json!({TEMPLATE_GENERATION: "7"}), "7")] {
            let mut set = json!({"metadata": {"annotations": given}});
            defaults("DaemonSet", &mut set);
            count_first_template(&mut set);
            assert_eq!(set["metadata"]["annotations"][TEMPLATE_GENERATION], count);
        }
    }

    #[test]
    fn the_claims_of_a_stateful_set_are_whole_objects() {
        let claim = json!({"metadata": {"name": "data"}, "spec": {}});
        let spec = defaulted("StatefulSet", &json!({"volumeClaimTemplates": [claim]}));
        let claim = &spec["volumeClaimTemplates"][0];
        assert_eq!(claim["kind"], "PersistentVolumeClaim");
        assert_eq!(claim["spec"]["volumeMode"], "Filesystem");
        assert_eq!(claim["status"]["phase"], "Pending");
    }

    #[test]
    fn rules_about_failures_have_no_names() {
        let conditions = json!([{"type": "DisruptionTarget"}]);
        let rules = json!([{"action": "Ignore", "onPodConditions": conditions}]);
        let mut job = json!({"spec": {"podFailurePolicy": {"rules": rules}}});
        defaults("Job", &mut job);
        let rule = &job["spec"]["podFailurePolicy"]["rules"][0];
        assert_eq!(rule["name"], Value::Null);
        assert_eq!(rule["onPodConditions"][0]["status"], "True");
    }

    #[test]
    fn a_budget_selects_and_knows_what_to_do_with_the_sick() {
        let budget = json!({"spec": {"minAvailable": 1, "unhealthyPodEvictionPolicy": "Never",
            "selector": {"matchExpressions": [{"key": "a", "operator": "In"}]}}});
        let causes = validate_budget(&budget);
        let fields: Vec<&str> = causes.iter().map(|cause| cause.field.as_str()).collect();
        assert_eq!(
            fields,
            [
                "spec.selector.matchExpressions[0].values",
                "spec.unhealthyPodEvictionPolicy"
            ]
        );
    }

    #[test]
    fn a_budget_is_a_number_or_at_most_all() {
        for (value, good) in [
            (json!(1), true),
            (json!("50%"), true),
            (json!("150%"), false),
            (json!(-1), false),
            (json!("half"), false),
            (Value::Null, true),
        ] {
            assert_eq!(share_problem(&value).is_none(), good, "{value}");
        }
    }
}
