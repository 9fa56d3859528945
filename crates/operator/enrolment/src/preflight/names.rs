//! Finds manifests that the API server rejects, and values that it accepts but NICO cannot use.

use kube::api::DynamicObject;
use kube::{Client, ResourceExt};
use nico_api::names::MachineName;
use nico_gates::invalid_rollout_fields;
use nico_ssh::PublicKey;
use nico_terminal::text::printable;
use serde_json::{Value, json};

use super::Finding;
use crate::error::Error;
use crate::manifests;

/// Checks the names in NICO's objects among `objects`, and lets the API server validate those without storing them.
/// `namespace` is the default for an object that has none.
pub async fn check_manifests(
    client: &Client,
    namespace: &str,
    objects: &[DynamicObject],
) -> Vec<Finding> {
    let (mut findings, mut count) = (Vec::new(), 0);
    for object in objects {
        let types = object.types.clone().unwrap_or_default();
        if !types.api_version.contains(".homystack.com/") {
            continue;
        }
        count += 1;
        let invalid = invalid(&json!(object));
        if !invalid.is_empty() {
            findings.extend(invalid);
            continue;
        }
        let what = format!("{} {}", types.kind, object.name_any());
        match manifests::dry_run(client, namespace, object).await {
            Ok(()) => {}
            Err(Error::Api(kube::Error::Api(status))) if is_about_content(&status) => {
                let message = printable(&reworded(&status.message));
                findings.push(Finding::Failed(format!("{what} is invalid: {message}")));
            }
            Err(error) => {
                let cause = printable(&nico_runtime::causes::chain(&error));
                findings.push(Finding::Warning(format!("cannot validate {what}: {cause}")));
            }
        }
    }
    if findings.is_empty() && count > 0 {
        findings.push(Finding::Passed("the manifests are valid".to_owned()));
    }
    findings
}

/// Server-side apply answers an unknown field or a wrong type with code 500.
fn is_about_content(status: &kube::core::Status) -> bool {
    matches!(status.code, 400 | 422) || status.message.contains("failed to create typed patch")
}

/// Rewords the answer of server-side apply to an unknown field or a wrong type.
fn reworded(message: &str) -> String {
    let typed = message.strip_prefix("failed to create typed patch object");
    let Some((_, cause)) = typed.and_then(|it| it.split_once("): ")) else {
        return message.to_owned();
    };
    let cause = cause.replace("field not declared in schema", "unknown field");
    cause.trim_start_matches('.').to_owned()
}

/// Returns a failure for each of the object's [`invalid_fields`].
pub(super) fn invalid(object: &Value) -> Vec<Finding> {
    let text = |value: &Value| printable(value.as_str().unwrap_or_default());
    let (kind, name) = (text(&object["kind"]), text(&object["metadata"]["name"]));
    let finding = |(_, problem)| Finding::Failed(format!("{kind} {name}: {problem}"));
    invalid_fields(object).into_iter().map(finding).collect()
}

/// Finds values that the API server accepts although NICO cannot use them, such as a name that no object can have.
/// Returns the path of each field, and a description of its problem.
pub fn invalid_fields(object: &Value) -> Vec<(String, String)> {
    let mut names = Vec::new();
    collect_reference(&object["metadata"], "metadata", &mut names);
    collect(&object["spec"], "spec", &mut names);
    let invalid_name = |(field, name): (String, &str)| {
        let is_subdomain = name.parse::<MachineName>().is_ok();
        let (is_valid, rule) = match field.ends_with(".namespace") {
            true => (
                name.is_empty() || (is_subdomain && name.len() <= 63 && !name.contains('.')),
                "at most 63 lowercase letters, digits and '-'",
            ),
            false => (is_subdomain, "lowercase letters, digits, '-' and '.'"),
        };
        let problem = format!(
            "{field} is {name:?}, which no object can have; use {rule}, with a letter or digit at each end"
        );
        (!is_valid).then_some((field, problem))
    };
    let names = names.into_iter().filter_map(invalid_name);
    let spec = &object["spec"];
    names
        .chain(invalid_worker_limit(spec))
        .chain(invalid_rollout_fields(object))
        .chain(invalid_host_keys(spec, "spec"))
        .chain(password_in_url(&spec["gitRepo"], "spec.gitRepo"))
        .chain(password_in_url(
            &spec["flux"]["gitRepo"],
            "spec.flux.gitRepo",
        ))
        .collect()
}

/// Checks the host keys of a machine and of its jump hosts. A key is not quoted, because it may be a private one.
fn invalid_host_keys(host: &Value, path: &str) -> Vec<(String, String)> {
    let items = |field: &str| host[field].as_array().into_iter().flatten().enumerate();
    let mut invalid = Vec::new();
    for (index, key) in items("sshHostKeys") {
        if key
            .as_str()
            .is_some_and(|it| it.trim().parse::<PublicKey>().is_err())
        {
            let field = format!("{path}.sshHostKeys[{index}]");
            let problem = format!(
                "{field} is not a public key in OpenSSH format; copy the line in /etc/ssh/ssh_host_ed25519_key.pub"
            );
            invalid.push((field, problem));
        }
    }
    for (index, jump) in items("proxyJump") {
        invalid.extend(invalid_host_keys(
            jump,
            &format!("{path}.proxyJump[{index}]"),
        ));
    }
    invalid
}

/// Checks the text and not a parsed URL, because the API server's error for a malformed URL would quote the password.
fn password_in_url(url: &Value, field: &str) -> Option<(String, String)> {
    let (_, rest) = url.as_str()?.split_once("://")?;
    let (user, _) = rest.split('/').next()?.rsplit_once('@')?;
    let problem = format!(
        "{field} is a URL with a password, which anyone who can read the object can see; remove it, use a Secret \
         with the credentials, and replace the password if it was pushed"
    );
    user.contains(':').then(|| (field.to_owned(), problem))
}

