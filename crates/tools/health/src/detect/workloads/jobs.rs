//! A Job that failed and was not made good.

use crate::detect::{Context, Detector, Found};
use crate::facts::meta::condition;
use crate::issue::Layer;

pub(super) static DETECTOR: Detector = Detector {
    id: "job-failed",
    layer: Layer::Workloads,
    finds: "A Job failed recently, and no later Job of its CronJob has succeeded.",
    severity: "warning",
    fix: "check the logs of its Pods",
    detect,
};

fn detect(context: &Context<'_>, found: &mut Found) {
    for job in &context.world.jobs {
        let failed = condition(&job.status.conditions, "Failed").filter(|failed| failed.is_true());
        let Some(failed) = failed else { continue };
        let when = failed.last_transition_time;
        let owner = job.metadata.controller();
        let is_made_good = owner.is_some_and(|owner| {
            context.world.jobs.iter().any(|other| {
                let is_of_same = other.metadata.namespace == job.metadata.namespace
                    && other
                        .metadata
                        .controller()
                        .is_some_and(|one| one.name == owner.name && one.kind == owner.kind);
                is_of_same && other.status.completion_time > when
            })
        });
        if !is_made_good && context.is_recent(when, context.thresholds.failed_job) {
            let reference = job.reference();
            let pods: Vec<_> = context
                .index
                .pods_of(&reference)
                .iter()
                .map(|pod| pod.reference())
                .collect();
            let message = format!("failed: {}", failed.words());
            found.warning(reference, message).since(when).suspects(pods);
        }
    }
}
