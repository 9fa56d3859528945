//! Defaults and validation of every kind.

use serde_json::Value;

use crate::{
    Cause, admission, autoscaling, certificates, claims, core_kinds, definitions, endpoints,
    events, flow_control, ingress_classes, limits, network_policies, networking, nodes, pods,
    quotas, rbac, runtime_classes, services, status_rules, storage, storage_classes,
    volume_drivers, webhook_rules, workload_rules, workloads,
};

/// A kind of Kubernetes' own in one of its versions.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Kind<'a> {
    /// The API group; empty for the core group.
    pub group: &'a str,
    /// The version, such as `v1`.
    pub version: &'a str,
    /// The kind, such as `Ingress`.
    pub kind: &'a str,
}

/// Fills in what a version's defaults say. Does nothing the second time.
pub fn apply_defaults(kind: Kind<'_>, object: &mut Value) {
    match (kind.group, kind.kind) {
        ("", "Pod") => pods::pod_defaults(object),
        ("", "PodTemplate") => pods::template_defaults(object),
        ("", "Secret") => core_kinds::secret_defaults(object),
        ("", "Service") => services::defaults(object),
        ("", "Node") => nodes::defaults(object),
        ("", "Namespace") => core_kinds::namespace_defaults(object),
        ("", "PersistentVolume") => storage::volume_defaults(object),
        ("", "PersistentVolumeClaim") => claims::defaults(object),
        ("storage.k8s.io", "StorageClass") => storage_classes::defaults(object),
        ("storage.k8s.io", "CSIDriver") => volume_drivers::defaults(object),
        ("", "LimitRange") => limits::range_defaults(object),
        ("scheduling.k8s.io", "PriorityClass") => limits::priority_defaults(object),
        ("flowcontrol.apiserver.k8s.io", "FlowSchema") => flow_control::schema_defaults(object),
        ("flowcontrol.apiserver.k8s.io", _) => flow_control::level_defaults(object),
        ("", "Endpoints") => endpoints::defaults(object),
        ("discovery.k8s.io", "EndpointSlice") => networking::slice_defaults(object),
        ("networking.k8s.io", "IngressClass") => ingress_classes::defaults(object),
        ("networking.k8s.io", "NetworkPolicy") => network_policies::defaults(object),
        ("admissionregistration.k8s.io", kind) => match kind.rsplit("Admission").next() {
            Some("Policy") => admission::policy_defaults(object),
            Some("PolicyBinding") => admission::binding_defaults(object),
            _ => admission::webhook_defaults(kind, object),
        },
        ("rbac.authorization.k8s.io", _) => rbac::defaults(kind.kind, object),
        ("apps" | "batch", _) | ("", "ReplicationController") => {
            workloads::defaults(kind.kind, object);
        }
        ("apiextensions.k8s.io", "CustomResourceDefinition") => definitions::defaults(object),
        ("autoscaling", _) => autoscaling::defaults(kind.version, object),
        _ => {}
    }
}

