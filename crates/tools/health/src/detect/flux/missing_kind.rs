//! Something is applied whose kind the cluster does not know.

use super::failure::failures;
use crate::detect::{Context, Detector, Found};
use crate::issue::Layer;

pub(super) static DETECTOR: Detector = Detector {
    id: "missing-kind",
    layer: Layer::Flux,
    finds: "A Kustomization or HelmRelease applies objects whose CRD is not installed, or not \
         installed yet.",
    severity: "critical",
    fix: "install the CRDs first: add a dependency on the resource that installs them",
    detect,
};

fn detect(context: &Context<'_>, found: &mut Found) {
    for failure in failures(context) {
        if failure.story.contains("no matches for kind") {
            // What brings definitions is often something that this depends on, or that fails itself.
            failure
                .issue(found, "applies a kind that is not installed in the cluster")
                .suspects(failure.object.dependencies())
                .suspects(failure.suspects(context));
        }
    }
}
