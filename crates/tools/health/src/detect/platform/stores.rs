//! A store of Secrets that cannot be read.

use super::unready;
use crate::detect::{Context, Detector, Found};
use crate::issue::Layer;

pub(super) static DETECTOR: Detector = Detector {
    id: "secret-store-not-ready",
    layer: Layer::Platform,
    finds: "A SecretStore or ClusterSecretStore is not Ready. Secrets keep their old values, so the \
         failure is easy to miss.",
    severity: "critical",
    fix: "check its credentials, its quota and the network connection to it",
    detect,
};

fn detect(context: &Context<'_>, found: &mut Found) {
    let stores = context.world.cluster_secret_stores.iter();
    for store in stores.chain(&context.world.secret_stores) {
        let made = store.metadata.creation_timestamp;
        let Some((since, why)) = unready(context, made, &store.status.conditions) else {
            continue;
        };
        let message = format!("Secrets cannot be read from it: {why}");
        found.critical(store.reference(), message).since(since);
    }
}
