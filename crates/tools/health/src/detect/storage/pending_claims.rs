//! A claim that gets no volume.

use crate::detect::{Context, Detector, Found};
use crate::issue::{Layer, ObjectRef};

pub(super) static DETECTOR: Detector = Detector {
    id: "claim-pending",
    layer: Layer::Storage,
    finds: "A PersistentVolumeClaim is Pending, its StorageClass is missing, or provisioning fails. \
         A claim that is waiting for its first consumer counts as healthy.",
    severity: "critical",
    fix: "use a StorageClass that exists, or check its provisioner",
    detect,
};

fn detect(context: &Context<'_>, found: &mut Found) {
    for claim in context
        .world
        .claims
        .iter()
        .filter(|claim| claim.status.phase == "Pending")
    {
        let metadata = &claim.metadata;
        let since = metadata.creation_timestamp;
        if !context.lasts(since, context.thresholds.pending) {
            continue;
        }
        let reference = claim.reference();
        let events = context.index.events(&reference);
        let failure = events
            .iter()
            .find(|event| event.reason == "ProvisioningFailed");
        let classes = &context.world.storage_classes;
        let class = claim
            .spec
            .storage_class_name
            .as_deref()
            .filter(|name| !name.is_empty());
        let found_class = classes
            .iter()
            .find(|one| Some(one.metadata.name.as_str()) == class);
        let is_default = |one: &&crate::facts::platform::StorageClass| {
            one.metadata
                .annotation("storageclass.kubernetes.io/is-default-class")
                == Some("true")
        };
        let has_default = classes.iter().any(|one| is_default(&one));
        let is_used = context.world.pods.iter().any(|pod| {
            pod.metadata.namespace == metadata.namespace
                && pod.claims().any(|name| name == metadata.name)
        });
        let waits = found_class.or(classes.iter().find(is_default).filter(|_| class.is_none()));
        let waits = waits.is_some_and(|one| one.volume_binding_mode == "WaitForFirstConsumer");
        let message = match (class, failure) {
            (Some(class), _) if found_class.is_none() && classes.is_known() => {
                format!("StorageClass {class} does not exist")
            }
            (None, _) if !has_default && classes.is_known() => {
                "specifies no StorageClass, and the cluster has no default".to_owned()
            }
            (_, Some(event)) => format!("provisioning failed: {}", event.message),
            _ if waits && !is_used => continue,
            _ => "has no volume".to_owned(),
        };
        found
            .critical(reference, message)
            .since(since)
            .suspects(class.map(|class| ObjectRef::new("StorageClass", "", class)));
    }
}
