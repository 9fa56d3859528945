//! Defaults, validation and server-set fields of every kind.

use nico_apiserver_schema::Schema;
use nico_objects::values::{put, remove};
use nico_objects::{
    Cause, certificates, claims, core_kinds, definitions, finalizers, kinds, pods, services,
    storage, workloads,
};
use serde_json::{Value, json};

use crate::clock::now;
use crate::registry::Kind;

use super::convert::{complete, to_storage};

/// Fills in what a version's defaults say. Does nothing the second time.
pub(crate) fn apply_defaults(kind: &Kind, object: &mut Value) {
    kinds::apply_defaults(kind.names(), object);
}

/// What the server itself puts into a new object, and what it does not take from the client.
pub(crate) fn before_create(kind: &Kind, object: &mut Value) {
    if kind.has_status() && !kind.behaviour.keeps_status_on_create {
        remove(object, "status");
    }
    match (kind.group.as_str(), kind.kind.as_str()) {
        ("", "Pod") => pods::before_create(object),
        ("", "Namespace") => core_kinds::before_create_namespace(object),
        ("", "Service") => services::before_create(object),
        ("", "PersistentVolume") => {
            object["status"] = json!({"phase": "Pending", "lastPhaseTransitionTime": now()});
            finalizers::add(object, finalizers::VOLUME_PROTECTION);
        }
        ("", "PersistentVolumeClaim") => {
            object["status"] = json!({"phase": "Pending"});
            finalizers::add(object, finalizers::CLAIM_PROTECTION);
            claims::complete_source(object, None);
        }
        ("apps", "DaemonSet") => workloads::count_first_template(object),
        ("batch", "Job") => workloads::select_own_pods(object),
        ("autoscaling", _) => remove(object, "status"),
        ("apiextensions.k8s.io", "CustomResourceDefinition") => definitions::before_create(object),
        _ => {}
    }
    complete(kind, object);
}

/// What an update of the object (none) or of a subresource may not change is taken from the old
/// object.
pub(crate) fn before_update(
    kind: &Kind,
    object: &mut Value,
    old: &Value,
    subresource: Option<&str>,
) {
    match subresource {
        Some("status") if kind.custom().is_some() => {
            let status = object.get("status").cloned();
            let managed = object["metadata"].get("managedFields").cloned();
            let version = object["metadata"].get("resourceVersion").cloned();
            let mut kept = old.clone();
            put(&mut kept, "status", status);
            put(&mut kept["metadata"], "managedFields", managed);
            put(&mut kept["metadata"], "resourceVersion", version);
            *object = kept;
        }
        Some("status") => {
            for (key, value) in old.as_object().into_iter().flatten() {
                if !matches!(key.as_str(), "metadata" | "status") {
                    object[key] = value.clone();
                }
            }
            if let Some(map) = object.as_object_mut() {
                map.retain(|key, _| key == "status" || old.get(key).is_some());
            }
            for field in metadata_without_status(kind) {
                let was = old["metadata"].get(*field).cloned();
                put(&mut object["metadata"], field, was);
            }
        }
        // A binding also says in the status that it was done, and an approval is given there.
        Some("binding" | "approval") => {}
        _ if kind.has_status() => put(object, "status", old.get("status").cloned()),
        _ => {}
    }
    match (kind.group.as_str(), kind.kind.as_str()) {
        ("", "Namespace") => core_kinds::before_update_namespace(object, old, subresource),
        ("", "Pod") => pods::before_update(object, old, subresource),
        ("", "Service") if subresource.is_none() => services::before_update(object, old),
        ("", "PersistentVolume") if subresource.is_some() => {
            storage::note_phase_change(object, old, &now());
        }
        ("", "PersistentVolumeClaim") => claims::complete_source(object, Some(old)),
        ("apps", "DaemonSet") => workloads::count_template(object, old),
        ("certificates.k8s.io", _) => {
            certificates::before_update(object, old, subresource, &now());
        }
        ("apiextensions.k8s.io", "CustomResourceDefinition") if subresource.is_none() => {
            definitions::before_update(object);
        }
        _ => {}
    }
    complete(kind, object);
}

/// The metadata that a write of the status does not change, but for what no write changes.
pub(crate) fn metadata_without_status(kind: &Kind) -> &'static [&'static str] {
    match (kind.group.as_str(), kind.kind.as_str()) {
        ("apps", "Deployment") => &["labels"],
        // Old kubelets spoil them.
        ("", "Pod") => &["ownerReferences"],
        (
            "admissionregistration.k8s.io" | "flowcontrol.apiserver.k8s.io" | "resource.k8s.io",
            _,
        )
        | ("storage.k8s.io", "VolumeAttachment") => {
            &["labels", "annotations", "finalizers", "ownerReferences"]
        }
        _ => &[],
    }
}

/// What is wrong with an object, metadata aside. `old` is what it was before an update.
pub(crate) fn validate(kind: &Kind, object: &Value, old: Option<&Value>) -> Vec<Cause> {
    if kind.is("apiextensions.k8s.io", "CustomResourceDefinition") {
        return definitions::validate(object, old, validate_schema);
    }
    if kind.is("events.k8s.io", "Event") {
        // The values in the messages are those of the stored form.
        let old = old.map(|old| to_storage(kind, old));
        return kinds::validate(kind.names(), &to_storage(kind, object), old.as_deref());
    }
    kinds::validate(kind.names(), object, old)
}

/// Why the schema of a definition is not structural, or its rules do not compile.
fn validate_schema(schema: &Value, field: &str) -> Vec<Cause> {
    let problems = Schema::parse(schema).err().into_iter().flatten();
    problems
        .map(|problem| {
            let dot = if problem.field.is_empty() { "" } else { "." };
            let field = format!("{field}{dot}{}", problem.field);
            Cause::new(field, problem.reason.as_str(), problem.message)
        })
        .collect()
}

/// What is wrong with a change of the object (none) or of a subresource.
pub(crate) fn validate_update(
    kind: &Kind,
    object: &Value,
    old: &Value,
    subresource: Option<&str>,
) -> Vec<Cause> {
    kinds::validate_update(kind.names(), object, old, subresource)
}
