//! Answers an `AdmissionReview` for one of NICO's resources.

use serde::Deserialize;
use serde_json::{Value, json};

#[derive(Deserialize)]
pub(crate) struct Review {
    request: Request,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Request {
    uid: String,
    #[serde(default)]
    object: Value,
    #[serde(default)]
    old_object: Value,
}

impl Review {
    /// An error that is already stored is only a warning, so that it does not block a change to another gate.
    pub(crate) fn answer(self) -> Value {
        let stored = problems(&self.request.old_object);
        let (mut old, mut new): (Vec<_>, Vec<_>) = problems(&self.request.object)
            .into_iter()
            .partition(|it| stored.contains(it));
        if self.request.object.is_null() {
            new.extend(nico_validation::deletion_refusal(&self.request.old_object));
        }
        old.extend(nico_validation::ineffective_fields(&self.request.object));
        let mut response =
            json!({"uid": self.request.uid, "allowed": new.is_empty(), "warnings": old});
        if !new.is_empty() {
            // Not `Invalid`, to which `kubectl apply --force` responds by deleting the cluster.
            response["status"] =
                json!({"code": 400, "reason": "BadRequest", "message": new.join("; ")});
        }
        json!({"apiVersion": "admission.k8s.io/v1", "kind": "AdmissionReview", "response": response})
    }
}

fn problems(object: &Value) -> Vec<String> {
    let invalid = nico_validation::invalid_fields(object).into_iter();
    invalid.map(|(_, problem)| problem).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn cluster(expression: &str, zone: &str) -> Value {
        let objects = json!({"apiVersion": "v1", "kind": "Pod", "expression": expression});
        json!({"kind": "KubernetesCluster", "spec": {"rollout": {
            "gates": [{"name": "pods", "objects": objects}],
            "maintenance": {"timeZone": zone, "windows": [{"start": "22:00", "end": "04:00"}]},
        }}})
    }

    #[test]
    fn only_new_errors_are_refused() {
        let (gate, zone) = ("gates[0].objects.expression", "maintenance.timeZone");
        let valid = || cluster("true", "UTC");
        let table: [(_, _, &[&str], &[&str]); 7] = [
            (Value::Null, valid(), &[], &[]),
            (Value::Null, cluster("a =", "CEST"), &[gate, zone], &[]),
            (valid(), cluster("true", "CEST"), &[zone], &[]),
            (cluster("a =", "CEST"), valid(), &[], &[]),
            (cluster("a =", "CEST"), cluster("a =", "UTC"), &[], &[gate]),
            (
                cluster("a =", "CEST"),
                cluster("a =", "PDT"),
                &[zone],
                &[gate],
            ),
            (cluster("a =", "CEST"), Value::Null, &[], &[]),
        ];
        for (old, new, refused, warned) in table {
            let review = json!({"request": {"uid": "7", "object": new, "oldObject": old}});
            let response = &Review::deserialize(&review).unwrap().answer()["response"];
            let named = |part: &str| {
                let text = response[part].to_string();
                Vec::from_iter([gate, zone].into_iter().filter(|it| text.contains(it)))
            };
            assert_eq!(response["uid"], "7");
            assert_eq!(response["allowed"], refused.is_empty(), "{review}");
            assert_eq!(named("status"), refused, "{review}");
            assert_eq!(named("warnings"), warned, "{review}");
        }
    }
}
