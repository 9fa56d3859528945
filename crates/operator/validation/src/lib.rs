//! The rules by which `nico apply`, the Git sync, `nico server` and the admission webhook refuse a write. No I/O.
//!
//! - `schema`: the types, patterns and choices of the CRDs, with advice in place of a regular expression
//! - `nodes`: the labels, annotations and taints of a Node; `power`: a Machine's power control
//! - `values`: the rules that a CRD cannot express
//! - `ineffective`: the warnings for values that are accepted, and then do nothing

mod ineffective;
mod nodes;
mod power;
mod schema;
#[cfg(test)]
mod tests;
mod values;

use nico_api::KubernetesCluster;
use serde_json::Value;

pub use ineffective::{ineffective_fields, ineffective_outside_clusters, ineffective_settings};

/// Finds the values in one of NICO's resources that can never work. Returns the path of each field, and a description of
/// its problem that starts with that path.
pub fn invalid_fields(object: &Value) -> Vec<(String, String)> {
    if is_foreign(object) {
        return vec![];
    }
    if let Some(problem) = schema::exceeded_limit(object) {
        return vec![problem];
    }
    let mut problems = values::invalid(object);
    for (field, problem) in schema::invalid(object) {
        if problems.iter().all(|(known, _)| *known != field) {
            problems.push((field, problem));
        }
    }
    problems
}

/// Returns the reason why an object must not be deleted, with advice.
pub fn deletion_refusal(object: &Value) -> Option<String> {
    if is_foreign(object) || object["kind"] != "KubernetesCluster" {
        return None;
    }
    // The protection also holds if the rest of the spec cannot be parsed.
    let mut cluster = KubernetesCluster {
        metadata: serde_json::from_value(object["metadata"].clone()).ok()?,
        ..KubernetesCluster::default()
    };
    cluster.spec.deletion_protection = object["spec"]["deletionProtection"] == true;
    let command = cluster.command(if object["spec"]["adopted"] == true {
        "release"
    } else {
        "delete"
    });
    (cluster.is_protected() && cluster.metadata.deletion_timestamp.is_none())
        .then(|| format!("the cluster has deletionProtection; to delete it, run {command}"))
}

fn is_foreign(object: &Value) -> bool {
    object["apiVersion"]
        .as_str()
        .is_some_and(|it| !it.contains(".homystack.com/"))
}
