//! Merge keys of the associative lists (`x-kubernetes-patch-merge-key`) in kustomize's built-in schema.
//!
//! Lists of kinds that are not in the schema ([`known_kinds`]) are replaced.

use crate::kustomize::known_kinds;
use crate::kustomize::object::Object;

/// The schema of one node.
pub(super) struct Shape {
    /// The merge keys of an associative list; empty for a list of scalars.
    pub(super) merged_by: Option<&'static [&'static str]>,
    /// The known fields of the mapping, or of the list's items.
    fields: Fields,
}

type Fields = &'static [(&'static str, &'static Shape)];

impl Shape {
    /// The schema of an object.
    pub(super) fn of(object: &Object) -> &'static Self {
        if !known_kinds::is_known(object.api_version(), object.kind()) {
            return &NOTHING;
        }
        match object.kind() {
            "Pod" => &POD,
            "PodTemplate" => &POD_TEMPLATE,
            "DaemonSet"
            | "Deployment"
            | "Job"
            | "ReplicaSet"
            | "ReplicationController"
            | "StatefulSet" => &WORKLOAD,
            "CronJob" => &CRON_JOB,
            "Service" => &SERVICE,
            "ServiceAccount" => &SERVICE_ACCOUNT,
            "MutatingWebhookConfiguration" | "ValidatingWebhookConfiguration" => &WEBHOOKS,
            "CSINode" => &CSI_NODE,
            "Node" => &NODE,
            "APIService" | "Namespace" | "PersistentVolumeClaim" | "PodDisruptionBudget" => {
                &WITH_CONDITIONS
            }
            _ => &OTHER,
        }
    }

    /// The schema of a field.
    pub(super) fn field(&self, name: &str) -> &'static Self {
        let known = self.fields.iter().find(|(known, _)| *known == name);
        known.map_or(&NOTHING, |(_, shape)| shape)
    }

    /// The names of the known fields.
    pub(super) fn known_fields(&self) -> impl Iterator<Item = &'static str> + use<> {
        self.fields.iter().map(|(name, _)| *name)
    }
}

const fn mapping(fields: Fields) -> Shape {
    Shape {
        merged_by: None,
        fields,
    }
}

pub(super) const fn list(keys: &'static [&'static str], fields: Fields) -> Shape {
    Shape {
        merged_by: Some(keys),
        fields,
    }
}

static NOTHING: Shape = mapping(&[]);
static TEXTS: Shape = list(&[], &[]);
static BY_NAME: Shape = list(&["name"], &[]);
static BY_TYPE: Shape = list(&["type"], &[]);
static BY_IP: Shape = list(&["ip"], &[]);

static METADATA: Shape = mapping(&[
    ("finalizers", &TEXTS),
    ("ownerReferences", &list(&["uid"], &[])),
]);
static CONDITIONS: Shape = mapping(&[("conditions", &BY_TYPE)]);
static OTHER: Shape = mapping(&[("metadata", &METADATA)]);
static WITH_CONDITIONS: Shape = mapping(&[("metadata", &METADATA), ("status", &CONDITIONS)]);

static CONTAINERS: Shape = list(
    &["name"],
    &[
        ("env", &BY_NAME),
        ("ports", &list(&["containerPort", "protocol"], &[])),
        ("volumeDevices", &BY_DEVICE_PATH),
        ("volumeMounts", &BY_MOUNT_PATH),
    ],
);
static EPHEMERAL_CONTAINERS: Shape = list(
    &["name"],
    &[
        ("env", &BY_NAME),
        ("volumeDevices", &BY_DEVICE_PATH),
        ("volumeMounts", &BY_MOUNT_PATH),
    ],
);
static BY_DEVICE_PATH: Shape = list(&["devicePath"], &[]);
static BY_MOUNT_PATH: Shape = list(&["mountPath"], &[]);

static POD_SPEC: Shape = mapping(&[
    ("containers", &CONTAINERS),
    ("ephemeralContainers", &EPHEMERAL_CONTAINERS),
    ("hostAliases", &BY_IP),
    ("imagePullSecrets", &BY_NAME),
    ("initContainers", &CONTAINERS),
    (
        "topologySpreadConstraints",
        &list(&["topologyKey", "whenUnsatisfiable"], &[]),
    ),
    ("volumes", &BY_NAME),
]);
static TEMPLATE: Shape = mapping(&[("metadata", &METADATA), ("spec", &POD_SPEC)]);
static TEMPLATED: Shape = mapping(&[("template", &TEMPLATE)]);

static POD: Shape = mapping(&[
    ("metadata", &METADATA),
    ("spec", &POD_SPEC),
    (
        "status",
        &mapping(&[("conditions", &BY_TYPE), ("podIPs", &BY_IP)]),
    ),
]);
static POD_TEMPLATE: Shape = mapping(&[("metadata", &METADATA), ("template", &TEMPLATE)]);
static WORKLOAD: Shape = mapping(&[
    ("metadata", &METADATA),
    ("spec", &TEMPLATED),
    ("status", &CONDITIONS),
]);
static CRON_JOB: Shape = mapping(&[
    ("metadata", &METADATA),
    (
        "spec",
        &mapping(&[(
            "jobTemplate",
            &mapping(&[("metadata", &METADATA), ("spec", &TEMPLATED)]),
        )]),
    ),
]);
static SERVICE: Shape = mapping(&[
    ("metadata", &METADATA),
    (
        "spec",
        &mapping(&[("ports", &list(&["port", "protocol"], &[]))]),
    ),
    ("status", &CONDITIONS),
]);
static SERVICE_ACCOUNT: Shape = mapping(&[("metadata", &METADATA), ("secrets", &BY_NAME)]);
static WEBHOOKS: Shape = mapping(&[("metadata", &METADATA), ("webhooks", &BY_NAME)]);
static CSI_NODE: Shape = mapping(&[
    ("metadata", &METADATA),
    ("spec", &mapping(&[("drivers", &BY_NAME)])),
]);
static NODE: Shape = mapping(&[
    ("metadata", &METADATA),
    ("spec", &mapping(&[("podCIDRs", &TEXTS)])),
    (
        "status",
        &mapping(&[("addresses", &BY_TYPE), ("conditions", &BY_TYPE)]),
    ),
]);
