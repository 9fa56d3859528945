//! Plans for a cluster from `nico stop` until its hosts are back. No rollout and no remediation runs in that time.
//!
//! Each wave has its share of the time until the deadline, and nothing that fails or hangs holds up the next one. The Pods on all
//! hosts end before the first host does, because their volumes may be on another one.

use std::time::Duration;

use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;
use k8s_openapi::jiff::Timestamp;
use kube::ResourceExt;
use nico_api::duration::has_elapsed;
use nico_api::etcd_backup::Trigger;
use nico_api::kubernetes_cluster::Stop;
use nico_api::machine_operation::ShutdownStep::{self, Halt, Schedule, StopPods};
use nico_api::machine_operation::{OperationPhase, Shutdown};
use nico_api::names::MachineName;
use nico_api::reason::ClusterReason;
use nico_api::{Machine, MachineOperation, labels};

use super::rollout::conversion;
use super::{backups, requests};
use crate::action::Action;
use crate::observed::Observed;
use crate::plan::known::inventory::{Inventory, MachineView};
use crate::plan::known::listing::list;
use crate::plan::known::place::role_of;
use crate::plan::known::readiness::MachineState;
use crate::role::Role::{self, ControlPlane, Worker};

/// The end of the backup, in percent of the time until the deadline.
const PREPARATION: i32 = 20;

/// The waves, each with its end.
const WAVES: [(ShutdownStep, Role, i32); 4] = [
    (StopPods, Worker, 45),
    (StopPods, ControlPlane, 62),
    (Halt, Worker, 72),
    (Halt, ControlPlane, 82),
];

/// The time at which the workers shut down without NICO. The control plane follows five percent later.
const TIMER: i32 = 75;

/// The time after a start from which a missing host counts as failed.
const START_TIMEOUT: Duration = Duration::from_mins(10);

/// The next actions, and the condition `Ready`.
pub(crate) struct Progress {
    pub(crate) actions: Vec<Action>,
    pub(crate) reason: ClusterReason,
    pub(crate) message: String,
    /// The machines that have returned.
    pub(crate) ready: Vec<String>,
}

pub(crate) fn next(
    inventory: &Inventory<'_>,
    members: &[MachineState],
    stop: &Stop,
    now: Timestamp,
) -> Progress {
    if stop.stopped_at.is_some() {
        return start(inventory, members, stop, now);
    }
    let mut shutdown = Shutdowns {
        inventory,
        stop,
        now,
        actions: vec![],
    };
    let message = shutdown
        .prepare()
        .or_else(|| shutdown.run_waves())
        .unwrap_or_else(|| shutdown.finish());
    Progress {
        actions: shutdown.actions,
        reason: ClusterReason::Stopping,
        message,
        ready: vec![],
    }
}

/// Whether a stop still waits for its backup. From then on, it needs no state from the hosts or the workload cluster.
pub fn stop_awaits_backup(observed: &Observed, stop: &Stop, now: Timestamp) -> bool {
    now < time(stop, PREPARATION)
        && lacks_backup(observed, stop)
        && backups::last_failure(observed)
            .is_none_or(|it| it.time().as_second() < stop.requested_at.as_second())
}

fn lacks_backup(observed: &Observed, stop: &Stop) -> bool {
    backups::missing(observed, Trigger::Stop, stop.requested_at).is_some()
}

fn time(stop: &Stop, percent: i32) -> Timestamp {
    stop.requested_at + stop.deadline.duration_since(stop.requested_at) * percent / 100
}

type Host<'a> = (&'a MachineName, &'a MachineView<'a>);

struct Shutdowns<'a> {
    inventory: &'a Inventory<'a>,
    stop: &'a Stop,
    now: Timestamp,
    actions: Vec<Action>,
}

