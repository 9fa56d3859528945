//! The reasons why a change is blocked. They appear in the status, metrics, Events and `nico plan`.

use std::fmt;

use k8s_openapi::jiff::Timestamp;
use nico_api::kubernetes_cluster::{BlockerStatus, Change};
use nico_api::names::MachineName;
use nico_api::reason::{BlockerClass, BlockerReason};
use nico_drain::Remaining;
use nico_etcd::Quorum;

use crate::plan::readiness::MachineState;

/// The maximum number of machines that a message lists.
const SHOWN: usize = 5;

/// One reason why a change is blocked.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Blocker {
    /// The cluster is paused.
    Paused,
    /// The desired revision is unknown.
    SourceUnresolved,
    /// The state of the workload cluster is unknown or stale, with the cause.
    StateUnknown(String),
    /// The desired revision is not staged on the machine yet. Holds the status message of the machine's
    /// NixosConfiguration.
    NotStaged(String),
    /// The desired revision is not staged on these other machines yet.
    OthersNotStaged(Vec<MachineName>),
    /// These machines have to finish a change first.
    AnotherChangeFirst(Change, Vec<MachineName>),
    /// A user's removal of an etcd member is running.
    MemberRemovalFirst,
    /// The cluster does not have all the machines that its spec requests.
    MachinesMissing,
    /// These other control plane nodes are unhealthy.
    ControlPlaneUnhealthy(Vec<MachineName>),
    /// No other control plane node is healthy.
    NoOtherControlPlane,
    /// The workload cluster's `/readyz` fails, with the cause.
    ApiNotReady(String),
    /// The API server on this init node has not responded yet.
    ApiNotStarted(Option<MachineName>),
    /// The machine has no etcd data, and cannot rejoin the cluster while no API server works.
    NothingToJoin,
    /// An etcd member is unhealthy or does not vote; the text names it.
    EtcdMemberUnhealthy(String),
    /// etcd accepts no new member for a few seconds after it has promoted one.
    EtcdSettling,
    /// etcd would lose its quorum.
    EtcdQuorumAtRisk(Quorum),
    /// The machine's etcd member has not been removed yet, with the error of the last attempt.
    EtcdMemberRemains(Option<String>),
    /// The etcd member belongs to this machine of the cluster, which may have its data.
    EtcdMemberInUse(MachineName),
    /// The Node of the machine's previous installation has not been deleted yet.
    NodeRemains,
    /// The limit `rollout.maxUnavailableWorkers` has been reached.
    MaxUnavailable {
        /// The workers that are down or being changed.
        down: Vec<MachineName>,
        /// The maximum number of unavailable workers.
        limit: usize,
    },
    /// This control plane node may run an older Kubernetes version than a joining machine would.
    VersionSkew(MachineName),
    /// Pods are still on the node; `None` while they have not been listed.
    Draining(Option<Remaining>),
    /// The machine is switching systems. Holds the status message of the machine's NixosConfiguration.
    Activating(String),
    /// The attempt with this number to join the machine is running.
    Joining(u32),
    /// The attempt with this number to join the machine has failed, with the cause.
    JoinFailed(u32, String),
    /// The machine is unhealthy after its change, with the cause.
    NodeUnhealthy(String),
    /// The kubelet has not renewed its Lease since the change.
    AwaitingLease,
    /// A control plane without a Node has been inspected only once since the change.
    AwaitingInspection,
    /// The node has been healthy since this time, but not yet for `rollout.minHealthyTime`.
    HealthySince(Timestamp),
}

/// A blocked change, and one of its blockers.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Blocked {
    /// The machine; `None` for the rollout as a whole, and for a user's removal of an etcd member.
    pub machine: Option<MachineName>,
    /// The blocked change.
    pub change: Change,
    /// The reason.
    pub blocker: Blocker,
}

