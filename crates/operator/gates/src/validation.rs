//! Finds the errors in gates and maintenance windows that the schema of the CRD cannot express.

use k8s_openapi::api::batch::v1::JobSpec;
use nico_api::kubernetes_cluster::{Gate, GateJob, RolloutStrategy};
use nico_cluster_plan::plan::window;
use nico_terminal::text::printable;
use serde_json::Value;

use crate::objects::Query;

/// Finds the errors in the gates and windows of a cluster. The API server finds those that keep `spec.rollout` from being parsed.
pub fn invalid_rollout_fields(object: &Value) -> Vec<(String, String)> {
    let strategy = serde_json::from_value::<RolloutStrategy>(object["spec"]["rollout"].clone());
    match strategy {
        Ok(strategy) if object["kind"] == "KubernetesCluster" => invalid_fields(&strategy),
        _ => vec![],
    }
}

/// Returns the path of each invalid field, and a description of its problem that starts with that path.
pub fn invalid_fields(strategy: &RolloutStrategy) -> Vec<(String, String)> {
    let invalid = |(index, gate): (usize, &Gate)| {
        let of_objects = gate.objects.as_ref().and_then(|it| Query::of(it).err());
        let of_objects = of_objects.map(|(field, problem)| (format!("objects.{field}"), problem));
        let of_job = || Some(("job.spec".to_owned(), problem_of(gate.job.as_ref()?)?));
        let (field, problem) = of_objects.or_else(of_job)?;
        let field = format!("spec.rollout.gates[{index}].{field}");
        let problem = format!("{field} is invalid: {}", printable(&problem));
        Some((field, problem))
    };
    let schedule = window::invalid_field(strategy);
    let gates = strategy.gates.iter().enumerate();
    gates.filter_map(invalid).chain(schedule).collect()
}

fn problem_of(job: &GateJob) -> Option<String> {
    match serde_json::from_value::<JobSpec>(job.spec.clone()) {
        Ok(spec) => (spec.template.spec.is_none_or(|it| it.containers.is_empty()))
            .then(|| "it has no template.spec.containers".to_owned()),
        Err(error) => Some(error.to_string()),
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn a_problem_names_its_gate_and_field() {
        let objects = |kind: &str, expression: &str| json!({"name": "a", "objects": {"apiVersion": "v1", "kind": kind, "expression": expression}});
        let job = |spec| json!({"name": "a", "job": {"namespace": "a", "spec": spec}});
        let gates = json!([
            objects("Pod", "status.phase == 'Running'"),
            objects("Pod", "status.phase = 'Running'"),
            objects("Secret", "true"),
            job(json!({"template": {"spec": {"containers": [{"name": "a", "image": "a"}]}}})),
            job(json!({"containers": [{"name": "a"}]})),
            job(json!({"backoffLimit": "none"})),
        ]);
        let problems = invalid_fields(
            &serde_json::from_value(
                json!({"gates": gates, "maintenance": {"timeZone": "CEST", "windows": []}}),
            )
            .unwrap(),
        );
        let expected = [
            "spec.rollout.gates[1].objects.expression is invalid: line 1, column 14: syntax error",
            "spec.rollout.gates[2].objects.kind is invalid: the status would reveal",
            "spec.rollout.gates[4].job.spec is invalid: it has no template.spec.containers",
            "spec.rollout.gates[5].job.spec is invalid: invalid type: string \"none\"",
            "spec.rollout.maintenance.timeZone is \"CEST\"",
        ];
        assert_eq!(problems.len(), expected.len(), "{problems:?}");
        for ((_, problem), expected) in problems.iter().zip(expected) {
            assert!(problem.starts_with(expected), "{problem}");
        }
    }
}
