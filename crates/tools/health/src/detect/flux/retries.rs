//! A HelmRelease that is not tried again by itself.

use super::failure::{Failure, failures};
use crate::detect::{Context, Detector, Found};
use crate::facts::meta::{Condition, condition};
use crate::issue::Layer;

pub(super) static DETECTOR: Detector = Detector {
    id: "helm-retries-exhausted",
    layer: Layer::Flux,
    finds: "A HelmRelease has exhausted its retries. A new commit alone may not trigger another \
         attempt.",
    severity: "critical",
    fix: "fix the values or the chart, then run `nico flux reconcile`; --force retries the same \
         chart version",
    detect,
};

fn detect(context: &Context<'_>, found: &mut Found) {
    for failure in failures(context).filter(is_given_up) {
        failure
            .issue(found, "has exhausted its retries")
            .suspects(super::installed(context, &failure.object.reference()))
            .suspects(failure.suspects(context));
    }
}

fn is_given_up(failure: &Failure<'_>) -> bool {
    let is_exhausted = |stalled: &Condition| {
        let reason = stalled.reason.as_str();
        stalled.is_true() && matches!(reason, "RetriesExceeded" | "RetriesExhausted")
    };
    let conditions = &failure.object.status().conditions;
    failure.is_of_a_release()
        && (condition(conditions, "Stalled").is_some_and(is_exhausted)
            || failure.story.contains("retries exhausted"))
}
