//! A HelmRelease that lost its rights when a failed upgrade was cleaned up.

use super::failure::{Failure, failures};
use crate::detect::{Context, Detector, Found};
use crate::issue::Layer;

pub(super) static DETECTOR: Detector = Detector {
    id: "helm-rights-lost",
    layer: Layer::Flux,
    finds: "A HelmRelease lost its permissions because the cleanup after a failed upgrade deleted \
         its RBAC objects.",
    severity: "critical",
    fix: "roll back to the last working release, or apply its RBAC objects again, then retry",
    detect,
};

fn detect(context: &Context<'_>, found: &mut Found) {
    for failure in failures(context).filter(|failure| lost_its_rights(failure)) {
        failure.tell(
            context,
            found,
            "lost its permissions after a failed upgrade",
        );
    }
}

fn lost_its_rights(failure: &Failure<'_>) -> bool {
    let mut history = failure.object.status().history.iter();
    failure.is_of_a_release()
        && failure.story.contains("forbidden")
        && history.any(|release| release.status == "failed")
}
