//! The request to stop a cluster, and its progress.

use std::collections::BTreeMap;

use k8s_openapi::jiff::Timestamp;
use kube::ResourceExt;
use serde::{Deserialize, Serialize};

use super::KubernetesCluster;
use crate::stored::{self, Stored, Unreadable};

/// The value of [`STOP`](crate::labels::STOP).
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct Stop {
    /// The UID of the cluster, so that a copy of the annotation shuts nothing down.
    pub uid: String,
    /// The time of the request.
    pub requested_at: Timestamp,
    /// The time by which all hosts should be off.
    pub deadline: Timestamp,
    /// The time at which the last host was told to power off.
    pub stopped_at: Option<Timestamp>,
    /// The machines that were shut down, each with the ID of the boot that has ended.
    pub hosts: BTreeMap<String, String>,
    /// The backup or the shutdowns that have failed, one sentence each.
    pub problems: Vec<String>,
    /// The time of `nico start`, or at which NICO saw the control plane return.
    pub started_at: Option<Timestamp>,
    /// The time at which the first host was told to power off.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub halting_since: Option<Timestamp>,
    /// The time of `nico stop --cancel`. The operator removes it if that was too late.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub canceled_at: Option<Timestamp>,
}

impl stored::Record for Stop {
    const KIND: stored::Kind = stored::Kind::Stop;
}

/// The phases of a stop.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum StopPhase {
    /// etcd is backed up, and the Pods end. The stop can still be canceled.
    EndingPods,
    /// The hosts are told to power off.
    ShuttingDown,
    /// The hosts are off, or about to be.
    Stopped,
    /// NICO waits for the hosts to boot.
    Starting,
    /// After a cancellation, the hosts drop their timers and start Kubernetes again.
    Canceling,
    /// After a cancellation, NICO waits for the Nodes.
    Resuming,
}

impl Stop {
    /// The current phase.
    pub fn phase(&self) -> StopPhase {
        match (self.stopped_at, self.canceled_at, self.started_at) {
            (Some(_), _, Some(_)) => StopPhase::Starting,
            (Some(_), _, None) => StopPhase::Stopped,
            (None, Some(_), Some(_)) => StopPhase::Resuming,
            (None, Some(_), None) => StopPhase::Canceling,
            (None, None, _) if self.halting_since.is_some() => StopPhase::ShuttingDown,
            (None, None, _) => StopPhase::EndingPods,
        }
    }
}

impl StopPhase {
    /// Whether the operator has to act before the deadline.
    pub fn has_deadline(self) -> bool {
        matches!(
            self,
            Self::EndingPods | Self::ShuttingDown | Self::Canceling
        )
    }
}

impl KubernetesCluster {
    /// The error of a record that leaves open whether the cluster is stopped.
    pub fn unreadable_stop(&self) -> Option<Unreadable> {
        Stored::<Stop>::read(self.annotations()).unreadable()
    }

    /// The stop that is in effect.
    pub fn stop(&self) -> Option<Stop> {
        let stop: Stop = Stored::read(self.annotations()).valid()?;
        (Some(&stop.uid) == self.metadata.uid.as_ref()).then_some(stop)
    }
}
