//! Validation of the status of Jobs. Clients rely on how Jobs end.

use serde_json::Value;

use crate::Cause;

use super::conditions::is_true;
use super::values::items;

/// What is wrong with a new status, given the one before. What was wrong already may stay.
pub(crate) fn validate(job: &Value, old: &Value) -> Vec<Cause> {
    let (new, was) = (&job["status"], &old["status"]);
    let mut causes = ending(job, new, was);
    causes.extend(verdicts(new, was));
    causes.extend(counters(job, new, was));
    causes.extend(indexes(job, new, was));
    causes
}

fn at(field: &str) -> String {
    format!("status.{field}")
}

fn verdict(why: impl std::fmt::Display) -> Cause {
    let message = format!("Invalid value: {why}");
    Cause::new(at("conditions"), "FieldValueInvalid", message)
}

fn number(value: &Value) -> i64 {
    value.as_i64().unwrap_or_default()
}

fn is_over(status: &Value) -> bool {
    is_true(status, "Complete") || is_true(status, "Failed")
}

/// When a Job began and ended, and that nothing of it is left then.
fn ending(job: &Value, new: &Value, was: &Value) -> Vec<Cause> {
    let mut causes = Vec::new();
    let has_changed = |field: &str| new[field] != was[field];
    let (begin, end) = (&new["startTime"], &new["completionTime"]);
    let completes = is_true(new, "Complete");
    if completes != is_true(was, "Complete") || has_changed("completionTime") {
        if completes && end.is_null() {
            let why = "completionTime is required for Complete jobs";
            causes.push(Cause::required(at("completionTime"), why));
        } else if !completes && !end.is_null() {
            let why = "cannot set completionTime when there is no Complete=True condition";
            causes.push(Cause::invalid(at("completionTime"), end, why));
        }
    }
    let times = begin.as_str().zip(end.as_str());
    // Times of the API are all written alike.
    if times.is_some_and(|(begin, end)| end < begin)
        && (has_changed("startTime") || has_changed("completionTime"))
    {
        let why = "must be equal to or after `startTime`";
        causes.push(Cause::invalid(at("completionTime"), end, why));
    }
    if !end.is_null() && !was["completionTime"].is_null() && has_changed("completionTime") {
        let why = "field is immutable";
        causes.push(Cause::invalid(at("completionTime"), end, why));
    }
    let is_held = job["spec"]["suspend"] == true;
    let resumes = is_true(was, "Suspended") && !is_true(new, "Suspended");
    if !was["startTime"].is_null() && has_changed("startTime") && !is_held && !resumes {
        let why = "field is immutable for unsuspended job once set";
        causes.push(Cause::invalid(at("startTime"), begin, why));
    }
    if !is_over(new) {
        return causes;
    }
    let ends = !is_over(was);
    let has_no_work = is_held && job["spec"]["completions"] == 0;
    if begin.is_null() && (ends || has_changed("startTime")) && !has_no_work {
        let why = "startTime is required for finished job";
        causes.push(Cause::required(at("startTime"), why));
    }
    for field in ["active", "terminating"] {
        if number(&new[field]) > 0 && (ends || has_changed(field)) {
            let why = format!("{field}>0 is invalid for finished job");
            causes.push(Cause::invalid(at(field), &new[field], why));
        }
    }
    let uncounted = &new["uncountedTerminatedPods"];
    let is_left = |list: &str| items(&uncounted[list]).next().is_some();
    if (is_left("succeeded") || is_left("failed"))
        && (ends || has_changed("uncountedTerminatedPods"))
    {
        let why = "must be empty for finished job";
        causes.push(Cause::invalid(
            at("uncountedTerminatedPods"),
            uncounted,
            why,
        ));
    }
    causes
}

/// A Job ends in one way, says beforehand in which, and stays that way.
fn verdicts(new: &Value, was: &Value) -> Vec<Cause> {
    let mut causes = Vec::new();
    let is = |kind: &str| is_true(new, kind);
    let has_changed = |kind: &str| is_true(new, kind) != is_true(was, kind);
    for (one, other, only_if_changed) in [
        ("Complete", "Failed", true),
        ("Complete", "FailureTarget", true),
        ("SuccessCriteriaMet", "Failed", false),
        ("SuccessCriteriaMet", "FailureTarget", false),
    ] {
        if is(one) && is(other) && (!only_if_changed || has_changed(one) || has_changed(other)) {
            causes.push(verdict(format!(
                "cannot set {one}=True and {other}=true conditions"
            )));
        }
    }
    for (end, target) in [
        ("Failed", "FailureTarget"),
        ("Complete", "SuccessCriteriaMet"),
    ] {
        let is_new = has_changed(end) || (end == "Complete" && has_changed(target));
        if is(end) && !is(target) && is_new {
            causes.push(verdict(format!(
                "cannot set {end}=True condition without the {target}=true condition"
            )));
        }
    }
    for kind in ["Failed", "Complete", "FailureTarget", "SuccessCriteriaMet"] {
        if is_true(was, kind) && !is(kind) {
            let terminal = match kind {
                "SuccessCriteriaMet" => "",
                _ => "terminal ",
            };
            causes.push(verdict(format!(
                "cannot disable the {terminal}{kind}=True condition"
            )));
        }
    }
    if is_true(was, "Complete") && !is_true(was, "SuccessCriteriaMet") && is("SuccessCriteriaMet") {
        let why = "cannot set SuccessCriteriaMet=True for Job already has Complete=true conditions";
        causes.push(verdict(why));
    }
    causes
}

