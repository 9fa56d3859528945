//! Metadata that only the server sets, such as uid, generation and creation time.

use nico_objects::Cause;
use serde_json::Value;

use crate::clock;
use crate::registry::Kind;
use crate::status::Status;
use nico_apiserver_storage::Stored;

use super::unchanged::same_fields;
use super::write::Update;

/// Takes away what clients may not set in a new object, so that nobody owns it.
pub(super) fn wipe_system_fields(object: &mut Value) {
    if let Some(map) = object["metadata"].as_object_mut() {
        for field in [
            "deletionTimestamp",
            "deletionGracePeriodSeconds",
            "selfLink",
            "generation",
            "resourceVersion",
            "namespace",
        ] {
            map.shift_remove(field);
        }
    }
}

/// Gives a new object its name, uid and times.
pub(super) fn prepare_metadata(kind: &Kind, namespace: Option<&str>, object: &mut Value) {
    let metadata = &mut object["metadata"];
    let name = metadata["name"].as_str().unwrap_or_default();
    let prefix = metadata["generateName"].as_str().unwrap_or_default();
    if name.is_empty() && !prefix.is_empty() {
        metadata["name"] = generated_name(prefix).into();
    }
    if let Some(map) = metadata.as_object_mut() {
        map.retain(|_, value| !value.is_null());
    }
    if let Some(namespace) = namespace {
        metadata["namespace"] = namespace.into();
    }
    metadata["uid"] = uuid::Uuid::new_v4().to_string().into();
    metadata["creationTimestamp"] = clock::now().into();
    if kind.behaviour.generation {
        metadata["generation"] = 1.into();
    }
}

/// A name of at most 63 characters: the prefix, cut, and five random characters.
fn generated_name(prefix: &str) -> String {
    const ALPHABET: &[u8] = b"bcdfghjklmnpqrstvwxz2456789";
    let mut name: String = prefix.chars().take(58).collect();
    name.extend((0..5).map(|_| {
        let index = rand::random_range(0..ALPHABET.len());
        char::from(ALPHABET[index])
    }));
    name
}

/// What an update says of the object's metadata must fit to the object.
///
/// # Errors
/// 409 if it was made for another object or an older version, 422 if it changes what is fixed.
pub(super) fn check_metadata(update: &Update<'_>) -> Result<(), Status> {
    let Update { kind, old, new, .. } = update;
    if update.uid_is_precondition {
        let uid = old["metadata"]["uid"].as_str().unwrap_or_default();
        check_uid(kind, name_of(old), uid, new)?;
    }
    check_version(kind, update.stored, old, new)?;
    // Nothing else is taken of the metadata that comes with the status of a custom resource.
    if kind.custom().is_some() && update.subresource == Some("status") {
        return Ok(());
    }
    check_fixed_fields(kind, old, new)
}

/// A replacement that names a uid is for no other object than that. `uid` is that of the object
/// there; empty if there is none.
///
/// # Errors
/// 409.
pub(super) fn check_uid(kind: &Kind, name: &str, uid: &str, new: &Value) -> Result<(), Status> {
    let wanted = new["metadata"]["uid"].as_str().unwrap_or_default();
    if wanted.is_empty() || wanted == uid {
        return Ok(());
    }
    let why =
        format!("Precondition failed: UID in precondition: {wanted}, UID in object meta: {uid}");
    Err(Status::conflict(kind.resource_name(), name, why))
}

