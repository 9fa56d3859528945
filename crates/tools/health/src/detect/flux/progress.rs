//! An object of Flux that says neither yes nor no.

use jiff::Timestamp;

use crate::detect::{Context, Detector, Found};
use crate::facts::flux::{FluxObject, is_under_way};
use crate::facts::meta::condition;
use crate::issue::Layer;
use crate::thresholds::Span;

pub(super) static DETECTOR: Detector = Detector {
    id: "flux-not-progressing",
    layer: Layer::Flux,
    finds: "A Flux resource has been neither ready nor failed for a long time, or its controller \
         does not reconcile it.",
    severity: "warning",
    fix: "check that its controller is running and can reach the API server",
    detect,
};

fn detect(context: &Context<'_>, found: &mut Found) {
    for object in context.index.all_flux() {
        let Some((since, what)) = standstill(context, object) else {
            continue;
        };
        let reference = object.reference();
        let mut suspects = super::controller_of(context.world, &reference.kind);
        suspects.extend(object.source());
        suspects.extend(super::installed(context, &reference));
        found
            .warning(reference, what)
            .since(since)
            .suspects(suspects);
    }
}

/// Since when an object has said neither yes nor no, and how, if that is for long.
pub(super) fn standstill(
    context: &Context<'_>,
    object: &dyn FluxObject,
) -> Option<(Option<Timestamp>, &'static str)> {
    if object.is_suspended() || object.deleted_at().is_some() || is_static(object) {
        return None;
    }
    let (since, what) = match condition(&object.status().conditions, "Ready") {
        Some(ready) if !object.is_current(ready) => (
            object.changed_at(),
            "its controller has not reconciled the latest spec",
        ),
        Some(ready) if is_under_way(ready) => {
            (ready.last_transition_time, "is neither ready nor failed")
        }
        Some(_) => return None,
        None => (
            object.changed_at(),
            "its controller has never reconciled it",
        ),
    };
    let threshold = context.thresholds.flux_progressing.0;
    let threshold = threshold.saturating_add(object.timeout());
    let is_long = context.lasts(since, Span(threshold));
    is_long.then_some((since, what))
}

/// A HelmRepository of type `oci` has no status.
fn is_static(object: &dyn FluxObject) -> bool {
    object.reference().kind == "HelmRepository" && object.status().conditions.is_empty()
}
