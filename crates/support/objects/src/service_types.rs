//! Validation of fields that only some types of Services have.

use serde_json::Value;

use crate::Cause;

use super::addresses::needs_health_check;
use super::names;
use super::values::text;

/// What a name that stands for something outside of the cluster does not have.
const NOT_EXTERNAL: &[&str] = &["clusterIPs", "ipFamilies", "ipFamilyPolicy"];
const FAMILY_POLICIES: &[&str] = &["PreferDualStack", "RequireDualStack", "SingleStack"];
/// The longest time for which a client may stay with one Pod: a day, in seconds.
const LONGEST_AFFINITY: i64 = 86400;

/// Problems of the `spec` of a Service with its type.
pub(crate) fn validate(spec: &Value) -> Vec<Cause> {
    let of = text(&spec["type"]);
    let mut causes = Vec::new();
    if matches!(of, "LoadBalancer" | "NodePort") && spec["clusterIPs"][0] == "None" {
        let why = format!("may not be set to 'None' for {of} services");
        causes.push(Cause::invalid("spec.clusterIPs[0]", &"None".into(), why));
    }
    if of == "ExternalName" {
        causes.extend(validate_external_name(spec));
    } else {
        let policy = &spec["ipFamilyPolicy"];
        if !policy.is_null() && !FAMILY_POLICIES.contains(&text(policy)) {
            let field = "spec.ipFamilyPolicy";
            causes.push(Cause::not_supported(field, policy, FAMILY_POLICIES));
        }
    }
    causes.extend(validate_balancing(spec));
    causes.extend(validate_affinity(spec));
    let port = &spec["healthCheckNodePort"];
    if !needs_health_check(spec) && port.as_i64().is_some_and(|port| port != 0) {
        let why = "may only be set when `type` is 'LoadBalancer' and `externalTrafficPolicy` is \
                   'Local'";
        causes.push(Cause::invalid("spec.healthCheckNodePort", port, why));
    }
    causes
}

fn validate_external_name(spec: &Value) -> Vec<Cause> {
    let set = NOT_EXTERNAL.iter().filter(|field| !spec[**field].is_null());
    let why = "may not be set for ExternalName services";
    let mut causes: Vec<Cause> = set
        .map(|field| Cause::forbidden(format!("spec.{field}"), why))
        .collect();
    let (field, name) = ("spec.externalName", &spec["externalName"]);
    let domain = text(name).strip_suffix('.').unwrap_or(text(name));
    if domain.is_empty() {
        causes.push(Cause::required(field, ""));
    } else {
        let problems = names::subdomain(domain).into_iter();
        causes.extend(problems.map(|why| Cause::invalid(field, name, why)));
    }
    causes
}

fn validate_balancing(spec: &Value) -> Vec<Cause> {
    let class = &spec["loadBalancerClass"];
    if spec["type"] == "LoadBalancer" {
        let problems = class.as_str().map_or_default(names::qualified);
        let problems = problems.into_iter();
        return problems
            .map(|why| Cause::invalid("spec.loadBalancerClass", class, why))
            .collect();
    }
    let why = "may only be used when `type` is 'LoadBalancer'";
    ["allocateLoadBalancerNodePorts", "loadBalancerClass"]
        .iter()
        .filter(|field| !spec[**field].is_null())
        .map(|field| Cause::forbidden(format!("spec.{field}"), why))
        .collect()
}

fn validate_affinity(spec: &Value) -> Option<Cause> {
    if spec["sessionAffinity"] != "ClientIP" {
        return None;
    }
    let seconds = spec.pointer("/sessionAffinityConfig/clientIP/timeoutSeconds")?;
    let why = format!("must be greater than 0 and less than {LONGEST_AFFINITY}");
    let wrong = !(1..=LONGEST_AFFINITY).contains(&seconds.as_i64()?);
    let field = "spec.sessionAffinityConfig.clientIP.timeoutSeconds";
    wrong.then(|| Cause::invalid(field, seconds, why))
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn a_service_has_what_belongs_to_its_type() {
        let lasting = |seconds: i64| json!({"clientIP": {"timeoutSeconds": seconds}});
        for (spec, field) in [
            (json!({"type": "ExternalName", "externalName": "a.b."}), ""),
            (json!({"type": "ExternalName"}), "externalName"),
            (
                json!({"type": "ExternalName", "externalName": "a", "clusterIPs": ["None"]}),
                "clusterIPs",
            ),
            (json!({"type": "ClusterIP", "clusterIPs": ["None"]}), ""),
            (
                json!({"type": "LoadBalancer", "clusterIPs": ["None"]}),
                "clusterIPs[0]",
            ),
            (json!({"ipFamilyPolicy": "Odd"}), "ipFamilyPolicy"),
            (json!({"loadBalancerClass": "a/b"}), "loadBalancerClass"),
            (
                json!({"type": "LoadBalancer", "loadBalancerClass": "a/b"}),
                "",
            ),
            (json!({"healthCheckNodePort": 30000}), "healthCheckNodePort"),
            (
                json!({"sessionAffinity": "ClientIP", "sessionAffinityConfig": lasting(0)}),
                "sessionAffinityConfig.clientIP.timeoutSeconds",
            ),
        ] {
            let causes = validate(&spec);
            let found: Vec<&str> = causes.iter().map(|cause| cause.field.as_str()).collect();
            let expected = [format!("spec.{field}")];
            let expected = &expected[..usize::from(!field.is_empty())];
            assert_eq!(found, expected, "{spec}");
        }
    }
}
