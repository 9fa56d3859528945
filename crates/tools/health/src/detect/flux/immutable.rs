//! A change of a field that cannot be changed.

use super::failure::failures;
use crate::detect::{Context, Detector, Found};
use crate::issue::Layer;

pub(super) static DETECTOR: Detector = Detector {
    id: "immutable-field",
    layer: Layer::Flux,
    finds: "A change is rejected because a field is immutable (Job, selector, volume claim template).",
    severity: "critical",
    fix: "delete the object so that it is recreated, if that is safe for its data; otherwise \
         revert the change",
    detect,
};

fn detect(context: &Context<'_>, found: &mut Found) {
    for failure in failures(context).filter(|failure| is_immutable(&failure.story)) {
        failure.tell(context, found, "changes an immutable field");
    }
}

fn is_immutable(story: &str) -> bool {
    ["field is immutable", "updates to statefulset spec"]
        .iter()
        .any(|words| story.contains(words))
}