/// It is not by a write that an object gets another uid or is deleted, nor that its time to go
/// changes.
fn check_fixed_fields(kind: &Kind, old: &Value, new: &Value) -> Result<(), Status> {
    let pair = |field: &str| (&new["metadata"][field], &old["metadata"][field]);
    let (uid, old_uid) = pair("uid");
    let (deleted, old_deleted) = pair("deletionTimestamp");
    let (grace, old_grace) = pair("deletionGracePeriodSeconds");
    let changes = [
        (
            "uid",
            uid,
            uid != old_uid && uid.as_str().is_some_and(|uid| !uid.is_empty()),
        ),
        (
            "deletionTimestamp",
            deleted,
            old_deleted.is_null() && !deleted.is_null(),
        ),
        (
            "deletionGracePeriodSeconds",
            grace,
            !grace.is_null() && grace != old_grace,
        ),
    ];
    let changed = changes.iter().filter(|(_, _, changed)| *changed);
    // Kubernetes checks metadata twice and reports what it finds each time.
    let causes: Vec<Cause> = changed
        .map(|(field, value, _)| {
            Cause::invalid(format!("metadata.{field}"), value, "field is immutable")
        })
        .flat_map(|cause| [cause.clone(), cause])
        .collect();
    if causes.is_empty() {
        return Ok(());
    }
    Err(Status::invalid(kind.kind_name(), name_of(old), causes))
}

/// The resourceVersion that a client names must be that of the object. Some kinds need one.
fn check_version(kind: &Kind, stored: &Stored, old: &Value, new: &Value) -> Result<(), Status> {
    let version = new["metadata"]["resourceVersion"]
        .as_str()
        .unwrap_or_default();
    if matches!(version, "" | "0") {
        if !kind.behaviour.update_needs_version {
            return Ok(());
        }
        let why = "must be specified for an update";
        let cause = Cause::invalid("metadata.resourceVersion", &0.into(), why);
        return Err(Status::invalid(
            kind.resource_name(),
            name_of(old),
            vec![cause],
        ));
    }
    if version.parse::<u64>().is_err() {
        let why = format!("strconv.ParseUint: parsing {version:?}: invalid syntax");
        return Err(Status::failure(why));
    }
    if version != stored.revision.to_string() {
        return Err(Status::stale(kind.resource_name(), name_of(old)));
    }
    Ok(())
}

/// What only the server sets stays as it was.
pub(super) fn keep_system_fields(new: &mut Value, old: &Value) {
    for field in [
        "name",
        "namespace",
        "uid",
        "creationTimestamp",
        "deletionTimestamp",
        "deletionGracePeriodSeconds",
        "generation",
        "resourceVersion",
    ] {
        let was = old["metadata"].get(field).cloned();
        match (was, new["metadata"].as_object_mut()) {
            (Some(was), Some(metadata)) => {
                metadata.insert(field.to_owned(), was);
            }
            (None, Some(metadata)) => {
                metadata.shift_remove(field);
            }
            (_, None) => {}
        }
    }
    if let Some(metadata) = new["metadata"].as_object_mut() {
        metadata.shift_remove("selfLink");
        metadata.retain(|_, value| !value.is_null());
    }
}

/// The generation counts changes of the desired state: of everything but metadata and status
/// where the status is written separately, else of everything but metadata. Those who change the
/// annotations of a Deployment want something, too: its ReplicaSets get them.
pub(super) fn count_generation(
    kind: &Kind,
    new: &mut Value,
    old: &Value,
    subresource: Option<&str>,
) {
    // Nothing of a PriorityClass that counts can change.
    if !kind.behaviour.generation || kind.is("scheduling.k8s.io", "PriorityClass") {
        return;
    }
    let ignored: &[&str] = if kind.has_status() {
        &["metadata", "status"]
    } else {
        &["metadata"]
    };
    let is_annotated = kind.is("apps", "Deployment")
        && subresource != Some("status")
        && new["metadata"]["annotations"] != old["metadata"]["annotations"];
    if is_annotated || !same_fields(new, old, ignored) {
        let generation = old["metadata"]["generation"].as_i64().unwrap_or_default();
        new["metadata"]["generation"] = (generation + 1).into();
    }
}

