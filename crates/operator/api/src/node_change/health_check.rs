//! The evidence that a node is healthy after a change.
//!
//! A Node stays Ready for 50 s after its kubelet has stopped, so its status proves nothing about a
//! change that has just finished. To pass the check, the kubelet has to renew its Lease after the
//! change, and keep renewing it while the node stays healthy. Lease times are only compared with each
//! other, so the clocks of operator and node need not agree.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use k8s_openapi::jiff::Timestamp;
use serde::{Deserialize, Serialize};

use super::Failure;
use crate::duration::has_elapsed;
use crate::stored;

/// The time within which a kubelet must renew its Lease to pass the check. By default a kubelet
/// renews its Lease every 10 s.
const LEASE_TIMEOUT: Duration = Duration::from_secs(60);

/// The progress of a health check, stored in an annotation.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct HealthCheck {
    /// The version that the kubelet has to report, if it is known.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub kubelet_version: Option<String>,
    /// The Node's boot ID when it became healthy. The check starts over after a reboot, because a kubelet
    /// that fails soon after each start still renews its Lease once.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub boot_id: Option<String>,
    /// The state of the node before its update; `None` if it did not serve then, or was only rebooted.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub before: Option<Baseline>,
    /// The runs of the components when the node became healthy. The check starts over if one of them ends.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub runs: Option<Runs>,
    /// The check of the gates, which follows this one; `None` once it has passed, or if there is none.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub gates: Option<Box<GateCheck>>,
    /// Whether the change is harmless, and so is part of a wave.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub harmless: bool,
    /// Whether one healthy observation with a renewed Lease is enough, because another node of this role has passed that change.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub brief: bool,
    /// What the update does besides replacing the node's system.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub effects: BTreeSet<Effect>,
    /// The part that stays until the watch ends, in an annotation of its own; `None` if the system stays as it is.
    #[serde(skip)]
    pub watch: Option<Box<Watch>>,
    /// The evidence so far.
    #[serde(flatten)]
    pub phase: Phase,
}

impl stored::Record for HealthCheck {
    const KIND: stored::Kind = stored::Kind::HealthCheck;
}

/// The watch over an updated node.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct Watch {
    /// What a return to the previous system would mean.
    pub undo: Undo,
    /// Whether the update was that of an earlier commit, and so says nothing about the current one.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub inherited: bool,
    /// The ID of the boot in which the node was last seen serving.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub boot_id: Option<String>,
    /// The time since which the node has been down although its host responds.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub down_since: Option<Timestamp>,
    /// The end of the watch, once the rollout has ended.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub until: Option<Timestamp>,
    /// The major and minor version of the data of the node's etcd member before the update.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub etcd_version: Option<(u32, u32)>,
}

impl stored::Record for Watch {
    const KIND: stored::Kind = stored::Kind::Watch;
}

/// The cost of undoing an update, from low to high.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum Undo {
    /// Pods keep running.
    Harmless,
    /// The node has to be drained.
    #[default]
    Disruptive,
    /// Kubernetes does not support the change of the minor version, once other nodes may have followed.
    Unsupported,
}

/// An effect of an update. The staged system that shows it is gone once it is activated.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum Effect {
    /// A setting changes that acts on the whole cluster.
    ClusterWide,
    /// A rollback would destroy data.
    Irreversible,
    /// A setting changes that workers read when they start.
    OutdatesWorkers,
    /// Kubernetes restarts on this worker, to read such a setting. It is recorded before the worker's turn.
    Restart,
    /// The node gets a join token that the cluster already has, and keeps it in a rollback.
    KeepsToken,
}

/// The evidence that a health check has collected.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "phase")]
pub enum Phase {
    /// The node has not been observed since its change.
    #[default]
    Pending,
    /// The kubelet has not renewed its Lease yet, or the node is unhealthy.
    AwaitingLease {
        /// The operator's time when the wait began.
        since: Timestamp,
        /// The Lease's `renewTime` at that moment.
        lease: Option<Timestamp>,
    },
    /// The node is healthy, but not yet for long enough.
    Healthy {
        /// The operator's time when the node became healthy.
        since: Timestamp,
        /// The Lease's `renewTime` at that moment.
        lease: Timestamp,
    },
    /// The node has stayed healthy, or the change did not touch its system.
    Passed,
}

/// The current run of each component, by name.
pub type Runs = BTreeMap<String, String>;

/// The state of a node before its update.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Baseline {
    /// The components that worked.
    pub working: BTreeSet<String>,
    /// The components that were down, or did not stay up for long enough to pass a check.
    pub broken: BTreeSet<String>,
    /// The tests among the broken components.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub skipped: Vec<String>,
}

/// The progress of the check, stored with the node's health check.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct GateCheck {
    /// The time at which the node returned to service.
    pub began: Option<Timestamp>,
    /// The time since which all gates have been open.
    pub open_since: Option<Timestamp>,
    /// The gates that are or were closed, by name.
    pub closed: BTreeMap<String, Closed>,
    /// The failure, once a gate has exceeded its timeout.
    pub failure: Option<Failure>,
}

