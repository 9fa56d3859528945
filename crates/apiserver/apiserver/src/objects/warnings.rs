//! Warnings about valid objects: deprecated labels and kinds, variables that are lost.

use std::collections::BTreeSet;
use std::net::Ipv6Addr;

use serde_json::Value;

use crate::registry::Kind;
use nico_apiserver_schema::is_recognized_format;

use super::networking::INGRESS_CLASS;
use super::values::{fields, items, text};
use super::{finalizers, names, quantity};

/// Labels of nodes that have a newer name, since when, and that name.
const OLD_LABELS: &[(&str, &str, &str)] = &[
    ("beta.kubernetes.io/arch", "v1.14", "kubernetes.io/arch"),
    ("beta.kubernetes.io/os", "v1.14", "kubernetes.io/os"),
    (
        "beta.kubernetes.io/instance-type",
        "v1.17",
        "node.kubernetes.io/instance-type",
    ),
    (
        "failure-domain.beta.kubernetes.io/region",
        "v1.17",
        "topology.kubernetes.io/region",
    ),
    (
        "failure-domain.beta.kubernetes.io/zone",
        "v1.17",
        "topology.kubernetes.io/zone",
    ),
];

/// Finalizers that belong to Kubernetes.
const STANDARD_FINALIZERS: &[&str] = &[
    finalizers::FOREGROUND,
    finalizers::NAMESPACE,
    finalizers::ORPHAN,
];

/// What every request for a kind is warned of.
pub(crate) fn of_kind(kind: &Kind) -> Option<&'static str> {
    match (kind.group.as_str(), kind.kind.as_str()) {
        ("", "ComponentStatus") => Some("v1 ComponentStatus is deprecated in v1.19+"),
        ("", "Endpoints") => {
            Some("v1 Endpoints is deprecated in v1.33+; use discovery.k8s.io/v1 EndpointSlice")
        }
        _ => None,
    }
}

/// What the writer of an object is warned of. `old` is what it was before a change.
pub(crate) fn of_object(kind: &Kind, object: &Value, old: Option<&Value>) -> Vec<String> {
    if kind.custom().is_some() {
        let had = |finalizer: &Value| {
            old.is_some_and(|old| items(&old["metadata"]["finalizers"]).any(|it| it == finalizer))
        };
        let added = items(&object["metadata"]["finalizers"]).filter(|it| !had(it));
        // Each once, in the order of the alphabet.
        let added: BTreeSet<&str> = added.map(text).collect();
        return added.into_iter().flat_map(of_finalizer).collect();
    }
    match (kind.group.as_str(), kind.kind.as_str()) {
        ("", "Service") => return of_service(object),
        ("networking.k8s.io", "Ingress") if old.is_none() => return of_ingress(object),
        _ => {}
    }
    // Nobody changes Pods by hand.
    let is_pod = kind.is("", "Pod");
    if old.is_some_and(|old| is_pod || old["spec"] == object["spec"]) {
        return Vec::new();
    }
    match (kind.group.as_str(), kind.kind.as_str()) {
        ("apiextensions.k8s.io", _) => {
            let mut known = Vec::new();
            unknown_formats(old.map_or(&Value::Null, |old| &old["spec"]), &mut known);
            let mut found = Vec::new();
            unknown_formats(&object["spec"], &mut found);
            let added = found.into_iter().filter(|format| !known.contains(format));
            added
                .map(|format| format!("unrecognized format {format:?}"))
                .collect()
        }
        ("", "Pod") => {
            let mut warnings = of_pod(&object["spec"], "spec");
            let problems = names::label(text(&object["metadata"]["name"]));
            if !problems.is_empty() {
                warnings.insert(
                    0,
                    format!(
                        "metadata.name: this is used in the Pod's hostname, which can result in \
                         surprising behavior; a DNS label is recommended: [{}]",
                        problems.join(" ")
                    ),
                );
            }
            warnings
        }
        ("batch", "CronJob") => of_pod(
            &object["spec"]["jobTemplate"]["spec"]["template"]["spec"],
            "spec.jobTemplate.spec.template.spec",
        ),
        ("apps" | "batch", _) | ("", "ReplicationController") => {
            of_pod(&object["spec"]["template"]["spec"], "spec.template.spec")
        }
        _ => Vec::new(),
    }
}

