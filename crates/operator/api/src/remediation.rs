//! The automatic repair of unhealthy nodes: its settings, and its record on a Machine.

use k8s_openapi::apimachinery::pkg::util::intstr::IntOrString;
use k8s_openapi::jiff::Timestamp;
use kube::ResourceExt;
use kube::core::Duration;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::machine::Machine;
use crate::machine::conditions::NEEDS_CLEANUP;
use crate::stored::{self, Stored};
use crate::{condition, labels};

/// Settings for the repair of unhealthy nodes.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Remediation {
    /// Time for which a Node has to be unhealthy before the first step.
    #[serde(
        default = "five_minutes",
        deserialize_with = "crate::duration::deserialize"
    )]
    #[schemars(schema_with = "crate::schema::duration")]
    pub unhealthy_timeout: Duration,
    /// Time that a node has to recover after each step. It must cover a boot.
    #[serde(
        default = "five_minutes",
        deserialize_with = "crate::duration::deserialize"
    )]
    #[schemars(schema_with = "crate::schema::duration")]
    pub step_timeout: Duration,
    /// Number or percentage of unhealthy nodes above which nothing is repaired. One is always allowed.
    #[serde(default = "default_max_unhealthy")]
    #[schemars(schema_with = "crate::schema::number_or_percentage")]
    pub max_unhealthy: IntOrString,
    /// Number of times that a node is repaired again if it fails within an hour of its last repair.
    #[serde(default = "default_max_retry")]
    #[schemars(range(min = 0, max = 100))]
    pub max_retry: i32,
}

fn five_minutes() -> Duration {
    std::time::Duration::from_mins(5).into()
}

fn default_max_unhealthy() -> IntOrString {
    IntOrString::String("40%".to_owned())
}

fn default_max_retry() -> i32 {
    2
}

/// The steps of a remediation, in order.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum Step {
    /// Kubernetes is restarted.
    Restart,
    /// The host is rebooted.
    Reboot,
    /// The power is cut.
    PowerOff,
    /// The power returns.
    PowerOn,
    /// A spare is switched on.
    WakeSpare,
    /// The power is cut for good.
    Fence,
    /// The machine leaves the cluster, and keeps its disk.
    Replace,
}

impl Step {
    /// Says what NICO does about the unhealthy `machine`.
    pub fn describe(self, machine: &str) -> String {
        match self {
            Self::Restart => format!("restarting Kubernetes on the unhealthy node {machine}"),
            Self::Reboot => format!("rebooting the unhealthy node {machine}"),
            Self::PowerOff => format!("switching off the unhealthy node {machine}"),
            Self::PowerOn => format!("switching {machine} on again"),
            Self::WakeSpare => format!("switching on a spare for {machine}"),
            Self::Fence => format!("switching off {machine} before it is replaced"),
            Self::Replace => format!("replacing {machine} with a spare; its disk is kept"),
        }
    }
}

/// The value of [`labels::REMEDIATION`].
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct Record {
    /// Name of the cluster.
    pub cluster: String,
    /// The beginning of the current failure; `None` while the node is healthy.
    pub unhealthy_since: Option<Timestamp>,
    /// The last step, and its time.
    pub last: Option<(Step, Timestamp)>,
    /// The number of recent failures that have led to a step.
    pub repairs: i32,
    /// Whether the state of the cluster forbids the next step.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub suspended: bool,
    /// The end of the last suspension, from which the timeouts count anew.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub resumed_at: Option<Timestamp>,
    /// Whether the power cycle was skipped, because the device could not be used.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub skipped_cut: bool,
    /// The other machines that were not serving when the power was cut.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub down_before: Vec<String>,
    /// The boot ID of the host, while it responds. It is empty if the host has reported none.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub boot_id: Option<String>,
    /// The number of times that the host has booted or begun to respond during the current failure, and the last time.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub returns: Option<(u32, Timestamp)>,
}

impl stored::Record for Record {
    const KIND: stored::Kind = stored::Kind::Remediation;
}

impl Record {
    /// Reads the record of a machine; an empty one if it has none.
    pub fn of(machine: &Machine) -> Self {
        Stored::read(machine.annotations())
            .valid()
            .unwrap_or_default()
    }

    /// Returns the cluster that has replaced a machine, if that runs again with its old system and no user is working on it.
    pub fn returned_to(machine: &Machine) -> Option<String> {
        let is_back = machine.responds()
            && !machine.has_configuration()
            && !machine.is_in_maintenance()
            && machine.label(labels::CLUSTER).is_none()
            && machine.status.iter().any(|it| {
                it.recorded_configuration.is_some()
                    && condition::is_true(&it.conditions, NEEDS_CLEANUP)
            });
        let record = is_back.then(|| Self::of(machine))?;
        (record.step() == Some(Step::Replace)).then_some(record.cluster)
    }

    /// The value of the annotation; `None` if there is nothing to remember.
    pub fn to_json(&self) -> Option<String> {
        (self.unhealthy_since.is_some() || self.last.is_some())
            .then(|| serde_json::json!(self).to_string())
    }

    /// Whether the remediation knows that the host responds with this boot ID.
    pub fn knows_boot(&self, boot_id: &str) -> bool {
        (self.boot_id.as_deref()).is_some_and(|known| known.is_empty() || known == boot_id)
    }

    /// The last step, if it belongs to the current failure.
    pub fn step(&self) -> Option<Step> {
        let ((step, at), since) = self.last.zip(self.unhealthy_since)?;
        (at >= since).then_some(step)
    }
}