impl Blocker {
    /// The machine-readable name.
    pub fn reason(&self) -> BlockerReason {
        use BlockerReason as Reason;
        match self {
            Self::Paused => Reason::Paused,
            Self::SourceUnresolved => Reason::SourceUnresolved,
            Self::StateUnknown(_) => Reason::StateUnknown,
            Self::NotStaged(_) | Self::OthersNotStaged(_) => Reason::NotStaged,
            Self::AnotherChangeFirst(..) | Self::MemberRemovalFirst | Self::NodeRemains => {
                Reason::AnotherChangeFirst
            }
            Self::MachinesMissing => Reason::MachinesMissing,
            Self::ControlPlaneUnhealthy(_) | Self::NoOtherControlPlane => {
                Reason::ControlPlaneUnhealthy
            }
            Self::ApiNotReady(_) | Self::ApiNotStarted(_) | Self::NothingToJoin => {
                Reason::ApiNotReady
            }
            Self::EtcdMemberUnhealthy(_) | Self::EtcdSettling => Reason::EtcdMemberUnhealthy,
            Self::EtcdQuorumAtRisk(_) => Reason::EtcdQuorumAtRisk,
            Self::EtcdMemberRemains(_) => Reason::EtcdMemberRemains,
            Self::EtcdMemberInUse(_) => Reason::EtcdMemberInUse,
            Self::MaxUnavailable { .. } => Reason::MaxUnavailable,
            Self::VersionSkew(_) => Reason::VersionSkew,
            Self::Draining(Some(pods)) if pods.is_blocked => Reason::DrainBlocked,
            Self::Draining(_) => Reason::Draining,
            Self::Activating(_) => Reason::Activating,
            Self::Joining(_) => Reason::Joining,
            Self::JoinFailed(..) => Reason::JoinFailed,
            Self::NodeUnhealthy(_) => Reason::NodeUnhealthy,
            Self::AwaitingLease | Self::AwaitingInspection | Self::HealthySince(_) => {
                Reason::HealthCheck
            }
        }
    }
}

impl fmt::Display for Blocker {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Paused => write!(out, "the cluster is paused"),
            Self::SourceUnresolved => write!(out, "the Git reference cannot be resolved"),
            Self::StateUnknown(text)
            | Self::NotStaged(text)
            | Self::EtcdMemberUnhealthy(text)
            | Self::Activating(text)
            | Self::NodeUnhealthy(text) => write!(out, "{text}"),
            Self::OthersNotStaged(names) => {
                write!(out, "the revision is not staged on {} yet", list(names))
            }
            Self::AnotherChangeFirst(change, names) => {
                let verb = match change {
                    Change::Update => "be updated and ready",
                    Change::Reboot => "finish restarting",
                    Change::Remove => "leave",
                    Change::Join => "join",
                };
                write!(out, "{} must {verb} first", list(names))
            }
            Self::MachinesMissing => {
                write!(out, "the cluster does not have all requested machines yet")
            }
            Self::ControlPlaneUnhealthy(names) => {
                write!(out, "{} {} not healthy", list(names), is_or_are(names))
            }
            Self::MemberRemovalFirst => write!(out, "an etcd member is being removed"),
            Self::NoOtherControlPlane => write!(out, "no other control plane node is healthy"),
            Self::ApiNotReady(cause) => {
                write!(
                    out,
                    "the API server of the workload cluster is not ready: {cause}"
                )
            }
            Self::ApiNotStarted(Some(name)) => write!(out, "waiting for the API server on {name}"),
            Self::ApiNotStarted(None) => {
                write!(out, "waiting for the API server on the init node")
            }
            Self::NothingToJoin => write!(
                out,
                "it has no etcd data, and can rejoin only after the other control plane nodes are repaired"
            ),
            Self::EtcdSettling => write!(out, "etcd has just promoted a new member"),
            Self::EtcdQuorumAtRisk(Quorum { voters, healthy }) => write!(
                out,
                "etcd would lose its quorum: {healthy} of {voters} voting members are healthy"
            ),
            Self::EtcdMemberRemains(None) => write!(out, "its etcd member has to be removed first"),
            Self::EtcdMemberRemains(Some(error)) => {
                write!(out, "its etcd member could not be removed: {error}")
            }
            Self::EtcdMemberInUse(name) => write!(
                out,
                "it belongs to {name}; remove that machine from the cluster instead"
            ),
            Self::NodeRemains => write!(
                out,
                "the Node of its previous installation has to be deleted first"
            ),
            Self::MaxUnavailable { down, limit } => write!(
                out,
                "{} {} unavailable, and rollout.maxUnavailableWorkers allows {limit}",
                list(down),
                is_or_are(down)
            ),
            Self::VersionSkew(name) => write!(
                out,
                "{name} must be updated first to avoid version skew: the desired commit may have a newer Kubernetes version"
            ),
            Self::Draining(None) => write!(out, "its Pods have not been listed yet"),
            Self::Draining(Some(pods)) => write!(out, "{pods}"),
            Self::AwaitingLease => write!(out, "waiting for the kubelet to renew its Lease"),
            Self::AwaitingInspection => write!(out, "waiting for the next inspection of its host"),
            Self::Joining(attempt) => write!(out, "attempt {attempt} is running"),
            Self::JoinFailed(attempt, cause) => {
                write!(
                    out,
                    "attempt {attempt} failed, and will be retried: {cause}"
                )
            }
            Self::HealthySince(since) => write!(
                out,
                "healthy since {since:.0}, waiting for rollout.minHealthyTime"
            ),
        }
    }
}

