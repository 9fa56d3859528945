//! Zero values that Kubernetes writes: an empty text, 0, `false`.
//!
//! In Go a field that is a pointer tells a zero value from none, and one that is not does not. The
//! OpenAPI schemas do not say which is which.

use std::collections::BTreeMap;
use std::sync::LazyLock;

use nico_objects::zero_values::{PLAIN_NUMBERS, POINTER_TEXTS};
use serde_json::{Value, json};

use super::shape::Shape;

/// Fields that are the other way round in one type than in all others.
const EXCEPTIONS: &[(&str, &str)] = &[
    ("storage.v1.VolumeNodeResources", "count"),
    (
        "autoscaling.v1.HorizontalPodAutoscalerStatus",
        "observedGeneration",
    ),
    (
        "autoscaling.v2.HorizontalPodAutoscalerStatus",
        "observedGeneration",
    ),
    // No policies are refused, and only what is not there has defaults.
    ("autoscaling.v2.HPAScalingRules", "policies"),
    ("apps.v1.RollingUpdateStatefulSetStrategy", "partition"),
    (
        "apiextensions.v1.CustomResourceColumnDefinition",
        "priority",
    ),
    ("core.v1.AzureDiskVolumeSource", "readOnly"),
    ("core.v1.CSIVolumeSource", "readOnly"),
    ("apps.v1.DeploymentStatus", "replicas"),
    ("autoscaling.v1.ScaleSpec", "replicas"),
    ("core.v1.Probe", "timeoutSeconds"),
    ("networking.v1.IngressClassParametersReference", "apiGroup"),
    (
        "batch.v1.PodFailurePolicyOnExitCodesRequirement",
        "containerName",
    ),
    ("core.v1.PortStatus", "error"),
    ("networking.v1.IngressPortStatus", "error"),
    ("core.v1.AzureDiskVolumeSource", "fsType"),
    ("core.v1.CSIVolumeSource", "fsType"),
    ("core.v1.LocalVolumeSource", "fsType"),
    ("discovery.v1.Endpoint", "hostname"),
    ("core.v1.AzureDiskVolumeSource", "kind"),
    ("core.v1.ResourceHealth", "message"),
    ("core.v1.ClusterTrustBundleProjection", "name"),
    ("discovery.v1.EndpointPort", "name"),
    ("core.v1.TypedObjectReference", "namespace"),
    ("networking.v1.IngressClassParametersReference", "namespace"),
    ("core.v1.PodSpec", "nodeName"),
    ("admissionregistration.v1.ServiceReference", "path"),
    ("apiextensions.v1.ServiceReference", "path"),
    ("discovery.v1.EndpointPort", "protocol"),
    ("networking.v1.NetworkPolicyPort", "protocol"),
    ("admissionregistration.v1.Validation", "reason"),
    ("apiextensions.v1.ValidationRule", "reason"),
    (
        "admissionregistration.v1.MutatingAdmissionPolicySpec",
        "reinvocationPolicy",
    ),
    ("meta.v1.Preconditions", "resourceVersion"),
    ("core.v1.PodSpec", "restartPolicy"),
    ("core.v1.PodCertificateProjection", "signerName"),
    ("core.v1.PersistentVolumeClaimSpec", "storageClassName"),
    ("core.v1.HostPathVolumeSource", "type"),
    ("meta.v1.Preconditions", "uid"),
    ("apiextensions.v1.ExternalDocumentation", "url"),
    ("core.v1.PodDNSConfigOption", "value"),
    ("resource.v1.DeviceAttribute", "version"),
];

static ALWAYS_WRITTEN: LazyLock<BTreeMap<&str, Vec<Always>>> = LazyLock::new(|| {
    include_str!("always_written.txt")
        .lines()
        .filter(|line| !line.starts_with('#'))
        .filter_map(|line| line.split_once(": "))
        .map(|(name, fields)| (name, fields.split(' ').map(Always::read).collect()))
        .collect()
});

/// A field that is written even if nobody set it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Always {
    /// Its name.
    pub field: &'static str,
    /// Whether nothing is null, and not the zero value.
    nullable: bool,
}

