//! The record of a node's change, which the cluster controller writes, and all controllers and views read.
//!
//! The record is stored in annotations, because they survive a restore of the management cluster: on the
//! NixosConfiguration for an update or a removal, and on the MachineOperation for a restart or a reboot. The [`Drain`]
//! is on the Node, so that one write also cordons it. [`labels`](crate::labels) defines the names of these annotations
//! for other programs, and only this module uses them.

mod encoding;
mod failure;
pub mod health_check;

#[cfg(test)]
mod tests;

use std::sync::Arc;
use std::time::Duration;

use k8s_openapi::jiff::Timestamp;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::NixosConfigurationSpec;
use crate::stored;
#[doc(inline)]
pub use crate::stored::Unreadable;
pub use encoding::{health_check_patch, permit_patch};
pub use failure::{FailedStep, Failure};
use health_check::{Effect, HealthCheck};

/// The stored state of a change of one node.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct NodeChange {
    /// The kind of change, which follows from the object that has the record.
    pub kind: Kind,
    /// The spec that the machine ran before the rollout, and to which it is rolled back.
    pub previous: Option<Arc<NixosConfigurationSpec>>,
    /// The update that led to `previous`, if its rollout never finished.
    pub superseded: Option<Arc<SupersededUpdate>>,
    /// The time until which the result of the disruption check holds.
    pub permit: Option<Timestamp>,
    /// The time at which the host was told to act.
    pub changing_since: Option<Timestamp>,
    /// The time after which the host stops an activation that hangs.
    pub activation_timeout: Option<Duration>,
    /// A generation of the configuration that is expected to restart nothing.
    pub nondisruptive_generation: Option<i64>,
    /// The evidence that the node is healthy afterwards.
    pub health_check: HealthCheck,
    /// The failure of a rollout on the machine.
    pub failure: Option<Failure>,
    /// The time that the phases took. It is shown to users, and decides nothing.
    pub durations: Durations,
    /// The first annotation that cannot be read. The other fields are then incomplete, and must not be written back.
    pub unreadable: Option<Unreadable>,
}

impl Eq for NodeChange {}

/// What is needed to undo a node's update whose rollout was superseded by another one.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct SupersededUpdate {
    /// The spec that the machine ran before that update.
    pub previous: NixosConfigurationSpec,
    /// The cost of a return to that spec.
    pub undo: health_check::Undo,
    /// The major and minor version of the data of the node's etcd member before that update.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub etcd_version: Option<(u32, u32)>,
    /// Whether that update had [`Effect::KeepsToken`].
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub keeps_token: bool,
}

impl stored::Record for SupersededUpdate {
    const KIND: stored::Kind = stored::Kind::SupersededUpdate;
}

/// The kinds of changes that take a node out of service.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Kind {
    /// The machine activates another system.
    #[default]
    Update,
    /// Kubernetes is restarted on the machine.
    Restart,
    /// The host is rebooted.
    Reboot,
    /// The machine or its etcd member leaves the cluster.
    Removal,
}

/// The phases of every change, in order.
#[derive(
    Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, JsonSchema,
)]
pub enum Phase {
    /// The change waits for the disruption check.
    Permit,
    /// Pods are being evicted.
    Drain,
    /// The host is being changed.
    Act,
    /// The health check or the gates are running.
    Verify,
    /// The node returns to service, or its machine is released.
    Finish,
    /// The change has failed, and the node returns to its earlier state.
    Undo,
}

/// A drain that NICO started.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Drain {
    /// The start time.
    pub since: Timestamp,
    /// The stored form of its [kind](Self::kind).
    pub attempt: String,
    /// Whether NICO cordoned the Node; false if it was already cordoned.
    pub cordoned: bool,
}

