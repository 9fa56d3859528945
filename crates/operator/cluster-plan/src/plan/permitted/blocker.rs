//! The reasons why a change is blocked. They appear in the status, metrics, Events and `nico plan`.

use std::fmt;

use k8s_openapi::jiff::Timestamp;
use kube::ResourceExt;
use nico_api::KubernetesCluster;
use nico_api::kubernetes_cluster::{Awaited, BlockerStatus, Change, Rollback};
use nico_api::names::MachineName;
use nico_api::node_change::{Phase, Unreadable};
use nico_api::operator::MOVE_ADVICE;
use nico_api::reason::{BlockerClass, BlockerReason};
use nico_api::stored::Stored;
use nico_drain::Remaining;
use nico_etcd::Quorum;

use crate::action::NodeEdit;
use crate::plan::known::disruptive_operation::Operation;
use crate::plan::known::listing::list;
use crate::plan::known::readiness::MachineState;

/// The start of the message about a node that waits for the gates after its change.
pub(crate) const VERIFYING: &str = "verifying";

/// The start of the cause of a node that waits for its soak time.
pub(crate) const SOAKING: &str = "its soak time ends at";

/// One reason why a change is blocked.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[expect(missing_docs, reason = "the messages describe the variants")]
pub enum Blocker {
    #[error("the cluster is paused")]
    Paused,
    #[error("the Git reference cannot be resolved")]
    SourceUnresolved,
    #[error("the join token Secret cannot be used")]
    JoinTokenUnusable,
    /// Holds the kind and the name of the object with the record.
    #[error("the annotation {} of {} cannot be read: {}", .1.annotation, .0, .1.cause)]
    RecordUnreadable(String, Unreadable),
    /// Holds the name of what a step needs.
    #[error("its {0} is missing")]
    Missing(&'static str),
    #[error("{0}")]
    StateUnknown(String),
    #[error("{0}")]
    JustRecovered(String),
    /// Holds the status message of the machine's NixosConfiguration.
    #[error("{0}")]
    NotStaged(String),
    #[error("the revision is not staged on {} yet", list(.0))]
    OthersNotStaged(Vec<MachineName>),
    #[error("its reset system has to be fetched from Git and staged first")]
    ResetNotStaged,
    #[error("{} must {} first", list(.1), completion(*.0))]
    AnotherChangeFirst(Change, Vec<MachineName>),
    #[error("Pods have not started on {} since {} update", list(.0), if .0.len() == 1 { "its" } else { "their" })]
    PodsStarting(Vec<MachineName>),
    /// Holds the names of the workloads.
    #[error("the evicted Pods of {} have to run again first", list(.0))]
    PodsDisplaced(Vec<String>),
    #[error("{0}")]
    WorkloadRecovering(String),
    #[error("{0}")]
    WorkloadUnavailable(String),
    #[error("{} down after getting the same change", are(.0))]
    UpdatedNodesDown(Vec<MachineName>),
    #[error("NoExecute taints would empty most Nodes, which needs `nico approve`")]
    TaintNotApproved,
    #[error("an etcd member is being removed")]
    MemberRemovalFirst,
    #[error("the cluster does not have all requested machines yet")]
    MachinesMissing,
    #[error("{} not healthy", are(.0))]
    ControlPlaneUnhealthy(Vec<MachineName>),
    #[error("no other control plane node is healthy")]
    NoOtherControlPlane,
    #[error("the API server of the workload cluster is not ready: {0}")]
    ApiNotReady(String),
    #[error("waiting for the API server on {}", .0.as_ref().map_or("the init node", MachineName::as_str))]
    ApiNotStarted(Option<MachineName>),
    #[error(
        "it has no etcd data, and can rejoin only after the other control plane nodes are repaired"
    )]
    NothingToJoin,
    #[error("{0}")]
    EtcdMemberUnhealthy(String),
    #[error("etcd has just promoted a new member")]
    EtcdSettling,
    #[error("etcd would lose its quorum: {} of {} voting members are healthy", .0.healthy, .0.voters)]
    EtcdQuorumAtRisk(Quorum),
    #[error("its etcd member has to be removed first")]
    EtcdMemberRemains,
    #[error("its etcd member could not be removed: {0}")]
    EtcdRemovalFailed(String),
    #[error("it belongs to {0}; remove that machine from the cluster instead")]
    EtcdMemberInUse(MachineName),
    #[error("the Node of its previous installation has to be deleted first")]
    NodeRemains,
    /// Holds the name of a group of workers, and all its members.
    #[error("{} unavailable, so no node of the group {} can try the commit first", are(.1), .0)]
    GroupUnavailable(String, Vec<MachineName>),
    /// Holds the machine on which the commit has failed.
    #[error("its commit has failed on {0}, and it cannot get the last good one; push a fix")]
    CommitFailed(String),
    #[error("{} unavailable, and {setting} allows {limit}", are(.down))]
    MaxUnavailable {
        down: Vec<MachineName>,
        limit: usize,
        setting: String,
    },
    #[error(
        "{0} must be updated first to avoid version skew: the desired commit may have a newer Kubernetes version, or other critical settings"
    )]
    VersionSkew(MachineName),
    #[error("{0}")]
    BackupFirst(String),
    #[error("{0}")]
    Remediation(Stop),
    #[error("its power control has failed: {0}")]
    PowerControl(String),
    #[error("{0} is drained for maintenance")]
    InMaintenance(MachineName),
    #[error("{0}")]
    RemovalNotApproved(String),
    #[error("NICO runs on it; {MOVE_ADVICE}")]
    OwnHost,
    #[error("{0}")]
    RemovedApiInUse(String),
    #[error("{0}")]
    DiskUnlockFailed(String),
    #[error("{0}")]
    SettingNotApproved(String),
    #[error("{0}")]
    OutsideWindow(String),
    #[error("{0}")]
    GateBefore(GateWait),
    #[error("{0}")]
    GateAfter(GateWait),
    #[error("{}", .0.as_ref().map_or("its Pods have not been listed yet".to_owned(), ToString::to_string))]
    Draining(Option<Remaining>),
    #[error("{0}")]
    Detaching(Remaining),
    #[error("{0}")]
    WebhookNeeded(String),
    /// Holds the status message of the machine's NixosConfiguration.
    #[error("{0}")]
    Activating(String),
    #[error("attempt {0} is running")]
    Joining(u32),
    #[error("attempt {0} failed, and will be retried: {1}")]
    JoinFailed(u32, String),
    #[error("{0}")]
    NodeUnhealthy(String),
    #[error("waiting for the kubelet to renew its Lease")]
    AwaitingLease,
    #[error("waiting for the next inspection of its host")]
    AwaitingInspection,
    #[error("healthy since {0:.0}, waiting for rollout.minHealthyTime")]
    HealthySince(Timestamp),
}

