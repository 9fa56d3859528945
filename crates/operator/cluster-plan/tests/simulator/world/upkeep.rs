//! What keeps a cluster running for a year: restarts, the renewal of certificates, and the events of its
//! [waits](super::waits).

use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;
use kube::ResourceExt;
use nico_api::kubernetes_cluster::RestartRequest;
use nico_api::machine::Certificate;
use nico_api::names::MachineName;
use nico_api::{MachineOperation, labels};
use nico_cluster_plan::plan::restart;
use proptest::prelude::*;

use super::{Waits, World, any_waits, at};
use crate::commits::Part;
use crate::coverage::Situation;
use crate::events::{Component, Quality};

const DAY: i64 = 86_400;

/// An event of this module, for one cluster.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Upkeep {
    /// A user runs `nico restart`.
    Restart {
        reboot: bool,
    },
    CancelRestart,
    Configure(Waits),
    /// A user runs `nico override`.
    Override {
        gates: bool,
    },
    ToggleGate,
    PushBrokenWorkload,
    /// Time passes until the window closes in this many seconds.
    EndWindow(i64),
    /// The certificates of a machine turn out to expire in this many days.
    Expire {
        machine: usize,
        days: i64,
    },
}

pub(crate) fn any_upkeep() -> impl Strategy<Value = Upkeep> {
    let days = prop_oneof![Just(2), Just(20)];
    prop_oneof![
        4 => any::<bool>().prop_map(|reboot| Upkeep::Restart { reboot }),
        1 => Just(Upkeep::CancelRestart),
        1 => any_waits().prop_map(Upkeep::Configure),
        1 => any::<bool>().prop_map(|gates| Upkeep::Override { gates }),
        2 => Just(Upkeep::ToggleGate),
        2 => Just(Upkeep::PushBrokenWorkload),
        3 => (0..60_i64).prop_map(Upkeep::EndWindow),
        3 => (0..16_usize, days).prop_map(|(machine, days)| Upkeep::Expire { machine, days }),
    ]
}

impl World {
    pub(super) fn upkeep(&mut self, number: usize, event: Upkeep) {
        let now = self.now;
        match event {
            Upkeep::Restart { reboot } => {
                let request = RestartRequest {
                    uid: self.cluster(number).object.uid().unwrap(),
                    requested_at: format!("{now}.{}", self.steps),
                    reboot,
                    retries: 0,
                };
                self.request_restart(number, &request);
            }
            Upkeep::Configure(waits) => self.configure(number, waits),
            Upkeep::Override { gates } => self.override_waits(number, 300, gates),
            Upkeep::ToggleGate => self.cluster(number).is_degraded ^= true,
            Upkeep::PushBrokenWorkload => {
                self.push(
                    number,
                    Part::Units,
                    Quality::Breaks {
                        component: Component::Workload,
                        machine: None,
                        after: 0,
                    },
                );
            }
            Upkeep::EndWindow(seconds) => self.pass((self.rest_of_window() - seconds).max(0)),
            Upkeep::CancelRestart => {
                self.cluster(number)
                    .object
                    .annotations_mut()
                    .remove(labels::RESTART);
            }
            Upkeep::Expire { machine, days } => {
                let name = self.host_name(machine);
                self.hosts.get_mut(&name).unwrap().certificate_expiry = Some(now + days * DAY);
            }
        }
    }

    fn request_restart(&mut self, number: usize, request: &RestartRequest) {
        let request = serde_json::to_string(request).unwrap();
        let annotations = self.cluster(number).object.annotations_mut();
        annotations.insert(labels::RESTART.to_owned(), request);
    }

    /// Simulates a user who continues a restart that has failed.
    pub(super) fn continue_restarts(&mut self) {
        for number in 0..self.clusters.len() {
            let cluster = &self.clusters[number].object;
            let status = cluster.status.as_ref().and_then(|it| it.restart.as_ref());
            if let Some(status) = status.filter(|it| it.failure.is_some())
                && let Some(mut request) =
                    restart::requested(cluster).filter(|it| *it == status.request)
            {
                request.retries += 1;
                self.request_restart(number, &request);
                self.coverage.record(Situation::RestartContinued);
                self.log(&format!("a user continues the restart of c-{number}"));
            }
        }
    }

    /// Records the effect of a restart that has succeeded.
    pub(super) fn renew_certificates(
        &mut self,
        operation: &MachineOperation,
        machine: &MachineName,
    ) {
        let expiry = &mut self.hosts.get_mut(machine).unwrap().certificate_expiry;
        if operation.spec.renew_certificates && expiry.is_some() {
            *expiry = Some(self.now + 365 * DAY);
            self.coverage.record(Situation::CertificatesRenewed);
            self.change(machine, |it| {
                it.status.get_or_insert_default().certificate = None;
            });
        }
    }

    /// Copies the certificates of the reachable hosts to their Machines.
    pub(super) fn read_certificates(&mut self) {
        let now = self.now;
        let hosts = self.hosts.iter().filter(|(_, it)| it.can_be_reached(now));
        let expiries = hosts.filter_map(|(name, it)| Some((name.clone(), it.certificate_expiry?)));
        for (name, expiry) in Vec::from_iter(expiries) {
            self.change(&name, |machine| {
                let status = machine.status.get_or_insert_default();
                status.last_hardware_scan_time = Some(Time(at(now)));
                status.certificate = Some(Certificate {
                    file: "a.crt".to_owned(),
                    not_before: Time(at(expiry - 365 * DAY)),
                    not_after: Time(at(expiry)),
                });
            });
        }
    }

    /// Whether the certificates of a machine are due, and no failed restart explains the delay.
    pub(crate) fn awaits_renewal(&self, machine: &MachineName) -> bool {
        let is_attempt = |it: &MachineOperation| {
            it.spec.renew_certificates && it.spec.machine_ref.name == machine.as_str()
        };
        let expiry = self.hosts[machine].certificate_expiry;
        expiry.is_some_and(|it| it - self.now < 30 * DAY) && !self.operations.iter().any(is_attempt)
    }
}
