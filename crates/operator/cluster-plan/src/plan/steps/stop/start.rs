//! Waits for the hosts, however they are switched on, and then hands the cluster back to rollouts and remediation.

use std::time::Duration;

use k8s_openapi::jiff::Timestamp;
use nico_api::EtcdBackup;
use nico_api::duration::has_elapsed;
use nico_api::kubernetes_cluster::{Stop, StopPhase};
use nico_api::reason::ClusterReason;

use super::Progress;
use super::hosts::{Requests, deletion};
use crate::action::Action;
use crate::observed::Observed;
use crate::plan::known::inventory::Inventory;
use crate::plan::known::listing::list;
use crate::plan::known::readiness::MachineState;
use crate::plan::steps::backups;
use crate::plan::steps::rollout::conversion;

/// The time after the deadline in which the API of a cluster that is shutting down may still respond.
const SHUTDOWN_MARGIN: Duration = Duration::from_mins(2);

/// The time for which the last host, and any host whose Kubernetes fails, is waited for once the others are back.
const STRAGGLER_TIMEOUT: Duration = Duration::from_mins(2);

/// The time after a start in which a control plane that has booted has to bring up its API.
const API_TIMEOUT: Duration = Duration::from_mins(5);

/// The time after which a start ends, however many hosts are missing.
const START_TIMEOUT: Duration = Duration::from_mins(10);

/// How far a stopped machine has returned.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Return {
    /// The host has not been seen to boot.
    Off,
    /// The host runs, but its Kubernetes does not work yet.
    Booted,
    /// The host runs. The update that the stop has interrupted may be what keeps its node down, and only the rollout can undo it.
    LeftToRollout,
    Back,
}

/// The reason why a start ends.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum End {
    /// The cluster serves, and no node is waited for any more.
    Serving,
    /// The hosts run, so their API needs a repair and not more time.
    ApiDown,
    Timeout,
}

/// Whether a host runs after the stop. Its Node may still be Ready from before, so only a new boot counts.
fn has_booted(machine: &MachineState, stop: &Stop) -> bool {
    let (current, stopped) = (
        &machine.host.boot_id,
        stop.hosts.get(machine.machine.as_str()),
    );
    let was_canceled = stop.phase() == StopPhase::Resuming;
    was_canceled || (current.is_some() && current.as_ref() != stopped)
}

fn stopped<'a>(members: &'a [MachineState], stop: &Stop) -> Vec<&'a MachineState> {
    let was_stopped = |machine: &&MachineState| stop.hosts.contains_key(machine.machine.as_str());
    members.iter().filter(was_stopped).collect()
}

/// Notices that someone has switched on the hosts of a stopped cluster.
pub(super) fn await_beginning(
    inventory: &Inventory<'_>,
    members: &[MachineState],
    stop: &Stop,
    now: Timestamp,
) -> Progress {
    let mut control_plane = stopped(members, stop);
    control_plane.retain(|it| it.is_control_plane());
    let booted = control_plane.iter().filter(|it| has_booted(it, stop));
    let has_majority_booted = booted.count() * 2 > control_plane.len();
    let is_shutdown_over =
        stop.hosts.is_empty() || has_elapsed(stop.deadline, SHUTDOWN_MARGIN, now);
    let has_api = is_shutdown_over && inventory.observed.workload.view().is_some();
    let started = Stop {
        started_at: Some(now),
        ..stop.clone()
    };
    let record = (has_majority_booted || has_api).then_some(Action::RecordStop(Some(started)));
    let hosts = Requests::new(inventory, stop, now).hosts;
    let hanging = Vec::from_iter(hosts.iter().filter(|it| it.is_not_off()).map(|it| it.name));
    Progress {
        actions: Vec::from_iter(record),
        reason: ClusterReason::Stopped,
        message: match hanging.is_empty() {
            true => "the cluster is stopped".to_owned(),
            false => format!(
                "the cluster is stopped, but {} did not power off",
                list(&hanging)
            ),
        },
        ready: vec![],
    }
}

/// Waits for the Nodes of a cluster that is starting, or whose stop was canceled.
pub(super) fn await_nodes(
    inventory: &Inventory<'_>,
    members: &[MachineState],
    stop: &Stop,
    now: Timestamp,
) -> Progress {
    let observed = inventory.observed;
    let machines = stopped(members, stop).into_iter();
    let start = Start {
        observed,
        machines: Vec::from_iter(machines.map(|it| (it, return_of(observed, it, stop)))),
        began_at: stop.started_at.unwrap_or(now),
        now,
    };
    let actions = match start.end() {
        None => vec![],
        // The last backup may have become overdue, which would be reported as a failure.
        Some(End::Serving) if !has_elapsed(start.began_at, START_TIMEOUT, now) => {
            match backups::scheduled(observed, now) {
                Some(backup) => vec![backup],
                None if !observed.backups.iter().all(EtcdBackup::is_finished) => vec![],
                None => hand_back(inventory, members, now),
            }
        }
        Some(End::Serving | End::ApiDown | End::Timeout) => hand_back(inventory, members, now),
    };
    Progress {
        actions,
        reason: ClusterReason::Starting,
        message: start.describe(),
        ready: Vec::from_iter(start.with(Return::Back).map(|it| it.machine.to_string())),
    }
}