/// The reason why the remediation of a node has stopped.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Stop {
    #[error("{0} nodes are unhealthy, and remediation.maxUnhealthy allows {1}")]
    TooMany(usize, usize),
    #[error("no healthy node responds over SSH, so NICO itself may be cut off")]
    CutOff,
    #[error("it has failed again after {0} repairs")]
    RetryLimit(i32),
    #[error("the commit that is being rolled out may be the cause")]
    Commit,
    #[error("no step is left, and no spare can take its place")]
    NoSpare,
    #[error("it is replaced only once it is known to be off")]
    NotOff,
    #[error("its power control is not verified")]
    Unverified,
    #[error("NICO runs on it, and never cuts its own power")]
    OwnHost,
}

/// The reason why the gates have not passed.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum GateWait {
    #[error("checking the gate {0}")]
    Checking(String),
    #[error("the gate {0} is closed: {1}")]
    Closed(String, String),
    /// Holds the end of the soak time, once it has begun.
    #[error("{}", .0.map_or("checking its workloads".to_owned(), |end| format!("{SOAKING} {end:.0}")))]
    Soaking(Option<Timestamp>),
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
    pub(crate) fn of_configuration(machine: &MachineName, error: Unreadable) -> Self {
        Self::RecordUnreadable(format!("the NixosConfiguration of {machine}"), error)
    }

    /// The machine-readable name.
    pub fn reason(&self) -> BlockerReason {
        use BlockerReason as Reason;
        match self {
            Self::Paused => Reason::Paused,
            Self::SourceUnresolved => Reason::SourceUnresolved,
            Self::JoinTokenUnusable => Reason::JoinTokenUnusable,
            Self::RecordUnreadable(..) => Reason::RecordUnreadable,
            Self::StateUnknown(_) | Self::JustRecovered(_) | Self::Missing(_) => {
                Reason::StateUnknown
            }
            Self::NotStaged(_) | Self::OthersNotStaged(_) | Self::ResetNotStaged => {
                Reason::NotStaged
            }
            Self::AnotherChangeFirst(..)
            | Self::CommitFailed(_)
            | Self::PodsStarting(_)
            | Self::PodsDisplaced(_)
            | Self::MemberRemovalFirst
            | Self::InMaintenance(_)
            | Self::NodeRemains => Reason::AnotherChangeFirst,
            Self::UpdatedNodesDown(_) => Reason::UpdatedNodeDown,
            Self::WorkloadRecovering(_) => Reason::WorkloadRecovering,
            Self::WorkloadUnavailable(_) => Reason::WorkloadUnavailable,
            Self::TaintNotApproved => Reason::TaintNotApproved,
            Self::MachinesMissing => Reason::MachinesMissing,
            Self::ControlPlaneUnhealthy(_) | Self::NoOtherControlPlane => {
                Reason::ControlPlaneUnhealthy
            }
            Self::ApiNotReady(_) | Self::ApiNotStarted(_) | Self::NothingToJoin => {
                Reason::ApiNotReady
            }
            Self::EtcdMemberUnhealthy(_) | Self::EtcdSettling => Reason::EtcdMemberUnhealthy,
            Self::EtcdQuorumAtRisk(_) => Reason::EtcdQuorumAtRisk,
            Self::EtcdMemberRemains | Self::EtcdRemovalFailed(_) => Reason::EtcdMemberRemains,
            Self::EtcdMemberInUse(_) => Reason::EtcdMemberInUse,
            Self::MaxUnavailable { .. } | Self::GroupUnavailable(..) => Reason::MaxUnavailable,
            Self::VersionSkew(_) => Reason::VersionSkew,
            Self::RemovalNotApproved(_) => Reason::RemovalNotApproved,
            Self::OwnHost => Reason::OwnHost,
            Self::RemovedApiInUse(_) => Reason::RemovedApiInUse,
            Self::DiskUnlockFailed(_) => Reason::DiskUnlockFailed,
            Self::SettingNotApproved(_) => Reason::SettingNotApproved,
            Self::Remediation(_) | Self::PowerControl(_) => Reason::RemediationStopped,
            Self::BackupFirst(_) => Reason::BackupFirst,
            Self::OutsideWindow(_) => Reason::OutsideWindow,
            Self::GateBefore(GateWait::Closed(..)) | Self::GateAfter(GateWait::Closed(..)) => {
                Reason::GateClosed
            }
            Self::GateBefore(_) | Self::GateAfter(_) => Reason::GateCheck,
            Self::Draining(Some(pods)) | Self::Detaching(pods) if pods.is_blocked => {
                Reason::DrainBlocked
            }
            Self::WebhookNeeded(_) => Reason::DrainBlocked,
            Self::Draining(_) | Self::Detaching(_) => Reason::Draining,
            Self::Activating(_) => Reason::Activating,
            Self::Joining(_) => Reason::Joining,
            Self::JoinFailed(..) => Reason::JoinFailed,
            Self::NodeUnhealthy(_) => Reason::NodeUnhealthy,
            Self::AwaitingLease | Self::AwaitingInspection | Self::HealthySince(_) => {
                Reason::HealthCheck
            }
        }
    }

    /// The phase of the change that waits.
    fn phase(&self) -> Phase {
        match self {
            Self::Draining(_) | Self::Detaching(_) | Self::WebhookNeeded(_) => Phase::Drain,
            Self::Activating(_)
            | Self::Joining(_)
            | Self::JoinFailed(..)
            | Self::EtcdRemovalFailed(_) => Phase::Act,
            Self::NodeUnhealthy(_)
            | Self::AwaitingLease
            | Self::AwaitingInspection
            | Self::HealthySince(_)
            | Self::GateAfter(_) => Phase::Verify,
            _ => Phase::Permit,
        }
    }

    fn awaits(&self) -> Option<Awaited> {
        match self {
            Self::Detaching(_) => Some(Awaited::Volumes),
            Self::WebhookNeeded(_) => Some(Awaited::Webhook),
            Self::GateAfter(GateWait::Soaking(Some(_))) => Some(Awaited::SoakTime),
            Self::JustRecovered(_) => Some(Awaited::NodeStatus),
            _ => None,
        }
    }

    fn gate(&self) -> Option<&String> {
        let (Self::GateBefore(wait) | Self::GateAfter(wait)) = self else {
            return None;
        };
        match wait {
            GateWait::Checking(name) | GateWait::Closed(name, _) => Some(name),
            GateWait::Soaking(_) => None,
        }
    }

    /// Whether the cluster could tolerate the change, which only waits for a workload, a window or a gate.
    pub(crate) fn is_last_step(&self) -> bool {
        matches!(
            self,
            Self::WorkloadRecovering(_)
                | Self::WorkloadUnavailable(_)
                | Self::OutsideWindow(_)
                | Self::GateBefore(_)
        )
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
            phase: Some(self.blocker.phase()),
            awaits: self.blocker.awaits(),
            gate: self.blocker.gate().cloned(),
            cause: Some(self.blocker.to_string()),
        }
    }
}

