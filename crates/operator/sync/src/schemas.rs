//! Checks manifests against the schemas of NICO's resources, without an API server. No I/O.

use nico_api::crds;
use nico_apiserver_schema::Schema;
use nico_validation::invalid_fields;
use nico_yaml::Manifest;
use serde_json::{Value, json};

use crate::manifests::{File, locate};

/// Returns the errors for which the API server would refuse the NICO resources among `manifests`, which were read
/// from `files`. Each starts with its file and line.
pub fn schema_errors(files: &[File], manifests: &[Manifest]) -> Vec<String> {
    errors(files, manifests, problems)
}

/// Like [`schema_errors`], for manifests that may be patches, and so may lack required fields.
pub fn unknown_fields(files: &[File], manifests: &[Manifest]) -> Vec<String> {
    errors(files, manifests, |schema, object| prune(schema, object).1)
}

/// The path and the description of an invalid field.
type Problem = (String, String);

fn errors(
    files: &[File],
    manifests: &[Manifest],
    problems: fn(&Schema, &Value) -> Vec<Problem>,
) -> Vec<String> {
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

/// Returns the object as the API server would store it, and its unknown fields.
fn prune(schema: &Schema, object: &Value) -> (Value, Vec<Problem>) {
    let mut object = object.clone();
    // An exported manifest has a status, which is not applied.
    object.as_object_mut().map(|it| it.shift_remove("status"));
    let unknown = schema.prune(&mut object).into_iter();
    let unknown = unknown.map(|field| (field.clone(), format!("unknown field {field}")));
    (object, unknown.collect())
}

fn problems(schema: &Schema, object: &Value) -> Vec<Problem> {
    let (mut object, mut problems) = prune(schema, object);
    schema.apply_defaults(&mut object);
    // A cause without a field only says that further rules were skipped.
    let causes = schema.validate(&object, None).causes.into_iter();
    let causes = causes.filter(|it| {
        !it.message
            .contains("some validation rules were not checked")
    });
    let invalid = invalid_fields(&object);
    let causes = causes.filter(|it| invalid.iter().all(|(field, _)| *field != it.field));
    problems.extend(causes.map(|it| (it.field.clone(), it.to_string())));
    problems.extend(invalid);
    problems
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_patch_may_lack_required_fields_but_has_no_unknown_ones() {
        let text = "apiVersion: nico.homystack.com/v1alpha1\nkind: KubernetesCluster\nmetadata: {name: home}\n\
                    spec: {dataPlane: {cuont: 1}}\n";
        let files = [File {
            path: "a.yaml".to_owned(),
            content: text.into(),
        }];
        let manifests = crate::manifests::read(&files, None).unwrap();
        assert_eq!(
            unknown_fields(&files, &manifests),
            ["a.yaml:4: KubernetesCluster/home: unknown field spec.dataPlane.cuont"]
        );
    }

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
                "a.yaml:7: KubernetesCluster/home: spec.rollout.reboot is \"Sometimes\"; write one of",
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
