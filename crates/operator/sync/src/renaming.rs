//! Recognizes a cluster whose manifest was renamed. No I/O.

use serde_json::Value;

use crate::object::Kind;
use crate::observed::Checked;

/// Returns the name of a cluster in the commit that has no machines, and asks for the control plane of `removed`.
pub(crate) fn new_name(removed: &Value, commit: &Checked) -> Option<String> {
    let has_machines = |cluster: &Value| cluster["status"]["appliedMachines"].is_object();
    let old = &removed["spec"]["controlPlane"];
    let is_successor = |cluster: &Value| {
        let new = &cluster["spec"]["controlPlane"];
        let shares_machines = match (old["machines"].as_array(), new["machines"].as_array()) {
            (Some(old), Some(new)) => old.iter().any(|it| new.contains(it)),
            _ => old["machineSelector"] == new["machineSelector"],
        };
        shares_machines && has_machines(removed) && !has_machines(cluster)
    };
    let mut clusters = commit
        .inventory
        .iter()
        .filter(|it| it.kind == Kind::KubernetesCluster);
    let successor = clusters.find(|it| commit.after.get(it).is_some_and(is_successor))?;
    Some(successor.name.clone())
}
