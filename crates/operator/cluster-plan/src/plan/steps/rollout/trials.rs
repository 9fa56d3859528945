//! Decides whether a system that has booted on trial becomes the default, whatever has caused the boot.

use k8s_openapi::jiff::SignedDuration;
use nico_api::duration::has_elapsed;
use nico_api::kubernetes_cluster::{Change, FailurePolicy};
use nico_api::nixos_configuration::Trial;
use nico_api::node_change::DrainKind;

use super::drain;
use super::{Move, Planner, health};
use crate::plan::known::readiness::MachineState;
use crate::plan::permitted::disruption::Disruption;
use crate::plan::permitted::input::RolloutInput;

/// The time within which a probe notices the boot that a MachineOperation has caused.
const PROBE_DELAY: SignedDuration = SignedDuration::from_mins(5);

pub(super) fn judge(planner: &mut Planner<'_>) {
    let input = planner.cluster.input;
    for node in planner.cluster.nodes.clone() {
        let machine = node.machine;
        let Some((trial, None)) = &machine.host.trial else {
            continue;
        };
        // An update and a reboot finish their own health check first, and an update has its own rollback.
        if node.is_changing()
            || machine.is_applying()
            || planner.has_move(machine)
            || !machine.host.is_available
            || machine
                .operations
                .iter()
                .any(|it| input.is_unfinished(it) && !it.awaits_gates())
        {
            continue;
        }
        let has_lasted = |time| has_elapsed(trial.since.0, time, input.now);
        match is_healthy(input, machine, trial) {
            Some(true) if has_lasted(input.strategy.min_healthy_time.into()) => {
                planner.push(machine, Move::KeepTrial(trial.boot_id.clone()));
            }
            Some(false)
                if has_lasted(input.strategy.node_ready_timeout.into())
                    && input.strategy.on_failure == FailurePolicy::RollBackNode =>
            {
                if let Some(permit) =
                    planner.permit(machine, Change::Reboot, Disruption::RollBack(machine))
                {
                    planner.cluster.start(machine, Change::Update);
                    if drain::is_overdue(input, machine)
                        || drain::catch_up(planner, machine, DrainKind::Rollback)
                    {
                        planner.push(machine, Move::FallBack(trial.boot_id.clone(), permit));
                    }
                }
            }
            _ => {}
        }
    }
}

/// `None` if an outage hides the answer.
fn is_healthy(input: &RolloutInput<'_>, machine: &MachineState, trial: &Trial) -> Option<bool> {
    if input.uncertainty().is_some() {
        return (machine.is_control_plane() && machine.facts.needs_repair()).then_some(false);
    }
    let reboot = machine
        .operations
        .iter()
        .rfind(|it| it.finished_at > Some(trial.since.0 - PROBE_DELAY));
    let check = reboot
        .map(|it| &it.record.health_check)
        .filter(|it| !it.has_passed())
        .unwrap_or(&machine.record.health_check);
    // A Node stays Ready for a while after its host has gone down.
    let boot_id = machine
        .observed_node
        .as_ref()
        .and_then(|it| it.boot_id.as_ref());
    let works = boot_id.is_none_or(|it| *it == trial.boot_id)
        && health::problem(input, machine, check).is_none();
    (!works || machine.facts.is_serving()).then_some(works)
}