/// What is wrong with an object, metadata and the insides of a definition's schemas aside.
/// `old` is what it was before an update.
pub fn validate(kind: Kind<'_>, object: &Value, old: Option<&Value>) -> Vec<Cause> {
    match (kind.group, kind.kind) {
        ("", "ConfigMap") => core_kinds::validate_config_map(object),
        ("", "Secret") => core_kinds::validate_secret(object),
        ("", "Namespace") => core_kinds::validate_namespace(object, old),
        ("", "Node") => nodes::validate(object),
        ("", "PersistentVolume") => storage::validate_volume(object),
        ("", "PersistentVolumeClaim") => claims::validate(object),
        ("storage.k8s.io", "StorageClass") => storage_classes::validate(object),
        ("storage.k8s.io", kind) => volume_drivers::validate(kind, object),
        ("networking.k8s.io", "IngressClass") => ingress_classes::validate(object),
        ("", "LimitRange") => limits::validate_range(object),
        ("", "ResourceQuota") => quotas::validate(object),
        ("scheduling.k8s.io", "PriorityClass") if old.is_none() => {
            limits::validate_priority(object)
        }
        ("", "Endpoints") => endpoints::validate(object),
        ("", "PodTemplate") => pods::validate_template(&object["template"], "template"),
        ("node.k8s.io", "RuntimeClass") if old.is_none() => runtime_classes::validate(object),
        ("certificates.k8s.io", "CertificateSigningRequest") => certificates::validate(object),
        (
            "admissionregistration.k8s.io",
            "MutatingWebhookConfiguration" | "ValidatingWebhookConfiguration",
        ) => webhook_rules::validate(object),
        ("discovery.k8s.io", "EndpointSlice") => networking::validate_slice(object),
        ("networking.k8s.io", "Ingress") => networking::validate_ingress(object, old),
        ("networking.k8s.io", "NetworkPolicy") => network_policies::validate(object),
        ("", "Service") => services::validate(object),
        ("", "Pod") => pods::validate(object, old),
        ("coordination.k8s.io", "Lease") => core_kinds::validate_lease(object),
        ("policy", "PodDisruptionBudget") => workloads::validate_budget(object),
        ("rbac.authorization.k8s.io", _) => rbac::validate(kind.kind, object),
        ("apps" | "batch", _) | ("", "ReplicationController") => {
            workload_rules::validate(kind.kind, object, old)
        }
        ("apiextensions.k8s.io", "CustomResourceDefinition") => {
            definitions::validate(object, old, |_, _| Vec::new())
        }
        ("" | "events.k8s.io", "Event") => events::validate(kind.group, object, old),
        ("autoscaling", _) => autoscaling::validate(kind.version, object),
        _ => Vec::new(),
    }
}

/// What is wrong with a change of the object (none) or of a subresource.
pub fn validate_update(
    kind: Kind<'_>,
    object: &Value,
    old: &Value,
    subresource: Option<&str>,
) -> Vec<Cause> {
    let mut causes = validate_change(kind, object, old, subresource);
    if subresource == Some("status") {
        causes.extend(status_rules::validate(kind.group, kind.kind, object, old));
    }
    causes
}

fn validate_change(
    kind: Kind<'_>,
    object: &Value,
    old: &Value,
    subresource: Option<&str>,
) -> Vec<Cause> {
    match (kind.group, kind.kind) {
        ("", "ConfigMap" | "Secret") => core_kinds::validate_immutable_data(object, old),
        // A binding sets what a Pod cannot change by itself.
        ("", "Pod") if subresource == Some("binding") => Vec::new(),
        ("", "Pod") => pods::validate_update(object, old, subresource),
        ("", "Node") => nodes::validate_update(object, old),
        ("", "Service") => services::validate_update(object, old),
        ("", "ResourceQuota") => quotas::validate_update(object, old).into_iter().collect(),
        ("networking.k8s.io", "IngressClass") => ingress_classes::validate_update(object, old)
            .into_iter()
            .collect(),
        ("", "PersistentVolume") if subresource.is_none() => {
            storage::validate_volume_update(object, old)
        }
        ("", "PersistentVolumeClaim") if subresource.is_none() => {
            claims::validate_update(object, old)
        }
        ("storage.k8s.io", "StorageClass") => storage_classes::validate_update(object, old),
        ("storage.k8s.io", kind) => volume_drivers::validate_update(kind, object, old),
        ("scheduling.k8s.io", "PriorityClass") => limits::validate_priority_update(object, old),
        ("discovery.k8s.io", "EndpointSlice") => networking::validate_slice_update(object, old)
            .into_iter()
            .collect(),
        ("node.k8s.io", "RuntimeClass") => runtime_classes::validate_update(object, old)
            .into_iter()
            .collect(),
        ("certificates.k8s.io", "CertificateSigningRequest") => {
            certificates::validate_update(object, old, subresource)
        }
        ("rbac.authorization.k8s.io", _) => {
            rbac::validate_update(object, old).into_iter().collect()
        }
        ("apiextensions.k8s.io", "CustomResourceDefinition") if subresource.is_none() => {
            definitions::validate_stored_versions(object)
        }
        ("apps" | "batch", _) => workload_rules::validate_update(kind.kind, object, old),
        _ => Vec::new(),
    }
}