impl<'a> Shutdowns<'a> {
    /// Starts the timers and the backup. Like the waves, it returns what it waits for.
    fn prepare(&mut self) -> Option<String> {
        let (observed, mut hosts) = (self.inventory.observed, self.stop.hosts.clone());
        let mut waiting = vec![];
        for host in self.hosts() {
            let timer = TIMER + if role(host) == Worker { 0 } else { 5 };
            // A probe may be out of date, so every host is asked.
            if self.now < time(self.stop, TIMER)
                && !self.request(host, Schedule, timer)
                && host.1.machine.is_some_and(Machine::responds)
            {
                waiting.push(host.0);
            }
            let boot = self
                .schedule(host)
                .and_then(|it| it.status.as_ref()?.boot_id.clone());
            hosts.extend(boot.map(|it| (host.0.to_string(), it)));
        }
        let has_time = self.now < time(self.stop, PREPARATION);
        let awaits_backup =
            stop_awaits_backup(observed, self.stop, self.now) && observed.workload.view().is_some();
        self.actions
            .extend(backups::request(observed, Trigger::Stop, self.now).filter(|_| awaits_backup));
        let is_new = hosts != self.stop.hosts;
        self.actions.extend(is_new.then(|| {
            Action::RecordStop(Some(Stop {
                hosts,
                ..self.stop.clone()
            }))
        }));
        let is_late = self.hosts().all(|it| self.schedule(it).is_none());
        match awaits_backup {
            true => Some("backing up etcd".to_owned()),
            false => (is_new || !waiting.is_empty() && (has_time || is_late))
                .then(|| "preparing the hosts".to_owned()),
        }
    }

    fn run_waves(&mut self) -> Option<String> {
        for (step, plane, end) in WAVES {
            let has_time = self.now < time(self.stop, end);
            let mut hosts = Vec::from_iter(self.hosts().filter(|it| {
                role(*it) == plane
                    && self.schedule(*it).is_some()
                    && if step == Halt {
                        !self.is_own(*it)
                    } else {
                        has_time
                    }
            }));
            hosts.retain(|it| !self.request(*it, step, end - 3));
            if has_time && !hosts.is_empty() {
                let activity = if step == Halt {
                    "shutting down"
                } else {
                    "ending the Pods on"
                };
                return Some(format!(
                    "{activity} the {}",
                    if plane == Worker {
                        "workers"
                    } else {
                        "control plane"
                    }
                ));
            }
        }
        None
    }

    /// Records the result, and shuts down NICO's own host.
    fn finish(&mut self) -> String {
        let mut problems = Vec::from_iter(
            lacks_backup(self.inventory.observed, self.stop)
                .then(|| "etcd was not backed up".to_owned()),
        );
        for host in self.hosts() {
            if self.is_own(host) {
                self.request(host, Halt, 90);
            }
            let operation = self.operation(host, Schedule);
            // A timer that started late could stop the host after the next start.
            self.actions.extend(
                operation
                    .filter(|it| !it.is_finished())
                    .map(|it| deletion(host.0, it)),
            );
            if !self.stop.hosts.contains_key(host.0.as_str()) {
                let cause = operation.and_then(|it| it.status.as_ref()?.message.as_deref());
                problems.push(format!(
                    "{} was not shut down: {}",
                    host.0,
                    cause.unwrap_or("it has not responded")
                ));
            }
        }
        self.actions.push(Action::RecordStop(Some(Stop {
            stopped_at: Some(self.now),
            problems,
            ..self.stop.clone()
        })));
        "the hosts are powering off".to_owned()
    }

    /// Requests a step, unless that has been done. Returns whether it has ended.
    fn request(&mut self, host: Host<'a>, step: ShutdownStep, percent: i32) -> bool {
        let operation = self.operation(host, step);
        if operation.is_none() && self.now < self.stop.deadline {
            let shutdown = Shutdown {
                step,
                deadline: Time(time(self.stop, percent)),
            };
            let request = requests::shutdown(self.inventory.observed, host.0, self.stop, shutdown);
            self.actions.push(Action::RequestShutdown(request.into()));
        }
        operation.is_some_and(MachineOperation::is_finished)
    }

    fn hosts(&self) -> impl Iterator<Item = Host<'a>> + use<'a> {
        Vec::from_iter(self.inventory.iter().filter(|it| it.1.machine.is_some())).into_iter()
    }