impl Blocked {
    /// The entry in `status.blockers`.
    pub fn status(&self) -> BlockerStatus {
        BlockerStatus {
            machine: self.machine.as_ref().map(ToString::to_string),
            change: self.change,
            reason: self.blocker.reason().to_string(),
            message: self.to_string(),
        }
    }
}

impl fmt::Display for Blocked {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        let blocker = &self.blocker;
        let Some(machine) = &self.machine else {
            return match self.change {
                Change::Remove => write!(
                    out,
                    "an etcd member cannot be removed as requested: {blocker}"
                ),
                _ => write!(out, "no further updates can start: {blocker}"),
            };
        };
        let has_begun = blocker.reason().class() == BlockerClass::Restarting;
        match (self.change, blocker, has_begun) {
            (_, Blocker::NotStaged(_), _) => write!(out, "{machine} is not staged"),
            (_, Blocker::Draining(_), _) => write!(out, "draining {machine}"),
            (_, Blocker::Joining(_) | Blocker::JoinFailed(..), _) => {
                write!(out, "joining {machine}")
            }
            (Change::Update, _, true) => write!(out, "updating {machine}"),
            (Change::Update, _, false) => write!(out, "{machine} cannot be updated yet"),
            (Change::Reboot, _, true) => write!(out, "restarting {machine}"),
            (Change::Reboot, _, false) => write!(out, "{machine} cannot be restarted yet"),
            (Change::Remove, _, true) => write!(out, "removing {machine}"),
            (Change::Remove, _, false) => write!(out, "{machine} cannot leave yet"),
            (Change::Join, ..) => write!(out, "{machine} cannot join yet"),
        }?;
        write!(out, ": {blocker}")
    }
}

/// A sentence about the machines that have drifted; `None` if there are none.
pub fn describe_drift(names: &[MachineName]) -> Option<String> {
    let verb = if names.len() == 1 { "has" } else { "have" };
    (!names.is_empty()).then(|| format!("{} {verb} drifted from the applied system", list(names)))
}

fn list(names: &[MachineName]) -> String {
    let shown: Vec<&str> = names.iter().take(SHOWN).map(MachineName::as_str).collect();
    match names.len().saturating_sub(SHOWN) {
        0 => shown.join(", "),
        more => format!("{} and {more} more", shown.join(", ")),
    }
}

fn is_or_are(names: &[MachineName]) -> &'static str {
    if names.len() == 1 { "is" } else { "are" }
}

/// Blocks until the machines have finished a change; `None` if there are none.
pub(super) fn after<'a>(
    change: Change,
    machines: impl IntoIterator<Item = &'a MachineState>,
) -> Option<Blocker> {
    names(machines).map(|names| Blocker::AnotherChangeFirst(change, names))
}

/// The names of the machines, unless there are none.
pub(super) fn names<'a>(
    machines: impl IntoIterator<Item = &'a MachineState>,
) -> Option<Vec<MachineName>> {
    let names = Vec::from_iter(machines.into_iter().map(|it| it.machine.clone()));
    (!names.is_empty()).then_some(names)
}
