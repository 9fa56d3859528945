//! Validation of Jobs and CronJobs, and of changes to them.

use serde_json::Value;

use crate::Cause;

use super::conditions::is_true;
use super::values::{fields, items_mut, remove, text};
use super::{job_successes, names, pod_failures, pods, schedule, selectors, workloads};

const CONCURRENCY: &[&str] = &["Allow", "Forbid", "Replace"];
const COMPLETION_MODES: &[&str] = &["Indexed", "NonIndexed"];
const REPLACEMENT: &[&str] = &["Failed", "TerminatingOrFailed"];
/// Whether a Pod has failed, and how, is known only when it has ended.
const REPLACEMENT_WITH_POLICY: &[&str] = &["Failed"];
/// The longest name of a CronJob: its Jobs add eleven characters to it.
const CRON_JOB_NAME: usize = 52;
/// How many Pods an indexed Job may have at once, and how many indices may fail.
const MOST_INDEXED: i64 = 100_000;
/// The longest name of a controller of Jobs.
const MANAGER: usize = 63;
const IMMUTABLE: &str = "field is immutable";

/// What is wrong with a Job.
pub(crate) fn validate_job(job: &Value) -> Vec<Cause> {
    let spec = &job["spec"];
    let (field, selector) = ("spec.selector", &spec["selector"]);
    let problems = selectors::validate(selector, field);
    let labels = &spec["template"]["metadata"]["labels"];
    let selects = !selector.is_null() && selectors::selects(selector, labels);
    let mut causes = validate_spec(spec, "spec");
    if selector.is_null() {
        causes.push(Cause::required(field, ""));
    }
    if problems.is_empty() && !selects {
        let why = "`selector` does not match template `labels`";
        causes.push(Cause::invalid("spec.template.metadata.labels", labels, why));
    }
    causes.extend(problems);
    if !selector.is_null() && spec["manualSelector"] != true {
        causes.extend(validate_own_labels(job));
    }
    causes.extend(validate_name(job));
    causes
}

/// The Pods of an indexed Job are hosts with its name and their index.
fn validate_name(job: &Value) -> Option<Cause> {
    let (name, spec) = (&job["metadata"]["name"], &job["spec"]);
    let completions = spec["completions"].as_i64().unwrap_or_default();
    if spec["completionMode"] != "Indexed" || completions < 1 || text(name).is_empty() {
        return None;
    }
    let host = format!("{}-{}", text(name), completions - 1);
    let why = format!("will not able to create pod with invalid DNS label: {host}");
    (!names::label(&host).is_empty()).then(|| Cause::invalid("metadata.name", name, why))
}

/// The Pods of a Job have what identifies it as labels, and the Job selects them by nothing else.
fn validate_own_labels(job: &Value) -> Vec<Cause> {
    let spec = &job["spec"];
    let labels = &spec["template"]["metadata"]["labels"];
    let own = workloads::own_labels(job);
    let mut causes = Vec::new();
    for (label, value) in fields(&own) {
        let field = format!("spec.template.metadata.labels[{label}]");
        let why = format!("must be '{}'", text(value));
        match labels.get(label) {
            None => causes.push(Cause::required(field, &why)),
            Some(given) if given != value => causes.push(Cause::invalid(field, labels, why)),
            Some(_) => {}
        }
    }
    if !selectors::selects(&spec["selector"], &own) {
        let why = "`selector` not auto-generated";
        causes.push(Cause::invalid("spec.selector", &spec["selector"], why));
    }
    causes
}

/// What Jobs and the templates of Jobs have in common; `path` leads to the spec.
fn validate_spec(spec: &Value, path: &str) -> Vec<Cause> {
    let at = |field: &str| format!("{path}.{field}");
    let mut causes = Vec::new();
    for field in [
        "parallelism",
        "completions",
        "backoffLimit",
        "activeDeadlineSeconds",
        "ttlSecondsAfterFinished",
        "backoffLimitPerIndex",
        "maxFailedIndexes",
    ] {
        if spec[field].as_i64().is_some_and(|number| number < 0) {
            let why = "must be greater than or equal to 0";
            causes.push(Cause::invalid(at(field), &spec[field], why));
        }
    }
    let replacement = match spec["podFailurePolicy"].is_object() {
        true => REPLACEMENT_WITH_POLICY,
        false => REPLACEMENT,
    };
    for (field, known) in [
        ("completionMode", COMPLETION_MODES),
        ("podReplacementPolicy", replacement),
    ] {
        let value = &spec[field];
        if !value.is_null() && !known.contains(&text(value)) {
            causes.push(Cause::not_supported(at(field), value, known));
        }
    }
    causes.extend(indexed(spec, path));
    causes.extend(pod_failures::validate(spec, &at("podFailurePolicy")));
    causes.extend(managed_by(&spec["managedBy"], at("managedBy")));
    causes.extend(pods::validate_template(&spec["template"], &at("template")));
    let template = &spec["template"]["spec"];
    if template["restartPolicy"] == "Always" {
        let why = "valid values: \"OnFailure\", \"Never\"";
        causes.push(Cause::required(at("template.spec.restartPolicy"), why));
    } else if spec["podFailurePolicy"].is_object() && template["restartPolicy"] != "Never" {
        let why = "only \"Never\" is supported when podFailurePolicy is specified";
        let policy = &template["restartPolicy"];
        causes.push(Cause::invalid(
            at("template.spec.restartPolicy"),
            policy,
            why,
        ));
    }
    causes
}

