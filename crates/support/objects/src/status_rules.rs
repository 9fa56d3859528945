//! Validation of the status of built-in kinds.

use std::collections::BTreeSet;
use std::net::IpAddr;

use serde_json::Value;

use crate::Cause;

use super::values::{fields, items, text};
use super::{job_status, names};

const STATUSES: &[&str] = &["False", "True", "Unknown"];
const IP_MODES: &[&str] = &["Proxy", "VIP"];
const NO_ADDRESS: &str = "must be a valid IP address, (e.g. 10.9.8.7 or 2001:db8::ffff)";
/// Conditions of Pods whose names need no domain.
const POD_CONDITIONS: &[&str] = &["Initialized", "PodScheduled", "Ready"];

/// What is wrong with a new status of a built-in kind.
pub(crate) fn validate(group: &str, kind: &str, object: &Value, old: &Value) -> Vec<Cause> {
    let status = &object["status"];
    match (group, kind) {
        ("apps", _) | ("", "ReplicationController") => workload(kind, status, &old["status"]),
        ("batch", "Job") => job_status::validate(object, old),
        ("", "Namespace") => namespace(object).into_iter().collect(),
        ("", "PersistentVolumeClaim") => capacity(&status["capacity"]),
        ("", "Pod") => pod(object, old),
        ("", "Service") => service(object),
        ("networking.k8s.io", "Ingress") => points(&status["loadBalancer"]["ingress"]),
        ("autoscaling", _) => not_negative(status),
        ("policy", "PodDisruptionBudget") => {
            let mut causes = conditions(&status["conditions"]);
            causes.extend(not_negative(status));
            causes
        }
        _ => Vec::new(),
    }
}

/// A namespace is in the phase that its deletion says.
fn namespace(namespace: &Value) -> Option<Cause> {
    let (expected, why) = if namespace["metadata"]["deletionTimestamp"].is_null() {
        let why = "may only be 'Active' if `deletionTimestamp` is empty";
        ("Active", why)
    } else {
        let why = "may only be 'Terminating' if `deletionTimestamp` is not empty";
        ("Terminating", why)
    };
    let phase = &namespace["status"]["phase"];
    (phase != expected).then(|| Cause::invalid("status.Phase", phase, why))
}

/// Nothing that is counted is less than nothing.
fn not_negative(status: &Value) -> Vec<Cause> {
    let why = "must be greater than or equal to 0";
    fields(status)
        .filter(|(_, value)| value.as_i64().is_some_and(|number| number < 0))
        .map(|(field, value)| Cause::invalid(format!("status.{field}"), value, why))
        .collect()
}

/// The Pods that a workload can have no more of than Pods.
fn parts_of_replicas(kind: &str) -> &'static [&'static str] {
    match kind {
        "Deployment" => &["updatedReplicas", "readyReplicas", "availableReplicas"],
        "StatefulSet" => &[
            "readyReplicas",
            "currentReplicas",
            "updatedReplicas",
            "availableReplicas",
        ],
        "ReplicaSet" | "ReplicationController" => {
            &["fullyLabeledReplicas", "readyReplicas", "availableReplicas"]
        }
        _ => &[],
    }
}

/// No volume is smaller than nothing.
fn capacity(amounts: &Value) -> Vec<Cause> {
    let negative = fields(amounts).filter(|(_, amount)| text(amount).starts_with('-'));
    let why = "must be a valid resource quantity";
    negative
        .map(|(name, amount)| Cause::invalid(format!("status.capacity[{name}]"), amount, why))
        .collect()
}

fn workload(kind: &str, status: &Value, old: &Value) -> Vec<Cause> {
    let number = |field: &str| status[field].as_i64().unwrap_or_default();
    let mut causes = not_negative(status);
    let too_many =
        |field: &str, why: &str| Cause::invalid(format!("status.{field}"), &status[field], why);
    for field in parts_of_replicas(kind) {
        if number(field) > number("replicas") {
            causes.push(too_many(field, "cannot be greater than status.replicas"));
        }
    }
    if number("availableReplicas") > number("readyReplicas") {
        let why = "cannot be greater than readyReplicas";
        causes.push(too_many("availableReplicas", why));
    }
    let before = old["collisionCount"].as_i64();
    if before.is_some_and(|before| number("collisionCount") < before) {
        causes.push(too_many("collisionCount", "cannot be decremented"));
    }
    causes
}

