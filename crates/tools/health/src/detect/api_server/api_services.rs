//! A part of the API that an extension serves is away.

use crate::detect::{Context, Detector, Found};
use crate::facts::meta::condition;
use crate::issue::{Layer, ObjectRef};

pub(super) static DETECTOR: Detector = Detector {
    id: "api-service-unavailable",
    layer: Layer::ApiServer,
    finds: "An APIService is unavailable: its API group is not served, and namespaces cannot be \
         deleted.",
    severity: "critical",
    fix: "restore the Service behind it, or delete the APIService if it is no longer needed",
    detect,
};

fn detect(context: &Context<'_>, found: &mut Found) {
    for service in &context.world.api_services {
        let Some(available) = condition(&service.status.conditions, "Available") else {
            continue;
        };
        if available.is_true() {
            continue;
        }
        let behind = service.spec.service.as_ref();
        let behind = behind.map(|one| ObjectRef::new("Service", &one.namespace, &one.name));
        found
            .critical(
                service.reference(),
                format!("this API is unavailable: {}", available.words()),
            )
            .since(available.last_transition_time)
            .suspects(behind);
    }
}
