//! The outcome of a rollout, for its metrics.

use k8s_openapi::jiff::Timestamp;
use nico_api::condition;
use nico_api::kubernetes_cluster::{KubernetesClusterStatus, conditions as kind};
use nico_api::reason::ClusterReason;

/// The outcome of a rollout.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Outcome {
    /// Every node runs the target revision.
    Finished,
    /// The rollout stopped because a node failed.
    Failed,
    /// The change of the Kubernetes version was refused.
    Refused,
    /// A newer target revision replaced this one.
    Superseded,
}

/// The result of a rollout that is no longer in progress.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct RolloutResult {
    /// The outcome of the rollout.
    pub outcome: Outcome,
    /// Duration in seconds, if the rollout finished.
    pub finished_after: Option<f64>,
}

impl Outcome {
    /// Every outcome.
    pub(crate) const ALL: &'static [Self] = &[
        Self::Finished,
        Self::Failed,
        Self::Refused,
        Self::Superseded,
    ];

    /// Returns the value of the metric label `outcome`.
    pub(crate) const fn as_str(self) -> &'static str {
        match self {
            Self::Finished => "finished",
            Self::Failed => "failed",
            Self::Refused => "refused",
            Self::Superseded => "superseded",
        }
    }
}

/// Returns the result of the rollout that stopped with this status change, if any.
pub(crate) fn rollout_result(
    before: &KubernetesClusterStatus,
    after: &KubernetesClusterStatus,
    now: Timestamp,
) -> Option<RolloutResult> {
    if !condition::is_true(&before.conditions, kind::ROLLING_OUT) {
        return None;
    }
    let rollout = before.rollout.as_ref()?;
    let target = |status: &KubernetesClusterStatus| {
        let rollout = status.rollout.as_ref()?;
        Some((rollout.target_commit.clone(), rollout.target_hash.clone()))
    };
    let rolling = condition::find(&after.conditions, kind::ROLLING_OUT)?;
    let outcome = match ClusterReason::parse(&rolling.reason) {
        _ if target(before) != target(after) => Outcome::Superseded,
        Some(ClusterReason::Finished) => Outcome::Finished,
        Some(ClusterReason::NodeFailed) => Outcome::Failed,
        Some(ClusterReason::VersionChangeRefused) => Outcome::Refused,
        _ => return None,
    };
    let duration = rollout
        .started_at
        .as_ref()
        .map(|started| now.duration_since(started.0).as_secs_f64());
    Some(RolloutResult {
        outcome,
        finished_after: duration.filter(|_| outcome == Outcome::Finished),
    })
}
