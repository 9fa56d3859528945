//! Decides when a cluster is reconciled again.

use std::time::Duration;

use k8s_openapi::jiff::Timestamp;
use nico_api::kubernetes_cluster::{Change, KubernetesClusterStatus};
use nico_api::reason::{BlockerClass, BlockerReason};

use crate::action::Action;
use crate::observed::{Comparison, Observed, Workload};
use crate::role::Role;

use crate::plan::known::readiness::MachineState;

use crate::plan::known::readiness;
use crate::plan::steps::assessment::Assessment;
use crate::plan::steps::rollout;

/// The requeue intervals of a cluster.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Intervals {
    /// The interval while Nodes or the kubeconfig are expected soon, or a change is in progress.
    pub starting: Duration,
    /// The interval while the cluster is not ready for another reason.
    pub unready: Duration,
    /// The interval while the cluster is ready.
    pub ready: Duration,
}

impl Default for Intervals {
    fn default() -> Self {
        Self {
            starting: Duration::from_secs(1),
            unready: Duration::from_secs(10),
            ready: Duration::from_secs(30),
        }
    }
}

/// The requeue interval. The workload cluster triggers no reconcile, so new Nodes and the kubeconfig are found
/// only by polling. Polling is fast for the first three minutes in which the cluster is not ready.
pub(crate) fn requeue_after(
    observed: &Observed,
    assessment: &Assessment,
    status: &KubernetesClusterStatus,
    intervals: &Intervals,
    now: Timestamp,
) -> Duration {
    const STARTING: i64 = 180;
    let ready = nico_api::condition::find(
        &status.conditions,
        nico_api::kubernetes_cluster::conditions::READY,
    );
    let is_waited_for = |blocked: &rollout::Blocked| match blocked.blocker.reason() {
        BlockerReason::Paused
        | BlockerReason::RecordUnreadable
        | BlockerReason::SettingNotApproved
        | BlockerReason::TaintNotApproved
        | BlockerReason::RemovedApiInUse
        | BlockerReason::OutsideWindow
        | BlockerReason::WorkloadUnavailable
        | BlockerReason::GateClosed => false,
        BlockerReason::GateCheck | BlockerReason::WorkloadRecovering => true,
        other => {
            other.class() == BlockerClass::ChangingMembership
                || matches!(blocked.change, Change::Reboot | Change::Taint)
        }
    };
    let drains = |(_, step): &(_, rollout::Move)| {
        matches!(
            step,
            rollout::Move::Act(
                Action::DrainNode { .. } | Action::EvictPod { .. } | Action::RestoreNode { .. }
            ) | rollout::Move::Taint(..)
        )
    };
    if assessment.rollout.blocked.iter().any(is_waited_for)
        || assessment.rollout.moves.iter().any(drains)
        || !observed.pod_tests.is_empty()
            && status
                .pod_tests
                .iter()
                .flat_map(|it| &it.pending)
                .any(|it| it.problems.is_empty())
        || observed.restore.is_some()
        || observed.comparison == Comparison::Running
    {
        return intervals.starting;
    }
    if ready.is_some_and(|ready| ready.status == "True") {
        let mut blocked = assessment.rollout.blocked.iter();
        let is_gated = blocked.any(|it| it.blocker.reason() == BlockerReason::GateClosed);
        let is_watched = (assessment.members.iter()).any(MachineState::is_watched_after_rollout);
        return match observed.workload {
            _ if is_gated || is_watched => intervals.unready,
            Workload::Unreachable { .. } => intervals.unready,
            Workload::NotQueried | Workload::Reachable(_) => intervals.ready,
        };
    }
    let applied = |member: &MachineState| {
        member.role == Role::ControlPlane
            && member.configuration == readiness::ConfigurationState::Applied
    };
    let is_polled = assessment.members.iter().any(applied)
        || matches!(observed.workload, Workload::Reachable(_));
    if !assessment.rollout.in_progress.is_empty() {
        return intervals.starting;
    }
    let since = ready.map_or(0, |ready| {
        now.as_second() - ready.last_transition_time.0.as_second()
    });
    let is_unreachable = observed.workload.is_long_unreachable(now);
    if is_polled && !is_unreachable && since < STARTING {
        intervals.starting
    } else {
        intervals.unready
    }
}
