//! Validation of the operating system of pods (`os`).

use serde_json::Value;

use crate::Cause;

use super::values::{items, text};

const SYSTEMS: &[&str] = &["linux", "windows"];
const LISTS: &[&str] = &["initContainers", "containers", "ephemeralContainers"];
/// What Windows does not have, of a pod and of the `securityContext` of a pod or a container.
const NOT_OF_WINDOWS: &[&str] = &["hostUsers", "hostPID", "hostIPC", "shareProcessNamespace"];
const NOT_IN_CONTEXTS: &[&str] = &[
    "allowPrivilegeEscalation",
    "appArmorProfile",
    "capabilities",
    "fsGroup",
    "fsGroupChangePolicy",
    "privileged",
    "procMount",
    "readOnlyRootFilesystem",
    "runAsGroup",
    "runAsUser",
    "seLinuxChangePolicy",
    "seLinuxOptions",
    "seccompProfile",
    "supplementalGroups",
    "supplementalGroupsPolicy",
    "sysctls",
];

/// Problems of the system and of what it does not have; `path` leads to the pod's spec.
pub(crate) fn validate(spec: &Value, path: &str) -> Vec<Cause> {
    let system = &spec["os"];
    if !system.is_object() {
        return Vec::new();
    }
    let field = format!("{path}.os");
    match text(&system["name"]) {
        "" => vec![Cause::required(format!("{field}.name"), "cannot be empty")],
        "linux" => {
            let why = "windows options cannot be set for a linux pod";
            set_in_contexts(spec, &["windowsOptions"], path, why)
        }
        "windows" => {
            let why = "cannot be set for a windows pod";
            let mut causes = set(spec, NOT_OF_WINDOWS, path, why);
            causes.extend(set_in_contexts(spec, NOT_IN_CONTEXTS, path, why));
            causes
        }
        _ => vec![Cause::not_supported(field, &system["name"], SYSTEMS)],
    }
}

fn set_in_contexts(spec: &Value, names: &[&str], path: &str, why: &str) -> Vec<Cause> {
    let of = |owner: &Value, path: &str| {
        set(
            &owner["securityContext"],
            names,
            &format!("{path}.securityContext"),
            why,
        )
    };
    let mut causes = of(spec, path);
    for list in LISTS {
        for (index, container) in items(&spec[*list]).enumerate() {
            causes.extend(of(container, &format!("{path}.{list}[{index}]")));
        }
    }
    causes
}

/// Those of some fields that are set, as problems.
fn set(object: &Value, names: &[&str], path: &str, why: &str) -> Vec<Cause> {
    let set = names.iter().filter(|name| !object[**name].is_null());
    set.map(|name| Cause::forbidden(format!("{path}.{name}"), why))
        .collect()
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn a_pod_wants_what_its_system_has() {
        let windows = json!({"securityContext": {"windowsOptions": {}}});
        let user = json!({"securityContext": {"runAsUser": 1}});
        for (system, spec, wrong) in [
            ("linux", user.clone(), ""),
            ("linux", windows.clone(), "s.securityContext.windowsOptions"),
            ("windows", windows, ""),
            ("windows", user.clone(), "s.securityContext.runAsUser"),
            ("windows", json!({"hostPID": true}), "s.hostPID"),
            (
                "windows",
                json!({"containers": [user]}),
                "s.containers[0].securityContext.runAsUser",
            ),
            ("beos", json!({}), "s.os"),
            ("", json!({}), "s.os.name"),
        ] {
            let mut spec = spec;
            spec["os"] = json!({"name": system});
            let causes = validate(&spec, "s");
            let found: Vec<&str> = causes.iter().map(|cause| cause.field.as_str()).collect();
            assert_eq!(found.join(" "), wrong, "{spec}");
        }
    }
}