/// The CRD accepts any integer or string here, and a rollout would silently use a limit of 1.
fn invalid_worker_limit(spec: &Value) -> Option<(String, String)> {
    let field = "spec.rollout.maxUnavailableWorkers";
    let limit = &spec["rollout"]["maxUnavailableWorkers"];
    let is_valid = match limit.as_str() {
        Some(text) => text
            .strip_suffix('%')
            .is_some_and(|it| it.parse::<u32>().is_ok()),
        None => limit.as_i64().is_none_or(|it| it >= 1),
    };
    let problem = format!(
        "{field} is {}; use an integer of at least 1 without quotes, or a percentage such as 25%",
        printable(&limit.to_string())
    );
    (!is_valid).then_some((field.to_owned(), problem))
}

/// Collects the names of other objects in a part of a spec, each with the path of its field.
fn collect<'a>(value: &'a Value, path: &str, names: &mut Vec<(String, &'a str)>) {
    for (index, item) in value.as_array().into_iter().flatten().enumerate() {
        let field = format!("{path}[{index}]");
        collect(item, &field, names);
        let machine = item.as_str().filter(|_| path.ends_with("Plane.machines"));
        names.extend(machine.map(|name| (field, name)));
    }
    for (key, child) in value.as_object().into_iter().flatten() {
        let field = format!("{path}.{key}");
        match key.ends_with("Ref") {
            true => collect_reference(child, &field, names),
            false => collect(child, &field, names),
        }
    }
}

fn collect_reference<'a>(reference: &'a Value, path: &str, names: &mut Vec<(String, &'a str)>) {
    for key in ["name", "namespace"] {
        names.extend(
            reference[key]
                .as_str()
                .map(|name| (format!("{path}.{key}"), name)),
        );
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_unknown_field_is_named_without_the_details_of_server_side_apply() {
        let answer = "failed to create typed patch object (/home; a/v1, Kind=K): .spec.a: field not declared in schema";
        assert_eq!(reworded(answer), "spec.a: unknown field");
    }

    #[test]
    fn each_invalid_gate_and_window_of_a_cluster_is_reported() {
        let objects = json!({"apiVersion": "v1", "kind": "Pod", "expression": "true &&\na = 1"});
        let rollout = json!({
            "gates": [{"name": "a", "objects": objects}],
            "maintenance": {"timeZone": "CEST", "windows": []},
        });
        let findings = invalid(
            &json!({"kind": "KubernetesCluster", "metadata": {"name": "a"}, "spec": {"rollout": rollout}}),
        );
        let [Finding::Failed(gate), Finding::Failed(zone)] = &findings[..] else {
            panic!("{findings:?}");
        };
        let position = "spec.rollout.gates[0].objects.expression is invalid: line 2, column 3";
        assert!(gate.contains(position), "{gate}");
        assert!(zone.contains("maintenance.timeZone is \"CEST\""), "{zone}");
    }

    #[test]
    fn unusable_values_are_reported_with_their_field() {
        let limit = |limit| json!({"rollout": {"maxUnavailableWorkers": limit}});
        let key = " ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIJdD7y3aLq454yWBdwLWbieU1ebz9/cu7/QEXn9OIeZJ root@a\n";
        for (name, spec, field) in [
            (
                "a",
                json!({"sshHostKeys": [key], "gitRepo": "ssh://git@a:22/b:c@d"}),
                None,
            ),
            (
                "a",
                json!({"sshHostKeys": [key, "ssh-ed25519 garbage"]}),
                Some("spec.sshHostKeys[1]"),
            ),
            (
                "a",
                json!({"proxyJump": [{"sshHostKeys": [""]}]}),
                Some("spec.proxyJump[0].sshHostKeys[0]"),
            ),
            (
                "a",
                json!({"gitRepo": "https://me:a b@c/d"}),
                Some("spec.gitRepo"),
            ),
            (
                "a",
                json!({"flux": {"gitRepo": "http://me:a@c"}}),
                Some("spec.flux.gitRepo"),
            ),
            (
                "a.b",
                json!({"credentialsRef": {"name": "git.a", "namespace": ""}, "ref": "A b"}),
                None,
            ),
            ("a", limit(json!("25%")), None),
            ("a", limit(json!(1)), None),
            (
                "a",
                limit(json!("2")),
                Some("spec.rollout.maxUnavailableWorkers"),
            ),
            (
                "a",
                limit(json!(0)),
                Some("spec.rollout.maxUnavailableWorkers"),
            ),
            ("Home", json!({}), Some("metadata.name")),
            (
                "a",
                json!({"sshKeySecretRef": {"name": "my key"}}),
                Some("spec.sshKeySecretRef.name"),
            ),
            (
                "a",
                json!({"sshKeySecretRef": {"name": "a", "namespace": "b.c"}}),
                Some("spec.sshKeySecretRef.namespace"),
            ),
            (
                "a",
                json!({"dataPlane": {"machines": ["w-1", "w_2"]}}),
                Some("spec.dataPlane.machines[1]"),
            ),
            (
                "a",
                json!({"files": [{"secretRef": {"name": "-"}}]}),
                Some("spec.files[0].secretRef.name"),
            ),
        ] {
            let findings =
                invalid(&json!({"kind": "Machine", "metadata": {"name": name}, "spec": spec}));
            let is_expected = match (&findings[..], field) {
                ([], None) => true,
                ([Finding::Failed(text)], Some(field)) => {
                    text.starts_with(&format!("Machine {name}: {field} is "))
                }
                _ => false,
            };
            assert!(is_expected, "{spec}: {findings:?}");
        }
    }
}
