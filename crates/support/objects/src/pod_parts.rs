//! Validation of pod-wide fields: names, deadlines, policies.

use serde_json::{Value, json};

use crate::Cause;

use super::values::{items, text};
use super::{
    containers, names, pod_dns, pod_placement, pod_systems, resource_claims, security_contexts,
};

/// Fields that have one of some values, and those values.
const POLICIES: &[(&str, &[&str])] = &[
    ("restartPolicy", &["Always", "OnFailure", "Never"]),
    (
        "dnsPolicy",
        &["ClusterFirst", "ClusterFirstWithHostNet", "Default", "None"],
    ),
    ("preemptionPolicy", &["Never", "PreemptLowerPriority"]),
];

/// Problems of what belongs to the pod as a whole; `path` leads to its spec.
pub(crate) fn validate_pod(spec: &Value, path: &str) -> Vec<Cause> {
    let at = |name: &str| format!("{path}.{name}");
    let mut causes = resource_claims::validate(spec, path);
    causes.extend(containers::amounts_of_pod(
        &spec["resources"],
        &at("resources"),
    ));
    for (name, known) in POLICIES {
        let policy = &spec[*name];
        let must_be_there = *name == "restartPolicy";
        if (must_be_there || !policy.is_null()) && !known.contains(&text(policy)) {
            causes.push(Cause::not_supported(at(name), &text(policy).into(), known));
        }
    }
    causes.extend(pod_dns::validate(spec, path));
    let deadline = &spec["activeDeadlineSeconds"];
    let range = 1..=i64::from(i32::MAX);
    if deadline
        .as_i64()
        .is_some_and(|seconds| !range.contains(&seconds))
    {
        let why = "must be between 1 and 2147483647, inclusive";
        causes.push(Cause::invalid(at("activeDeadlineSeconds"), deadline, why));
    }
    causes.extend(well_named(spec, path));
    if spec["hostUsers"] == false {
        let why = "when `pod.Spec.HostUsers` is false";
        // The paths of two of them are not those of the fields.
        for (field, named) in [
            ("hostNetwork", "hostNetwork"),
            ("hostPID", "HostPID"),
            ("hostIPC", "HostIPC"),
        ] {
            if spec[field] == true {
                causes.push(Cause::forbidden(at(named), why));
            }
        }
    }
    causes.extend(security_contexts::validate_pod(spec, path));
    causes.extend(pod_systems::validate(spec, path));
    causes
}

/// Names of other things in a pod's spec are names.
fn well_named(spec: &Value, path: &str) -> Vec<Cause> {
    type Rule = fn(&str) -> Vec<String>;
    let mut named: Vec<(String, &Value, Rule)> = Vec::new();
    for field in ["hostname", "subdomain"] {
        named.push((field.to_owned(), &spec[field], names::label));
    }
    for field in [
        "serviceAccountName",
        "priorityClassName",
        "runtimeClassName",
    ] {
        named.push((field.to_owned(), &spec[field], names::subdomain));
    }
    for (index, gate) in items(&spec["readinessGates"]).enumerate() {
        let field = format!("readinessGates[{index}].conditionType");
        named.push((field, &gate["conditionType"], names::qualified));
    }
    let mut causes = Vec::new();
    for (field, name, problems) in named {
        for why in name.as_str().map_or_default(problems) {
            causes.push(Cause::invalid(format!("{path}.{field}"), name, why));
        }
    }
    causes
}

/// What may change of a pod's deadline and tolerations.
pub(crate) fn validate_update(pod: &Value, old: &Value) -> Vec<Cause> {
    let mut causes = Vec::new();
    let field = "spec.activeDeadlineSeconds";
    let deadline = |pod: &Value| pod["spec"]["activeDeadlineSeconds"].as_i64();
    match (deadline(pod), deadline(old)) {
        (Some(new), Some(old)) if new > old => {
            let why = "must be less than or equal to previous value";
            causes.push(Cause::invalid(field, &new.into(), why));
        }
        (None, Some(_)) => {
            let why = "must not update from a positive integer to nil value";
            causes.push(Cause::invalid(field, &Value::Null, why));
        }
        _ => {}
    }
    // How long a toleration lasts may change; the toleration itself may not.
    let lasting = |toleration: &Value| {
        let mut toleration = toleration.clone();
        toleration["tolerationSeconds"] = json!(null);
        toleration
    };
    let new: Vec<Value> = items(&pod["spec"]["tolerations"]).map(lasting).collect();
    if !items(&old["spec"]["tolerations"]).all(|old| new.contains(&lasting(old))) {
        let why = "existing toleration can not be modified except its tolerationSeconds";
        causes.push(Cause::forbidden("spec.tolerations", why));
        return causes;
    }
    // What may be added is looked at once more than the rest of the spec.
    for (index, toleration) in items(&pod["spec"]["tolerations"]).enumerate() {
        let path = format!("spec.tolerations[{index}]");
        causes.extend(pod_placement::tolerates(toleration, &path));
    }
    causes
}

#[cfg(test)]
mod tests {
    use super::*;

    fn found(causes: &[Cause]) -> Vec<&str> {
        causes.iter().map(|cause| cause.field.as_str()).collect()
    }

    #[test]
    fn a_pod_says_what_exists() {
        for (spec, field) in [
            (json!({"dnsPolicy": "Never"}), "s.dnsPolicy"),
            (json!({"dnsPolicy": "None"}), "s.dnsConfig"),
            (
                json!({"hostUsers": false, "hostNetwork": true}),
                "s.hostNetwork",
            ),
            (json!({"preemptionPolicy": "Ask"}), "s.preemptionPolicy"),
            (json!({"os": {"name": "beos"}}), "s.os"),
            (
                json!({"resourceClaims": [{"name": "a"}]}),
                "s.resourceClaims[0]",
            ),
            (
                json!({"resources": {"requests": {"storage": "1"}}}),
                "s.resources.requests[storage]",
            ),
            (
                json!({"hostPID": true, "shareProcessNamespace": true}),
                "s.securityContext.shareProcessNamespace",
            ),
            (
                json!({"securityContext": {"fsGroup": -1}}),
                "s.securityContext.fsGroup",
            ),
            (json!({"subdomain": "a.b"}), "s.subdomain"),
            (
                json!({"readinessGates": [{"conditionType": "a b"}]}),
                "s.readinessGates[0].conditionType",
            ),
        ] {
            let mut pod = spec.clone();
            pod["restartPolicy"] = "Always".into();
            assert_eq!(found(&validate_pod(&pod, "s")), [field], "{spec}");
        }
    }

    #[test]
    fn a_deadline_only_gets_shorter_and_tolerations_only_more() {
        let pod = |deadline: Value, tolerations: Value| json!({"spec": {"activeDeadlineSeconds": deadline, "tolerations": tolerations}});
        let one = json!([{"key": "a", "operator": "Exists"}]);
        let old = pod(10.into(), one.clone());
        assert!(validate_update(&pod(5.into(), one.clone()), &old).is_empty());
        assert_eq!(
            found(&validate_update(&pod(11.into(), one), &old)),
            ["spec.activeDeadlineSeconds"]
        );
        assert_eq!(
            found(&validate_update(&pod(10.into(), json!([])), &old)),
            ["spec.tolerations"]
        );
    }
}