/// The change for which a Node is drained.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum DrainKind<'a> {
    /// An update or a removal, with the hash of its rollout.
    Rollout(&'a str),
    /// A restart or a reboot, with the ID of its cause.
    Restart(&'a str),
    /// The return to the previous system.
    Rollback,
    /// A `NoExecute` taint.
    Taint,
    /// The machine is switched off or power-cycled.
    Power,
    /// A user's maintenance, or reboot of one machine.
    Maintenance,
}

impl<'a> DrainKind<'a> {
    /// Reads the stored form.
    pub fn parse(text: &'a str) -> Self {
        match text {
            "rollback" => Self::Rollback,
            "taint" => Self::Taint,
            "power" => Self::Power,
            "maintenance" => Self::Maintenance,
            _ if text == "certificates" || text.starts_with("request") => Self::Restart(text),
            hash => Self::Rollout(hash),
        }
    }

    /// The stored form.
    pub const fn as_str(self) -> &'a str {
        match self {
            Self::Rollout(id) | Self::Restart(id) => id,
            Self::Rollback => "rollback",
            Self::Taint => "taint",
            Self::Power => "power",
            Self::Maintenance => "maintenance",
        }
    }
}

impl Drain {
    /// The change for which the Node is drained.
    pub fn kind(&self) -> DrainKind<'_> {
        DrainKind::parse(&self.attempt)
    }
}

/// The durations of a machine's last update, in seconds.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Durations {
    /// From the start of the drain to the activation; `None` if the Node was not drained.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub drain: Option<i64>,
    /// From the end of the activation to the end of the health check.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub verify: Option<i64>,
}

impl stored::Record for Durations {
    const KIND: stored::Kind = stored::Kind::UpdateSeconds;
}

impl NodeChange {
    /// The phase of the change. It is not stored, because it also depends on two observations: the Node's `drain` for
    /// this change, and whether the status of the object says that the host `has_acted`.
    pub fn phase(&self, drain: Option<&Drain>, has_acted: bool) -> Phase {
        let is_verified = self.health_check.has_passed() && self.health_check.gates.is_none();
        match self.changing_since {
            _ if self.failure.is_some() => Phase::Undo,
            None if drain.is_some() => Phase::Drain,
            None => Phase::Permit,
            Some(_) if !has_acted => Phase::Act,
            Some(_) if is_verified => Phase::Finish,
            Some(_) => Phase::Verify,
        }
    }

    /// Whether the update that starts now has no healthy state to compare with.
    pub fn is_repair(&self) -> bool {
        let check = &self.health_check;
        self.changing_since.is_some()
            && self.previous.is_some()
            && check.before.is_none()
            && !check.has_passed()
    }

    /// Whether the node keeps its Pods during this update or rollback, so that it must not reboot.
    pub fn skips_drain(&self) -> bool {
        match self.failure {
            None => self.health_check.harmless,
            Some(_) => self
                .health_check
                .watch
                .iter()
                .any(|it| it.undo == health_check::Undo::Harmless),
        }
    }

    /// Whether the change has this effect.
    pub fn has(&self, effect: Effect) -> bool {
        self.health_check.effects.contains(&effect)
    }

    /// A copy of the previous spec.
    pub fn previous(&self) -> Option<NixosConfigurationSpec> {
        self.previous.as_deref().cloned()
    }

    /// The specs to which a rollback may return the machine.
    pub fn earlier_specs(&self) -> impl Iterator<Item = &NixosConfigurationSpec> {
        let oldest = self.superseded.as_deref().map(|it| &it.previous);
        self.previous.as_deref().into_iter().chain(oldest)
    }

    /// Whether the current rollout has changed the machine's system, and has not only inherited an earlier update.
    pub fn has_own_update(&self) -> bool {
        self.previous.is_some() && self.health_check.watch.iter().all(|it| !it.inherited)
    }

    /// Whether a rollout has left its previous spec, its failure or its watch.
    pub fn has_records(&self) -> bool {
        self.previous.is_some() || self.failure.is_some() || self.health_check.watch.is_some()
    }

    /// Records `previous` as the spec that the machine ran before the rollout.
    #[must_use]
    pub fn with_previous(self, previous: &NixosConfigurationSpec) -> Self {
        Self {
            previous: Some(Arc::new(previous.clone())),
            ..self
        }
    }
}
