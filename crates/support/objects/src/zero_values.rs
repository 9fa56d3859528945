//! Zero values that mean "not set": an empty text or list, 0.
//!
//! In Go only a field that is a pointer tells a zero value from none. The OpenAPI schemas do not say which is which.

use serde_json::Value;

/// Booleans and numbers are pointers, but for these.
pub const PLAIN_NUMBERS: &[&str] = &[
    "active",
    "authenticated",
    "availableReplicas",
    "chapAuthDiscovery",
    "chapAuthSession",
    "clusterScope",
    "count",
    "currentReplicas",
    "denied",
    "deprecated",
    "deprecatedCount",
    "exclusiveMaximum",
    "exclusiveMinimum",
    "failed",
    "failureThreshold",
    "fullyLabeledReplicas",
    "generation",
    "globalDefault",
    "healthCheckNodePort",
    "hostIPC",
    "hostNetwork",
    "hostPID",
    "hostPort",
    "initialDelaySeconds",
    "minReadySeconds",
    "nodePort",
    "nullable",
    "number",
    "numberAvailable",
    "numberUnavailable",
    "observedGeneration",
    "partition",
    "paused",
    "periodSeconds",
    "preserveUnknownFields",
    "publishNotReadyAddresses",
    "readOnly",
    "readyReplicas",
    "signal",
    "sizeBytes",
    "sslEnabled",
    "stdin",
    "stdinOnce",
    "succeeded",
    "successThreshold",
    "tty",
    "unavailableReplicas",
    "uniqueItems",
    "unschedulable",
    "updatedNumberScheduled",
    "updatedReplicas",
    "x-kubernetes-embedded-resource",
    "x-kubernetes-int-or-string",
];

/// Texts are no pointers, but for these.
pub const POINTER_TEXTS: &[&str] = &[
    "$ref",
    "appProtocol",
    "cachingMode",
    "capacityKey",
    "completionMode",
    "currentVolumeAttributesClassName",
    "deprecationWarning",
    "distinctAttribute",
    "endpointsNamespace",
    "extendedResourceName",
    "failedIndexes",
    "failurePolicy",
    "fsGroupChangePolicy",
    "fsGroupPolicy",
    "gmsaCredentialSpec",
    "gmsaCredentialSpecName",
    "holderIdentity",
    "hostnameOverride",
    "ingressClassName",
    "initiatorName",
    "internalTrafficPolicy",
    "ipFamilyPolicy",
    "ipMode",
    "labelSelectorPath",
    "loadBalancerClass",
    "localhostProfile",
    "managedBy",
    "matchAttribute",
    "matchPolicy",
    "mountPropagation",
    "nodeAffinityPolicy",
    "nodeName",
    "nodeTaintsPolicy",
    "parameterNotFoundAction",
    "persistentVolumeName",
    "podGroupName",
    "podReplacementPolicy",
    "preemptionPolicy",
    "preferredHolder",
    "procMount",
    "propagationPolicy",
    "reclaimPolicy",
    "recursiveReadOnly",
    "reinvocationPolicy",
    "resourceClaimName",
    "resourceClaimTemplateName",
    "restartPolicy",
    "runAsUserName",
    "runtimeClassName",
    "scope",
    "seLinuxChangePolicy",
    "selectPolicy",
    "shareID",
    "signerName",
    "stopSignal",
    "strategy",
    "string",
    "succeededIndexes",
    "supplementalGroupsPolicy",
    "timeZone",
    "trafficDistribution",
    "unhealthyPodEvictionPolicy",
    "url",
    "volumeAttributesClassName",
    "volumeBindingMode",
    "volumeMode",
    "x-kubernetes-list-type",
    "x-kubernetes-map-type",
    "zone",
];

/// Texts that are no pointers in a Pod's spec, unlike in other types.
const PLAIN_IN_PODS: &[&str] = &["nodeName", "restartPolicy"];

/// Fields in which an empty text is refused, and none is not, or only by the schema.
const NEVER_EMPTY: &[&str] = &[
    "apiGroup",
    "conditionType",
    "containerName",
    "maxSurge",
    "maxUnavailable",
    "minAvailable",
    "port",
    "whenUnsatisfiable",
];

/// Groups in which `protocol` is a pointer.
const POINTER_PROTOCOLS: &[&str] = &["discovery.k8s.io", "networking.k8s.io"];

/// The list in which no items are refused, and none has defaults.
const POINTER_LIST: &str = "policies";

/// Maps whose keys are not fields.
const MAPS: &[&str] = &[
    "allocatable",
    "annotations",
    "binaryData",
    "capacity",
    "data",
    "hard",
    "labels",
    "matchLabels",
    "nodeSelector",
    "options",
    "parameters",
    "selector",
    "stringData",
    "volumeAttributes",
];

/// Removes the fields of a manifest that an API server takes for not set, so that they get their defaults.
pub(crate) fn remove(group: &str, value: &mut Value) {
    match value {
        Value::Object(fields) => {
            fields.retain(|field, value| !is_unset(group, field, value));
            let fields = fields.iter_mut();
            fields
                .filter(|(field, _)| !MAPS.contains(&field.as_str()))
                .for_each(|(_, value)| remove(group, value));
        }
        Value::Array(items) => items.iter_mut().for_each(|item| remove(group, item)),
        _ => {}
    }
}

fn is_unset(group: &str, field: &str, value: &Value) -> bool {
    // In the schema of a definition these hold any value.
    if group == "apiextensions.k8s.io" && matches!(field, "default" | "example") {
        return false;
    }
    match value {
        Value::String(text) if text.is_empty() => {
            let is_pointer = match field {
                "protocol" => POINTER_PROTOCOLS.contains(&group),
                _ => POINTER_TEXTS.contains(&field) && !PLAIN_IN_PODS.contains(&field),
            };
            !is_pointer && !NEVER_EMPTY.contains(&field)
        }
        Value::Array(items) => items.is_empty() && field != POINTER_LIST,
        value => *value == 0 && PLAIN_NUMBERS.contains(&field),
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn pointers_and_entries_of_maps_keep_their_zero_values() {
        let kept = json!({"volumeMode": "", "replicas": 0, "policies": [], "args": [""],
            "labels": {"type": ""}, "ports": [{}]});
        let mut object = json!({"dnsPolicy": "", "restartPolicy": "", "clusterIPs": []});
        for (field, value) in kept.as_object().unwrap() {
            object[field] = value.clone();
        }
        object["ports"][0] = json!({"protocol": "", "hostPort": 0});
        remove("", &mut object);
        assert_eq!(object, kept);
        let mut port = json!({"port": "", "protocol": ""});
        remove("networking.k8s.io", &mut port);
        assert_eq!(port, json!({"port": "", "protocol": ""}));
    }
}