    fn operation(&self, host: Host<'a>, step: ShutdownStep) -> Option<&'a MachineOperation> {
        let is_own = |it: &&MachineOperation| {
            labels::permit_expiry(*it)
                .is_some_and(|it| it.as_second() == self.stop.deadline.as_second())
        };
        host.1
            .operations
            .iter()
            .copied()
            .filter(is_own)
            .find(|it| it.spec.shutdown.iter().any(|it| it.step == step))
    }

    /// The operation that has started the timer of a host.
    fn schedule(&self, host: Host<'a>) -> Option<&'a MachineOperation> {
        self.operation(host, Schedule)
            .filter(|it| it.phase() == OperationPhase::Succeeded)
    }

    fn is_own(&self, host: Host<'a>) -> bool {
        self.schedule(host)
            .is_some_and(|it| it.status.iter().any(|it| it.own_host))
    }
}

fn role(host: Host<'_>) -> Role {
    host.1
        .claim
        .or(host.1.configuration.map(role_of))
        .unwrap_or(Worker)
}

fn deletion(machine: &MachineName, operation: &MachineOperation) -> Action {
    Action::DeleteOperation {
        machine: machine.clone(),
        name: operation.name_any(),
        uid: operation.uid().unwrap_or_default(),
    }
}

/// Waits for the hosts, however they are switched on. A Node may still be Ready from before, so only a new boot counts.
fn start(
    inventory: &Inventory<'_>,
    members: &[MachineState],
    stop: &Stop,
    now: Timestamp,
) -> Progress {
    let observed = inventory.observed;
    let has_booted = |it: &&MachineState| {
        it.host.boot_id.is_some() && it.host.boot_id.as_ref() != stop.hosts.get(it.machine.as_str())
    };
    let stopped = members
        .iter()
        .filter(|it| stop.hosts.contains_key(it.machine.as_str()));
    let Some(started_at) = stop.started_at else {
        let control_plane = stopped.filter(|it| it.is_control_plane());
        let is_back = control_plane.clone().filter(has_booted).count() * 2 > control_plane.count()
            || observed.workload.view().is_some()
                && (stop.hosts.is_empty()
                    || has_elapsed(stop.deadline, Duration::from_mins(2), now));
        return Progress {
            actions: Vec::from_iter(is_back.then(|| {
                Action::RecordStop(Some(Stop {
                    started_at: Some(now),
                    ..stop.clone()
                }))
            })),
            reason: ClusterReason::Stopped,
            message: "the cluster is stopped".to_owned(),
            ready: vec![],
        };
    };
    let is_back = |it: &&MachineState| {
        has_booted(it)
            && observed.workload.view().is_some()
            && !it.facts.is_down()
            && it
                .observed_node
                .iter()
                .all(|node| it.host.is_nodeless || node.ready && node.boot_id == it.host.boot_id)
    };
    let (ready, missing): (Vec<_>, Vec<_>) = stopped.partition(is_back);
    // An interrupted update may be what keeps a node down, and only its rollout can undo it.
    let is_left_to_rollout =
        |it: &&MachineState| has_booted(it) && it.host.power.responds && it.awaits_health_check();
    let is_settled = missing.iter().all(is_left_to_rollout)
        && observed.workload.uncertainty(now).is_none()
        && ready.iter().all(|it| it.host.power.responds);
    // The last backup may have become overdue.
    let mut actions = Vec::from_iter(backups::scheduled(observed, now).filter(|_| is_settled));
    if is_settled
        && actions.is_empty()
        && observed
            .backups
            .iter()
            .all(nico_api::EtcdBackup::is_finished)
        || has_elapsed(started_at, START_TIMEOUT, now)
    {
        for (name, view) in inventory.iter() {
            actions.extend(
                view.operations
                    .iter()
                    .filter(|it| it.spec.shutdown.is_some())
                    .map(|it| deletion(name, it)),
            );
        }
        actions.extend(
            members
                .iter()
                .flat_map(|it| restart_clocks(inventory, it, now)),
        );
        actions.push(Action::RecordStop(None));
    }
    Progress {
        actions,
        reason: ClusterReason::Starting,
        message: match missing.is_empty() {
            true => "all hosts are back, and NICO waits until the status of their Nodes is current"
                .to_owned(),
            false => format!(
                "waiting for {}",
                list(&Vec::from_iter(missing.iter().map(|it| &it.machine)))
            ),
        },
        ready: ready.iter().map(|it| it.machine.to_string()).collect(),
    }
}

/// A change that the stop has interrupted must not fail for the time in between.
fn restart_clocks(
    inventory: &Inventory<'_>,
    machine: &MachineState,
    now: Timestamp,
) -> impl Iterator<Item = Action> {
    let node = machine
        .observed_node
        .as_ref()
        .filter(|_| inventory.observed.workload.view().is_some());
    let drain = node
        .zip(machine.drain())
        .map(|(node, drain)| Action::DrainNode {
            machine: machine.machine.clone(),
            node: node.name.clone(),
            since: now,
            attempt: drain.attempt.clone(),
            cordon: drain.cordoned,
        });
    drain
        .into_iter()
        .chain(conversion::restart_checks(inventory, &machine.machine, now))
}
