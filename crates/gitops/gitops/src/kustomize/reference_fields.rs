//! Fields with name references, kustomize's built-in `nameReference` configuration.

use std::sync::LazyLock;

use crate::yaml::Node;

use super::field_paths::split;
use super::identity::Identity;

/// A pattern for kinds. Empty fields match everything.
#[derive(Clone, Debug, Default)]
pub(super) struct KindPattern {
    pub(super) group: String,
    pub(super) version: String,
    pub(super) kind: String,
}

impl KindPattern {
    /// Reads the fields `group`, `version` and `kind`.
    pub(super) fn of(node: &Node) -> Self {
        let text = |key| node.text_of(key).unwrap_or_default().to_owned();
        Self {
            group: text("group"),
            version: text("version"),
            kind: text("kind"),
        }
    }

    pub(super) fn fits(&self, identity: &Identity) -> bool {
        let fits = |wanted: &str, text: &str| wanted.is_empty() || wanted == text;
        fits(&self.kind, &identity.kind)
            && fits(&self.group, identity.group())
            && fits(&self.version, identity.version())
    }
}

/// A field that refers to another object by name.
#[derive(Clone, Debug)]
pub(super) struct Reference {
    /// The kind of the referenced object.
    pub(super) to: KindPattern,
    /// The kind of the referring object.
    pub(super) from: KindPattern,
    /// The path of the field.
    pub(super) path: Vec<String>,
}

/// The name references of built-in kinds.
pub(super) static BUILT_IN: LazyLock<Vec<Reference>> = LazyLock::new(built_in);

/// The path of the Pod specification in each kind that has one.
const POD_SPECS: [(&str, &str); 9] = [
    ("Pod", "spec"),
    ("PodTemplate", "template/spec"),
    ("Deployment", "spec/template/spec"),
    ("ReplicaSet", "spec/template/spec"),
    ("DaemonSet", "spec/template/spec"),
    ("StatefulSet", "spec/template/spec"),
    ("Job", "spec/template/spec"),
    ("CronJob", "spec/jobTemplate/spec/template/spec"),
    ("ReplicationController", "spec/template/spec"),
];

/// Name references in a Pod specification.
const IN_POD_SPEC: [(&str, &str); 13] = [
    ("ConfigMap", "volumes/configMap/name"),
    ("ConfigMap", "volumes/projected/sources/configMap/name"),
    ("ConfigMap", "containers/env/valueFrom/configMapKeyRef/name"),
    (
        "ConfigMap",
        "initContainers/env/valueFrom/configMapKeyRef/name",
    ),
    ("ConfigMap", "containers/envFrom/configMapRef/name"),
    ("ConfigMap", "initContainers/envFrom/configMapRef/name"),
    ("Secret", "volumes/secret/secretName"),
    ("Secret", "volumes/projected/sources/secret/name"),
    ("Secret", "containers/env/valueFrom/secretKeyRef/name"),
    ("Secret", "initContainers/env/valueFrom/secretKeyRef/name"),
    ("Secret", "containers/envFrom/secretRef/name"),
    ("Secret", "initContainers/envFrom/secretRef/name"),
    ("Secret", "imagePullSecrets/name"),
];

/// Kinds in which kustomize does not follow these.
const WITHOUT_CONTENT: [&str; 1] = ["ReplicationController"];

/// Other name references in a Pod specification.
const BESIDES: [(&str, &str); 3] = [
    (
        "PersistentVolumeClaim",
        "volumes/persistentVolumeClaim/claimName",
    ),
    ("ServiceAccount", "serviceAccountName"),
    ("PriorityClass", "priorityClassName"),
];

/// Kinds in which kustomize does not follow those.
const WITHOUT_BESIDES: [&str; 2] = ["PodTemplate", "ReplicaSet"];

