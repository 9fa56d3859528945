//! Decides whether control plane nodes or workers are updated first, based on changes to the Kubernetes
//! version and the join token.
//!
//! Under Kubernetes' version skew policy, a kubelet must not be newer than its API server, and an API
//! server is upgraded one minor version at a time.

use nico_api::kubernetes_cluster::{Rollback, RolloutOrder};

use crate::plan::readiness::MachineState;
use crate::plan::version::Version;
use crate::role::Role;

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
    let mut changes: Vec<Change<'_>> = members.iter().filter_map(Change::of).collect();
    if let Some(rollback) = rollback {
        let mut downgrades = changes.iter().filter(|change| change.to < change.from);
        if let Some(refused) = downgrades.find_map(Change::refusal)
            && !rollback.allow_downgrade
        {
            return Err(format!(
                "{refused}; run `nico rollback` with --allow-downgrade to proceed anyway, or with --cancel"
            ));
        }
        for change in &mut changes {
            change.to = change.to.max(change.from);
        }
    }
    if configured != RolloutOrder::Auto {
        return Ok(Order {
            first: configured,
            why: "rollout.order requires it".to_owned(),
        });
    }
    if let Some(refused) = changes.iter().find_map(Change::refusal) {
        return Err(format!(
            "{refused}; set rollout.order explicitly to proceed anyway"
        ));
    }
    let upgrade = changes.iter().find(|change| change.to > change.from);
    let (first, why) = match (upgrade, so_far) {
        (None, _) if members.iter().any(|member| member.has_old_token) => (
            RolloutOrder::ControlPlaneFirst,
            "the servers need the new join token before the agents".to_owned(),
        ),
        // The versions are read from the Nodes of the machines that await their update. Those Nodes may be
        // missing briefly, which must not change the order.
        (None, Some(so_far)) if changes.is_empty() => {
            (so_far, "the rollout started in this order".to_owned())
        }
        (None, None) if changes.is_empty() => (
            RolloutOrder::WorkersFirst,
            "the Kubernetes version is unknown".to_owned(),
        ),
        (None, _) => (
            RolloutOrder::WorkersFirst,
            "this is not a Kubernetes upgrade".to_owned(),
        ),
        (Some(upgrade), _) => (
            RolloutOrder::ControlPlaneFirst,
            format!(
                "Kubernetes is upgraded from {} to {}",
                upgrade.from, upgrade.to
            ),
        ),
    };
    Ok(Order { first, why })
}

/// The running and the staged Kubernetes version of one machine.
struct Change<'a> {
    member: &'a MachineState,
    from: Version,
    to: Version,
}

impl<'a> Change<'a> {
    fn of(member: &'a MachineState) -> Option<Self> {
        let (from, to) = member.version_change()?;
        Some(Self { member, from, to })
    }

    fn refusal(&self) -> Option<String> {
        if self.member.role != Role::ControlPlane {
            return None;
        }
        let Self { member, from, to } = self;
        let machine = &member.machine;
        if to < from {
            Some(format!(
                "{machine} would be downgraded from Kubernetes {from} to {to}, which may corrupt its etcd data"
            ))
        } else if to.minor() > (from.minor().0, from.minor().1 + 1) {
            Some(format!(
                "{machine} would be upgraded from Kubernetes {from} to {to}, which is more than one minor version"
            ))
        } else {
            None
        }
    }
}
