//! The steps that involve the power of a node: a user's request, a frozen trial boot, a lock-out, and the taint of a node that is off.

use k8s_openapi::jiff::Timestamp;
use nico_api::duration::has_elapsed;
use nico_api::kubernetes_cluster::Change;
use nico_api::machine::{Taint, TaintEffect};
use nico_api::machine_operation::OperationType;
use nico_api::node_change::{DrainKind, Phase};

use super::phases::{self, Task};
use super::{Move, Planner, Repair, RolloutInput, drain};
use crate::action::{Action, NodeEdit};
use crate::plan::known::readiness::MachineState;
use crate::plan::permitted::disruption::Disruption;

pub(super) fn plan(planner: &mut Planner<'_>) {
    let is_drained = |it: &MachineState| it.is_drained_for(DrainKind::Power);
    let mut machines = Vec::from_iter(planner.cluster.input.machines);
    machines.sort_by_key(|it| !is_drained(it));
    for machine in machines {
        // The drain would be in vain if the device cannot be used. The operation then reports the cause.
        let mut requests = machine
            .operations
            .iter()
            .filter(|it| it.type_.is_power() && machine.host.power.can_switch_off());
        if let Some(request) = requests.find(|it| !it.is_approved() && it.finished_at.is_none()) {
            phases::advance(
                planner,
                Task::Running(machine, request),
                if is_drained(machine) {
                    Phase::Drain
                } else {
                    Phase::Permit
                },
            );
        }
        let input = planner.cluster.input;
        if let Some(since) =
            frozen_trial(input, machine).or_else(|| lasting_lockout(input, machine))
        {
            cycle_once(planner, machine, since);
        }
        mark_out_of_service(planner, machine);
    }
}

/// Makes Kubernetes delete the Pods of a Node and detach its volumes. The value tells NICO's taint from a user's.
fn out_of_service() -> Taint {
    Taint {
        key: "node.kubernetes.io/out-of-service".to_owned(),
        value: "nico".to_owned(),
        effect: TaintEffect::NoExecute,
    }
}

fn mark_out_of_service(planner: &mut Planner<'_>, machine: &MachineState) -> Option<()> {
    let (input, taint) = (planner.cluster.input, out_of_service());
    let node = machine
        .observed_node
        .as_ref()
        .filter(|_| input.is_reachable())?;
    let change = match node.settings.taints.iter().find(|it| it.key == taint.key) {
        Some(present) if *present == taint && node.ready => (taint.id(), None),
        None if !node.ready && machine.host.power.is_off(input.now) && !input.paused => {
            (taint.id(), Some(taint))
        }
        _ => return None,
    };
    let edit = NodeEdit {
        taints: [change].into(),
        ..NodeEdit::default()
    };
    planner.push(
        machine,
        Move::Act(Action::EditNode {
            machine: machine.machine.clone(),
            node: node.name.clone(),
            edit,
        }),
    );
    Some(())
}

/// The start of a trial boot in which the host has stayed silent. Its own timer has had its chance by then.
fn frozen_trial(input: &RolloutInput<'_>, machine: &MachineState) -> Option<Timestamp> {
    let power = &machine.host.power;
    let reboot = machine
        .operations
        .iter()
        .find(|it| it.type_ == OperationType::Reboot && it.has_started && it.finished_at.is_none());
    let of_reboot = reboot
        .filter(|_| power.is_armed)
        .and_then(|it| it.started_at);
    let running = machine
        .host
        .trial
        .as_ref()
        .filter(|_| input.is_reachable())
        .map(|it| it.0.since.0);
    let since = power.rebooted_at.or(of_reboot).or(running)?;
    (is_down(input, machine)
        && !power.responds
        && has_elapsed(since, power.boot_timeout? * 2, input.now))
    .then_some(since)
}

/// The start of a lock-out that the host has not ended by itself. A node that has only lost SSH must be empty.
fn lasting_lockout(input: &RolloutInput<'_>, machine: &MachineState) -> Option<Timestamp> {
    let (since, timeout) = machine.host.power.lockout?;
    let is_empty =
        input.is_reachable() && machine.drain().is_some() && !drain::has_pods(input, machine);
    ((is_down(input, machine) || is_empty)
        && !input.paused
        && has_elapsed(since, timeout, input.now))
    .then_some(since)
}

/// Without the API, only the silence of a control plane node says more about the host than about NICO's network.
fn is_down(input: &RolloutInput<'_>, machine: &MachineState) -> bool {
    match input.is_reachable() {
        true => machine.facts.is_down(),
        false => machine.is_control_plane(),
    }
}

fn cycle_once(planner: &mut Planner<'_>, machine: &MachineState, since: Timestamp) {
    let power = &machine.host.power;
    let was_cycled = machine
        .operations
        .iter()
        .any(|it| it.type_.is_power() && it.record.changing_since >= Some(since));
    if !was_cycled
        && power.can_switch_off()
        && !power.is_left_alone
        && let Some(permit) = planner.permit(machine, Change::Reboot, Disruption::RollBack(machine))
    {
        planner.cluster.start(machine, Change::Reboot);
        planner.push(
            machine,
            Move::Repair(Repair::Disrupt(OperationType::PowerCycle, permit), since),
        );
    }
}
