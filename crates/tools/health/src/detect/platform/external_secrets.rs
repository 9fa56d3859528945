//! A Secret from elsewhere that is missing or old.

use crate::detect::{Context, Detector, Found, words};
use crate::facts::meta::condition;
use crate::facts::platform::ExternalSecret;
use crate::issue::{Layer, ObjectRef};

pub(super) static DETECTOR: Detector = Detector {
    id: "external-secret-not-synced",
    layer: Layer::Platform,
    finds: "An ExternalSecret is not Ready, was never reconciled, or has not been refreshed for \
         twice its interval.",
    severity: "critical if not Ready, warning if stale or never reconciled",
    fix: "check that its store is ready and contains the key",
    detect,
};

fn detect(context: &Context<'_>, found: &mut Found) {
    for secret in &context.world.external_secrets {
        let ready = condition(&secret.status.conditions, "Ready");
        if let Some(ready) = ready.filter(|ready| ready.is_false()) {
            let message = format!("cannot be synced: {}", ready.words());
            found
                .critical(secret.reference(), message)
                .since(ready.last_transition_time)
                .suspects([store(secret)]);
            continue;
        }
        let made = secret.metadata.creation_timestamp;
        let interval = secret.spec.refresh_interval.0;
        let (since, message) = match secret.status.refresh_time {
            Some(read) if !interval.is_zero() && context.age(read) > interval.saturating_mul(2) => {
                let interval = words(interval);
                let message =
                    format!("has not been refreshed, although its refresh interval is {interval}");
                (Some(read), message)
            }
            None if ready.is_none() && context.lasts(made, context.thresholds.starting) => {
                (made, "has never been reconciled".to_owned())
            }
            _ => continue,
        };
        found
            .warning(secret.reference(), message)
            .since(since)
            .suspects([store(secret)]);
    }
}

fn store(secret: &ExternalSecret) -> ObjectRef {
    let reference = &secret.spec.secret_store_ref;
    match reference.kind.as_str() {
        "ClusterSecretStore" => ObjectRef::new("ClusterSecretStore", "", &reference.name),
        _ => ObjectRef::new("SecretStore", &secret.metadata.namespace, &reference.name),
    }
}