/// What has happened has happened.
fn counters(job: &Value, new: &Value, was: &Value) -> Vec<Cause> {
    let mut causes = Vec::new();
    for field in ["active", "succeeded", "failed", "ready", "terminating"] {
        if number(&new[field]) < 0 {
            let why = "must be greater than or equal to 0";
            causes.push(Cause::invalid(at(field), &new[field], why));
        }
    }
    let spec = &job["spec"];
    // An indexed Job may become smaller.
    let may_shrink =
        spec["completionMode"] == "Indexed" && spec["completions"] == spec["parallelism"];
    for field in ["succeeded", "failed"] {
        let may_shrink = may_shrink && field == "succeeded";
        if number(&new[field]) < number(&was[field]) && !may_shrink {
            let why = format!("cannot decrease the {field} counter");
            causes.push(Cause::invalid(at(field), &number(&new[field]).into(), why));
        }
    }
    let has_changed = new["ready"] != was["ready"] || new["active"] != was["active"];
    let ready = new["ready"].as_i64();
    if ready.is_some_and(|ready| ready > number(&new["active"])) && has_changed {
        let why = "cannot set more ready pods than active";
        causes.push(Cause::invalid(at("ready"), &new["ready"], why));
    }
    causes
}

/// Only Pods with an index can be told apart.
fn indexes(job: &Value, new: &Value, was: &Value) -> Vec<Cause> {
    let mut causes = Vec::new();
    let (done, failed) = (&new["completedIndexes"], &new["failedIndexes"]);
    let is_indexed = job["spec"]["completionMode"] == "Indexed";
    let has_done = done.as_str().is_some_and(|done| !done.is_empty());
    if has_done && !is_indexed && *done != was["completedIndexes"] {
        let why = "cannot set non-empty completedIndexes when non-indexed completion mode";
        causes.push(Cause::invalid(at("completedIndexes"), done, why));
    }
    let counts_by_index = !job["spec"]["backoffLimitPerIndex"].is_null();
    if !failed.is_null() && !counts_by_index && *failed != was["failedIndexes"] {
        let why = "cannot set non-null failedIndexes when backoffLimitPerIndex is null";
        causes.push(Cause::invalid(at("failedIndexes"), failed, why));
    }
    causes
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    const NOW: &str = "2026-01-01T00:00:00Z";

    fn status(conditions: &[&str], mut fields: Value) -> Value {
        let conditions = conditions
            .iter()
            .map(|kind| json!({"type": kind, "status": "True"}));
        fields["conditions"] = conditions.collect();
        json!({"spec": {}, "status": fields})
    }

    fn found(new: &Value, old: &Value) -> String {
        let fields = validate(new, old).into_iter().map(|cause| cause.field);
        let fields: Vec<String> = fields.collect();
        fields.join(" ").replace("status.", "")
    }

    #[test]
    fn a_job_says_how_it_will_end_before_it_does() {
        let began = status(&[], json!({"startTime": NOW, "active": 1}));
        let ended = json!({"startTime": NOW, "completionTime": NOW, "succeeded": 1});
        let good = status(&["SuccessCriteriaMet", "Complete"], ended.clone());
        assert_eq!(found(&good, &began), "");
        assert_eq!(found(&good, &good), "");
        assert_eq!(
            found(&status(&["Complete"], json!({"active": 1})), &json!({})),
            "completionTime startTime active conditions"
        );
        let failed = status(&["FailureTarget", "Failed"], json!({"startTime": NOW}));
        assert_eq!(found(&failed, &began), "");
        let both = status(&["SuccessCriteriaMet", "FailureTarget"], json!({}));
        assert_eq!(found(&both, &json!({})), "conditions");
        assert_eq!(
            found(&status(&["SuccessCriteriaMet"], ended), &good),
            "completionTime conditions"
        );
    }

    #[test]
    fn counters_grow_and_times_stay() {
        let old = status(&[], json!({"startTime": NOW, "failed": 2}));
        let later = "2026-01-02T00:00:00Z";
        let new = status(&[], json!({"startTime": later, "failed": 1, "ready": 1}));
        assert_eq!(found(&new, &old), "startTime failed ready");
        let mut held = new.clone();
        held["spec"]["suspend"] = true.into();
        assert_eq!(found(&held, &old), "failed ready");
        let indexed = status(&[], json!({"completedIndexes": "0", "failedIndexes": "1"}));
        assert_eq!(
            found(&indexed, &json!({})),
            "completedIndexes failedIndexes"
        );
    }
}
