//! Validation of manifests, as people write them.

use serde_json::Value;

use crate::kinds::{self, Kind};
use crate::values::{remove, text};
use crate::{Cause, claims, definitions, events, workloads, zero_values};

/// What an API server refuses in a new object of Kubernetes' own kinds with the right fields and types, metadata
/// aside. Nothing is said about other kinds, nor about versions that no API server has any more.
pub fn problems(group: &str, kind: &str, mut object: Value) -> Vec<Cause> {
    remove_nulls(&mut object);
    zero_values::remove(group, &mut object);
    quote_quantities(&mut object);
    let api_version = text(&object["apiVersion"]).to_owned();
    let version = api_version.rsplit('/').next().unwrap_or_default();
    if !is_known(group, version) {
        return Vec::new();
    }
    let names = Kind {
        group,
        version,
        kind,
    };
    let is_definition = (group, kind) == ("apiextensions.k8s.io", "CustomResourceDefinition");
    if is_definition {
        // Generators write one, which the server drops. The defaults then name the stored version.
        remove(&mut object, "status");
    }
    kinds::apply_defaults(names, &mut object);
    match (group, kind) {
        ("batch", "Job") => workloads::select_own_pods(&mut object),
        ("", "PersistentVolumeClaim") => claims::complete_source(&mut object, None),
        _ => {}
    }
    let causes = kinds::validate(names, &object, None).into_iter();
    causes
        .filter_map(|cause| match kind {
            "Event" => events::as_written(group, &object, cause),
            _ if is_definition => definitions::as_written(cause),
            _ => Some(cause),
        })
        .collect()
}

/// Whether objects of a version have the fields that the rules are about.
fn is_known(group: &str, version: &str) -> bool {
    match group {
        "" | "apps" | "batch" => true,
        "autoscaling" => ["v1", "v2"].contains(&version),
        _ => version == "v1",
    }
}

/// A quantity may be written as a number; an API server has made a text of it before it validates.
fn quote_quantities(value: &mut Value) {
    const MAPS: [&str; 13] = [
        "allocatable",
        "capacity",
        "default",
        "defaultRequest",
        "hard",
        "limits",
        "max",
        "maxLimitRequestRatio",
        "min",
        "overhead",
        "podFixed",
        "requests",
        "target",
    ];
    let quote = |amount: &mut Value| {
        if amount.is_number() {
            *amount = amount.to_string().into();
        }
    };
    for (key, value) in value.as_object_mut().into_iter().flatten() {
        if matches!(key.as_str(), "divisor" | "sizeLimit" | "tolerance") {
            quote(value);
        } else if MAPS.contains(&key.as_str()) {
            let amounts = value.as_object_mut().into_iter().flatten();
            amounts
                .filter(|(name, _)| *name != "averageUtilization")
                .for_each(|(_, amount)| quote(amount));
        }
        quote_quantities(value);
    }
    value
        .as_array_mut()
        .into_iter()
        .flatten()
        .for_each(quote_quantities);
}

