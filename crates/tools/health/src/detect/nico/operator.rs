//! No operator of NICO leads.

use nico_api::operator::{Absence, LEASE, absence};

use crate::detect::{Context, Detector, Found};
use crate::issue::{Layer, ObjectRef};
use crate::world::World;

pub(super) static DETECTOR: Detector = Detector {
    id: "operator-not-running",
    layer: Layer::Nico,
    finds: "No operator has renewed the Lease for a minute, none has ever started, or the operator \
         is paused after a restore. Requires permission to list Leases.",
    severity: "critical",
    fix: "start `nico operator` or `nico server`; after a restore, run `nico server resume`",
    detect,
};

fn detect(context: &Context<'_>, found: &mut Found) {
    let world = context.world;
    // A server that cannot store changes cannot renew the Lease either.
    if world.server.failure.is_some() {
        return;
    }
    let absence = absence(world.leases.iter(), context.now);
    let Some(absence) = absence.filter(|_| world.leases.is_known()) else {
        return;
    };
    if absence == Absence::NeverStarted && !is_untouched(world) {
        return;
    }
    let namespace = world
        .leases
        .iter()
        .find_map(|lease| lease.metadata.namespace.as_deref());
    let lease = ObjectRef::new("Lease", namespace.unwrap_or_default(), LEASE);
    found
        .critical(lease, absence.to_string())
        .fix(absence.remedy());
}

/// Whether NICO is installed, and no Machine shows the work of an operator whose Lease is out of sight.
fn is_untouched(world: &World) -> bool {
    let mut definitions = world.definitions.iter();
    definitions.any(|it| it.metadata.name == "machines.nio.homystack.com")
        && world
            .machines
            .iter()
            .all(|it| it.status.conditions.is_empty())
}
