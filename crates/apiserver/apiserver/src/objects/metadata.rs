//! Validation of `metadata`, the same for all kinds.

use nico_objects::{Cause, field_managers};
use serde_json::Value;

use crate::registry::Kind;

use super::labels::{annotations, labels, problems};
use super::values::{items, text};
use super::{finalizers, names};

/// Finalizers that need no domain.
const STANDARD_FINALIZERS: &[&str] = &[
    finalizers::CUSTOM_RESOURCES,
    finalizers::FOREGROUND,
    finalizers::NAMESPACE,
    finalizers::ORPHAN,
];
/// What is wrong with the metadata of an object within another one, at the path `at`. It needs no
/// name.
pub(crate) fn validate_embedded_metadata(metadata: &Value, at: &str) -> Vec<Cause> {
    let mut causes = Vec::new();
    for field in ["generateName", "name"] {
        let given = text(&metadata[field]);
        if !given.is_empty() {
            let why = names::path_segment(given);
            causes.extend(problems(&format!("{at}.{field}"), given, why));
        }
    }
    let namespace = text(&metadata["namespace"]);
    if !namespace.is_empty() {
        let why = names::label(namespace);
        causes.extend(problems(&format!("{at}.namespace"), namespace, why));
    }
    let generation = &metadata["generation"];
    if generation.as_i64().is_some_and(|generation| generation < 0) {
        let why = "must be greater than or equal to 0";
        causes.push(Cause::invalid(format!("{at}.generation"), generation, why));
    }
    causes.extend(validate_maps_and_owners(metadata, at));
    causes.extend(misnamed_finalizers(metadata, at));
    causes
}

/// What is wrong with the metadata of a new object.
pub(crate) fn validate_metadata(kind: &Kind, metadata: &Value) -> Vec<Cause> {
    let mut causes = name(kind, metadata);
    causes.extend(validate_maps_and_owners(metadata, "metadata"));
    causes.extend(misnamed_finalizers(metadata, "metadata"));
    causes.extend(finalizers_without_domain(kind, metadata));
    causes
}

fn misnamed_finalizers(metadata: &Value, at: &str) -> Vec<Cause> {
    let field = format!("{at}.finalizers");
    let finalizers = &metadata["finalizers"];
    let mut causes = Vec::new();
    for finalizer in items(finalizers) {
        let finalizer = text(finalizer);
        causes.extend(problems(&field, finalizer, names::qualified(finalizer)));
    }
    let has = |wanted: &str| items(finalizers).any(|finalizer| finalizer == wanted);
    if has(finalizers::ORPHAN) && has(finalizers::FOREGROUND) {
        let why = "finalizer orphan and foregroundDeletion cannot be both set";
        causes.push(Cause::invalid(field, finalizers, why));
    }
    causes
}

fn finalizers_without_domain(kind: &Kind, metadata: &Value) -> Vec<Cause> {
    if !wants_domains(kind) {
        return Vec::new();
    }
    let why = "name is neither a standard finalizer name nor is it fully qualified";
    let finalizers = items(&metadata["finalizers"]).enumerate();
    finalizers
        .filter(|(_, it)| !text(it).contains('/') && !STANDARD_FINALIZERS.contains(&text(it)))
        .map(|(index, it)| Cause::invalid(format!("metadata.finalizers[{index}]"), it, why))
        .collect()
}

/// Custom resources and the kinds of some groups take finalizers without a domain.
fn wants_domains(kind: &Kind) -> bool {
    kind.custom().is_none()
        && !matches!(
            kind.group.as_str(),
            "admissionregistration.k8s.io"
                | "apiextensions.k8s.io"
                | "coordination.k8s.io"
                | "node.k8s.io"
        )
}

