//! Something is not applied because a webhook does not answer.

use super::failure::failures;
use crate::detect::{Context, Detector, Found};
use crate::issue::Layer;

pub(super) static DETECTOR: Detector = Detector {
    id: "webhook-call-failed",
    layer: Layer::Flux,
    finds: "A Kustomization or HelmRelease cannot be applied because a webhook does not respond.",
    severity: "critical",
    fix: "restore the webhook's backend",
    detect,
};

fn detect(context: &Context<'_>, found: &mut Found) {
    for failure in
        failures(context).filter(|failure| failure.story.contains("failed calling webhook"))
    {
        failure.tell(context, found, "a webhook does not respond");
    }
}
