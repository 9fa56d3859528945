//! The schedules of CronJobs in the values of HelmReleases.

use serde_json::json;

use crate::finding::{Finding, Severity};
use crate::rules::Context;
use crate::rules::schema::FLX024;
use crate::yaml::Node;

/// Reports each invalid `schedule` under a key `cronjob`. The chart decides what it means, so it is only a warning.
pub(crate) fn check(context: &Context<'_>) -> Vec<Finding> {
    let mut findings = Vec::new();
    for release in context.graph.helm_releases() {
        let mut open = Vec::from_iter(release.spec(&["values"]));
        while let Some(node) = open.pop() {
            let jobs = node
                .fields()
                .iter()
                .filter(|it| it.key.eq_ignore_ascii_case("cronjob"));
            let wrong = jobs.filter_map(|job| invalid(job.node.get("schedule")?));
            findings.extend(wrong.map(|finding| finding.about(release)));
            open.extend(node.children());
        }
    }
    findings
}

fn invalid(schedule: &Node) -> Option<Finding> {
    let is_known = |text: &&str| !text.is_empty() && !text.contains("{{") && !schedule.is_unknown();
    let text = schedule.text().filter(is_known)?;
    let job = json!({"apiVersion": "batch/v1", "kind": "CronJob", "metadata": {"name": "a"}, "spec": {"schedule": text}});
    let mut causes = nico_objects::problems("batch", "CronJob", job).into_iter();
    let cause = causes.find(|cause| cause.field == "spec.schedule")?;
    let finding = Finding::new(
        &FLX024,
        schedule.at,
        format!("`schedule`: {}", cause.message),
    );
    Some(
        finding.severity(Severity::Warning).consequence(
            "the API server refuses a CronJob with this schedule, and the release fails",
        ),
    )
}
