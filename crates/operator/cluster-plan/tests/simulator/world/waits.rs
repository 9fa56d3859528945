//! The waits that a spec asks for: maintenance windows, a gate, a soak time and drains without a timeout.

use kube::ResourceExt;
use nico_api::kubernetes_cluster::{DrainTimeoutPolicy, MaintenanceScope, Override};
use nico_api::labels;
use nico_api::nixos_configuration::RebootPolicy;
use nico_api::reason::BlockerReason;
use proptest::prelude::*;
use serde_json::json;

use super::{World, at};
use crate::commits::Part;
use crate::events::{Component, Quality};

/// The minute of each hour at which its window closes.
const WINDOW_END: i64 = 48;

/// Seconds after the start of a node for which the gate is closed, as by storage that resyncs.
const RESYNC: i64 = 50;

/// The settings of one cluster.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Waits {
    pub(crate) has_gate: bool,
    pub(crate) waits_for_drains: bool,
    /// With the scope `Reboots`, every commit needs a reboot.
    pub(crate) window: Option<MaintenanceScope>,
}

pub(crate) fn any_waits() -> impl Strategy<Value = Waits> {
    let scope = prop_oneof![2 => Just(MaintenanceScope::All), 1 => Just(MaintenanceScope::Reboots)];
    let often = || prop::bool::weighted(0.8);
    (often(), often(), prop::option::weighted(0.8, scope)).prop_map(
        |(has_gate, waits_for_drains, window)| Waits {
            has_gate,
            waits_for_drains,
            window,
        },
    )
}

impl World {
    pub(super) fn configure(&mut self, number: usize, waits: Waits) {
        let rollout = self
            .cluster(number)
            .object
            .spec
            .rollout
            .get_or_insert_default();
        let gates = json!([{"name": "workload", "timeout": "5m"}]);
        rollout.gates =
            serde_json::from_value(if waits.has_gate { gates } else { json!([]) }).unwrap();
        rollout.soak_time = waits.has_gate.then(|| "30s".parse().unwrap());
        rollout.drain.on_timeout = match waits.waits_for_drains {
            true => DrainTimeoutPolicy::Wait,
            false => DrainTimeoutPolicy::Fail,
        };
        let window =
            |hour| json!({"start": format!("{hour}:00"), "end": format!("{hour}:{WINDOW_END}")});
        let maintenance = |scope| json!({"timeZone": "UTC", "scope": scope, "windows": Vec::from_iter((0..24).map(window))});
        rollout.schedule = waits
            .window
            .map(|it| serde_json::from_value(maintenance(it)).unwrap());
        if waits.window == Some(MaintenanceScope::Reboots) {
            rollout.reboot = RebootPolicy::IfNeeded;
        }
    }

    pub(super) fn override_waits(&mut self, number: usize, seconds: i64, gates: bool) {
        let request = json!(Override {
            until: at(self.now + seconds),
            gates
        });
        (self.cluster(number).object.annotations_mut())
            .insert(labels::OVERRIDE.to_owned(), request.to_string());
    }

    /// Seconds until the windows close; 0 while they are closed.
    pub(crate) fn rest_of_window(&self) -> i64 {
        (60 * WINDOW_END - self.now % 3600).max(0)
    }

    pub(crate) fn is_gate_open(&self, number: usize) -> bool {
        let mut hosts = self
            .hosts
            .values()
            .filter(|it| it.system_of(number).is_some());
        !self.clusters[number].is_degraded
            && !self.has_broken_workload(number)
            && hosts.all(|it| self.now >= it.up_at + RESYNC)
    }

    fn has_broken_workload(&self, number: usize) -> bool {
        let mut machines = self.clusters[number].joined();
        machines.any(|(it, _)| self.hosts[&it].is_broken(Component::Workload, i64::MAX))
    }

    /// Simulates a user who pushes a fix and skips the gate, if a commit that has got past the gate keeps it closed.
    pub(super) fn fix_workloads(&mut self) {
        for number in 0..self.clusters.len() {
            let cluster = &self.clusters[number];
            let mut blockers = cluster.object.status.iter().flat_map(|it| &it.blockers);
            let is_waiting = blockers.any(|it| {
                it.reason == BlockerReason::GateClosed.as_str() && it.message.contains(" yet: ")
            });
            let mut conditions = cluster.object.status.iter().flat_map(|it| &it.conditions);
            let has_fix_failed =
                !cluster.may_get_fix && conditions.any(|it| it.message.contains(" failed at Gate"));
            if (is_waiting || has_fix_failed) && self.has_broken_workload(number) {
                if has_fix_failed
                    || matches!(self.commits[cluster.head].quality, Quality::Breaks { .. })
                    || cluster.desired_systems() != cluster.head
                {
                    self.push(number, Part::Units, Quality::Good);
                }
                self.override_waits(number, 600, true);
                self.log(&format!("a user skips the gate of c-{number}"));
            }
        }
    }
}
