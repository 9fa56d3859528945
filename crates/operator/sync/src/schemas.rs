//! Checks manifests against the schemas of NICO's resources, without an API server. No I/O.

use nico_api::crds;
use nico_apiserver_schema::Schema;
use nico_enrolment::preflight::invalid_fields;
use nico_yaml::Manifest;
use serde_json::{Value, json};

use crate::manifests::{File, locate};

/// Returns the errors for which the API server would refuse the NICO resources among `manifests`, which were read
/// from `files`. Each starts with its file and line.
pub fn schema_errors(files: &[File], manifests: &[Manifest]) -> Vec<String> {
    let mut errors = Vec::new();
    for (_, crd) in crds::all() {
        let (kind, version) = (&crd.spec.names.kind, &crd.spec.versions[0]);
        let api_version = format!("{}/{}", crd.spec.group, version.name);
        let is_of_kind =
            |it: &&Manifest| it.object["kind"] == *kind && it.object["apiVersion"] == api_version;
        let schema = Schema::parse(&json!(version.schema)["openAPIV3Schema"]);
        let schema = schema.expect("NICO's own schemas are valid");
        for Manifest { origin, object } in manifests.iter().filter(is_of_kind) {
            let name = object["metadata"]["name"].as_str().unwrap_or_default();
            errors.extend(
                problems(&schema, object)
                    .into_iter()
                    .map(|(field, problem)| {
                        (
                            locate(files, origin, &field),
                            format!("{kind}/{name}: {problem}"),
                        )
                    }),
            );
        }
    }
    errors.sort();
    errors
        .iter()
        .map(|(origin, message)| format!("{origin}: {message}"))
        .collect()
}

/// Returns the path and the description of each invalid field.
fn problems(schema: &Schema, object: &Value) -> Vec<(String, String)> {
    let mut object = object.clone();
    // An exported manifest has a status, which is not applied.
    object.as_object_mut().map(|it| it.shift_remove("status"));
    let unknown = schema.prune(&mut object).into_iter();
    let mut problems =
        Vec::from_iter(unknown.map(|field| (field.clone(), format!("unknown field {field}"))));
    schema.apply_defaults(&mut object);
    // A cause without a field only says that further rules were skipped.
    let causes = schema.validate(&object, None).causes.into_iter();
    let causes = causes.filter(|it| {
        !it.message
            .contains("some validation rules were not checked")
    });
    problems.extend(causes.map(|it| (it.field.clone(), it.to_string())));
    if problems.is_empty() {
        problems = invalid_fields(&object);
    }
    problems
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_manifest_is_checked_as_the_api_server_would() {
        for (rollout, expected) in [
            ("maxUnavailableWorkers: 2", ""),
            (
                "maxUnavailableWorker: 2",
                "a.yaml:7: KubernetesCluster/home: unknown field spec.rollout.maxUnavailableWorker",
            ),
            (
                "reboot: Sometimes",
                "a.yaml:7: KubernetesCluster/home: spec.rollout.reboot: Unsupported value",
            ),
        ] {
            let text = format!(
                "apiVersion: nico.homystack.com/v1alpha1\nkind: KubernetesCluster\nmetadata: {{name: home}}\nspec:\n  \
                 controlPlane: {{machines: [a]}}\n  rollout:\n    {rollout}\n"
            );
            let files = [File {
                path: "a.yaml".to_owned(),
                content: text.into(),
            }];
            let manifests = crate::manifests::read(&files, None).unwrap();
            let errors = schema_errors(&files, &manifests).join("\n");
            assert!(
                errors.starts_with(expected) && errors.is_empty() == expected.is_empty(),
                "{errors}"
            );
        }
    }
}
