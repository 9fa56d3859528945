//! A Pod that runs and does not serve.

use crate::detect::{Context, Detector, Found};
use crate::facts::meta::condition;
use crate::issue::{Layer, ObjectRef};

pub(super) static DETECTOR: Detector = Detector {
    id: "pod-not-ready",
    layer: Layer::Workloads,
    finds: "A Pod is running but has not been ready for a long time.",
    severity: "critical",
    fix: "check its readiness probe and its log",
    detect,
};

fn detect(context: &Context<'_>, found: &mut Found) {
    for pod in super::alive(context.world) {
        let since = pod.not_ready_since();
        if pod.status.phase != "Running"
            || pod.is_ready()
            || !context.lasts(since, context.thresholds.not_ready)
        {
            continue;
        }
        let reference = pod.reference();
        let events = context.index.events(&reference);
        let probe = events.iter().find(|event| event.reason == "Unhealthy");
        let ready = condition(&pod.status.conditions, "Ready");
        let why = probe
            .map(|event| event.message.as_str())
            .or(ready.map(crate::facts::meta::Condition::words));
        let message = format!(
            "is running but not ready: {}",
            why.unwrap_or("no reason reported")
        );
        let node = ObjectRef::new("Node", "", &pod.spec.node_name);
        found
            .critical(reference, message)
            .since(since)
            .suspects([node]);
    }
}
