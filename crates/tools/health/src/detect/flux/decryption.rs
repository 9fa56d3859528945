//! A Kustomization whose encrypted files cannot be read.

use super::failure::failures;
use crate::detect::{Context, Detector, Found};
use crate::issue::Layer;

pub(super) static DETECTOR: Detector = Detector {
    id: "decryption-failed",
    layer: Layer::Flux,
    finds: "A Kustomization cannot decrypt its files, so none of its resources are updated.",
    severity: "critical",
    fix: "add the decryption key to the Secret in spec.decryption, or re-encrypt the files; do not \
         force the apply",
    detect,
};

fn detect(context: &Context<'_>, found: &mut Found) {
    for failure in failures(context).filter(|failure| {
        failure.ready.reason == "BuildFailed" && failure.story.contains("decrypt")
    }) {
        failure.tell(context, found, "cannot decrypt its files");
    }
}