/// What is wrong with the metadata of an object that is updated. Kubernetes looks at it twice for
/// all kinds, then as often as the rules of the kind do, and reports what it finds each time.
pub(crate) fn validate_metadata_update(kind: &Kind, old: &Value, new: &Value) -> Vec<Cause> {
    let (old, new) = (&old["metadata"], &new["metadata"]);
    let own = own_looks(kind);
    [
        (validate_maps_and_owners(new, "metadata"), 2 + own),
        (misnamed_finalizers(new, "metadata"), own.max(1)),
        (finalizers_without_domain(kind, new), own),
        (validate_added_finalizers(old, new), 1 + own.min(1)),
    ]
    .into_iter()
    .flat_map(|(causes, times)| std::iter::repeat_n(causes, times).flatten())
    .collect()
}

/// How often the rules of a kind look at the metadata of an object that is updated: at its change,
/// at the whole, at both or not at all (`ValidateUpdate` of the strategies of kube-apiserver).
fn own_looks(kind: &Kind) -> usize {
    match (kind.group.as_str(), kind.kind.as_str()) {
        _ if kind.custom().is_some() => 1,
        ("policy", _) => 0,
        ("", "LimitRange" | "PodTemplate" | "ReplicationController" | "ResourceQuota")
        | (
            "admissionregistration.k8s.io"
            | "apiextensions.k8s.io"
            | "apps"
            | "autoscaling"
            | "batch"
            | "coordination.k8s.io"
            | "discovery.k8s.io"
            | "node.k8s.io"
            | "scheduling.k8s.io",
            _,
        )
        | ("networking.k8s.io", "NetworkPolicy") => 1,
        _ => 2,
    }
}

fn validate_maps_and_owners(metadata: &Value, at: &str) -> Vec<Cause> {
    let mut causes = labels(&metadata["labels"], &format!("{at}.labels"));
    let field = format!("{at}.annotations");
    causes.extend(annotations(&metadata["annotations"], &field));
    causes.extend(owners(
        &metadata["ownerReferences"],
        &format!("{at}.ownerReferences"),
    ));
    for (index, entry) in items(&metadata["managedFields"]).enumerate() {
        let field = format!("{at}.managedFields[{index}].manager");
        causes.extend(field_managers::problems(text(&entry["manager"]), &field));
    }
    causes
}

/// Nothing new may hold an object that is being deleted.
fn validate_added_finalizers(old: &Value, new: &Value) -> Vec<Cause> {
    if old["deletionTimestamp"].is_null() {
        return Vec::new();
    }
    let had: Vec<&Value> = items(&old["finalizers"]).collect();
    let added: Vec<String> = items(&new["finalizers"])
        .filter(|finalizer| !had.contains(finalizer))
        .map(Value::to_string)
        .collect();
    let why = format!(
        "no new finalizers can be added if the object is being deleted, found new finalizers \
         []string{{{}}}",
        added.join(", ")
    );
    let cause = (!added.is_empty()).then(|| Cause::forbidden("metadata.finalizers", why));
    cause.into_iter().collect()
}

fn name(kind: &Kind, metadata: &Value) -> Vec<Cause> {
    let text = metadata["name"].as_str().unwrap_or_default();
    let prefix = metadata["generateName"].as_str().unwrap_or_default();
    let mut causes = Vec::new();
    if !prefix.is_empty() {
        // What follows makes a trailing dash good; the character before it goes unseen.
        let complete = match prefix.char_indices().rev().nth(1) {
            Some((last, _)) if prefix.ends_with('-') => format!("{}a", &prefix[..last]),
            _ => prefix.to_owned(),
        };
        let why = name_problems(kind, &complete);
        causes.extend(problems("metadata.generateName", prefix, why));
    }
    if text.is_empty() {
        let missing = if prefix.is_empty() {
            "name or generateName is required"
        } else {
            "name is required"
        };
        causes.push(Cause::required("metadata.name", missing));
        return causes;
    }
    causes.extend(problems("metadata.name", text, name_problems(kind, text)));
    causes
}

