//! Decides whether control plane nodes or workers are updated first, based on changes to the Kubernetes
//! version and the join token.
//!
//! Under Kubernetes' version skew policy, a kubelet must not be newer than its API server, and an API
//! server is upgraded one minor version at a time.

use nico_api::kubernetes_cluster::Rollback;
use nico_api::kubernetes_cluster::RolloutOrder::{self, Auto, ControlPlaneFirst, WorkersFirst};

use crate::plan::readiness::MachineState;
use crate::plan::version::Version;
use crate::role::Role;

const NEW_TOKEN: &str = "the servers need the new join token before the agents";

/// The role that is updated first, and the reason.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Order {
    /// `WorkersFirst` or `ControlPlaneFirst`.
    pub first: RolloutOrder,
    /// The reason, worded to follow "because".
    pub why: String,
}

/// Decides which role is updated first. `so_far` is the order that this rollout has used until now.
///
/// # Errors
/// The reason why the version change is refused until a user sets the order explicitly. A rollback
/// must allow a downgrade itself, because a commit that sets the order would end the rollback.
pub fn decide(
    configured: RolloutOrder,
    so_far: Option<RolloutOrder>,
    members: &[MachineState],
    rollback: Option<&Rollback>,
) -> Result<Order, String> {
    let change_of = |it: &MachineState| {
        let (from, to) = it.version_change()?;
        let is_allowed = rollback.is_some_and(|it| it.allow_downgrade) && to < from;
        Some((from, to, refusal(it, from, to).filter(|_| !is_allowed)))
    };
    let changes = Vec::from_iter(members.iter().filter_map(change_of));
    let mut downgrades = changes.iter().filter(|(from, to, _)| to < from);
    if let (Some(_), Some(refused)) = (rollback, downgrades.find_map(|it| it.2.as_ref())) {
        let hint = "run `nico rollback` with --allow-downgrade to proceed anyway, or with --cancel";
        return Err(format!("{refused}; {hint}"));
    }
    let refused = changes.iter().find_map(|it| it.2.as_ref());
    let upgrade = changes.iter().find(|(from, to, _)| to > from);
    let upgrade =
        upgrade.map(|(from, to, _)| format!("Kubernetes is upgraded from {from} to {to}"));
    let (first, why) = match (refused, &upgrade, so_far) {
        _ if configured != Auto => (configured, "rollout.order requires it"),
        (Some(refused), ..) => {
            let hint = "set rollout.order explicitly to proceed anyway";
            return Err(format!("{refused}; {hint}"));
        }
        (_, Some(upgrade), _) => (ControlPlaneFirst, upgrade.as_str()),
        _ if members.iter().any(|member| member.has_old_token) => (ControlPlaneFirst, NEW_TOKEN),
        _ if !changes.is_empty() => (WorkersFirst, "this is not a Kubernetes upgrade"),
        // The versions are read from the Nodes of the machines that await their update. Those Nodes may be
        // missing briefly, which must not change the order.
        (.., Some(so_far)) => (so_far, "the rollout started in this order"),
        (.., None) => (WorkersFirst, "the Kubernetes version is unknown"),
    };
    let why = why.to_owned();
    Ok(Order { first, why })
}

/// The reason against a change of the machine's Kubernetes version.
fn refusal(member: &MachineState, from: Version, to: Version) -> Option<String> {
    let (change, risk) = match member.role {
        Role::ControlPlane if to < from => ("downgraded", "may corrupt its etcd data"),
        Role::ControlPlane if to.minor() > (from.minor().0, from.minor().1 + 1) => {
            ("upgraded", "is more than one minor version")
        }
        Role::ControlPlane | Role::Worker => return None,
    };
    let name = &member.machine;
    Some(format!(
        "{name} would be {change} from Kubernetes {from} to {to}, which {risk}"
    ))
}
