//! Namespaces and definitions that are to be gone and are not.

use crate::detect::{Context, Detector, Found};
use crate::issue::{Layer, ObjectRef};

pub(super) static DETECTOR: Detector = Detector {
    id: "stuck-terminating",
    layer: Layer::ApiServer,
    finds: "A Namespace or CustomResourceDefinition is stuck terminating.",
    severity: "warning",
    fix: "find the objects with the listed finalizers and let their controllers finish; remove a \
         finalizer only if its controller no longer exists",
    detect,
};

fn detect(context: &Context<'_>, found: &mut Found) {
    for namespace in &context.world.namespaces {
        let Some(since) = namespace.metadata.deletion_timestamp else {
            continue;
        };
        if !context.lasts(Some(since), context.thresholds.terminating) {
            continue;
        }
        let holding = namespace
            .status
            .conditions
            .iter()
            .filter(|one| one.is_true());
        let why: Vec<&str> = holding.map(crate::facts::meta::Condition::words).collect();
        let message = format!("is stuck terminating: {}", or_unknown(&why.join("; ")));
        let unavailable = context
            .world
            .api_services
            .iter()
            .map(crate::facts::meta::Object::reference);
        found
            .warning(namespace.reference(), message)
            .since(Some(since))
            .suspects(unavailable);
    }
    for definition in &context.world.definitions {
        let Some(since) = definition.metadata.deletion_timestamp else {
            continue;
        };
        if !context.lasts(Some(since), context.thresholds.terminating) {
            continue;
        }
        let finalizers = definition.metadata.finalizers.join(", ");
        let message = match finalizers.as_str() {
            "" => "is stuck terminating: no reason reported".to_owned(),
            finalizers => format!("is stuck terminating, blocked by {finalizers}"),
        };
        let object = ObjectRef::new("CustomResourceDefinition", "", &definition.metadata.name);
        found.warning(object, message).since(Some(since));
    }
}

fn or_unknown(text: &str) -> &str {
    match text {
        "" => "no reason reported",
        text => text,
    }
}