impl fmt::Display for Blocked {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        let blocker = &self.blocker;
        let Some(machine) = &self.machine else {
            return match self.change {
                Change::Remove => write!(out, "cannot remove an etcd member: {blocker}"),
                _ if blocker.is_last_step() => write!(out, "the rollout cannot end yet: {blocker}"),
                _ => write!(out, "no further updates can start: {blocker}"),
            };
        };
        let has_begun = blocker.reason().class() == BlockerClass::Restarting;
        match (self.change, blocker, has_begun) {
            (_, Blocker::NotStaged(_), _) => write!(out, "{machine} is not staged"),
            (_, Blocker::GateAfter(_), _) => write!(out, "{VERIFYING} {machine}"),
            (_, Blocker::Draining(_) | Blocker::Detaching(_) | Blocker::WebhookNeeded(_), _) => {
                write!(out, "draining {machine}")
            }
            (_, Blocker::Joining(_) | Blocker::JoinFailed(..), _) => {
                write!(out, "joining {machine}")
            }
            (Change::Update, _, true) => write!(out, "updating {machine}"),
            (Change::Update, _, false) => write!(out, "{machine} cannot be updated yet"),
            (Change::Reboot, _, true) => write!(out, "restarting {machine}"),
            (Change::Reboot, _, false) => write!(out, "{machine} cannot be restarted yet"),
            (Change::Remove, _, true) => write!(out, "removing {machine}"),
            (Change::Remove, _, false) => write!(out, "{machine} cannot leave yet"),
            (Change::Defragment, ..) => write!(out, "{machine} cannot be defragmented yet"),
            (Change::Taint, ..) => write!(out, "{machine} cannot be tainted yet"),
            (Change::Remediate, ..) => write!(out, "{machine} is not repaired"),
            (Change::Join, ..) => write!(out, "{machine} cannot join yet"),
        }?;
        write!(out, ": {blocker}")
    }
}

