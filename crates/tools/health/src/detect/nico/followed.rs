//! An object of NICO that nobody looks at.

use crate::detect::{Context, Detector, Found};
use crate::issue::Layer;

pub(super) static DETECTOR: Detector = Detector {
    id: "nico-not-followed",
    layer: Layer::Nico,
    finds: "The operator has not reconciled the latest spec of a NICO resource for a long time.",
    severity: "critical",
    fix: "check that the operator is running, is the leader and is allowed to read the resource",
    detect,
};

fn detect(context: &Context<'_>, found: &mut Found) {
    let world = context.world;
    let machines = world.machines.iter().map(|one| {
        (
            one.reference(),
            one.is_observed(),
            one.metadata.changed_at(),
        )
    });
    let configurations = world.configurations.iter();
    let configurations = configurations.map(|one| {
        (
            one.reference(),
            one.is_observed(),
            one.metadata.changed_at(),
        )
    });
    let clusters = world.clusters.iter().map(|one| {
        (
            one.reference(),
            one.is_observed(),
            one.metadata.changed_at(),
        )
    });
    for (object, is_observed, changed) in machines.chain(configurations).chain(clusters) {
        if is_observed || !context.lasts(changed, context.thresholds.flux_progressing) {
            continue;
        }
        found
            .critical(object, "the operator has not reconciled the latest spec")
            .since(changed);
    }
}
