//! A Pod of which nothing is heard.

use crate::detect::{Context, Detector, Found};
use crate::issue::{Layer, ObjectRef};

pub(super) static DETECTOR: Detector = Detector {
    id: "pod-unknown",
    layer: Layer::Workloads,
    finds: "A Pod is in phase Unknown: its Node does not respond.",
    severity: "warning, critical after the longer threshold",
    fix: "bring the Node back, or delete the Pod once you are sure that the Node is powered off",
    detect,
};

fn detect(context: &Context<'_>, found: &mut Found) {
    for pod in context
        .world
        .pods
        .iter()
        .filter(|pod| pod.status.phase == "Unknown")
    {
        let since = pod.not_ready_since();
        if !context.lasts(since, context.thresholds.unknown_warning) {
            continue;
        }
        let message = "its state is unknown; it may have stopped, but still counts as running";
        let issue = match context.lasts(since, context.thresholds.unknown_critical) {
            true => found.critical(pod.reference(), message),
            false => found.warning(pod.reference(), message),
        };
        issue
            .since(since)
            .suspects([ObjectRef::new("Node", "", &pod.spec.node_name)]);
    }
}
