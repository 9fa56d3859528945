//! The hosts of a stop, and the MachineOperations that it has requested on them.

use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;
use k8s_openapi::jiff::Timestamp;
use kube::ResourceExt;
use nico_api::kubernetes_cluster::Stop;
use nico_api::machine_operation::{OperationPhase, Shutdown, ShutdownStep};
use nico_api::names::MachineName;
use nico_api::{Machine, MachineOperation, labels};

use super::timetable::{Percent, WAVES};
use crate::action::Action;
use crate::observed::Observed;
use crate::plan::known::inventory::{Inventory, MachineView};
use crate::plan::known::place::role_of;
use crate::plan::steps::requests;
use crate::role::Role;

/// A machine that shuts down with its cluster.
#[derive(Clone, Copy)]
pub(super) struct Host<'a> {
    pub(super) name: &'a MachineName,
    view: &'a MachineView<'a>,
    stop: &'a Stop,
}

impl<'a> Host<'a> {
    pub(super) fn role(self) -> Role {
        let configured = self.view.configuration.map(role_of);
        self.view.claim.or(configured).unwrap_or(Role::Worker)
    }

    /// Whether the last probe has reached the host.
    pub(super) fn responds(self) -> bool {
        self.view.machine.is_some_and(Machine::responds)
    }

    /// The operations for a step, also those of earlier stops.
    pub(super) fn operations(
        self,
        step: ShutdownStep,
    ) -> impl Iterator<Item = &'a MachineOperation> {
        let all = self.view.operations.iter().copied();
        all.filter(move |operation| operation.spec.shutdown.iter().any(|it| it.step == step))
    }

    /// The operation for a step of this stop. Its permit ends at the deadline.
    pub(super) fn operation(self, step: ShutdownStep) -> Option<&'a MachineOperation> {
        self.operations(step).find(|operation| {
            let expiry = labels::permit_expiry(*operation);
            expiry.map(Timestamp::as_second) == Some(self.stop.deadline.as_second())
        })
    }

    /// The operation that has started the host's timer.
    fn timer(self) -> Option<&'a MachineOperation> {
        let schedule = self.operation(ShutdownStep::Schedule);
        schedule.filter(|it| it.phase() == OperationPhase::Succeeded)
    }

    pub(super) fn has_timer(self) -> bool {
        self.timer().is_some()
    }

    /// The ID of the boot in which the timer was started.
    pub(super) fn boot_id(self) -> Option<&'a String> {
        self.timer()?.status.as_ref()?.boot_id.as_ref()
    }

    /// The ID of the boot in which the host was given a timer, if it has not answered. A timer that is overdue fires at once.
    pub(super) fn unconfirmed_boot_id(self) -> Option<&'a String> {
        let schedule = self.operation(ShutdownStep::Schedule);
        let running = schedule.filter(|it| it.phase() == OperationPhase::Running)?;
        running.status.as_ref()?.boot_id.as_ref()
    }

    pub(super) fn runs_nico(self) -> bool {
        let status = self.timer().and_then(|it| it.status.as_ref());
        status.is_some_and(|it| it.own_host)
    }

    /// Whether the host has gone silent in an earlier step. The wait for it would take the time of all others.
    pub(super) fn is_lost_before(self, step: ShutdownStep) -> bool {
        let waves = WAVES.iter().take_while(|wave| wave.step != step);
        let mut earlier = waves.filter_map(|wave| self.operation(wave.step));
        earlier.any(|operation| match operation.phase() {
            OperationPhase::Pending => true,
            OperationPhase::Running | OperationPhase::Failed => !self.responds(),
            OperationPhase::Succeeded => false,
        })
    }

    /// Whether the host was told to power off, and has not been seen to do so. NICO cannot see that of its own host.
    pub(super) fn is_not_off(self) -> bool {
        let halt = self.operation(ShutdownStep::Halt);
        halt.is_some_and(MachineOperation::awaits_power_off) && !self.runs_nico()
    }

    /// The last message about a step.
    pub(super) fn report(self, step: ShutdownStep) -> &'a str {
        let status = self.operation(step).and_then(|it| it.status.as_ref());
        let message = status.and_then(|it| it.message.as_deref());
        message.unwrap_or("it has not responded")
    }
}

/// Collects the actions of one plan.
pub(super) struct Requests<'a> {
    pub(super) observed: &'a Observed,
    pub(super) hosts: Vec<Host<'a>>,
    pub(super) stop: &'a Stop,
    pub(super) now: Timestamp,
    pub(super) actions: Vec<Action>,
}

impl<'a> Requests<'a> {
    pub(super) fn new(inventory: &'a Inventory<'a>, stop: &'a Stop, now: Timestamp) -> Self {
        let machines = inventory.iter().filter(|(_, view)| view.machine.is_some());
        Self {
            observed: inventory.observed,
            hosts: Vec::from_iter(machines.map(|(name, view)| Host { name, view, stop })),
            stop,
            now,
            actions: vec![],
        }
    }

    pub(super) fn is_before(&self, time: Percent) -> bool {
        self.now < time.of(self.stop)
    }

    /// Requests a step, unless that has been done. Returns whether the step has ended.
    pub(super) fn request(&mut self, host: Host<'a>, step: ShutdownStep, end: Percent) -> bool {
        let operation = host.operation(step);
        if operation.is_none() && self.now < self.stop.deadline {
            let deadline = Time(end.of(self.stop));
            let shutdown = Shutdown { step, deadline };
            let request = requests::shutdown(self.observed, host.name, self.stop, shutdown);
            self.actions.push(Action::RequestShutdown(request.into()));
        }
        operation.is_some_and(MachineOperation::is_finished)
    }

    /// Deletes the operation for a step, unless it has ended.
    pub(super) fn withdraw(&mut self, host: Host<'a>, step: ShutdownStep) {
        let open = host.operation(step).filter(|it| !it.is_finished());
        self.actions.extend(open.map(|it| deletion(host.name, it)));
    }

    /// Stores the progress. That fails, with all later actions, if a user has changed the cluster since it was read.
    pub(super) fn record(&mut self, change: impl FnOnce(&mut Stop)) {
        let mut stop = self.stop.clone();
        change(&mut stop);
        self.actions.push(Action::RecordStop(Some(stop)));
    }
}

pub(super) fn deletion(machine: &MachineName, operation: &MachineOperation) -> Action {
    Action::DeleteOperation {
        machine: machine.clone(),
        name: operation.name_any(),
        uid: operation.uid().unwrap_or_default(),
    }
}