/// The name of an object; empty if it has none.
pub(super) fn name_of(object: &Value) -> &str {
    object["metadata"]["name"].as_str().unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::registry::Registry;

    #[test]
    fn metadata_of_an_update_fits_to_the_object() {
        let registry = Registry::new();
        let definition = json!({"spec": {
            "group": "example.com", "names": {"plural": "widgets", "kind": "Widget"},
            "versions": [{"name": "v1", "served": true, "storage": true, "subresources": {"status": {}}}],
        }});
        registry.serve("widgets.example.com", &definition);
        let widgets = registry.find("example.com", "v1", "widgets").unwrap();
        let maps = registry.find("", "v1", "configmaps").unwrap();
        let stored = Stored {
            key: "a".into(),
            value: bytes::Bytes::new(),
            revision: 7,
        };
        let old = json!({"metadata": {"name": "a", "uid": "1"}});
        let code = |kind: &Kind, metadata: Value, subresource, uid_is_precondition| {
            let update = Update {
                kind,
                stored: &stored,
                old: &old,
                new: json!({"metadata": metadata}),
                subresource,
                uid_is_precondition,
                writer: None,
                dry_run: false,
            };
            check_metadata(&update).map_or_else(|status| status.code.as_u16(), |()| 200)
        };
        let deleted = json!({"deletionTimestamp": "2001-01-01T00:00:00Z", "resourceVersion": "7"});
        // Replaced, patched, and the same with the status of a custom resource.
        for (metadata, expected) in [
            (json!({"uid": "1", "resourceVersion": "7"}), [200; 4]),
            (
                json!({"uid": "2", "resourceVersion": "7"}),
                [409, 422, 409, 200],
            ),
            (json!({"uid": "2", "resourceVersion": "6"}), [409; 4]),
            (json!({"resourceVersion": "x"}), [500; 4]),
            (deleted, [422, 422, 200, 200]),
        ] {
            let status = Some("status");
            let codes = [
                code(&maps, metadata.clone(), None, true),
                code(&maps, metadata.clone(), None, false),
                code(&widgets, metadata.clone(), status, true),
                code(&widgets, metadata.clone(), status, false),
            ];
            assert_eq!(codes, expected, "{metadata}");
        }
    }

    #[test]
    fn a_replacement_is_for_the_object_that_it_names() {
        let leases = Registry::new().find("coordination.k8s.io", "v1", "leases");
        for (named, there, fits) in [
            ("", "1", true),
            ("1", "1", true),
            ("1", "2", false),
            ("1", "", false),
            ("", "", true),
        ] {
            let lease = json!({"metadata": {"uid": named}});
            let checked = check_uid(leases.as_ref().unwrap(), "a", there, &lease);
            assert_eq!(checked.is_ok(), fits, "{named:?} for {there:?}");
        }
    }

    #[test]
    fn what_is_wanted_is_counted() {
        let old = json!({"metadata": {"generation": 1}, "spec": {"a": 1}, "status": {}});
        let annotated = json!({"metadata": {"generation": 1, "annotations": {"a": "b"}},
            "spec": {"a": 1}, "status": {}});
        let changed = json!({"metadata": {"generation": 1}, "spec": {"a": 2}, "status": {}});
        let judged = json!({"metadata": {"generation": 1}, "spec": {"a": 1}, "status": {"b": 1}});
        for (plural, subresource, new, expected) in [
            ("deployments", None, &changed, 2),
            ("deployments", None, &annotated, 2),
            ("deployments", Some("status"), &annotated, 1),
            ("deployments", Some("status"), &judged, 1),
            ("replicasets", None, &annotated, 1),
        ] {
            let kind = Registry::new().find("apps", "v1", plural).unwrap();
            let mut new = new.clone();
            count_generation(&kind, &mut new, &old, subresource);
            let found = &new["metadata"]["generation"];
            assert_eq!(found, expected, "{plural} {subresource:?} {new}");
        }
    }

    #[test]
    fn generated_names_fit_into_a_label() {
        let name = generated_name(&"x".repeat(80));
        assert_eq!(name.len(), 63);
        assert_ne!(generated_name("a-"), generated_name("a-"));
    }
}
