//! The report of `nico plan`. Its JSON form is part of the API.

mod build;

use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;
use nico_api::explanation::Explanation;
use nico_api::kubernetes_cluster::{BlockerStatus, Revision, RolloutOrder};
use nico_cluster_plan::plan::rollout::Order;
use nico_terminal::tree::Tone;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

pub use build::of;

/// The output of `nico plan`.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct PlanReport {
    /// Time at which the state was read.
    pub observed_at: Time,
    /// URL of the API from which the state was read.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub api: Option<String>,
    /// Namespace of the cluster.
    pub namespace: String,
    /// Name of the cluster.
    pub name: String,
    /// The state of the cluster in words, as the operator last reported it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub explanation: Option<Explanation>,
    /// The desired revision. Absent while the Git source is unresolved.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub target: Option<Revision>,
    /// The order in which the roles are updated. Absent until the order has been determined.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub order: Option<OrderReport>,
    /// The state of the rollout.
    pub state: PlanState,
    /// The actions that the controller would perform now, in order. If one fails, the rest are
    /// skipped.
    pub steps: Vec<StepReport>,
    /// Explanations of what the controller is waiting for.
    pub waits_for: Vec<String>,
    /// Blockers that delay changes, as in the cluster's `status.blockers`.
    #[serde(default)]
    pub blockers: Vec<BlockerStatus>,
    /// Machines that remain to be updated after these steps, in order.
    pub later: Vec<String>,
    /// What the drains would do to the Pods that run now: those of the machines that are about to change, or else of all.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub drains: Vec<String>,
    /// Additional notes.
    pub remarks: Vec<String>,
    /// Requeue interval in seconds. A watch event can trigger a reconcile earlier.
    pub look_again_seconds: u64,
}

/// The order in which the roles are updated.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct OrderReport {
    /// `WorkersFirst` or `ControlPlaneFirst`.
    pub first: RolloutOrder,
    /// Explanation of the order.
    pub why: String,
}

/// One action that the controller would perform.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct StepReport {
    /// The machine that the action affects.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub machine: Option<String>,
    /// Description of the action.
    pub what: String,
    /// Explanation of why the action is needed.
    pub why: String,
}

/// The state of a cluster's rollout.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize, JsonSchema)]
pub enum PlanState {
    /// Every machine runs the desired revision, or is joining with it.
    Settled,
    /// A new revision is being staged. No machine has been changed yet.
    Staging,
    /// Machines are being updated in turn.
    Changing,
    /// The cluster cannot tolerate the disruption of the next machine.
    Unhealthy,
    /// The next update waits for a maintenance window.
    OutsideWindow,
    /// The next update waits for a gate.
    GateClosed,
    /// A removal or a critical setting waits for `nico approve`.
    AwaitingApproval,
    /// Pods cannot be evicted from the node that is being drained.
    DrainBlocked,
    /// The remaining machines run the desired revision, and others are being removed.
    Leaving,
    /// The cluster is paused, so no update is started.
    Paused,
    /// A machine failed, and the rollout stopped.
    Failed,
    /// The change of the Kubernetes version is refused.
    Refused,
    /// The cluster is being deleted.
    Deleting,
    /// A user has stopped the cluster, and it has not returned.
    Stopped,
}

impl PlanReport {
    /// Whether there is nothing to do and nothing to wait for.
    pub fn is_settled(&self) -> bool {
        self.state == PlanState::Settled && self.steps.is_empty() && self.waits_for.is_empty()
    }
}

impl OrderReport {
    /// Converts the planner's order.
    pub(super) fn of(order: &Order) -> Self {
        Self {
            first: order.first,
            why: order.why.clone(),
        }
    }

    /// Describes the order and its reason.
    pub fn describe(&self) -> String {
        let order = match self.first {
            RolloutOrder::ControlPlaneFirst => "the control plane is updated first",
            RolloutOrder::WorkersFirst | RolloutOrder::Auto => "workers are updated first",
        };
        format!("{order}, because {}", self.why)
    }
}

impl PlanState {
    /// Describes the state.
    pub fn describe(self) -> &'static str {
        match self {
            Self::Settled => "no rollout is in progress",
            Self::Staging => "the new revision is being staged; no machine has been changed yet",
            Self::Changing => "a rollout is in progress",
            Self::Unhealthy => "the cluster cannot tolerate the loss of another machine",
            Self::OutsideWindow => "the rollout waits for a maintenance window",
            Self::AwaitingApproval => "a change waits for your approval",
            Self::GateClosed => "the rollout waits for a gate",
            Self::DrainBlocked => "the drain is blocked: Pods cannot be evicted",
            Self::Leaving => "machines are being removed from the cluster in turn",
            Self::Paused => "the rollout is paused",
            Self::Failed => "the rollout stopped because a machine failed",
            Self::Refused => "the Kubernetes version change is refused",
            Self::Stopped => "nothing is rolled out or repaired until the cluster has started",
            Self::Deleting => "the cluster is being deleted",
        }
    }

    /// Returns the display style of the state.
    pub(super) fn tone(self) -> Tone {
        match self {
            Self::Settled => Tone::Good,
            Self::Staging
            | Self::Changing
            | Self::Leaving
            | Self::Deleting
            | Self::Stopped
            | Self::Paused
            | Self::AwaitingApproval
            | Self::OutsideWindow => Tone::Busy,
            Self::Unhealthy
            | Self::GateClosed
            | Self::DrainBlocked
            | Self::Failed
            | Self::Refused => Tone::Bad,
        }
    }
}
