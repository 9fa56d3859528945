//! Validation of the `securityContext` of pods and containers.

use std::collections::BTreeSet;

use serde_json::Value;

use crate::Cause;

use super::names::{is_enclosed, is_lowercase_or_digit};
use super::security_profiles;
use super::values::{items, text};

/// Problems of the `securityContext` of a pod; `path` leads to the pod's spec.
pub(crate) fn validate_pod(spec: &Value, path: &str) -> Vec<Cause> {
    let (context, path) = (&spec["securityContext"], format!("{path}.securityContext"));
    let mut causes = identities(context, &path);
    if spec["hostPID"] == true && spec["shareProcessNamespace"] == true {
        // The path is not that of the field.
        let field = format!("{path}.shareProcessNamespace");
        let why = "ShareProcessNamespace and HostPID cannot both be enabled";
        causes.push(Cause::invalid(field, &true.into(), why));
    }
    causes.extend(parameters(&context["sysctls"], &format!("{path}.sysctls")));
    causes.extend(security_profiles::validate(context, &path));
    causes
}

/// Problems of the `securityContext` of a container in a pod with this `spec`; `path` leads to the
/// container.
pub(crate) fn validate_container(container: &Value, spec: &Value, path: &str) -> Vec<Cause> {
    let (context, path) = (
        &container["securityContext"],
        format!("{path}.securityContext"),
    );
    let mut causes = identities(context, &path);
    if context["procMount"] == "Unmasked" && spec["hostUsers"] != false {
        let field = format!("{path}.procMount");
        let why = "`hostUsers` must be false to use `Unmasked`";
        causes.push(Cause::invalid(field, &context["procMount"], why));
    }
    causes.extend(security_profiles::validate(context, &path));
    if context["allowPrivilegeEscalation"] == false {
        let added = &context["capabilities"]["add"];
        if context["privileged"] == true {
            let why = "cannot set `allowPrivilegeEscalation` to false and `privileged` to true";
            causes.push(Cause::invalid(path.as_str(), context, why));
        }
        if items(added).any(|capability| capability == "CAP_SYS_ADMIN") {
            let why = "cannot set `allowPrivilegeEscalation` to false and `capabilities.Add` \
                       CAP_SYS_ADMIN";
            causes.push(Cause::invalid(path, context, why));
        }
    }
    causes
}

/// Users and groups are numbers that systems have.
fn identities(context: &Value, path: &str) -> Vec<Cause> {
    let mut found: Vec<(String, &Value)> = ["runAsUser", "runAsGroup", "fsGroup"]
        .iter()
        .map(|name| (format!("{path}.{name}"), &context[*name]))
        .collect();
    let groups = items(&context["supplementalGroups"]).enumerate();
    found.extend(
        groups.map(|(index, group)| (format!("{path}.supplementalGroups[{index}]"), group)),
    );
    let range = 0..=i64::from(i32::MAX);
    let why = "must be between 0 and 2147483647, inclusive";
    found
        .into_iter()
        .filter(|(_, number)| {
            number
                .as_i64()
                .is_some_and(|number| !range.contains(&number))
        })
        .map(|(field, number)| Cause::invalid(field, number, why))
        .collect()
}

/// Each parameter of the kernel is set once.
fn parameters(sysctls: &Value, path: &str) -> Vec<Cause> {
    let mut causes = Vec::new();
    let mut seen = BTreeSet::new();
    for (index, parameter) in items(sysctls).enumerate() {
        let (field, name) = (format!("{path}[{index}].name"), &parameter["name"]);
        if text(name).is_empty() {
            causes.push(Cause::required(field, ""));
        } else if !is_parameter(text(name)) {
            let why = "must have at most 253 characters and match regex \
                       ^([a-z0-9]([-_a-z0-9]*[a-z0-9])?[\\./])*[a-z0-9]([-_a-z0-9]*[a-z0-9])?$";
            causes.push(Cause::invalid(field, name, why));
        } else if !seen.insert(text(name)) {
            causes.push(Cause::duplicate(field, name));
        }
    }
    causes
}

fn is_parameter(name: &str) -> bool {
    let mut parts = name.split(['.', '/']);
    name.len() <= 253 && parts.all(|part| is_enclosed(part, is_lowercase_or_digit, "-_"))
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn found(causes: Vec<Cause>) -> String {
        let fields: Vec<String> = causes.into_iter().map(|cause| cause.field).collect();
        fields.join(" ")
    }

    #[test]
    fn rights_do_not_contradict_each_other() {
        let alone = json!({"hostUsers": false});
        for (context, spec, wrong) in [
            (
                json!({"privileged": true, "allowPrivilegeEscalation": false, "runAsUser": -1}),
                &json!({}),
                "c.securityContext.runAsUser c.securityContext",
            ),
            (json!({"procMount": "Unmasked"}), &alone, ""),
            (
                json!({"procMount": "Unmasked"}),
                &json!({}),
                "c.securityContext.procMount",
            ),
        ] {
            let container = json!({"securityContext": context});
            assert_eq!(
                found(validate_container(&container, spec, "c")),
                wrong,
                "{context}"
            );
        }
    }

    #[test]
    fn a_parameter_of_the_kernel_is_set_once() {
        let names = |names: &[&str]| {
            let sysctls: Vec<Value> = names.iter().map(|name| json!({"name": name})).collect();
            found(validate_pod(
                &json!({"securityContext": {"sysctls": sysctls}}),
                "s",
            ))
        };
        assert_eq!(
            names(&["net.core.somaxconn", "net/ipv4/tcp_syncookies"]),
            ""
        );
        let [second, third] =
            [1, 2].map(|index| format!("s.securityContext.sysctls[{index}].name"));
        assert_eq!(names(&["a.b", "a.b", "A"]), format!("{second} {third}"));
    }
}
