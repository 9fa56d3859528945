//! Validation of seccomp, AppArmor and similar profiles in a `securityContext`.

use serde_json::Value;

use crate::Cause;

use super::names;
use super::pod_volumes::leaves_volume;
use super::values::text;

const PROFILES: &[&str] = &["Localhost", "RuntimeDefault", "Unconfined"];
const POLICIES: &[(&str, &[&str])] = &[
    ("fsGroupChangePolicy", &["Always", "OnRootMismatch"]),
    ("supplementalGroupsPolicy", &["Merge", "Strict"]),
    ("procMount", &["Default", "Unmasked"]),
    ("seLinuxChangePolicy", &["MountOption", "Recursive"]),
];

/// Problems of a `securityContext`; `path` leads to it.
pub(crate) fn validate(context: &Value, path: &str) -> Vec<Cause> {
    let mut causes = Vec::new();
    for (name, known) in POLICIES {
        let policy = &context[*name];
        if !policy.is_null() && !known.contains(&text(policy)) {
            causes.push(Cause::not_supported(
                format!("{path}.{name}"),
                policy,
                known,
            ));
        }
    }
    let (field, name) = (
        format!("{path}.windowsOptions.gmsaCredentialSpecName"),
        &context["windowsOptions"]["gmsaCredentialSpecName"],
    );
    let problems = name.as_str().map_or_default(names::subdomain);
    let problems = problems.into_iter();
    causes.extend(problems.map(|why| Cause::invalid(field.as_str(), name, why)));
    for (name, system) in [
        ("seccompProfile", "seccomp"),
        ("appArmorProfile", "AppArmor"),
    ] {
        let profile = &context[name];
        if profile.is_object() {
            causes.extend(validate_profile(profile, system, &format!("{path}.{name}")));
        }
    }
    causes
}

/// Only a profile of the Node has a name.
fn validate_profile(profile: &Value, system: &str, path: &str) -> Vec<Cause> {
    let (of, local) = (&profile["type"], &profile["localhostProfile"]);
    let mut causes = Vec::new();
    match text(of) {
        "" => {
            let why = "type is required";
            causes.push(Cause::required(format!("{path}.type"), why));
        }
        known if PROFILES.contains(&known) => {}
        _ => causes.push(Cause::not_supported(format!("{path}.type"), of, PROFILES)),
    }
    let field = format!("{path}.localhostProfile");
    match (of == "Localhost", local.is_null()) {
        (true, true) => {
            let why = format!("must be set when {system} type is Localhost");
            causes.push(Cause::required(field, &why));
        }
        // A file of profiles for seccomp is in the folder of the Node for them.
        (true, false) if system == "seccomp" => causes.extend(leaves_volume(local, &field)),
        (false, false) => {
            let why = format!("can only be set when {system} type is Localhost");
            causes.push(Cause::invalid(field, local, why));
        }
        _ => {}
    }
    causes
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn a_profile_of_the_node_has_a_name() {
        for (context, wrong) in [
            (
                json!({"seccompProfile": {"type": "RuntimeDefault"}}),
                &[][..],
            ),
            (
                json!({"seccompProfile": {"type": "Localhost"}}),
                &["seccompProfile.localhostProfile"],
            ),
            (
                json!({"appArmorProfile": {"type": "Odd", "localhostProfile": "a"}}),
                &["appArmorProfile.type", "appArmorProfile.localhostProfile"],
            ),
            (json!({"procMount": "Odd"}), &["procMount"]),
            (
                json!({"seccompProfile": {"type": "Localhost", "localhostProfile": "../a"}}),
                &["seccompProfile.localhostProfile"],
            ),
            (
                json!({"windowsOptions": {"gmsaCredentialSpecName": "A b"}}),
                &["windowsOptions.gmsaCredentialSpecName"],
            ),
        ] {
            let causes = validate(&context, "c");
            let fields = causes.iter().map(|cause| cause.field.as_str());
            let found: Vec<&str> = fields.map(|field| &field["c.".len()..]).collect();
            assert_eq!(found, wrong, "{context}");
        }
    }
}
