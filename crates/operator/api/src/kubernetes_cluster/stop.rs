//! The request to stop a cluster, and its progress.

use std::collections::BTreeMap;

use k8s_openapi::jiff::Timestamp;
use kube::ResourceExt;
use serde::{Deserialize, Serialize};

use super::KubernetesCluster;
use crate::labels;
use crate::node_change::Unreadable;

/// The value of [`labels::STOP`].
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
}

impl KubernetesCluster {
    /// The error of a record that leaves open whether the cluster is stopped.
    pub fn unreadable_stop(&self) -> Option<Unreadable> {
        Unreadable::of::<Stop>(self.annotations(), labels::STOP)
    }

    /// The stop that is in effect.
    pub fn stop(&self) -> Option<Stop> {
        let stop: Stop = serde_json::from_str(self.annotations().get(labels::STOP)?).ok()?;
        (Some(&stop.uid) == self.metadata.uid.as_ref()).then_some(stop)
    }
}
