//! A claim whose volume is gone.

use crate::detect::{Context, Detector, Found};
use crate::issue::Layer;

pub(super) static DETECTOR: Detector = Detector {
    id: "claim-lost",
    layer: Layer::Storage,
    finds: "A PersistentVolumeClaim is Lost: its volume no longer exists.",
    severity: "critical",
    fix: "restore the volume from a backup under the same name, or delete the claim and restore the data",
    detect,
};

fn detect(context: &Context<'_>, found: &mut Found) {
    for claim in context
        .world
        .claims
        .iter()
        .filter(|claim| claim.status.phase == "Lost")
    {
        found.critical(
            claim.reference(),
            "the volume of this claim no longer exists",
        );
    }
}
