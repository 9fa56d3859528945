//! Failed Pods that were never deleted.

use crate::detect::{Context, Detector, Found};
use crate::issue::{Layer, ObjectRef};

pub(super) static DETECTOR: Detector = Detector {
    id: "failed-pods-left",
    layer: Layer::Workloads,
    finds: "Many Pods remain that were evicted or lost with their Node. This is not an outage.",
    severity: "warning",
    fix: "delete them: `kubectl delete pods -A --field-selector status.phase=Failed`",
    detect,
};

fn detect(context: &Context<'_>, found: &mut Found) {
    let left = context
        .world
        .pods
        .iter()
        .filter(|pod| super::is_leftover(pod))
        .count();
    if left > context.thresholds.failed_pods {
        let object = ObjectRef::new("Pods", "", "failed");
        found.warning(
            object,
            format!("{left} evicted or lost Pods have not been cleaned up"),
        );
    }
}