/// The class of an Ingress has a field.
fn of_ingress(ingress: &Value) -> Vec<String> {
    let has_annotation = !ingress["metadata"]["annotations"][INGRESS_CLASS].is_null();
    let is_old = has_annotation && ingress["spec"]["ingressClassName"].is_null();
    let warning = is_old.then(|| {
        format!(
            "annotation {INGRESS_CLASS:?} is deprecated, please use 'spec.ingressClassName' instead"
        )
    });
    warning.into_iter().collect()
}

/// What a Service says in vain, in an old way, or in two ways.
fn of_service(service: &Value) -> Vec<String> {
    let spec = &service["spec"];
    let mut warnings = Vec::new();
    let mut warn = |is_so: bool, warning: &str| {
        if is_so {
            warnings.push(warning.to_owned());
        }
    };
    let (hints, mode) = (
        "service.kubernetes.io/topology-aware-hints",
        "service.kubernetes.io/topology-mode",
    );
    warn(
        !service["metadata"]["annotations"][hints].is_null(),
        &format!("annotation {hints} is deprecated, please use {mode} instead"),
    );
    let is_named = spec["type"] == "ExternalName";
    let is_headless = spec["type"] == "ClusterIP" && spec["clusterIP"] == "None";
    let has_external = items(&spec["externalIPs"]).next().is_some();
    let balancer = &spec["loadBalancerIP"];
    if is_headless {
        for (is_ignored, field) in [
            (!text(balancer).is_empty(), "loadBalancerIP"),
            (has_external, "externalIPs"),
            (spec["sessionAffinity"] == "ClientIP", "SessionAffinity"),
        ] {
            let warning = format!("spec.{field} is ignored for headless services");
            warn(is_ignored, &warning);
        }
    }
    for (index, address) in items(&spec["externalIPs"]).enumerate() {
        let odd = odd_address(&format!("spec.externalIPs[{index}]"), address);
        warn(odd.is_some(), &odd.unwrap_or_default());
    }
    warn(
        has_external && !is_headless && !is_named,
        "spec.externalIPs is deprecated and may no longer be implemented in some clusters",
    );
    let odd = odd_address("spec.loadBalancerIP", balancer);
    warn(odd.is_some(), &odd.unwrap_or_default());
    warn(
        has_external && is_named,
        "spec.externalIPs is ignored when spec.type is \"ExternalName\"",
    );
    warn(
        !is_named && !text(&spec["externalName"]).is_empty(),
        "spec.externalName is ignored when spec.type is not \"ExternalName\"",
    );
    warnings
}

/// An address of IPv6 has many forms, and one of them is the usual one (RFC 5952).
fn odd_address(field: &str, address: &Value) -> Option<String> {
    let address = text(address);
    let usual = address.parse::<Ipv6Addr>().ok()?.to_string();
    (usual != address).then(|| {
        format!(
            "{field}: IPv6 address {address:?} should be in RFC 5952 canonical format ({usual:?})"
        )
    })
}

/// Formats in the schemas of a definition that nobody checks.
fn unknown_formats<'a>(definition: &'a Value, found: &mut Vec<&'a str>) {
    for version in items(&definition["versions"]) {
        formats_within(&version["schema"]["openAPIV3Schema"], found);
    }
}

fn formats_within<'a>(schema: &'a Value, found: &mut Vec<&'a str>) {
    if !schema.is_object() {
        return;
    }
    let format = text(&schema["format"]);
    if !format.is_empty() && !is_recognized_format(text(&schema["type"]), format) {
        found.push(format);
    }
    for field in ["items", "additionalProperties", "not"] {
        formats_within(&schema[field], found);
    }
    for (_, property) in fields(&schema["properties"]) {
        formats_within(property, found);
    }
    for field in ["allOf", "anyOf", "oneOf"] {
        for branch in items(&schema[field]) {
            formats_within(branch, found);
        }
    }
}

/// A finalizer says whose it is.
fn of_finalizer(finalizer: &str) -> Vec<String> {
    let mut problems = names::qualified(finalizer);
    if !finalizer.contains('/') && !STANDARD_FINALIZERS.contains(&finalizer) {
        let path = if finalizer.contains('.') {
            " including a path (/)"
        } else {
            ""
        };
        problems.push(format!(
            "prefer a domain-qualified finalizer name{path} to avoid accidental conflicts with \
             other finalizer writers"
        ));
    }
    let problems = problems.into_iter();
    problems
        .map(|why| format!("metadata.finalizers: {finalizer:?}: {why}"))
        .collect()
}

