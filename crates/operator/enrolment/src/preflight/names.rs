//! Finds manifests that the API server rejects, and values that it accepts but NICO cannot use.

use kube::api::DynamicObject;
use kube::{Client, ResourceExt};
use nico_terminal::text::printable;
use nico_validation::invalid_fields;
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
        match manifests::apply(client, namespace, object, true)
            .await
            .map(drop)
        {
            Ok(()) => {}
            Err(Error::Api(kube::Error::Api(status))) if is_about_content(&status) => {
                let message = printable(&reworded(&status.message));
                findings.push(Finding::Failed(format!("{what} is invalid: {message}")));
            }
            Err(Error::Refused(cause)) => {
                findings.push(Finding::Failed(format!("{what} is invalid: {cause}")));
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
