//! A proof of a domain that fails or does not come.

use crate::detect::{Context, Detector, Found};
use crate::issue::Layer;

pub(super) static DETECTOR: Detector = Detector {
    id: "acme-step-stuck",
    layer: Layer::Platform,
    finds: "A cert-manager Order or Challenge has failed, or has been pending for a long time.",
    severity: "warning",
    fix: "check that the domain's DNS records, or the HTTP challenge path, are reachable from \
         outside",
    detect,
};

fn detect(context: &Context<'_>, found: &mut Found) {
    let steps = context.world.challenges.iter();
    for step in steps.chain(&context.world.orders) {
        let since = step.metadata.creation_timestamp;
        let why = match step.status.reason.as_str() {
            "" => String::new(),
            why => format!(": {why}"),
        };
        let domain = match step.spec.dns_name.as_str() {
            "" => String::new(),
            name => format!(" for {name}"),
        };
        let message = match step.status.state.as_str() {
            "invalid" | "errored" | "expired" => format!("is {}{domain}{why}", step.status.state),
            "pending" | "processing" | ""
                if context.lasts(since, context.thresholds.certificate_not_ready) =>
            {
                format!("is pending{domain}{why}")
            }
            _ => continue,
        };
        found.warning(step.reference(), message).since(since);
    }
}