/// Some things need Pods that are told apart by their index.
fn indexed(spec: &Value, path: &str) -> Vec<Cause> {
    let at = |field: &str| format!("{path}.{field}");
    let mut causes = Vec::new();
    if spec["completionMode"] != "Indexed" {
        let why = "requires indexed completion mode";
        for field in ["backoffLimitPerIndex", "maxFailedIndexes", "successPolicy"] {
            if !spec[field].is_null() {
                causes.push(Cause::invalid(at(field), &spec[field], why));
            }
        }
        return causes;
    }
    if spec["completions"].is_null() {
        let why = "when completion mode is Indexed";
        causes.push(Cause::required(at("completions"), why));
    }
    for field in ["parallelism", "maxFailedIndexes"] {
        if spec[field]
            .as_i64()
            .is_some_and(|number| number > MOST_INDEXED)
        {
            let why = format!(
                "must be less than or equal to {MOST_INDEXED} when completion mode is Indexed"
            );
            causes.push(Cause::invalid(at(field), &spec[field], why));
        }
    }
    let most_failed = &spec["maxFailedIndexes"];
    if !most_failed.is_null() && spec["backoffLimitPerIndex"].is_null() {
        let why = "when maxFailedIndexes is specified";
        causes.push(Cause::required(at("backoffLimitPerIndex"), why));
    }
    let completions = spec["completions"].as_i64();
    if completions.is_some_and(|completions| most_failed.as_i64() > Some(completions)) {
        let why = "must be less than or equal to completions";
        causes.push(Cause::invalid(at("maxFailedIndexes"), most_failed, why));
    }
    causes.extend(job_successes::validate(spec, &at("successPolicy")));
    causes
}

fn managed_by(manager: &Value, field: String) -> Vec<Cause> {
    let Some(name) = manager.as_str() else {
        return Vec::new();
    };
    let mut causes = Vec::new();
    let good = name
        .split_once('/')
        .is_some_and(|(domain, rest)| names::subdomain(domain).is_empty() && !rest.is_empty());
    if !good {
        let why = "must be a domain-prefixed path (such as \"acme.io/foo\")";
        causes.push(Cause::invalid(field.clone(), manager, why));
    }
    if name.len() > MANAGER {
        causes.push(Cause::too_long(field, MANAGER));
    }
    causes
}

/// What is wrong with a CronJob.
pub(crate) fn validate_cron_job(object: &Value) -> Vec<Cause> {
    let spec = &object["spec"];
    let template = "spec.jobTemplate.spec";
    let mut causes = validate_spec(&spec["jobTemplate"]["spec"], template);
    let selector = &spec["jobTemplate"]["spec"]["selector"];
    if !selector.is_null() {
        let why = "`selector` will be auto-generated";
        causes.push(Cause::invalid(
            format!("{template}.selector"),
            selector,
            why,
        ));
    }
    if spec["jobTemplate"]["spec"]["manualSelector"] == true {
        let field = format!("{template}.manualSelector");
        causes.push(Cause::not_supported(field, &true.into(), &["nil", "false"]));
    }
    let name = &object["metadata"]["name"];
    if text(name).len() > CRON_JOB_NAME {
        let why = format!("must be no more than {CRON_JOB_NAME} characters");
        causes.push(Cause::invalid("metadata.name", name, why));
    }
    for field in [
        "startingDeadlineSeconds",
        "successfulJobsHistoryLimit",
        "failedJobsHistoryLimit",
    ] {
        if spec[field].as_i64().is_some_and(|number| number < 0) {
            let why = "must be greater than or equal to 0";
            causes.push(Cause::invalid(format!("spec.{field}"), &spec[field], why));
        }
    }
    match text(&spec["schedule"]) {
        "" => causes.push(Cause::required("spec.schedule", "")),
        text => {
            let problem = schedule::problem(text);
            causes
                .extend(problem.map(|why| Cause::invalid("spec.schedule", &spec["schedule"], why)));
        }
    }
    if let Some(zone) = spec["timeZone"].as_str() {
        let problem = schedule::zone_problem(zone);
        causes.extend(problem.map(|why| Cause::invalid("spec.timeZone", &zone.into(), why)));
    }
    let policy = &spec["concurrencyPolicy"];
    if !CONCURRENCY.contains(&text(policy)) {
        let field = "spec.concurrencyPolicy";
        causes.push(Cause::not_supported(field, policy, CONCURRENCY));
    }
    causes
}

