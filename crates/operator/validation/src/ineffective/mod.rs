//! Finds the values that are accepted, and then do nothing or something else than they say.
//!
//! Earlier releases have stored such values, so they get a warning and not a refusal.

mod cluster;
mod hosts;
mod ownership;
#[cfg(test)]
mod tests;

use nico_api::{GitSync, KubernetesCluster, Machine, MachineOperation, NixosConfiguration, labels};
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
        Some("KubernetesCluster") => cluster::fields(&mut check),
        Some("Machine") => hosts::machine(&mut check),
        Some("NixosConfiguration") => hosts::configuration(&mut check),
        Some("MachineOperation") => hosts::operation(&mut check),
        _ => {}
    }
    ownership::empty_switches(&mut check, &object["kind"], &object["metadata"]);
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

/// Returns the warnings about the objects that belong to no cluster.
pub fn ineffective_outside_clusters<'a>(
    machines: impl Iterator<Item = &'a Machine>,
    configurations: impl Iterator<Item = &'a NixosConfiguration>,
    syncs: impl Iterator<Item = &'a GitSync>,
    operations: impl Iterator<Item = &'a MachineOperation>,
) -> Vec<String> {
    let machines = machines.filter(|it| it.spec.node.is_some() || it.spec.power.is_some());
    let operations = operations.filter(|it| !it.is_finished());
    let objects = (machines.map(|it| ("Machine", &it.metadata, json!(it.spec))))
        .chain(configurations.map(|it| ("NixosConfiguration", &it.metadata, json!(it.spec))))
        .chain(syncs.map(|it| ("GitSync", &it.metadata, json!(it.spec))))
        .chain(operations.map(|it| ("MachineOperation", &it.metadata, json!(it.spec))))
        .filter(|it| {
            !it.1
                .labels
                .iter()
                .any(|it| it.contains_key(labels::CLUSTER))
        });
    let warnings = objects.flat_map(|(kind, metadata, spec)| {
        let name = metadata.name.as_deref().unwrap_or_default();
        let own = ineffective_fields(&json!({"kind": kind, "metadata": metadata, "spec": spec}));
        own.into_iter()
            .map(move |it| format!("{kind} {name}: {it}"))
    });
    limited(warnings.collect())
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
