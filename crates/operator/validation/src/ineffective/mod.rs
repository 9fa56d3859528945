//! Finds the values that are accepted, and then do nothing or something else than they say.
//!
//! Earlier releases have stored such values, so they get a warning and not a refusal.

mod cluster;
mod hosts;
mod ownership;
#[cfg(test)]
mod tests;

use nico_api::{KubernetesCluster, Machine};
use nico_terminal::text::{abridge, printable};
use serde_json::{Value, json};

const MAX_WARNINGS: usize = 10;

/// Returns a warning for each ineffective value of a manifest or a stored object. It starts with the path of its field.
pub fn ineffective_fields(object: &Value) -> Vec<String> {
    if crate::is_foreign(object) {
        return vec![];
    }
    let mut check = Check {
        spec: &object["spec"],
        warnings: vec![],
    };
    match object["kind"].as_str() {
        Some("KubernetesCluster") => {
            cluster::fields(&mut check);
            ownership::empty_switches(&mut check, &object["metadata"]);
        }
        Some("Machine") => hosts::machine(&mut check),
        Some("NixosConfiguration") => hosts::configuration(&mut check),
        _ => {}
    }
    ownership::empty_labels(&mut check, &object["metadata"]);
    ownership::leftovers(&mut check, &object["metadata"]);
    limited(check.warnings)
}

/// Returns the warnings about a cluster and its machines, including those that take both to find.
pub fn ineffective_settings(
    cluster: &KubernetesCluster,
    control_plane: &[&Machine],
    workers: &[&Machine],
) -> Vec<String> {
    let mut warnings = ineffective_fields(
        &json!({"kind": "KubernetesCluster", "metadata": cluster.metadata, "spec": cluster.spec}),
    );
    warnings.extend(cluster::empty_groups(cluster, workers));
    for machine in control_plane
        .iter()
        .chain(workers)
        .filter(|it| it.spec.node.is_some() || it.spec.power.is_some())
    {
        let name = machine.metadata.name.as_deref().unwrap_or_default();
        let own = ineffective_fields(
            &json!({"kind": "Machine", "metadata": machine.metadata, "spec": machine.spec}),
        );
        warnings.extend(
            own.into_iter()
                .chain(cluster::misplaced_domain(cluster, machine))
                .map(|it| format!("Machine {name}: {it}")),
        );
    }
    limited(warnings)
}

fn limited(mut warnings: Vec<String>) -> Vec<String> {
    if warnings.len() > MAX_WARNINGS + 1 {
        let more = warnings.drain(MAX_WARNINGS..).count();
        warnings.push(format!("{more} more settings have no effect"));
    }
    warnings
        .iter()
        .map(|it| abridge(printable(it), 500))
        .collect()
}

/// The warnings about one spec. Paths are relative to it, such as `rollout.gates[0].job`.
struct Check<'a> {
    spec: &'a Value,
    warnings: Vec<String>,
}

impl<'a> Check<'a> {
    fn find(&self, path: &str) -> Option<&'a Value> {
        self.spec.pointer(&format!(
            "/{}",
            path.replace(['.', '['], "/").replace(']', "")
        ))
    }

    fn get(&self, path: &str) -> &'a Value {
        self.find(path).unwrap_or(&Value::Null)
    }

    fn text(&self, path: &str) -> &'a str {
        self.get(path).as_str().unwrap_or_default()
    }

    /// Whether a field asks for anything.
    fn has(&self, path: &str) -> bool {
        ![Value::Null, json!(false), json!(""), json!([])].contains(self.get(path))
    }

    /// The paths of the items of a list.
    fn items(&self, path: &str) -> Vec<String> {
        (0..self.get(path).as_array().map_or(0, Vec::len))
            .map(|it| format!("{path}[{it}]"))
            .collect()
    }

    fn warn(&mut self, path: &str, problem: &str) {
        self.warnings.push(format!("spec.{path} {problem}"));
    }

    /// Warns about those `fields` of `parent` that are set.
    fn ignores(&mut self, parent: &str, fields: &[&str], reason: &str) {
        for path in fields.iter().map(|it| format!("{parent}.{it}")) {
            if self.has(&path) {
                self.warn(&path, &format!("has no effect {reason}"));
            }
        }
    }
}
