//! Finalizers of Kubernetes itself.

use serde_json::{Value, json};

/// Waits until the dependents of an object are gone.
pub const FOREGROUND: &str = "foregroundDeletion";
/// Waits until the dependents of an object have no owner any more.
pub const ORPHAN: &str = "orphan";
/// Waits until the objects of a CustomResourceDefinition are gone.
pub const CUSTOM_RESOURCES: &str = "customresourcecleanup.apiextensions.k8s.io";
/// Waits, in the spec of a Namespace, until it is empty.
pub const NAMESPACE: &str = "kubernetes";
/// Waits until no Pod uses a claim to a volume.
pub const CLAIM_PROTECTION: &str = "kubernetes.io/pvc-protection";
/// Waits until no claim has a volume.
pub const VOLUME_PROTECTION: &str = "kubernetes.io/pv-protection";

/// Adds a finalizer to an object that does not have it.
pub fn add(object: &mut Value, finalizer: &str) {
    let finalizers = &mut object["metadata"]["finalizers"];
    match finalizers.as_array_mut() {
        Some(list) if list.iter().any(|known| known == finalizer) => {}
        Some(list) => list.push(finalizer.into()),
        None => *finalizers = json!([finalizer]),
    }
}

/// Removes a finalizer from an object.
pub fn remove(object: &mut Value, finalizer: &str) {
    let Some(metadata) = object["metadata"].as_object_mut() else {
        return;
    };
    if let Some(list) = metadata.get_mut("finalizers").and_then(Value::as_array_mut) {
        list.retain(|known| known != finalizer);
        if list.is_empty() {
            metadata.shift_remove("finalizers");
        }
    }
}
