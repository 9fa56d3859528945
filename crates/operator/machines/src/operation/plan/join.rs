//! Decides whether a `Join` may carry credentials from one Machine to another.
//!
//! Anyone who may create a MachineOperation chooses both Machines and the role. The claims of the
//! cluster controller decide whether that choice is allowed.

use kube::ResourceExt;
use nico_api::machine_operation::{self, Join};
use nico_api::{Machine, labels};
use nico_distribution::JoinRole;

/// The role in the terms of the host's scripts.
pub(super) fn role(join: &Join) -> JoinRole {
    match join.role {
        machine_operation::JoinRole::ControlPlane => JoinRole::ControlPlane,
        machine_operation::JoinRole::Worker => JoinRole::Worker,
    }
}

/// Returns the reason why `machine` must not get credentials for `role` from `through`, if any.
pub(super) fn refusal(machine: &Machine, through: &Machine, role: JoinRole) -> Option<String> {
    let (name, source) = (machine.name_any(), through.name_any());
    let has_role = |it: &Machine, role: JoinRole| it.label(labels::ROLE) == Some(role.as_str());
    let Some(claim @ (cluster, _)) = claim_on(machine) else {
        return Some(format!("Machine {name} belongs to no cluster"));
    };
    if claim_on(through) != Some(claim) || !has_role(through, JoinRole::ControlPlane) {
        return Some(format!(
            "Machine {source} is not a control plane of cluster {cluster}, to which {name} belongs"
        ));
    }
    if !has_role(machine, role) {
        let role = role.as_str();
        return Some(format!(
            "Machine {name} does not have the role {role} in cluster {cluster}"
        ));
    }
    let duplicate = through.duplicate()?;
    Some(format!("Cannot use Machine {source}: {duplicate}"))
}

/// The name and the UID of the cluster that has claimed a Machine.
fn claim_on(machine: &Machine) -> Option<(&str, &str)> {
    let uid = machine.annotations().get(labels::CLUSTER_UID)?;
    Some((machine.label(labels::CLUSTER)?, uid))
}