fn return_of(observed: &Observed, machine: &MachineState, stop: &Stop) -> Return {
    let host = &machine.host;
    let mut node = machine.observed_node.iter();
    let is_node_ready = host.is_nodeless || node.all(|it| it.ready && it.boot_id == host.boot_id);
    if !has_booted(machine, stop) {
        Return::Off
    } else if observed.workload.view().is_some() && !machine.facts.is_down() && is_node_ready {
        Return::Back
    } else if host.power.responds && machine.awaits_health_check() {
        Return::LeftToRollout
    } else {
        Return::Booted
    }
}

struct Start<'a> {
    observed: &'a Observed,
    machines: Vec<(&'a MachineState, Return)>,
    began_at: Timestamp,
    now: Timestamp,
}

impl<'a> Start<'a> {
    fn with(&self, wanted: Return) -> impl Iterator<Item = &'a MachineState> {
        let machines = self.machines.iter();
        machines.filter_map(move |(machine, state)| (*state == wanted).then_some(*machine))
    }

    /// A start ends once its nodes are back. It does not wait long for one host that stays off, or for hosts whose Kubernetes
    /// fails, because only ordinary remediation and rollouts can help those. Several hosts that are off are more likely waiting
    /// for their owner.
    fn end(&self) -> Option<End> {
        let workload = &self.observed.workload;
        let (off, booted) = (
            self.with(Return::Off).count(),
            self.with(Return::Booted).count(),
        );
        let are_all_back =
            off + booted == 0 && self.with(Return::Back).all(|it| it.host.power.responds);
        let are_stragglers_late =
            off <= 1 && has_elapsed(self.last_return(), STRAGGLER_TIMEOUT, self.now);
        let mut machines = self.machines.iter();
        let has_control_plane =
            machines.any(|(machine, state)| machine.is_control_plane() && *state != Return::Off);
        let is_api_late =
            off <= 1 && has_control_plane && has_elapsed(self.began_at, API_TIMEOUT, self.now);
        if workload.uncertainty(self.now).is_none() && (are_all_back || are_stragglers_late) {
            Some(End::Serving)
        } else if workload.view().is_none() && is_api_late {
            Some(End::ApiDown)
        } else {
            has_elapsed(self.began_at, START_TIMEOUT, self.now).then_some(End::Timeout)
        }
    }

    /// The last time at which the API or a Node has returned. A time in the future comes from a clock that is ahead.
    fn last_return(&self) -> Timestamp {
        let nodes = self.with(Return::Back).flat_map(|it| &it.observed_node);
        let api = self.observed.workload.view().and_then(|it| it.recovered_at);
        let times = nodes.filter_map(|it| it.ready_changed).chain(api);
        times
            .filter(|time| *time <= self.now)
            .fold(self.began_at, Ord::max)
    }

    fn describe(&self) -> String {
        let off = Vec::from_iter(self.with(Return::Off).map(|it| &it.machine));
        let booted = self
            .with(Return::Booted)
            .chain(self.with(Return::LeftToRollout));
        let booted = Vec::from_iter(booted.map(|it| &it.machine));
        match (off.is_empty(), booted.is_empty()) {
            (false, _) => format!("waiting for {}", list(&off)),
            (true, false) => format!(
                "all hosts are on, and NICO waits for Kubernetes on {}",
                list(&booted)
            ),
            (true, true) => {
                "all hosts are back, and NICO waits until the status of their Nodes is current"
                    .to_owned()
            }
        }
    }
}

/// Removes the operations and the record of the stop.
fn hand_back(inventory: &Inventory<'_>, members: &[MachineState], now: Timestamp) -> Vec<Action> {
    let mut actions = vec![];
    for (name, view) in inventory.iter() {
        let shutdowns = view
            .operations
            .iter()
            .filter(|it| it.spec.shutdown.is_some());
        actions.extend(shutdowns.map(|operation| deletion(name, operation)));
    }
    // A change that the stop has interrupted must not fail for the time in between.
    for machine in members {
        actions.extend(restart_drain(inventory.observed, machine, now));
        actions.extend(conversion::restart_checks(inventory, &machine.machine, now));
    }
    actions.push(Action::RecordStop(None));
    actions
}

fn restart_drain(observed: &Observed, machine: &MachineState, now: Timestamp) -> Option<Action> {
    observed.workload.view()?;
    let (node, drain) = (machine.observed_node.as_ref()?, machine.drain()?);
    Some(Action::DrainNode {
        machine: machine.machine.clone(),
        node: node.name.clone(),
        since: now,
        attempt: drain.attempt.clone(),
        cordon: drain.cordoned,
    })
}
