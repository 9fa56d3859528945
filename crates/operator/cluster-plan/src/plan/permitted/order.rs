//! Decides whether control plane nodes or workers are updated first, based on changes to the Kubernetes
//! version, the join token and the settings of the cluster.
//!
//! Under Kubernetes' version skew policy, a kubelet must not be newer than its API server, and an API
//! server is upgraded one minor version at a time.

use nico_api::kubernetes_cluster::RolloutOrder::{self, Auto, ControlPlaneFirst, WorkersFirst};
use nico_api::kubernetes_cluster::{Rollback, RolloutStrategy, VersionChange, VersionVerdict};

use crate::plan::known::readiness::MachineState;
use crate::plan::known::settings;
use crate::plan::known::version::Version;

const NEW_TOKEN: &str = "the servers need the new join token before the agents";
const NEW_SETTINGS: &str = "a setting of the whole cluster changes";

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
/// The version change that is refused until a user allows it. A rollback
/// must allow a downgrade itself, because a commit that allows it would end the rollback.
pub(crate) fn decide(
    strategy: &RolloutStrategy,
    so_far: Option<RolloutOrder>,
    members: &[MachineState],
    rollback: Option<&Rollback>,
) -> Result<Order, VersionChange> {
    let configured = strategy.order;
    let allowed = strategy
        .allow_version
        .as_deref()
        .filter(|it| Version::read(it).is_some());
    let change_of = |it: &MachineState| {
        let (from, to) = it.version_change()?;
        let is_allowed = rollback.is_some_and(|it| it.allow_downgrade) && to < from
            || allowed.is_some_and(|it| to.satisfies(it));
        Some((from, to, refusal(it, from, to).filter(|_| !is_allowed)))
    };
    let changes = Vec::from_iter(members.iter().filter_map(change_of));
    let mut downgrades = changes.iter().filter(|(from, to, _)| to < from);
    if let (Some(_), Some(refused)) = (rollback, downgrades.find_map(|it| it.2.as_ref())) {
        return Err(VersionChange {
            verdict: VersionVerdict::RollbackRefused,
            ..refused.clone()
        });
    }
    if let Some(refused) = changes.iter().find_map(|it| it.2.as_ref()) {
        return Err(refused.clone());
    }
    let is_minor_upgrade = changes
        .iter()
        .any(|(from, to, _)| to.minor() > from.minor());
    let upgrade = changes.iter().find(|(from, to, _)| to > from);
    let upgrade =
        upgrade.map(|(from, to, _)| format!("Kubernetes is upgraded from {from} to {to}"));
    let (first, why) = match (&upgrade, so_far) {
        (Some(upgrade), _) if is_minor_upgrade => (ControlPlaneFirst, upgrade.as_str()),
        // In the other order, the setting would not take effect.
        _ if configured != Auto && members.iter().any(|it| it.has_old_settings) => {
            (ControlPlaneFirst, NEW_SETTINGS)
        }
        _ if configured != Auto => (configured, "rollout.order requires it"),
        (Some(upgrade), _) => (ControlPlaneFirst, upgrade.as_str()),
        _ if members.iter().any(|member| member.has_old_token) => (ControlPlaneFirst, NEW_TOKEN),
        _ if members.iter().any(|it| !settings::effects(it).is_empty()) => {
            (ControlPlaneFirst, NEW_SETTINGS)
        }
        _ if !changes.is_empty() => (WorkersFirst, "this is not a Kubernetes upgrade"),
        // The versions are read from the Nodes of the machines that await their update. Those Nodes may be
        // missing briefly, which must not change the order.
        (_, Some(so_far)) => (so_far, "the rollout started in this order"),
        (_, None) => (WorkersFirst, "the Kubernetes version is unknown"),
    };
    let why = why.to_owned();
    Ok(Order { first, why })
}

/// The change of the machine's version, if Kubernetes does not support it.
fn refusal(member: &MachineState, from: Version, to: Version) -> Option<VersionChange> {
    let is_unsupported = to < from || to.minor() > (from.minor().0, from.minor().1 + 1);
    (member.is_control_plane() && is_unsupported).then(|| VersionChange {
        machine: member.machine.to_string(),
        from: from.to_string(),
        to: to.to_string(),
        downgrade: to < from,
        verdict: VersionVerdict::Refused,
    })
}