fn of_pod(spec: &Value, path: &str) -> Vec<String> {
    let mut warnings = Vec::new();
    for (key, _) in fields(&spec["nodeSelector"]) {
        if let Some((_, since, new)) = OLD_LABELS.iter().find(|(old, _, _)| old == key) {
            warnings.push(format!(
                "{path}.nodeSelector[{key}]: deprecated since {since}; use \"{new}\" instead"
            ));
        }
    }
    for selector in missing_selectors(spec, path) {
        warnings.push(format!(
            "{selector}: a null labelSelector results in matching no pod"
        ));
    }
    for list in ["initContainers", "containers"] {
        for (index, container) in items(&spec[list]).enumerate() {
            let resources = format!("{path}.{list}[{index}].resources");
            warnings.extend(of_amounts(&container["resources"], &resources));
            let mut seen = BTreeSet::new();
            for (variable, definition) in items(&container["env"]).enumerate() {
                let name = text(&definition["name"]);
                if !seen.insert(name) {
                    warnings.push(format!(
                        "{path}.{list}[{index}].env[{variable}]: hides previous definition of \
                         {name:?}, which may be dropped when using apply"
                    ));
                }
            }
        }
    }
    warnings.extend(of_ports(&spec["containers"], &format!("{path}.containers")));
    let grace = "terminationGracePeriodSeconds";
    if spec[grace].as_i64().is_some_and(|seconds| seconds < 0) {
        warnings.push(format!(
            "{path}.{grace}: must be >= 0; negative values are invalid and will be treated as 1"
        ));
    }
    warnings
}

/// Where a pod wants to be near others or away from them, but does not say which.
fn missing_selectors(spec: &Value, path: &str) -> Vec<String> {
    let (now, if_possible) = (
        "requiredDuringSchedulingIgnoredDuringExecution",
        "preferredDuringSchedulingIgnoredDuringExecution",
    );
    let mut lists = vec![("topologySpreadConstraints".to_owned(), "")];
    for kind in ["podAffinity", "podAntiAffinity"] {
        lists.push((format!("affinity.{kind}.{now}"), ""));
        lists.push((format!("affinity.{kind}.{if_possible}"), "/podAffinityTerm"));
    }
    let mut missing = Vec::new();
    for (list, term) in lists {
        let pointer = format!("/{}", list.replace('.', "/"));
        let wishes = spec.pointer(&pointer).unwrap_or(&Value::Null);
        for (index, wish) in items(wishes).enumerate() {
            let selector = wish.pointer(&format!("{term}/labelSelector"));
            if selector.is_none_or(Value::is_null) {
                let term = term.replace('/', ".");
                missing.push(format!("{path}.{list}[{index}]{term}.labelSelector"));
            }
        }
    }
    missing
}

/// There is no part of a byte.
fn of_amounts(resources: &Value, path: &str) -> Vec<String> {
    let mut warnings = Vec::new();
    for resource in ["memory", "ephemeral-storage"] {
        for list in ["limits", "requests"] {
            let amount = text(&resources[list][resource]);
            if !amount.is_empty() && !quantity::is_whole(amount) {
                warnings.push(format!(
                    "{path}.{list}[{resource}]: fractional byte value {amount:?} is invalid, must \
                     be an integer"
                ));
            }
        }
    }
    warnings
}

