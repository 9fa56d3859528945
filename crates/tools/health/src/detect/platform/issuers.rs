//! An issuer that issues nothing.

use super::unready;
use crate::detect::{Context, Detector, Found};
use crate::issue::Layer;

pub(super) static DETECTOR: Detector = Detector {
    id: "issuer-not-ready",
    layer: Layer::Platform,
    finds: "A cert-manager Issuer or ClusterIssuer is not Ready.",
    severity: "critical",
    fix: "check its account, its credentials and the network connection to it",
    detect,
};

fn detect(context: &Context<'_>, found: &mut Found) {
    let issuers = context.world.cluster_issuers.iter();
    for issuer in issuers.chain(&context.world.issuers) {
        let made = issuer.metadata.creation_timestamp;
        let Some((since, why)) = unready(context, made, &issuer.status.conditions) else {
            continue;
        };
        let message = format!("cannot issue certificates: {why}");
        found.critical(issuer.reference(), message).since(since);
    }
}
