//! A Node that is to be empty, and a Pod that may not go.

use crate::detect::{Context, Detector, Found};
use crate::facts::pod::is_selected;
use crate::issue::{Layer, ObjectRef};

pub(super) static DETECTOR: Detector = Detector {
    id: "drain-blocked",
    layer: Layer::Nodes,
    finds: "A cordoned Node still has Pods whose PodDisruptionBudget allows no evictions.",
    severity: "warning",
    fix: "add a replica to the workload, or relax its PodDisruptionBudget until the Node is drained",
    detect,
};

fn detect(context: &Context<'_>, found: &mut Found) {
    for node in context
        .world
        .nodes
        .iter()
        .filter(|node| node.spec.unschedulable)
    {
        let since = super::cordoned_since(node);
        if !context.lasts(since, context.thresholds.cordoned) {
            continue;
        }
        let held = context
            .index
            .pods_on(&node.metadata.name)
            .iter()
            .find_map(|pod| {
                let mut budgets = context.world.disruption_budgets.iter();
                let budget = budgets.find(|budget| {
                    budget.metadata.namespace == pod.metadata.namespace
                        && budget.status.disruptions_allowed == 0
                        && budget.status.expected_pods > 0
                        && is_selected(&pod.metadata.labels, &budget.spec.selector.match_labels)
                })?;
                Some((pod, budget))
            });
        let Some((pod, budget)) = held else {
            continue;
        };
        let message = format!(
            "is cordoned, but {} cannot be evicted: {} allows no disruptions",
            pod.reference(),
            budget.reference(),
        );
        let workload = crate::world::index::workload_of(pod);
        let object = ObjectRef::new("Node", "", &node.metadata.name);
        found
            .warning(object, message)
            .since(since)
            .suspects(workload);
    }
}