/// The containers of a pod share its ports.
fn of_ports(containers: &Value, path: &str) -> Vec<String> {
    let mut warnings = Vec::new();
    let mut seen: Vec<(String, [&Value; 4])> = Vec::new();
    for (index, container) in items(containers).enumerate() {
        for (number, port) in items(&container["ports"]).enumerate() {
            let place = format!("{path}[{index}].ports[{number}]");
            let it = ["containerPort", "protocol", "hostPort", "hostIP"].map(|key| &port[key]);
            match seen.iter().find(|(_, known)| *known == it) {
                Some((first, _)) => {
                    warnings.push(format!("{place}: duplicate port definition with {first}"));
                }
                None => seen.push((place, it)),
            }
        }
    }
    warnings
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn finalizers_say_whose_they_are() {
        let advice = "to avoid accidental conflicts with other finalizer writers";
        for (finalizer, expected) in [
            ("example.com/a", vec![]),
            ("orphan", vec![]),
            (
                "mine",
                vec![format!("prefer a domain-qualified finalizer name {advice}")],
            ),
            (
                "a.example.com",
                vec![format!(
                    "prefer a domain-qualified finalizer name including a path (/) {advice}"
                )],
            ),
        ] {
            let expected: Vec<String> = expected
                .iter()
                .map(|why| format!("metadata.finalizers: {finalizer:?}: {why}"))
                .collect();
            assert_eq!(of_finalizer(finalizer), expected, "{finalizer}");
        }
        assert_eq!(of_finalizer("a b").len(), 2);
    }

    #[test]
    fn formats_that_nobody_checks_are_told() {
        let text = |format: &str| json!({"type": "string", "format": format});
        let definition = json!({"versions": [{"schema": {"openAPIV3Schema": {"properties": {
            "a": text("date-time"), "b": text("mine"), "c": {"type": "integer", "format": "int32"},
            "d": {"items": {"additionalProperties": text("yours")}},
            "e": {"type": "integer", "format": "uint32"}, "f": {"anyOf": [{"format": "ipv4"}]},
        }}}}]});
        let mut found = Vec::new();
        unknown_formats(&definition, &mut found);
        assert_eq!(found, ["mine", "yours", "uint32"]);
    }

    #[test]
    fn an_ingress_says_its_class_in_a_field() {
        let old = json!({"metadata": {"annotations": {INGRESS_CLASS: "a"}}, "spec": {}});
        let expected = "annotation \"kubernetes.io/ingress.class\" is deprecated, please use \
                        'spec.ingressClassName' instead";
        assert_eq!(of_ingress(&old), [expected]);
        assert!(of_ingress(&json!({"spec": {"ingressClassName": "a"}})).is_empty());
    }

    #[test]
    fn what_a_service_says_in_vain_is_told() {
        let service = |spec: Value| of_service(&json!({"spec": spec}));
        assert!(service(json!({"type": "ClusterIP", "clusterIP": "None"})).is_empty());
        assert_eq!(
            service(
                json!({"type": "LoadBalancer", "externalIPs": ["2001:db8:0::1"],
                "externalName": "x.com"})
            ),
            [
                "spec.externalIPs[0]: IPv6 address \"2001:db8:0::1\" should be in RFC 5952 \
                 canonical format (\"2001:db8::1\")",
                "spec.externalIPs is deprecated and may no longer be implemented in some clusters",
                "spec.externalName is ignored when spec.type is not \"ExternalName\"",
            ]
        );
        assert_eq!(
            service(json!({"type": "ClusterIP", "clusterIP": "None", "externalIPs": ["1.2.3.4"]})),
            ["spec.externalIPs is ignored for headless services"]
        );
    }

    #[test]
    fn what_a_pod_cannot_mean_is_told() {
        let port = json!({"containerPort": 80, "protocol": "TCP"});
        let spec = json!({
            "terminationGracePeriodSeconds": -5,
            "topologySpreadConstraints": [{"labelSelector": {}}, {}],
            "containers": [{"ports": [port, port], "resources": {"limits": {"memory": "100m"}}}]});
        assert_eq!(
            of_pod(&spec, "s"),
            [
                "s.topologySpreadConstraints[1].labelSelector: a null labelSelector results in \
                 matching no pod",
                "s.containers[0].resources.limits[memory]: fractional byte value \"100m\" is \
                 invalid, must be an integer",
                "s.containers[0].ports[1]: duplicate port definition with s.containers[0].ports[0]",
                "s.terminationGracePeriodSeconds: must be >= 0; negative values are invalid and \
                 will be treated as 1",
            ]
        );
    }

    #[test]
    fn old_labels_and_hidden_variables_are_told() {
        let spec = json!({
            "nodeSelector": {"beta.kubernetes.io/os": "linux", "x": "y"},
            "containers": [{"env": [{"name": "A"}, {"name": "B"}, {"name": "A"}]}]});
        assert_eq!(
            of_pod(&spec, "spec"),
            [
                "spec.nodeSelector[beta.kubernetes.io/os]: deprecated since v1.14; use \
                 \"kubernetes.io/os\" instead",
                "spec.containers[0].env[2]: hides previous definition of \"A\", which may be \
                 dropped when using apply",
            ]
        );
    }
}