/// What may not change of a Job.
pub(crate) fn validate_job_update(job: &Value, old: &Value) -> Vec<Cause> {
    let template = validate_template_update(job, old);
    let (new, old) = (&job["spec"], &old["spec"]);
    let changed = |field: &&str| new[*field] != old[*field];
    let mut causes: Vec<Cause> = [
        "completionMode",
        "selector",
        "podFailurePolicy",
        "backoffLimitPerIndex",
        "managedBy",
        "successPolicy",
    ]
    .into_iter()
    .filter(changed)
    .map(|field| Cause::invalid(format!("spec.{field}"), &new[field], IMMUTABLE))
    .chain(template)
    .collect();
    if changed(&"completions") {
        let field = "spec.completions";
        if new["completionMode"] != "Indexed" {
            causes.push(Cause::invalid(field, &new["completions"], IMMUTABLE));
        } else if new["completions"] != new["parallelism"] {
            let why = format!(
                "can only be modified in tandem with parallelism ({})",
                new["parallelism"]
            );
            causes.push(Cause::invalid(field, &new["completions"], why));
        }
    }
    causes
}

/// A Job that waits may still say where its Pods run, what they ask for and how they are labelled.
fn validate_template_update(job: &Value, old: &Value) -> Option<Cause> {
    let status = &old["status"];
    let stopped = status["startTime"].is_null() || is_true(status, "Suspended");
    let waits = old["spec"]["suspend"] == true
        && stopped
        && status["active"].as_i64().unwrap_or_default() == 0;
    let (new, old) = (&job["spec"]["template"], &old["spec"]["template"]);
    if waits {
        let changed = fixed_part(&new["spec"]) != fixed_part(&old["spec"]);
        changed.then(|| Cause::invalid("spec.template.spec", &new["spec"], IMMUTABLE))
    } else {
        (new != old).then(|| Cause::invalid("spec.template", new, IMMUTABLE))
    }
}

