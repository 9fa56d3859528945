//! A Pod that is to be gone and is not.

use crate::detect::{Context, Detector, Found};
use crate::issue::{Layer, ObjectRef};

pub(super) static DETECTOR: Detector = Detector {
    id: "pod-stuck-terminating",
    layer: Layer::Workloads,
    finds: "A Pod is still terminating well after its grace period.",
    severity: "warning",
    fix: "check its finalizers and whether its Node responds; force-delete it only if you are sure \
         that the Node is powered off",
    detect,
};

fn detect(context: &Context<'_>, found: &mut Found) {
    for pod in &context.world.pods {
        // The time of deletion has the grace period in it.
        let Some(since) = pod.metadata.deletion_timestamp else {
            continue;
        };
        if !context.lasts(Some(since), context.thresholds.terminating) {
            continue;
        }
        let held = match pod.metadata.finalizers.join(", ").as_str() {
            "" => String::new(),
            finalizers => format!(", blocked by {finalizers}"),
        };
        let message = format!("is stuck terminating{held}");
        let node = ObjectRef::new("Node", "", &pod.spec.node_name);
        found
            .warning(pod.reference(), message)
            .since(Some(since))
            .suspects([node]);
    }
}