/// The time for which a gate has been closed.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Closed {
    /// The start of the current period.
    pub since: Option<Timestamp>,
    /// The seconds of earlier periods.
    pub seconds: u64,
}

/// One observation of a node whose change has finished.
#[derive(Clone, Copy, Debug)]
pub struct Sample {
    /// The operator's time.
    pub now: Timestamp,
    /// The `renewTime` of the node's Lease.
    pub lease: Option<Timestamp>,
    /// Whether the Node is healthy and, on a control plane node, also the API server and etcd member.
    pub is_healthy: bool,
}

impl HealthCheck {
    /// Parses the annotation. A missing or unreadable one starts the check from the beginning.
    pub fn parse(annotation: Option<&String>) -> Self {
        let parsed = annotation.and_then(|text| serde_json::from_str(text).ok());
        parsed.unwrap_or_default()
    }

    /// The value of the annotation.
    pub fn to_json(&self) -> String {
        serde_json::to_string(self).expect("strings and timestamps always serialize")
    }

    /// Whether the node counts as healthy.
    pub fn has_passed(&self) -> bool {
        self.phase == Phase::Passed
    }
}

impl Phase {
    /// The phase after a sample. The node has to stay healthy for `min_healthy`.
    pub fn after(self, sample: Sample, min_healthy: Duration) -> Self {
        let Sample { now, .. } = sample;
        let awaiting = Self::AwaitingLease {
            since: now,
            lease: sample.lease,
        };
        let healthy_from = |lease| match min_healthy.is_zero() {
            true => Self::Passed,
            false => Self::Healthy { since: now, lease },
        };
        match (self, sample.lease.filter(|_| sample.is_healthy)) {
            (Self::Pending, _) | (Self::Healthy { .. }, None) => awaiting,
            (Self::AwaitingLease { lease: before, .. }, Some(lease)) if before != Some(lease) => {
                healthy_from(lease)
            }
            // The node's clock was set back.
            (Self::Healthy { lease: first, .. }, Some(lease)) if lease < first => {
                healthy_from(lease)
            }
            (
                Self::Healthy {
                    since,
                    lease: first,
                },
                Some(lease),
            ) if has_elapsed(since, min_healthy, now) && has_elapsed(first, min_healthy, lease) => {
                Self::Passed
            }
            _ => self,
        }
    }

    /// Whether the kubelet should have renewed its Lease by now.
    pub fn is_lease_overdue(self, min_healthy: Duration, now: Timestamp) -> bool {
        match self {
            Self::Pending | Self::Passed => false,
            Self::AwaitingLease { since, .. } => has_elapsed(since, LEASE_TIMEOUT, now),
            Self::Healthy { since, .. } => has_elapsed(since, min_healthy + LEASE_TIMEOUT, now),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn at(second: i64) -> Timestamp {
        Timestamp::from_second(second).unwrap()
    }

    /// Whether a check passes with samples of (operator's time, Lease's time, healthy).
    fn passes(min_healthy: u64, samples: &[(i64, i64, bool)]) -> bool {
        let next = |phase: Phase, &(now, lease, is_healthy): &(i64, i64, bool)| {
            let sample = Sample {
                now: at(now),
                lease: Some(at(lease)),
                is_healthy,
            };
            phase.after(sample, Duration::from_secs(min_healthy))
        };
        samples.iter().fold(Phase::Pending, next) == Phase::Passed
    }

    #[test]
    fn a_ready_node_does_not_pass_until_its_lease_is_renewed() {
        assert!(!passes(0, &[(0, -3, true), (1, -3, true), (45, -3, true)]));
        assert!(passes(0, &[(0, -3, true), (8, 7, true)]));
    }

    #[test]
    fn the_kubelet_has_to_keep_renewing_its_lease() {
        assert!(passes(30, &[(0, 0, true), (10, 10, true), (40, 40, true)]));
        assert!(!passes(30, &[(0, 0, true), (10, 10, true), (45, 20, true)]));
    }

    #[test]
    fn an_unhealthy_sample_restarts_the_timer() {
        let mut samples = vec![(0, 0, true), (10, 10, true), (30, 30, false)];
        samples.extend([(40, 40, true), (60, 60, true)]);
        assert!(!passes(30, &samples));
        samples.push((70, 70, true));
        assert!(passes(30, &samples));
    }

    #[test]
    fn the_nodes_clock_may_be_wrong_or_jump() {
        assert!(passes(
            30,
            &[(0, 900, true), (10, 910, true), (40, 940, true)]
        ));
        assert!(!passes(
            30,
            &[(0, 0, true), (10, 10, true), (20, 900, true)]
        ));
        let set_back = [
            (0, 900, true),
            (10, 910, true),
            (20, 20, true),
            (50, 50, true),
        ];
        assert!(passes(30, &set_back));
    }

    #[test]
    fn the_annotation_keeps_its_format() {
        let text = r#"{"kubeletVersion":"1.34.3","phase":"Healthy","since":"1970-01-01T00:00:05Z","lease":"1970-01-01T00:00:04Z"}"#;
        assert_eq!(HealthCheck::parse(Some(&text.to_owned())).to_json(), text);
    }
}