/// Conditions as the conventions of the API have them.
fn conditions(conditions: &Value) -> Vec<Cause> {
    let mut causes = Vec::new();
    let mut known = BTreeSet::new();
    for (index, condition) in items(conditions).enumerate() {
        let at = |field: &str| format!("status.conditions[{index}].{field}");
        let (kind, status) = (&condition["type"], &condition["status"]);
        if !known.insert(text(kind)) {
            causes.push(Cause::duplicate(at("type"), kind));
        }
        let problems = names::qualified(text(kind)).into_iter();
        causes.extend(problems.map(|why| Cause::invalid(at("type"), kind, why)));
        if !STATUSES.contains(&text(status)) {
            causes.push(Cause::not_supported(at("status"), status, STATUSES));
        }
        for field in ["lastTransitionTime", "reason"] {
            if text(&condition[field]).is_empty() {
                causes.push(Cause::required(at(field), "must be set"));
            }
        }
    }
    causes
}

/// Only what is balanced has a balancer.
fn service(service: &Value) -> Vec<Cause> {
    let balanced = &service["status"]["loadBalancer"]["ingress"];
    if service["spec"]["type"] == "LoadBalancer" {
        return points(balanced);
    }
    let why = "may only be used when `spec.type` is 'LoadBalancer'";
    let is_balanced = items(balanced).next().is_some();
    is_balanced
        .then(|| Cause::forbidden("status.loadBalancer.ingress", why))
        .into_iter()
        .collect()
}

/// Where a balancer can be reached: at addresses and names.
fn points(points: &Value) -> Vec<Cause> {
    let mut causes = Vec::new();
    for (index, point) in items(points).enumerate() {
        let at = |field: &str| format!("status.loadBalancer.ingress[{index}].{field}");
        let (ip, name, mode) = (&point["ip"], &point["hostname"], &point["ipMode"]);
        if !text(ip).is_empty() && text(ip).parse::<IpAddr>().is_err() {
            causes.push(Cause::invalid(at("ip"), ip, NO_ADDRESS));
        }
        if !mode.is_null() && text(ip).is_empty() {
            let why = "may not be specified when `ip` is not set";
            causes.push(Cause::forbidden(at("ipMode"), why));
        } else if !mode.is_null() && !IP_MODES.contains(&text(mode)) {
            causes.push(Cause::not_supported(at("ipMode"), mode, IP_MODES));
        }
        if !text(name).is_empty() {
            let mut problems = names::subdomain(text(name));
            if text(name).parse::<IpAddr>().is_ok() {
                problems.push("must be a DNS name, not an IP address".to_owned());
            }
            let problems = problems.into_iter();
            causes.extend(problems.map(|why| Cause::invalid(at("hostname"), name, why)));
        }
    }
    causes
}

fn pod(pod: &Value, old: &Value) -> Vec<Cause> {
    let (status, was) = (&pod["status"], &old["status"]);
    let mut causes = Vec::new();
    for (index, condition) in items(&status["conditions"]).enumerate() {
        let kind = &condition["type"];
        if !POD_CONDITIONS.contains(&text(kind)) {
            let field = format!("status.conditions[{index}].Type");
            let problems = names::qualified(text(kind)).into_iter();
            causes.extend(problems.map(|why| Cause::invalid(&field, kind, why)));
        }
    }
    let node = &status["nominatedNodeName"];
    if !text(node).is_empty() && *node != was["nominatedNodeName"] {
        let problems = names::subdomain(text(node)).into_iter();
        let field = "status.nominatedNodeName";
        causes.extend(problems.map(|why| Cause::invalid(field, node, why)));
    }
    let quality = &status["qosClass"];
    if *quality != was["qosClass"] {
        let why = "field is immutable";
        causes.push(Cause::invalid("status.qosClass", quality, why));
    }
    let policy = text(&old["spec"]["restartPolicy"]);
    for list in ["containerStatuses", "initContainerStatuses"] {
        causes.extend(revived(&status[list], &was[list], list, policy));
    }
    causes.extend(addresses(&status["podIPs"], "status.podIPs"));
    let hosts = &status["hostIPs"];
    if hosts[0].is_object() && text(&hosts[0]["ip"]) != text(&status["hostIP"]) {
        let why = "must be equal to `hostIP`";
        causes.push(Cause::invalid("status.hostIPs[0].ip", &hosts[0]["ip"], why));
    }
    causes.extend(addresses(hosts, "status.hostIPs"));
    causes
}