/// Name references of other kinds: the referenced kind, the referring kind and group, and the path.
const ELSEWHERE: [(&str, &str, &str, &str); 40] = [
    (
        "Secret",
        "Service",
        "serving.knative.dev",
        "spec/template/spec/containers/env/valueFrom/secretKeyRef/name",
    ),
    ("PersistentVolume", "ClusterRole", "", "rules/resourceNames"),
    (
        "ValidatingAdmissionPolicy",
        "ValidatingAdmissionPolicyBinding",
        "admissionregistration.k8s.io",
        "spec/policyName",
    ),
    (
        "Deployment",
        "HorizontalPodAutoscaler",
        "",
        "spec/scaleTargetRef/name",
    ),
    (
        "ReplicationController",
        "HorizontalPodAutoscaler",
        "",
        "spec/scaleTargetRef/name",
    ),
    (
        "ReplicaSet",
        "HorizontalPodAutoscaler",
        "",
        "spec/scaleTargetRef/name",
    ),
    (
        "StatefulSet",
        "HorizontalPodAutoscaler",
        "",
        "spec/scaleTargetRef/name",
    ),
    ("ConfigMap", "Node", "", "spec/configSource/configMap"),
    ("ConfigMap", "Role", "", "rules/resourceNames"),
    ("ConfigMap", "ClusterRole", "", "rules/resourceNames"),
    (
        "ConfigMap",
        "Ingress",
        "",
        "metadata/annotations/nginx.ingress.kubernetes.io\\/fastcgi-params-configmap",
    ),
    ("Secret", "Ingress", "", "spec/tls/secretName"),
    (
        "Secret",
        "Ingress",
        "",
        "metadata/annotations/ingress.kubernetes.io\\/auth-secret",
    ),
    (
        "Secret",
        "Ingress",
        "",
        "metadata/annotations/nginx.ingress.kubernetes.io\\/auth-secret",
    ),
    (
        "Secret",
        "Ingress",
        "",
        "metadata/annotations/nginx.ingress.kubernetes.io\\/auth-tls-secret",
    ),
    ("Secret", "ServiceAccount", "", "imagePullSecrets/name"),
    ("Secret", "StorageClass", "", "parameters/secretName"),
    ("Secret", "StorageClass", "", "parameters/adminSecretName"),
    ("Secret", "StorageClass", "", "parameters/userSecretName"),
    ("Secret", "StorageClass", "", "parameters/secretRef"),
    ("Secret", "Role", "", "rules/resourceNames"),
    ("Secret", "ClusterRole", "", "rules/resourceNames"),
    (
        "Secret",
        "PersistentVolume",
        "",
        "spec/azureFile/secretName",
    ),
    ("Service", "StatefulSet", "apps", "spec/serviceName"),
    (
        "Service",
        "Ingress",
        "",
        "spec/rules/http/paths/backend/serviceName",
    ),
    ("Service", "Ingress", "", "spec/backend/serviceName"),
    (
        "Service",
        "Ingress",
        "",
        "spec/rules/http/paths/backend/service/name",
    ),
    ("Service", "Ingress", "", "spec/defaultBackend/service/name"),
    (
        "Service",
        "APIService",
        "apiregistration.k8s.io",
        "spec/service/name",
    ),
    (
        "Service",
        "ValidatingWebhookConfiguration",
        "admissionregistration.k8s.io",
        "webhooks/clientConfig/service",
    ),
    (
        "Service",
        "MutatingWebhookConfiguration",
        "admissionregistration.k8s.io",
        "webhooks/clientConfig/service",
    ),
    (
        "Role",
        "RoleBinding",
        "rbac.authorization.k8s.io",
        "roleRef/name",
    ),
    (
        "ClusterRole",
        "RoleBinding",
        "rbac.authorization.k8s.io",
        "roleRef/name",
    ),
    (
        "ClusterRole",
        "ClusterRoleBinding",
        "rbac.authorization.k8s.io",
        "roleRef/name",
    ),
    (
        "ServiceAccount",
        "RoleBinding",
        "rbac.authorization.k8s.io",
        "subjects",
    ),
    (
        "ServiceAccount",
        "ClusterRoleBinding",
        "rbac.authorization.k8s.io",
        "subjects",
    ),
    (
        "PersistentVolume",
        "PersistentVolumeClaim",
        "",
        "spec/volumeName",
    ),
    (
        "StorageClass",
        "PersistentVolume",
        "",
        "spec/storageClassName",
    ),
    (
        "StorageClass",
        "PersistentVolumeClaim",
        "",
        "spec/storageClassName",
    ),
    (
        "StorageClass",
        "StatefulSet",
        "",
        "spec/volumeClaimTemplates/spec/storageClassName",
    ),
];

/// The groups and versions in which kustomize looks for a referenced kind.
fn target(kind: &str) -> KindPattern {
    let (group, version) = match kind {
        "ConfigMap"
        | "PersistentVolume"
        | "PersistentVolumeClaim"
        | "Secret"
        | "Service"
        | "ServiceAccount" => ("", "v1"),
        "StorageClass" => ("storage.k8s.io", "v1"),
        "PriorityClass" => ("scheduling.k8s.io", "v1"),
        "Role" | "ClusterRole" => ("rbac.authorization.k8s.io", ""),
        "ValidatingAdmissionPolicy" => ("admissionregistration.k8s.io", ""),
        _ => ("", ""),
    };
    KindPattern {
        group: group.to_owned(),
        version: version.to_owned(),
        kind: kind.to_owned(),
    }
}

fn built_in() -> Vec<Reference> {
    let reference = |to: &str, from: &str, group: &str, path: &str| Reference {
        to: target(to),
        from: KindPattern {
            group: group.to_owned(),
            version: String::new(),
            kind: from.to_owned(),
        },
        path: split(path),
    };
    let mut references = Vec::new();
    for (fields, without) in [
        (&IN_POD_SPEC[..], &WITHOUT_CONTENT[..]),
        (&BESIDES, &WITHOUT_BESIDES),
    ] {
        for (kind, pod_spec) in POD_SPECS {
            for (to, path) in fields.iter().filter(|_| !without.contains(&kind)) {
                references.push(reference(to, kind, "", &format!("{pod_spec}/{path}")));
            }
        }
    }
    references.extend(ELSEWHERE.map(|(to, from, group, path)| reference(to, from, group, path)));
    references
}
