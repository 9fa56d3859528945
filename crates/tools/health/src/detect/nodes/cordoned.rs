//! A Node that was cordoned and forgotten.

use crate::detect::{Context, Detector, Found};
use crate::issue::Layer;

pub(super) static DETECTOR: Detector = Detector {
    id: "node-cordoned",
    layer: Layer::Nodes,
    finds: "A Node has been cordoned for a long time, although NICO is not draining it and its \
         Machine is not in maintenance.",
    severity: "warning",
    fix: "run `kubectl uncordon`, or `nico machines maintenance` for its Machine if this is intended",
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
        let metadata = &node.metadata;
        let by_nico = nico_api::node_change::Drain::in_annotations(&metadata.annotations)
            .is_some_and(|it| it.cordoned);
        let machines = context.world.machines.iter();
        let mut own = machines.filter(|machine| machine.metadata.name == metadata.name);
        let is_on_purpose = by_nico || own.any(crate::facts::nico::Machine::is_in_maintenance);
        if is_on_purpose || !context.lasts(since, context.thresholds.cordoned) {
            continue;
        }
        found
            .warning(
                node.reference(),
                "is cordoned: no new Pods are scheduled on it",
            )
            .since(since);
    }
}
