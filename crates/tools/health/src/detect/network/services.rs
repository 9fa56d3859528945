//! A Service that nothing answers for.

use crate::detect::{Context, Detector, Found};
use crate::facts::meta::Object;
use crate::facts::workload::Workload;
use crate::issue::{Layer, ObjectRef};

pub(super) static DETECTOR: Detector = Detector {
    id: "service-without-endpoints",
    layer: Layer::Network,
    finds: "A Service selects Pods but has no ready endpoints, although its workload should be \
         running.",
    severity: "warning",
    fix: "fix the Pods so that they become ready, or fix the Service's selector",
    detect,
};

fn detect(context: &Context<'_>, found: &mut Found) {
    if !context.world.endpoints.is_known() {
        return;
    }
    for service in context.index.services_without_endpoints() {
        let metadata = &service.metadata;
        if !context.lasts(metadata.creation_timestamp, context.thresholds.not_ready) {
            continue;
        }
        let workloads = context
            .index
            .workloads_selected(&metadata.namespace, &service.spec.selector);
        let workloads: Vec<&Workload> = workloads.collect();
        let pods = context.world.pods.iter();
        let pods: Vec<_> = pods
            .filter(|pod| {
                pod.is_selected_by(&metadata.namespace, &service.spec.selector) && !pod.is_over()
            })
            .collect();
        let is_scaled_down = !workloads.is_empty() && workloads.iter().all(|one| one.wanted() == 0);
        // Selectors of operators name a leader or a primary that an idle operator does not have.
        if is_scaled_down || (workloads.is_empty() && pods.is_empty()) {
            continue;
        }
        // Pods that just came up get their turn.
        if pods.iter().any(|pod| pod.is_ready())
            || pods
                .iter()
                .any(|pod| !context.lasts(pod.not_ready_since(), context.thresholds.not_ready))
        {
            continue;
        }
        let suspects: Vec<ObjectRef> = pods
            .iter()
            .map(|pod| pod.reference())
            .chain(workloads.into_iter().map(Object::reference))
            .collect();
        let message = format!("has no ready endpoints ({} Pods selected)", pods.len());
        found
            .warning(service.reference(), message)
            .suspects(suspects);
    }
}