/// A field that is null is not there.
fn remove_nulls(value: &mut Value) {
    match value {
        Value::Object(fields) => {
            fields.retain(|_, value| !value.is_null());
            fields.values_mut().for_each(remove_nulls);
        }
        Value::Array(items) => items.iter_mut().for_each(remove_nulls),
        _ => {}
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn pod(more: &Value) -> Value {
        let mut spec = json!({"containers": [{"name": "a", "image": "b"}], "volumes": null});
        for (key, value) in more.as_object().into_iter().flatten() {
            spec[key] = value.clone();
        }
        spec
    }

    #[test]
    fn a_manifest_says_only_what_it_must() {
        let labels = json!({"a": "b"});
        let template = |spec: Value| json!({"metadata": {"labels": labels}, "spec": spec});
        let usual = template(pod(&json!({})));
        let selector = json!({"matchLabels": labels});
        let job = |template: &Value| json!({"spec": {"template": template}});
        let ends = template(pod(&json!({"restartPolicy": "Never"})));
        let ports = |ports: Value| json!({"spec": {"selector": labels, "ports": ports}});
        for (group, kind, object, expected) in [
            ("", "Pod", json!({"spec": pod(&json!({}))}), None),
            (
                "",
                "Pod",
                json!({"spec": pod(&json!({"containers": []}))}),
                Some("spec.containers"),
            ),
            (
                "apps",
                "Deployment",
                json!({"spec": {"selector": selector, "template": usual}}),
                None,
            ),
            ("batch", "Job", job(&ends), None),
            (
                "batch",
                "Job",
                job(&usual),
                Some("spec.template.spec.restartPolicy"),
            ),
            (
                "batch",
                "CronJob",
                json!({"spec": {"schedule": "0 4 * * *", "jobTemplate": job(&ends)}}),
                None,
            ),
            ("", "Service", ports(json!([{"port": 80}])), None),
            (
                "",
                "Service",
                ports(json!([{"port": 80}, {"port": 81}])),
                Some("spec.ports[0].name"),
            ),
            (
                "",
                "Service",
                json!({"spec": {"type": "ExternalName", "externalName": "a.b"}}),
                None,
            ),
            ("example.com", "Game", json!({}), None),
        ] {
            let found = problems(group, kind, object);
            let field = found.first().map(|cause| &*cause.field);
            assert_eq!(field, expected, "{kind}: {found:?}");
        }
    }

    #[test]
    fn every_kind_is_judged_as_the_server_fills_it_in() {
        let rule = json!({"apiGroups": [""], "resources": ["pods"], "verbs": ["get"]});
        let hook = json!({"name": "a.example.com", "sideEffects": "None",
            "admissionReviewVersions": ["v1"], "clientConfig": {"service": {"namespace": "a", "name": "b"}}});
        let target = json!({"kind": "Deployment", "name": "web"});
        let backend = json!({"service": {"name": "web", "port": {"number": 80}}});
        let claim = json!({"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Gi"}}});
        for (api_version, kind, right, field, wrong) in [
            (
                "v1",
                "ConfigMap",
                json!({"data": {"a": "b"}}),
                "data",
                json!({"a b": "c"}),
            ),
            (
                "v1",
                "Secret",
                json!({"stringData": {"a": "b"}}),
                "type",
                json!("kubernetes.io/tls"),
            ),
            (
                "v1",
                "Namespace",
                json!({}),
                "spec",
                json!({"finalizers": ["a"]}),
            ),
            (
                "v1",
                "PersistentVolumeClaim",
                json!({"spec": claim}),
                "spec",
                json!({}),
            ),
            (
                "v1",
                "ResourceQuota",
                json!({"spec": {"hard": {"pods": "1"}}}),
                "spec",
                json!({"hard": {"x": "1"}}),
            ),
            (
                "rbac.authorization.k8s.io/v1",
                "Role",
                json!({"rules": [rule]}),
                "rules",
                json!([{}]),
            ),
            (
                "rbac.authorization.k8s.io/v1",
                "ClusterRole",
                json!({"rules": [{"nonResourceURLs": ["/healthz"], "verbs": ["get"]}]}),
                "rules",
                json!([{"verbs": ["get"]}]),
            ),
            (
                "networking.k8s.io/v1",
                "Ingress",
                json!({"spec": {"defaultBackend": backend}}),
                "spec",
                json!({}),
            ),
            (
                "networking.k8s.io/v1",
                "NetworkPolicy",
                json!({"spec": {"podSelector": {}}}),
                "spec",
                json!({"podSelector": {}, "policyTypes": ["All"]}),
            ),
            (
                "autoscaling/v2",
                "HorizontalPodAutoscaler",
                json!({"spec": {"maxReplicas": 2, "scaleTargetRef": target}}),
                "spec",
                json!({"minReplicas": 3, "maxReplicas": 2, "scaleTargetRef": target}),
            ),
            (
                "policy/v1",
                "PodDisruptionBudget",
                json!({"spec": {"minAvailable": 1}}),
                "spec",
                json!({"minAvailable": 1, "maxUnavailable": 1}),
            ),
            (
                "storage.k8s.io/v1",
                "StorageClass",
                json!({"provisioner": "example.com/disk"}),
                "provisioner",
                json!(""),
            ),
            (
                "admissionregistration.k8s.io/v1",
                "ValidatingWebhookConfiguration",
                json!({"webhooks": [hook]}),
                "webhooks",
                json!([{"name": "a"}]),
            ),
        ] {
            let group = api_version.rsplit_once('/').map_or("", |(group, _)| group);
            let mut object = right;
            object["apiVersion"] = api_version.into();
            object["metadata"] = json!({"name": "a"});
            assert_eq!(problems(group, kind, object.clone()), [], "{kind}");
            object[field] = wrong;
            assert_ne!(problems(group, kind, object), [], "{kind}");
        }
    }

    fn definition_problems(versions: &Value) -> Vec<Cause> {
        let definition = json!({
            "apiVersion": "apiextensions.k8s.io/v1", "metadata": {"name": "games.example.com"},
            "spec": {"group": "example.com", "scope": "Cluster", "versions": versions,
                "names": {"kind": "Game", "plural": "games"}},
            "status": {"acceptedNames": {"kind": "A B"}, "storedVersions": ["v0"]},
        });
        problems(
            "apiextensions.k8s.io",
            "CustomResourceDefinition",
            definition,
        )
    }

    #[test]
    fn a_mistake_in_a_definition_is_told_once_where_it_is_written() {
        let schema = json!({"openAPIV3Schema": {"type": "object", "not": {"required": ["a"]}}});
        let right = json!([{"name": "v1", "storage": true, "schema": schema}]);
        assert_eq!(definition_problems(&right), []);
        for (part, value, field) in [
            ("name", json!("V1"), "[0].name"),
            ("storage", json!(false), ""),
            (
                "subresources",
                json!({"status": {}}),
                "[0].schema.openAPIV3Schema",
            ),
            (
                "additionalPrinterColumns",
                json!([{"name": "A", "type": "string", "jsonPath": "a"}]),
                "[0].additionalPrinterColumns[0].jsonPath",
            ),
        ] {
            let mut versions = right.clone();
            versions[0][part] = value;
            let found = definition_problems(&versions);
            assert_eq!(found.len(), 1, "{found:?}");
            assert_eq!(found[0].field, format!("spec.versions{field}"));
            assert!(!found[0].message.contains('{'), "{found:?}");
        }
    }

    #[test]
    fn an_empty_default_tells_two_schemas_apart() {
        let schema = |color: Value| json!({"openAPIV3Schema": {"properties": {"color": color}}});
        let versions = json!([
            {"name": "v1", "schema": schema(json!({"type": "string"}))},
            {"name": "v2", "schema": schema(json!({"type": "string", "default": ""})),
                "storage": true, "selectableFields": [{"jsonPath": ".color"}]},
        ]);
        assert_eq!(definition_problems(&versions), []);
    }

    #[test]
    fn versions_that_are_gone_are_not_judged() {
        let old = json!({"apiVersion": "networking.k8s.io/v1beta1", "spec": {}});
        assert_eq!(problems("networking.k8s.io", "Ingress", old), []);
    }
}