/// A container that has ended and is not to run again does not.
fn revived(new: &Value, old: &Value, list: &str, policy: &str) -> Vec<Cause> {
    let mut causes = Vec::new();
    for (index, old) in items(old).enumerate() {
        let end = &old["state"]["terminated"];
        let may_run = policy == "Always" || (policy == "OnFailure" && end["exitCode"] != 0);
        if end.is_null() || may_run {
            continue;
        }
        let runs =
            |new: &&Value| new["name"] == old["name"] && new["state"]["terminated"].is_null();
        if items(new).any(|new| runs(&new)) {
            let why = "may not be transitioned to non-terminated state";
            causes.push(Cause::forbidden(
                format!("status.{list}[{index}].state"),
                why,
            ));
        }
    }
    causes
}

/// Pods and their hosts have one address of each family.
fn addresses(addresses: &Value, field: &str) -> Vec<Cause> {
    let mut causes = Vec::new();
    let mut families = Vec::new();
    for (index, address) in items(addresses).enumerate() {
        match text(&address["ip"]).parse::<IpAddr>() {
            Ok(ip) => families.push(ip.is_ipv4()),
            Err(_) => causes.push(Cause::invalid(
                format!("{field}[{index}]"),
                &address["ip"],
                NO_ADDRESS,
            )),
        }
    }
    let count = families.len();
    families.sort_unstable();
    families.dedup();
    if families.len() < count {
        let why = "may specify no more than one IP for each IP family";
        causes.push(Cause::invalid(field, addresses, why));
    }
    for (index, address) in items(addresses).enumerate() {
        if items(addresses).take(index).any(|other| other == address) {
            causes.push(Cause::duplicate(format!("{field}[{index}]"), address));
        }
    }
    causes
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn found(group: &str, kind: &str, new: &Value, old: &Value) -> String {
        let causes = validate(group, kind, new, old).into_iter();
        let fields: Vec<String> = causes.map(|cause| cause.field).collect();
        fields.join(" ").replace("status.", "")
    }

    #[test]
    fn no_more_pods_are_ready_than_there_are() {
        let status = |status: Value| json!({"status": status});
        let of = |new: Value| found("apps", "Deployment", &status(new), &json!({}));
        assert_eq!(of(json!({"replicas": 1, "readyReplicas": 1})), "");
        assert_eq!(
            of(json!({"replicas": 1, "readyReplicas": 2})),
            "readyReplicas"
        );
        assert_eq!(
            of(json!({"replicas": 1, "availableReplicas": 1, "observedGeneration": -1})),
            "observedGeneration availableReplicas"
        );
        for (plural, parts) in [
            ("Deployment", "updated ready available"),
            ("ReplicaSet", "fullyLabeled ready available"),
            ("StatefulSet", "ready current updated available"),
            ("DaemonSet", ""),
        ] {
            let fields = found("apps", plural, &status(json!({"replicas": -1})), &json!({}));
            let expected = format!("replicas {parts}");
            assert_eq!(
                fields.replace("Replicas", ""),
                expected.trim_end(),
                "{plural}"
            );
        }
    }

    #[test]
    fn a_namespace_goes_only_if_it_is_deleted() {
        let time = json!("2001-01-01T00:00:00Z");
        for (phase, deleted, expected) in [
            ("Active", &Value::Null, ""),
            ("Terminating", &Value::Null, "Phase"),
            ("Bogus", &time, "Phase"),
            ("Terminating", &time, ""),
        ] {
            let namespace =
                json!({"metadata": {"deletionTimestamp": deleted}, "status": {"phase": phase}});
            let fields = found("", "Namespace", &namespace, &json!({}));
            assert_eq!(fields, expected, "{phase}");
        }
    }

    #[test]
    fn conditions_say_since_when_and_why() {
        let budget = |condition: Value| {
            let status = json!({"status": {"conditions": [condition]}});
            found("policy", "PodDisruptionBudget", &status, &json!({}))
        };
        let good = json!({"type": "A", "status": "True", "reason": "B",
            "lastTransitionTime": "2026-01-01T00:00:00Z"});
        assert_eq!(budget(good), "");
        assert_eq!(
            budget(json!({"type": "A", "status": "Maybe"})),
            "conditions[0].status conditions[0].lastTransitionTime conditions[0].reason"
        );
    }

    #[test]
    fn balancers_have_addresses_and_names() {
        let service = |of: &str, point: Value| {
            let service = json!({"spec": {"type": of},
                "status": {"loadBalancer": {"ingress": [point]}}});
            found("", "Service", &service, &json!({})).replace("loadBalancer.ingress", "")
        };
        assert_eq!(service("LoadBalancer", json!({"ip": "1.2.3.4"})), "");
        assert_eq!(service("LoadBalancer", json!({"ip": "x"})), "[0].ip");
        let both = json!({"hostname": "1.2.3.4", "ipMode": "VIP"});
        assert_eq!(service("LoadBalancer", both), "[0].ipMode [0].hostname");
        assert!(!service("LoadBalancer", json!({"hostname": "A"})).is_empty());
        let field = "status.loadBalancer.ingress";
        let service = json!({"spec": {"type": "ClusterIP"},
            "status": {"loadBalancer": {"ingress": [{"ip": "1.2.3.4"}]}}});
        assert_eq!(super::service(&service)[0].field, field);
    }

    #[test]
    fn a_pod_and_its_host_have_different_addresses() {
        let ip = |ip: &str| json!({"ip": ip});
        for (status, expected) in [
            (json!({"podIPs": [ip("1.2.3.4"), ip("::1")]}), ""),
            (
                json!({"podIPs": [ip("1.2.3.4"), ip("1.2.3.4")]}),
                "podIPs podIPs[1]",
            ),
            (json!({"hostIP": "1.2.3.4", "hostIPs": [ip("1.2.3.4")]}), ""),
            (
                json!({"hostIP": "1.2.3.4", "hostIPs": [ip("1.2.3.5")]}),
                "hostIPs[0].ip",
            ),
        ] {
            let pod = json!({"status": status});
            assert_eq!(found("", "Pod", &pod, &json!({})), expected, "{status}");
        }
        let small = json!({"status": {"capacity": {"storage": "-1Gi"}}});
        let fields = found("", "PersistentVolumeClaim", &small, &json!({}));
        assert_eq!(fields, "capacity[storage]");
    }

    #[test]
    fn the_dead_stay_dead() {
        let pod = |state: Value| {
            json!({"spec": {"restartPolicy": "OnFailure"}, "status": {
                "qosClass": "BestEffort",
                "containerStatuses": [{"name": "c", "state": state}]}})
        };
        let runs = pod(json!({"running": {}}));
        let ended = |code: i64| pod(json!({"terminated": {"exitCode": code}}));
        assert_eq!(found("", "Pod", &runs, &ended(1)), "");
        assert_eq!(
            found("", "Pod", &runs, &ended(0)),
            "containerStatuses[0].state"
        );
        let mut new = runs.clone();
        new["status"]["podIPs"] = json!([{"ip": "1.2.3.4"}, {"ip": "1.2.3.5"}]);
        new["status"]["nominatedNodeName"] = "A".into();
        new["status"]["qosClass"] = "Burstable".into();
        assert_eq!(
            found("", "Pod", &new, &runs),
            "nominatedNodeName qosClass podIPs"
        );
    }
}
