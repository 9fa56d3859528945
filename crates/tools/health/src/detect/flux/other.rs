//! Any other failure to apply.

use super::failure::failures;
use crate::detect::{Context, Detector, Found};
use crate::issue::Layer;

pub(super) static DETECTOR: Detector = Detector {
    id: "flux-not-applied",
    layer: Layer::Flux,
    finds: "A Kustomization or HelmRelease fails for any other reason.",
    severity: "critical",
    fix: "fix the error that Flux reports in the repository",
    detect,
};

fn detect(context: &Context<'_>, found: &mut Found) {
    for failure in failures(context) {
        // Both have a detector of their own.
        if !failure.is_of_a_source() && !failure.is_of_a_dependency() {
            failure.tell(context, found, "cannot be applied");
        }
    }
}