impl Always {
    fn read(text: &'static str) -> Self {
        let field = text.strip_suffix('?');
        Self {
            field: field.unwrap_or(text),
            nullable: field.is_some(),
        }
    }

    /// What is written if nobody set the field; none if that is nothing after all.
    pub(super) fn unset(&self, shape: &Shape) -> Option<Value> {
        match self.nullable {
            true => Some(Value::Null),
            false => zero(shape),
        }
    }
}

/// What Go writes for a value that nobody set; none if that is nothing.
pub(super) fn zero(shape: &Shape) -> Option<Value> {
    match shape {
        Shape::List(_) | Shape::Map(_) | Shape::Base64 => Some(Value::Null),
        Shape::Text => Some("".into()),
        Shape::Quantity => Some("0".into()),
        Shape::Boolean => Some(false.into()),
        Shape::Int32 | Shape::Int64 | Shape::Number | Shape::IntOrString => Some(0.into()),
        Shape::Object(_) => Some(json!({})),
        Shape::Any | Shape::Time | Shape::MicroTime | Shape::ObjectOrOther(_) => None,
    }
}

/// The fields of a type that are always written. The type is named as in OpenAPI.
pub(super) fn always_written(name: &str) -> &'static [Always] {
    ALWAYS_WRITTEN
        .get(short(name))
        .map_or(&[], |fields| fields.as_slice())
}

/// Whether a type tells this value of a field from none.
pub(super) fn is_written(name: &str, field: &str, shape: &Shape, value: &Value) -> bool {
    let nullable = || {
        let mut always = always_written(name).iter();
        always.any(|always| always.nullable && always.field == field)
    };
    let other_way_round = || EXCEPTIONS.contains(&(short(name), field));
    match (shape, value) {
        (Shape::List(_), Value::Array(list)) => !list.is_empty() || other_way_round(),
        (Shape::Map(_), Value::Object(map)) => !map.is_empty(),
        (Shape::Text, Value::String(text)) if text.is_empty() => {
            POINTER_TEXTS.contains(&field) != other_way_round() || nullable()
        }
        (Shape::Boolean | Shape::Int32 | Shape::Int64, value) if *value == false || *value == 0 => {
            PLAIN_NUMBERS.contains(&field) == other_way_round()
        }
        _ => true,
    }
}

/// `core.v1.Pod` of `io.k8s.api.core.v1.Pod`.
fn short(name: &str) -> &str {
    let start = name
        .rmatch_indices('.')
        .nth(2)
        .map_or(0, |(dot, _)| dot + 1);
    &name[start..]
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_same_name_may_be_a_pointer_in_one_type_only() {
        let zero = |kind: &str, field| is_written(kind, field, &Shape::Int32, &json!(0));
        assert!(zero("io.k8s.api.apps.v1.DeploymentSpec", "replicas"));
        assert!(!zero("io.k8s.api.apps.v1.DeploymentStatus", "replicas"));
        assert!(!zero("io.k8s.api.core.v1.Probe", "timeoutSeconds"));
        assert!(zero("io.k8s.api.core.v1.ClientIPConfig", "timeoutSeconds"));
        let empty = |kind: &str, field| is_written(kind, field, &Shape::Text, &json!(""));
        assert!(empty("io.k8s.api.discovery.v1.EndpointPort", "name"));
        assert!(!empty("io.k8s.api.core.v1.EndpointPort", "name"));
        let list = Shape::List(Box::new(Shape::Any));
        let no_items = |kind: &str, field| is_written(kind, field, &list, &json!([]));
        assert!(no_items(
            "io.k8s.api.autoscaling.v2.HPAScalingRules",
            "policies"
        ));
        assert!(!no_items(
            "io.k8s.api.autoscaling.v2.HorizontalPodAutoscalerSpec",
            "metrics"
        ));
    }

    #[test]
    fn what_is_always_written_is_named_with_its_type() {
        let names = |kind| -> Vec<_> { always_written(kind).iter().map(|a| a.field).collect() };
        assert_eq!(names("io.k8s.api.core.v1.Container"), ["name", "resources"]);
        assert_eq!(names("io.k8s.api.core.v1.Toleration"), Vec::<&str>::new());
    }
}
