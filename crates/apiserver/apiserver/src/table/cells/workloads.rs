//! Cells of Deployments and their kin, Jobs and CronJobs.

use jiff::Timestamp;
use serde_json::Value;

use crate::objects;
use crate::table::age::age;

use super::{NONE, items, joined, or, or_none, text};

/// A cell of a workload.
pub(super) fn workload(kind: &str, heading: &str, object: &Value, now: Timestamp) -> Value {
    let (spec, status) = (&object["spec"], &object["status"]);
    let number = |value: &Value| value.as_i64().unwrap_or_default();
    match (kind, heading) {
        ("CronJob", "Selector") => or_none(objects::selector_text(
            &spec["jobTemplate"]["spec"]["selector"],
        )),
        (_, "Selector") => or_none(objects::selector_text(&spec["selector"])),
        ("PodTemplate", _) => {
            let labels = &object["template"]["metadata"]["labels"];
            or_none(objects::selector_text(labels))
        }
        ("Deployment" | "StatefulSet", "Ready") => format!(
            "{}/{}",
            number(&status["readyReplicas"]),
            number(&spec["replicas"])
        )
        .into(),
        ("Deployment", "Up-to-date") => number(&status["updatedReplicas"]).into(),
        ("Deployment", "Available") => number(&status["availableReplicas"]).into(),
        ("DaemonSet", "Desired") => number(&status["desiredNumberScheduled"]).into(),
        ("DaemonSet", "Current") => number(&status["currentNumberScheduled"]).into(),
        ("DaemonSet", "Ready") => number(&status["numberReady"]).into(),
        ("DaemonSet", "Up-to-date") => number(&status["updatedNumberScheduled"]).into(),
        ("DaemonSet", "Available") => number(&status["numberAvailable"]).into(),
        ("DaemonSet", "Node Selector") => or_none(objects::selector_text(
            &spec["template"]["spec"]["nodeSelector"],
        )),
        (_, "Desired") => number(&spec["replicas"]).into(),
        (_, "Current") => number(&status["replicas"]).into(),
        (_, "Ready") => number(&status["readyReplicas"]).into(),
        ("Job", "Status") => job_status(object).into(),
        ("Job", "Completions") => {
            let (done, at_once) = (number(&status["succeeded"]), number(&spec["parallelism"]));
            match spec["completions"].as_i64() {
                Some(wanted) => format!("{done}/{wanted}"),
                None if at_once > 1 => format!("{done}/1 of {at_once}"),
                None => format!("{done}/1"),
            }
            .into()
        }
        ("Job", "Duration") => match status["startTime"].as_str() {
            Some(start) => {
                let end = status["completionTime"]
                    .as_str()
                    .and_then(|end| end.parse().ok());
                age(start, end.unwrap_or(now)).into()
            }
            None => "".into(),
        },
        ("CronJob", "Schedule") => spec["schedule"].clone(),
        ("CronJob", "Timezone") => or(&spec["timeZone"], NONE),
        ("CronJob", "Suspend") => if spec["suspend"] == true {
            "True"
        } else {
            "False"
        }
        .into(),
        ("CronJob", "Active") => items(&status["active"]).count().into(),
        ("CronJob", "Last Schedule") => match status["lastScheduleTime"].as_str() {
            Some(time) => age(time, now).into(),
            None => NONE.into(),
        },
        _ => Value::Null,
    }
}

fn job_status(job: &Value) -> &'static str {
    let has = |kind: &str| {
        items(&job["status"]["conditions"]).any(|c| c["type"] == kind && c["status"] == "True")
    };
    if has("Complete") {
        "Complete"
    } else if has("Failed") {
        "Failed"
    } else if !job["metadata"]["deletionTimestamp"].is_null() {
        "Terminating"
    } else if has("Suspended") {
        "Suspended"
    } else if has("FailureTarget") {
        "FailureTarget"
    } else {
        "Running"
    }
}

/// A field of all containers of a pod template.
pub(super) fn containers(object: &Value, field: &str) -> String {
    let spec = &object["spec"];
    let templates = [
        &spec["jobTemplate"]["spec"]["template"],
        &spec["template"],
        &object["template"],
    ];
    let template = templates.into_iter().find(|template| !template.is_null());
    let containers = template.map_or(&Value::Null, |template| &template["spec"]["containers"]);
    joined(items(containers).map(|it| text(&it[field])), ",")
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn containers_are_found_in_every_template() {
        let template = json!({"metadata": {"labels": {"a": "b"}}, "spec": {"containers": [
            {"name": "x", "image": "i"}, {"name": "y", "image": "j"}]}});
        for object in [
            json!({"template": template}),
            json!({"spec": {"template": template}}),
            json!({"spec": {"jobTemplate": {"spec": {"template": template}}}}),
        ] {
            assert_eq!(containers(&object, "name"), "x,y", "{object}");
        }
        let labels = workload(
            "PodTemplate",
            "Pod Labels",
            &json!({"template": template}),
            Timestamp::UNIX_EPOCH,
        );
        assert_eq!(labels, "a=b");
    }

    #[test]
    fn a_job_without_a_number_needs_one_success() {
        for (spec, shown) in [
            (json!({"completions": 3}), "0/3"),
            (json!({"parallelism": 1}), "0/1"),
            (json!({"parallelism": 2}), "0/1 of 2"),
        ] {
            let job = json!({"spec": spec});
            let cell = workload("Job", "Completions", &job, Timestamp::UNIX_EPOCH);
            assert_eq!(cell, shown);
        }
    }
}