/// What stays of the spec of the Pods of a Job that waits.
fn fixed_part(spec: &Value) -> Value {
    let mut spec = spec.clone();
    for list in ["containers", "initContainers"] {
        for container in items_mut(spec.get_mut(list)) {
            remove(container, "resources");
        }
    }
    for field in ["nodeSelector", "tolerations", "schedulingGates"] {
        remove(&mut spec, field);
    }
    if let Some(affinity) = spec.get_mut("affinity") {
        remove(affinity, "nodeAffinity");
        if affinity.as_object().is_some_and(serde_json::Map::is_empty) {
            remove(&mut spec, "affinity");
        }
    }
    spec
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    /// A Job that is complete but for what is in `fields`.
    fn job(fields: &Value) -> Value {
        let mut spec = json!({
            "manualSelector": true, "selector": {"matchLabels": {"a": "b"}},
            "completions": 2, "parallelism": 2,
            "completionMode": "NonIndexed", "template": {"metadata": {"labels": {"a": "b"}},
            "spec": {"restartPolicy": "Never", "containers": [{"name": "c", "image": "i"}]}},
        });
        for (field, value) in fields.as_object().unwrap() {
            spec[field] = value.clone();
        }
        json!({"metadata": {"name": "a"}, "spec": spec})
    }

    fn found(causes: &[Cause]) -> Vec<&str> {
        let fields = causes.iter().map(|cause| cause.field.as_str());
        fields
            .map(|field| field.trim_start_matches("spec."))
            .collect()
    }

    #[test]
    fn what_counts_indices_needs_an_index() {
        for (given, wrong) in [
            (json!({}), &[][..]),
            (json!({"completionMode": "Sorted"}), &["completionMode"]),
            (
                json!({"backoffLimitPerIndex": 1}),
                &["backoffLimitPerIndex"],
            ),
            (
                json!({"completionMode": "Indexed", "backoffLimitPerIndex": 1}),
                &[],
            ),
            (
                json!({"completionMode": "Indexed", "maxFailedIndexes": 1}),
                &["backoffLimitPerIndex"],
            ),
            (
                json!({"completionMode": "Indexed", "completions": null}),
                &["completions"],
            ),
            (
                json!({"completionMode": "Indexed", "backoffLimitPerIndex": 1, "maxFailedIndexes": 3}),
                &["maxFailedIndexes"],
            ),
            (json!({"successPolicy": {}}), &["successPolicy"]),
            (
                json!({"completionMode": "Indexed", "successPolicy": {}}),
                &["successPolicy.rules"],
            ),
            (json!({"managedBy": "me"}), &["managedBy"]),
            (json!({"managedBy": "example.com/me"}), &[]),
            (
                json!({"podReplacementPolicy": "Never"}),
                &["podReplacementPolicy"],
            ),
            (json!({"podReplacementPolicy": "TerminatingOrFailed"}), &[]),
            (
                json!({"podReplacementPolicy": "TerminatingOrFailed", "podFailurePolicy": {}}),
                &["podReplacementPolicy"],
            ),
        ] {
            assert_eq!(found(&validate_job(&job(&given))), wrong, "{given}");
        }
    }

    #[test]
    fn the_pods_of_an_indexed_job_have_good_names() {
        for (name, mode, is_good) in [
            ("a".repeat(61), "Indexed", true),
            ("a".repeat(62), "Indexed", false),
            ("a.b".to_owned(), "Indexed", false),
            ("a.b".to_owned(), "NonIndexed", true),
        ] {
            let mut job = job(&json!({"completionMode": mode}));
            job["metadata"]["name"] = name.as_str().into();
            let wrong: &[&str] = if is_good { &[] } else { &["metadata.name"] };
            assert_eq!(found(&validate_job(&job)), wrong, "{name} {mode}");
        }
    }

    #[test]
    fn a_selector_selects_the_pods_of_its_job() {
        let wrong = |given: Value| {
            let mut job = job(&given);
            workloads::select_own_pods(&mut job);
            found(&validate_job(&job)).join(" ")
        };
        let (none, other) = (Value::Null, json!({"matchLabels": {"x": "y"}}));
        for (manual, selector, found) in [
            (true, &none, "selector template.metadata.labels"),
            (true, &other, "template.metadata.labels"),
            (false, &none, ""),
            // What selects the right Pods must still be what the server would have written.
            (false, &json!({"matchLabels": {"a": "b"}}), "selector"),
            (false, &other, "template.metadata.labels selector"),
        ] {
            let given = json!({"manualSelector": manual, "selector": selector});
            assert_eq!(wrong(given.clone()), found, "{given}");
        }
        let labels = json!({"metadata": {"labels": {"job-name": "other"}}});
        let mut template = job(&json!({}))["spec"]["template"].clone();
        template["metadata"] = labels["metadata"].clone();
        let given = json!({"manualSelector": false, "selector": none, "template": template});
        assert_eq!(wrong(given), "template.metadata.labels[job-name]");
    }

    #[test]
    fn the_template_of_a_job_that_waits_changes_only_where_pods_run_and_what_they_ask_for() {
        let waiting = job(&json!({"suspend": true}));
        let changed = |job: &Value, pointer: &str, value: Value| {
            let mut new = job.clone();
            let (parent, field) = pointer.rsplit_once('/').unwrap();
            new.pointer_mut(parent).unwrap()[field] = value;
            found(&validate_job_update(&new, job)).join(" ")
        };
        for (pointer, value) in [
            (
                "/spec/template/spec/containers/0/resources",
                json!({"a": 1}),
            ),
            ("/spec/template/spec/nodeSelector", json!({"a": "b"})),
            ("/spec/template/spec/affinity", json!({"nodeAffinity": {}})),
            ("/spec/template/metadata/annotations", json!({"a": "b"})),
        ] {
            assert_eq!(changed(&waiting, pointer, value), "", "{pointer}");
        }
        let image = "/spec/template/spec/containers/0/image";
        assert_eq!(changed(&waiting, image, "j".into()), "template.spec");
        let mut running = waiting.clone();
        running["status"] = json!({"startTime": "2001-01-01T00:00:00Z", "active": 1});
        let selector = "/spec/template/spec/nodeSelector";
        assert_eq!(changed(&running, selector, json!({"a": "b"})), "template");
    }

    #[test]
    fn completions_change_only_with_the_parallelism_of_an_indexed_job() {
        let change = |new: Value, old: Value| {
            let causes = validate_job_update(&job(&new), &job(&old));
            causes.len()
        };
        assert_eq!(change(json!({"completions": 3}), json!({})), 1);
        let indexed = |count: i64, parallel: i64| json!({"completionMode": "Indexed", "completions": count, "parallelism": parallel});
        assert_eq!(change(indexed(3, 3), indexed(2, 2)), 0);
        assert_eq!(change(indexed(3, 2), indexed(2, 2)), 1);
        assert_eq!(
            change(json!({"parallelism": 5, "suspend": true}), json!({})),
            0
        );
    }
}