fn name_problems(kind: &Kind, name: &str) -> Vec<String> {
    match (kind.group.as_str(), kind.kind.as_str()) {
        ("", "Namespace" | "Service") | ("apps", "StatefulSet") => names::label(name),
        ("networking.k8s.io", "IPAddress") => names::ip_address(name),
        (group, kind) if names::is_named_freely(group, kind) => names::path_segment(name),
        _ => names::subdomain(name),
    }
}

fn owners(owners: &Value, at: &str) -> Vec<Cause> {
    let field = |name: &str| format!("{at}.{name}");
    let mut causes = Vec::new();
    let mut controllers = 0;
    for owner in items(owners) {
        let text = |key: &str| owner[key].as_str().unwrap_or_default();
        if version(text("apiVersion")).is_empty() {
            causes.push(Cause::invalid(
                field("apiVersion"),
                &text("apiVersion").into(),
                "version must not be empty",
            ));
        }
        for key in ["kind", "name", "uid"] {
            if text(key).is_empty() {
                causes.push(Cause::invalid(field(key), &"".into(), "must not be empty"));
            }
        }
        if text("apiVersion") == "v1" && text("kind") == "Event" {
            let why = "/v1, Kind=Event is disallowed from being an owner";
            causes.push(Cause::invalid(at, owner, why));
        }
        controllers += usize::from(owner["controller"] == true);
    }
    if controllers > 1 {
        causes.push(Cause::invalid(
            at,
            owners,
            "Only one reference can have Controller set to true. Found \"true\" in references",
        ));
    }
    causes
}

/// The version in an `apiVersion`, which may have a group before it; empty if there is none.
fn version(api_version: &str) -> &str {
    match api_version.split_once('/') {
        None => api_version,
        Some((_, version)) if version.contains('/') => "",
        Some((_, version)) => version,
    }
}

