//! Replicas that all run on a single Node.

use crate::detect::{Context, Detector, Found};
use crate::issue::Layer;

pub(super) static DETECTOR: Detector = Detector {
    id: "replicas-on-one-node",
    layer: Layer::Workloads,
    finds: "All Pods of a workload in a critical namespace run on one Node, although the cluster has \
         other Nodes.",
    severity: "warning",
    fix: "spread the Pods with topologySpreadConstraints or anti-affinity",
    detect,
};

fn detect(context: &Context<'_>, found: &mut Found) {
    let schedulable = context
        .world
        .nodes
        .iter()
        .filter(|node| !node.spec.unschedulable)
        .count();
    if schedulable < 2 {
        return;
    }
    let is_critical =
        |namespace: &String| context.thresholds.critical_namespaces.contains(namespace);
    for workload in context.index.all_workloads() {
        if workload.kind == "DaemonSet" || !is_critical(&workload.metadata.namespace) {
            continue;
        }
        let reference = workload.reference();
        let pods = context.index.pods_of(&reference);
        let ready: Vec<_> = pods.iter().filter(|pod| pod.is_ready()).collect();
        let Some(first) = ready.first().filter(|_| ready.len() >= 2) else {
            continue;
        };
        let node = &first.spec.node_name;
        if ready.iter().all(|pod| pod.spec.node_name == *node) {
            let message = format!("all {} Pods are on Node {node}", ready.len());
            found.warning(reference, message);
        }
    }
}
