//! A webhook that must answer before anything is written, and cannot.

use crate::detect::{Context, Detector, Found};
use crate::issue::{Layer, ObjectRef};

pub(super) static DETECTOR: Detector = Detector {
    id: "webhook-without-backend",
    layer: Layer::ApiServer,
    finds: "The Service of a webhook with failurePolicy Fail has no ready endpoints, so the \
         resources that the webhook matches cannot be written.",
    severity: "critical",
    fix: "restore the webhook's backend; delete the webhook configuration only if the backend was \
         removed permanently",
    detect,
};

fn detect(context: &Context<'_>, found: &mut Found) {
    let configurations = context.world.validating_webhooks.iter();
    for configuration in configurations.chain(&context.world.mutating_webhooks) {
        for webhook in &configuration.webhooks {
            let Some(service) = &webhook.client_config.service else {
                continue;
            };
            let is_needed = webhook.failure_policy.as_deref() != Some("Ignore");
            let ready = context
                .index
                .ready_endpoints(&service.namespace, &service.name);
            // Of another namespace than the one that was asked about nothing is known.
            let is_known = context.world.endpoints.is_known() && context.world.namespace.is_none();
            if !is_needed || !is_known || ready.unwrap_or(0) > 0 {
                continue;
            }
            let metadata = &configuration.metadata;
            let object = ObjectRef::new(configuration.kind, "", &metadata.name);
            let (namespace, name) = (&service.namespace, &service.name);
            let message = format!(
                "webhook {} blocks writes because its Service {namespace}/{name} has no ready \
                 endpoints",
                webhook.name
            );
            let service = ObjectRef::new("Service", namespace, name);
            found
                .critical(object, message)
                .suspects(behind(context, namespace, name))
                .suspects([service]);
        }
    }
}

/// What should be behind a Service.
fn behind(context: &Context<'_>, namespace: &str, name: &str) -> Vec<ObjectRef> {
    let mut services = context.world.services.iter();
    let service =
        services.find(|one| one.metadata.namespace == namespace && one.metadata.name == name);
    let selector = service.map(|service| &service.spec.selector);
    selector.map_or(vec![], |selector| {
        let workloads = context.index.workloads_selected(namespace, selector);
        workloads
            .map(crate::facts::meta::Object::reference)
            .collect()
    })
}