/// Keeps one of each owner reference; returns what to warn of if there were more. Those of a patched
/// object are found later than others, and the warning says so.
pub(crate) fn drop_repeated_owners(metadata: &mut Value, is_patched: bool) -> Option<String> {
    let owners = metadata.get_mut("ownerReferences")?.as_array_mut()?;
    let mut kept: Vec<Value> = Vec::new();
    let mut repeated: Vec<String> = Vec::new();
    for owner in std::mem::take(owners) {
        if kept.contains(&owner) {
            let uid = owner["uid"].as_str().unwrap_or_default();
            repeated.push(uid.to_owned());
        } else {
            kept.push(owner);
        }
    }
    *owners = kept;
    let when = match is_patched {
        true => " after mutating admission happens",
        false => "",
    };
    let warning = format!(
        ".metadata.ownerReferences contains duplicate entries{when}; API server dedups owner \
         references in 1.20+, and may reject such requests as early as 1.24; please fix your \
         requests; duplicate UID(s) observed: {}",
        repeated.join(", ")
    );
    (!repeated.is_empty()).then_some(warning)
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn metadata_of_objects_within_others_need_no_name() {
        for (metadata, expected) in [
            (json!({}), None),
            (json!({"namespace": "a", "generation": 1}), None),
            (json!({"namespace": "A B"}), Some("m.namespace")),
            (json!({"generation": -1}), Some("m.generation")),
            (json!({"labels": {"a b": "c"}}), Some("m.labels")),
        ] {
            let found = validate_embedded_metadata(&metadata, "m");
            let field = found.first().map(|cause| cause.field.as_str());
            assert_eq!(field, expected, "{metadata}");
        }
    }

    #[test]
    fn owners_are_kept_once() {
        let owner = |uid: &str| json!({"uid": uid, "name": "o"});
        let owners = ["1", "2", "1", "2"].map(owner);
        for (is_patched, begin) in [
            (false, "contains duplicate entries; "),
            (
                true,
                "contains duplicate entries after mutating admission happens; ",
            ),
        ] {
            let mut metadata = json!({"ownerReferences": owners});
            let warning = drop_repeated_owners(&mut metadata, is_patched).unwrap();
            assert!(warning.contains(begin), "{warning}");
            assert!(warning.ends_with("observed: 1, 2"), "{warning}");
            assert_eq!(metadata["ownerReferences"], json!(owners[..2]));
            assert_eq!(drop_repeated_owners(&mut metadata, is_patched), None);
        }
    }

    #[test]
    fn an_owner_has_a_version() {
        for (api_version, expected) in [
            ("v1", 0),
            ("apps/v1", 0),
            ("", 1),
            ("/", 1),
            ("v1/", 1),
            ("a/b/c", 1),
        ] {
            let owner = json!({"apiVersion": api_version, "kind": "A", "name": "a", "uid": "1"});
            assert_eq!(owners(&json!([owner]), "").len(), expected, "{api_version}");
        }
    }

    #[test]
    fn a_prefix_of_names_is_judged_with_what_follows() {
        let registry = crate::registry::Registry::new();
        let maps = registry.find("", "v1", "configmaps").unwrap();
        let fields = |prefix: &str| -> Vec<String> {
            let metadata = json!({"generateName": prefix, "name": format!("{prefix}x")});
            let causes = validate_metadata(&maps, &metadata);
            causes.into_iter().map(|cause| cause.field).collect()
        };
        assert!(fields("a-").is_empty());
        assert_eq!(fields("AB-"), ["metadata.generateName", "metadata.name"]);
    }

    #[test]
    fn what_is_wrong_with_an_update_is_told_as_often_as_it_is_looked_at() {
        let registry = crate::registry::Registry::new();
        let old = json!({"metadata": {"deletionTimestamp": "2001-01-01T00:00:00Z"}});
        for (group, plural, labels, finalizers) in [
            ("", "configmaps", 4, 2),
            ("", "persistentvolumeclaims", 4, 2),
            ("apps", "deployments", 3, 1),
            ("networking.k8s.io", "ingresses", 4, 2),
            ("policy", "poddisruptionbudgets", 2, 0),
        ] {
            let kind = registry.find(group, "v1", plural).unwrap();
            let count = |old: &Value, metadata: Value| {
                validate_metadata_update(&kind, old, &json!({"metadata": metadata})).len()
            };
            let unchanged = json!({});
            let label = json!({"labels": {"a": "b c"}});
            assert_eq!(count(&unchanged, label), labels, "{plural}");
            let finalizer = json!({"finalizers": ["plain"]});
            assert_eq!(count(&unchanged, finalizer), finalizers, "{plural}");
            let added = json!({"finalizers": ["example.com/a"]});
            assert_eq!(count(&old, added), 1 + finalizers.min(1), "{plural}");
        }
    }

    #[test]
    fn dependents_go_first_or_stay() {
        let registry = crate::registry::Registry::new();
        let kind = registry.find("", "v1", "configmaps").unwrap();
        for (finalizers, expected) in [
            (json!(["orphan"]), 0),
            (json!(["orphan", "foregroundDeletion"]), 1),
            (json!(["bad name/x"]), 1),
        ] {
            let metadata = json!({"name": "a", "finalizers": finalizers});
            let causes = validate_metadata(&kind, &metadata);
            assert_eq!(causes.len(), expected, "{finalizers}");
            assert!(
                causes
                    .iter()
                    .all(|cause| cause.field == "metadata.finalizers")
            );
        }
    }

    #[test]
    fn most_built_in_kinds_want_finalizers_with_a_domain() {
        let registry = crate::registry::Registry::new();
        let count = |group: &str, plural: &str| {
            let kind = registry.find(group, "v1", plural).unwrap();
            let metadata = json!({"name": "a", "finalizers": ["plain"]});
            validate_metadata(&kind, &metadata).len()
        };
        assert_eq!(count("", "configmaps"), 1);
        assert_eq!(count("coordination.k8s.io", "leases"), 0);
        assert_eq!(count("node.k8s.io", "runtimeclasses"), 0);
    }
}
