//! A user's stop of a cluster, and drain of one machine.

use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;
use kube::ResourceExt;
use nico_api::kubernetes_cluster::{Stop, StopPhase};
use nico_api::machine_operation::{OperationType, Shutdown, ShutdownStep};
use nico_api::names::MachineName;
use nico_api::{MachineOperation, labels};
use serde_json::json;

use super::{World, at};
use crate::coverage::Situation;
use crate::host::Cause;
use crate::invariants;

impl World {
    /// Simulates `nico stop`.
    pub(super) fn stop(&mut self, number: usize) {
        let now = self.now;
        let cluster = self.cluster(number);
        if cluster.has_formed() && cluster.object.stop().is_none() {
            let stop = Stop {
                uid: cluster.object.uid().unwrap(),
                requested_at: at(now),
                deadline: at(now + 300),
                ..Stop::default()
            };
            self.record_stop(number, Some(&stop));
        }
    }

    /// Simulates `nico stop --cancel`.
    pub(super) fn cancel_stop(&mut self, number: usize) {
        let stop = self.cluster(number).object.stop();
        if let Some(mut stop) = stop.filter(|it| it.phase() == StopPhase::EndingPods) {
            stop.canceled_at = Some(at(self.now));
            self.record_stop(number, Some(&stop));
        }
    }

    /// Simulates `nico start`.
    pub(super) fn start_cluster(&mut self, number: usize) {
        let Some(stop) = self
            .cluster(number)
            .object
            .stop()
            .filter(|it| it.stopped_at.is_some())
        else {
            return;
        };
        for name in stop.hosts.keys() {
            self.steps += 1;
            self.request(&name.parse().unwrap(), OperationType::PowerOn);
            let hangs = (self.operations.iter())
                .any(|it| it.spec.machine_ref.name == *name && it.awaits_power_off());
            let spec = &mut self.operations.last_mut().unwrap().spec;
            spec.halted_at = stop.stopped_at.map(Time);
            spec.hanging_boot_id = hangs.then(|| stop.hosts[name].clone());
        }
        self.record_stop(
            number,
            Some(&Stop {
                started_at: Some(at(self.now)),
                ..stop
            }),
        );
    }

    pub(crate) fn record_stop(&mut self, number: usize, stop: Option<&Stop>) {
        let annotations = self.cluster(number).object.annotations_mut();
        annotations.remove(labels::STOP);
        annotations.extend(stop.map(|it| (labels::STOP.to_owned(), json!(it).to_string())));
    }

    /// Returns whether the step has succeeded.
    pub(super) fn shut_down(&mut self, name: &MachineName, shutdown: &Shutdown) -> bool {
        self.add_to_timeline(&format!("{name}: {:?}", shutdown.step));
        let host = self.hosts.get_mut(name).unwrap();
        match shutdown.step {
            ShutdownStep::Schedule => {
                host.shutdown_at = Some(shutdown.deadline.0.as_second());
                host.mounts = vec![ShutdownStep::ReleaseShares, ShutdownStep::ReleaseDisks];
            }
            ShutdownStep::Cancel => {
                host.shutdown_at = None;
                host.up_at = host.up_at.min(self.now + 10);
            }
            _ if host.shutdown_at.is_none() => return false,
            ShutdownStep::ReleaseShares | ShutdownStep::ReleaseDisks => {
                host.mounts.retain(|it| *it != shutdown.step);
            }
            ShutdownStep::StopPods => {
                (host.up_at, host.cause) = (self.now + 1000, Cause::Environment);
            }
            ShutdownStep::Halt => {
                host.power(false, self.now);
                self.coverage.record(Situation::HostStopped);
            }
        }
        true
    }

    /// The host accepts the step `Halt`, and stays on.
    pub(super) fn hang(&mut self, operation: &MachineOperation, name: &MachineName) {
        let (host, now) = (self.hosts.get_mut(name).unwrap(), self.now);
        (host.hangs, host.shutdown_at, host.cause) = (true, None, Cause::Environment);
        let status = &mut self.operation(&operation.name_any()).unwrap().status;
        status.as_mut().unwrap().powered_off_at = Some(Time(at(now)));
    }

    pub(super) fn run_shutdown_timers(&mut self) {
        for host in self
            .hosts
            .values_mut()
            .filter(|it| it.shutdown_at.is_some_and(|it| it <= self.now))
        {
            host.power(false, self.now);
        }
    }

    pub(super) fn begin_maintenance(
        &mut self,
        operation: &MachineOperation,
        name: &MachineName,
    ) -> Result<(), String> {
        self.change(name, |it| {
            it.spec.maintenance = true;
            it.annotations_mut()
                .insert(labels::DRAINED.to_owned(), "true".to_owned());
        });
        self.coverage.record(Situation::DrainedForMaintenance);
        self.approvals
            .get(&operation.name_any())
            .map_or(Ok(()), |it| {
                invariants::pods::of_disruption(name, it, false)
            })
    }

    pub(super) fn end_maintenance(&mut self) {
        for name in Vec::from_iter(
            self.machines
                .iter()
                .filter(|it| it.1.spec.maintenance)
                .map(|it| it.0.clone()),
        ) {
            self.toggle_maintenance(&name);
        }
    }

    pub(super) fn toggle_maintenance(&mut self, name: &MachineName) {
        self.change(name, |it| {
            it.spec.maintenance ^= true;
            it.annotations_mut().remove(labels::DRAINED);
        });
    }
}
