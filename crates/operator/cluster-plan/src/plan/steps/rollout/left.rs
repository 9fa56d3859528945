//! The Pods that a drain has yet to move, and what their budgets and grace periods mean for it.

use std::collections::BTreeMap;
use std::time::Duration;

use k8s_openapi::jiff::Timestamp;
use nico_api::duration::has_elapsed;
use nico_drain::{DrainedPod, Policy, Remaining};

use super::RolloutInput;
use super::drain::left_pods;
use super::evictions::{self, Hold};
use crate::observed::pods::Resident;
use crate::plan::known::readiness::MachineState;

/// The interval at which the eviction of a Pod under a budget is requested, as by `kubectl drain`.
const REQUEST_INTERVAL: Duration = Duration::from_secs(5);

/// The time after a Pod's grace period in which its kubelet kills and removes it.
const KILL_TIME: Duration = Duration::from_secs(30);

pub(super) fn policy(input: &RolloutInput<'_>) -> Policy {
    let drain = &input.strategy.drain;
    Policy {
        force: (drain.force, "rollout.drain.force"),
        delete_empty_dir_data: (
            drain.delete_empty_dir_data,
            "rollout.drain.deleteEmptyDirData",
        ),
    }
}

/// The Pods that a drain has yet to move.
pub(super) struct Left<'a> {
    input: &'a RolloutInput<'a>,
    pub(super) all: Vec<DrainedPod>,
    residents: BTreeMap<&'a str, &'a Resident>,
    pub(super) holds: BTreeMap<String, Hold>,
}

impl<'a> Left<'a> {
    pub(super) fn of(input: &'a RolloutInput<'a>, machine: &MachineState) -> Option<Self> {
        let residents = evictions::residents(input, machine);
        Some(Self {
            input,
            all: left_pods(input, machine)?,
            residents: residents.map(|it| (it.uid.as_str(), it)).collect(),
            holds: evictions::holds(input, machine),
        })
    }

    /// The Pods that NICO itself does not hold back.
    pub(super) fn free(&self) -> Vec<DrainedPod> {
        let free = self
            .all
            .iter()
            .filter(|it| !self.holds.contains_key(&it.uid));
        free.cloned().collect()
    }

    fn is_blocked(&self, pod: &DrainedPod) -> bool {
        Remaining::of(std::slice::from_ref(pod), policy(self.input)).is_blocked
    }

    /// Whether a setting forbids the eviction, so that the drain cannot end without a user.
    fn is_forbidden(&self, pod: &DrainedPod) -> bool {
        self.is_blocked(&DrainedPod {
            held_by: None,
            ..pod.clone()
        })
    }

    /// Whether a Pod keeps running because another one is blocked. That spares a Pod without another Node, unless the blocked
    /// one may be waiting for it: CloudNativePG moves its primary only after the replicas beside it.
    pub(super) fn is_spared(&self, pod: &DrainedPod) -> bool {
        let resident = |it: &DrainedPod| self.residents.get(it.uid.as_str());
        let owner = |it| resident(it).and_then(|it| it.owner.as_ref());
        let can_move = resident(pod).is_some_and(|it| !it.is_pinned && it.ends_job.is_none());
        let mut blocked = self
            .all
            .iter()
            .filter(|it| !goes_last(it) && self.is_blocked(it));
        blocked.any(|other| {
            let is_sibling = owner(pod).is_some() && owner(pod) == owner(other);
            self.is_forbidden(other) || !can_move && !is_sibling
        })
    }

    /// The Pods under a budget whose eviction is requested now. The API enforces the budget, and some operators move their Pod
    /// when a webhook sees the request.
    pub(super) fn requested(&self) -> Vec<DrainedPod> {
        let is_due = |pod: &DrainedPod| {
            let asked = self.asked_at(pod);
            asked.is_none_or(|it| has_elapsed(it, REQUEST_INTERVAL, self.input.now))
        };
        let mut pods = self.free();
        let is_hopeless = pods.iter().any(|it| self.is_forbidden(it));
        pods.retain(|it| !is_hopeless && self.is_blocked(it) && is_due(it));
        pods
    }

    fn asked_at(&self, pod: &DrainedPod) -> Option<Timestamp> {
        self.input
            .workload
            .view()?
            .pods
            .asked
            .get(&pod.uid)
            .copied()
    }

    /// Whether each Pod is ending within its grace period, or has had no chance to leave because NICO has held it.
    pub(super) fn are_on_their_way(&self) -> bool {
        let is_on_its_way = |pod: &DrainedPod| {
            let resident = self.residents.get(pod.uid.as_str());
            resident.is_some_and(|it| match (it.ends_at, self.holds.get(&pod.uid)) {
                (Some(end), _) => !has_elapsed(end, KILL_TIME, self.input.now),
                (None, Some(hold)) => !hold.needs_user,
                (None, None) => !self.is_blocked(pod) && self.asked_at(pod).is_none(),
            })
        };
        !self.all.is_empty() && self.all.iter().all(is_on_its_way)
    }
}

/// Whether the Pod's budget may be waiting for the other evictions. Longhorn protects its instance managers until
/// the volumes of the Node are detached.
fn goes_last(pod: &DrainedPod) -> bool {
    pod.name.starts_with("instance-manager-")
}
