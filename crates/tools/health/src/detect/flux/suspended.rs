//! Something that was suspended and forgotten.

use crate::detect::{Context, Detector, Found};
use crate::issue::Layer;

pub(super) static DETECTOR: Detector = Detector {
    id: "suspended-for-long",
    layer: Layer::Flux,
    finds: "A Flux resource has been suspended for a long time. Recent suspensions and those of \
         unknown age count as healthy.",
    severity: "warning",
    fix: "resume it with `flux resume`, or remove it from the repository",
    detect,
};

fn detect(context: &Context<'_>, found: &mut Found) {
    for object in context
        .index
        .all_flux()
        .filter(|object| object.is_suspended())
    {
        let since = object.suspended_at();
        if since.is_none() || !context.lasts(since, context.thresholds.suspended) {
            continue;
        }
        found
            .warning(object.reference(), "is suspended")
            .since(since);
    }
}
