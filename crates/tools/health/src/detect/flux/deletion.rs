//! A Kustomization whose removal removes all that it applied.

use crate::detect::{Context, Detector, Found};
use crate::issue::Layer;

pub(super) static DETECTOR: Detector = Detector {
    id: "kustomization-deleted",
    layer: Layer::Flux,
    finds: "A Kustomization with prune enabled is being deleted, which deletes everything that it \
         applied.",
    severity: "critical",
    fix: "if this is unintended, suspend the resources that it manages immediately (`flux \
         suspend`) and restore the Kustomization",
    detect,
};

fn detect(context: &Context<'_>, found: &mut Found) {
    for kustomization in &context.world.kustomizations {
        let Some(since) = kustomization.metadata.deletion_timestamp else {
            continue;
        };
        // A suspended Kustomization leaves what it applied.
        if !kustomization.spec.prune || kustomization.spec.suspend {
            continue;
        }
        let count = kustomization.applied().count();
        let message = format!("is being deleted with everything that it applied ({count} objects)");
        found
            .critical(kustomization.reference(), message)
            .since(Some(since));
    }
}
