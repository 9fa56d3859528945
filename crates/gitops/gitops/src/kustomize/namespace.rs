//! The transformer `namespace`, also for references to namespaces.

use crate::source::Location;
use crate::yaml::Node;

use super::field_paths::{at_path, split};
use super::known_kinds;
use super::object::{Object, text_at};

/// Cluster-scoped kinds of Kubernetes. Unknown kinds count as namespaced.
const CLUSTER_SCOPED: [&str; 38] = [
    "APIService",
    "CSIDriver",
    "CSINode",
    "CertificateSigningRequest",
    "ClusterRole",
    "ClusterRoleBinding",
    "ClusterTrustBundle",
    "ComponentStatus",
    "CustomResourceDefinition",
    "DeviceClass",
    "DeviceTaintRule",
    "FlowSchema",
    "IPAddress",
    "IngressClass",
    "MutatingAdmissionPolicy",
    "MutatingAdmissionPolicyBinding",
    "MutatingWebhookConfiguration",
    "Namespace",
    "Node",
    "PersistentVolume",
    "PodSecurityPolicy",
    "PriorityClass",
    "PriorityLevelConfiguration",
    "ResourceSlice",
    "RuntimeClass",
    "SelfSubjectAccessReview",
    "SelfSubjectReview",
    "SelfSubjectRulesReview",
    "ServiceCIDR",
    "StorageClass",
    "StorageVersionMigration",
    "SubjectAccessReview",
    "TokenReview",
    "ValidatingAdmissionPolicy",
    "ValidatingAdmissionPolicyBinding",
    "ValidatingWebhookConfiguration",
    "VolumeAttachment",
    "VolumeAttributesClass",
];

/// True if the kind is namespaced.
pub(crate) fn is_namespaced(object: &Object) -> bool {
    let is_built_in = is_built_in(object);
    !(is_built_in && CLUSTER_SCOPED.contains(&object.kind()))
}

/// True if the kind is part of Kubernetes.
pub(crate) fn is_built_in(object: &Object) -> bool {
    let group = object.group();
    let is_reserved = group.ends_with(".k8s.io") && !group.contains("x-k8s.io");
    let own = ["", "apps", "autoscaling", "batch", "policy", "extensions"].contains(&group);
    own || is_reserved && !OTHER_PROJECTS.contains(&group)
}

/// API groups below `k8s.io` that are not part of Kubernetes itself.
const OTHER_PROJECTS: [&str; 3] = [
    "gateway.networking.k8s.io",
    "snapshot.storage.k8s.io",
    "metrics.k8s.io",
];

/// Sets the namespace; `at` is its location. Kinds that are unknown to kustomize get one even if they are
/// cluster-scoped: an API server removes it.
pub(super) fn set(object: &mut Object, namespace: &str, at: Location) {
    object.remember();
    if !known_kinds::is_cluster_scoped(object.api_version(), object.kind()) {
        object.move_to(namespace, at);
    }
    let (path, create) = match (object.kind(), object.group()) {
        ("RoleBinding" | "ClusterRoleBinding", _) => {
            return set_default_subjects(object, namespace, at);
        }
        ("Namespace", "") => ("metadata/name", None),
        ("APIService", "apiregistration.k8s.io") => ("spec/service/namespace", Some(at)),
        ("CustomResourceDefinition", "apiextensions.k8s.io") => (
            "spec/conversion/webhook/clientConfig/service/namespace",
            None,
        ),
        _ => return,
    };
    at_path(&mut object.node, &split(path), create, &mut |node| {
        *node = text_at(namespace, at);
    });
}

/// In the subjects of a binding, kustomize only changes the namespace of the service account `default`.
fn set_default_subjects(object: &mut Object, namespace: &str, at: Location) {
    at_path(
        &mut object.node,
        &["subjects".to_owned()],
        None,
        &mut |subject: &mut Node| {
            if subject.text_of("name") == Some("default") {
                subject.set(&["namespace"], text_at(namespace, at));
            }
        },
    );
}