fn are(names: &[MachineName]) -> String {
    list(names) + if names.len() == 1 { " is" } else { " are" }
}

fn completion(change: Change) -> &'static str {
    match change {
        Change::Update => "be updated and ready",
        Change::Reboot => "finish restarting",
        Change::Remove => "leave",
        Change::Join => "join",
        Change::Remediate => "be repaired",
        Change::Taint => "be tainted",
        Change::Defragment => "be defragmented",
    }
}

/// Blocks while the record of a cluster's stop or rollback cannot be read.
pub(crate) fn unreadable_request(cluster: &KubernetesCluster) -> Option<Blocker> {
    let rollback = Stored::<Rollback>::read(cluster.annotations());
    let error = cluster.unreadable_stop().or(rollback.unreadable())?;
    Some(Blocker::RecordUnreadable("the cluster".to_owned(), error))
}

/// Blocks while any record about a machine cannot be read.
pub(crate) fn any_unreadable(machine: &MachineState) -> Option<Blocker> {
    let of_machine = || {
        Some(Blocker::RecordUnreadable(
            format!("Machine {}", machine.machine),
            machine.host.power.unreadable.clone()?,
        ))
    };
    let of_node = || {
        let node = machine.observed_node.as_ref()?;
        let error = NodeEdit::unreadable(&node.settings)?;
        Some(Blocker::RecordUnreadable(
            format!("Node {}", node.name),
            error,
        ))
    };
    unreadable(machine).or_else(of_machine).or_else(of_node)
}

/// Blocks while the record on a machine's configuration, or on one of its operations, cannot be read.
pub(crate) fn unreadable(machine: &MachineState) -> Option<Blocker> {
    let of_operation = |it: &Operation| {
        let error = it.record.unreadable.clone()?;
        Some(Blocker::RecordUnreadable(
            format!("MachineOperation {}", it.name),
            error,
        ))
    };
    let own = machine
        .record
        .unreadable
        .clone()
        .map(|it| Blocker::of_configuration(&machine.machine, it));
    own.or_else(|| machine.operations.iter().find_map(of_operation))
}

/// Blocks until the machines have finished a change; `None` if there are none.
pub(crate) fn after<'a>(
    change: Change,
    machines: impl IntoIterator<Item = &'a MachineState>,
) -> Option<Blocker> {
    names(machines).map(|names| Blocker::AnotherChangeFirst(change, names))
}

/// The names of the machines, unless there are none.
pub(crate) fn names<'a>(
    machines: impl IntoIterator<Item = &'a MachineState>,
) -> Option<Vec<MachineName>> {
    let names = Vec::from_iter(machines.into_iter().map(|it| it.machine.clone()));
    (!names.is_empty()).then_some(names)
}
