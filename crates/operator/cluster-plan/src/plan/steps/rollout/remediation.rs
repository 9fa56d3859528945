//! Repairs a node that stays unhealthy, in [`Step`]s.
//!
//! A step creates its operation and then updates the record. The operation is named after the record as it was before, so a
//! restart in between repeats nothing.

use std::time::Duration;

use k8s_openapi::jiff::{SignedDuration, Timestamp};
use nico_api::duration::has_elapsed;
use nico_api::kubernetes_cluster::{Change, FailurePolicy};
use nico_api::machine_operation::OperationType;
use nico_api::node_change::Phase;
use nico_api::remediation::{Record, Remediation, Step};

use super::phases::{self, Task};
use super::{Blocker, Move, Planner, Repair, RolloutInput, Stage};
use crate::plan::desired::selection::Spare;
use crate::plan::known::readiness::MachineState;
use crate::plan::permitted::blocker::Stop;
use crate::plan::permitted::cluster::RolloutNode;
use crate::plan::permitted::disruption::Disruption;

/// The time without power, in which Kubernetes deletes the Pods. It looks for them every 20 s.
const OFF_TIME: Duration = Duration::from_secs(30);

/// A failure this long after the last step is a new one.
const MEMORY: Duration = Duration::from_hours(1);

/// The time by which NICO may notice a failure late. The Node's own time counts no further, because its clock may be wrong.
const POLL: SignedDuration = SignedDuration::from_secs(30);

pub(super) fn plan(planner: &mut Planner<'_>, has_failed_rollout: bool) {
    let input = planner.cluster.input;
    let Some(settings) = input.remediation else {
        return;
    };
    for node in planner.cluster.nodes.clone() {
        let (machine, record) = (node.machine, &node.machine.host.power.remediation);
        let is_unhealthy = machine.facts.is_down() && is_eligible(input, &node);
        let has_expired = machine
            .operations
            .iter()
            .any(|it| it.is_repair && it.awaits_approval(input.now));
        if !is_unhealthy || input.paused || has_expired {
            withdraw(planner, machine, false);
        }
        let operation = machine.operations.iter().rfind(|it| it.is_repair);
        // A power cycle that has begun is finished, whatever has happened since.
        if record.step() == Some(Step::PowerOff) && !machine.host.power.is_left_alone {
            if operation.is_none_or(|it| {
                it.finished_at
                    .is_some_and(|it| has_elapsed(it, OFF_TIME, input.now))
            }) {
                take(
                    planner,
                    machine,
                    Step::PowerOn,
                    Some(Repair::PowerOn(machine.machine.clone())),
                );
            }
            continue;
        }
        if input.uncertainty().is_some() || machine.facts.is_in_doubt() {
            continue;
        }
        let current = observe(machine, is_unhealthy, input.now);
        if current != *record {
            planner.push(machine, Move::RecordRemediation(current));
            continue;
        }
        if is_unhealthy && is_due(input, settings, machine) {
            match next(input, settings, machine, has_failed_rollout) {
                Ok(step) if begin(planner, machine, step).is_some() => return,
                Ok(_) => {}
                Err(stop) => {
                    planner.block(machine, Change::Remediate, [Blocker::Remediation(stop)]);
                }
            }
        }
    }
}

/// A node in an update or a reboot has its own timeout and its own rollback. Only a host that is too frozen for that
/// rollback gets help.
fn is_eligible(input: &RolloutInput<'_>, node: &RolloutNode<'_>) -> bool {
    let (machine, power) = (node.machine, &node.machine.host.power);
    let is_free = match node.stage {
        Stage::Failed => {
            input.strategy.on_failure == FailurePolicy::RollBackNode
                && (!power.responds || power.remediation.step().is_some())
        }
        stage => !stage.is_in_progress() && !matches!(stage, Stage::Joining | Stage::Leaving),
    };
    let is_operated = machine
        .operations
        .iter()
        .any(|it| !it.is_repair && it.has_started && it.finished_at.is_none());
    is_free
        && !is_operated
        && !power.is_left_alone
        && !machine.join.is_needed
        && !machine.host.is_emptied
}

/// The record with the current health of the node.
fn observe(machine: &MachineState, is_unhealthy: bool, now: Timestamp) -> Record {
    let mut record = machine.host.power.remediation.clone();
    if record.unhealthy_since.is_none()
        && record
            .last
            .is_some_and(|(_, at)| has_elapsed(at, MEMORY, now))
    {
        record = Record::default();
    }
    let changed = machine
        .observed_node
        .as_ref()
        .and_then(|it| it.ready_changed);
    let since = record
        .unhealthy_since
        .unwrap_or(changed.map_or(now, |it| it.clamp(now - POLL, now)));
    Record {
        unhealthy_since: is_unhealthy.then_some(since),
        ..record
    }
}

fn is_due(input: &RolloutInput<'_>, settings: &Remediation, machine: &MachineState) -> bool {
    let (power, record) = (&machine.host.power, &machine.host.power.remediation);
    let Some((step, at)) = record.last.filter(|_| record.step().is_some()) else {
        // The Node may have recovered and failed again while no operator ran.
        let changed = machine
            .observed_node
            .as_ref()
            .and_then(|it| it.ready_changed)
            .filter(|it| *it <= input.now);
        return record
            .unhealthy_since
            .max(changed)
            .is_some_and(|it| has_elapsed(it, settings.unhealthy_timeout.into(), input.now));
    };
    has_elapsed(at, settings.step_timeout.into(), input.now)
        || match step {
            Step::Restart | Step::Reboot => machine
                .operations
                .iter()
                .rfind(|it| it.is_repair)
                .is_some_and(|it| it.error.is_some()),
            Step::WakeSpare => input.spares.get(&machine.role) == Some(&Spare::Free),
            Step::Fence => power.is_off(input.now),
            Step::PowerOff | Step::PowerOn | Step::Replace => false,
        }
}

/// The next step that is possible for the machine.
fn next(
    input: &RolloutInput<'_>,
    settings: &Remediation,
    machine: &MachineState,
    has_failed_rollout: bool,
) -> Result<Step, Stop> {
    let (power, record) = (&machine.host.power, &machine.host.power.remediation);
    if record.step().is_none() && record.repairs > settings.max_retry {
        return Err(Stop::RetryLimit(record.repairs));
    }
    let is_ahead = |step| record.step() < Some(step);
    let has_ssh = power.responds && machine.host.is_available;
    let steps = [
        (Step::Restart, has_ssh),
        (Step::Reboot, has_ssh),
        (Step::PowerOff, power.can_switch_off()),
        (Step::PowerOn, power.state.is_some() && !has_ssh),
    ];
    if let Some((step, _)) = steps
        .into_iter()
        .find(|&(step, is_possible)| is_possible && is_ahead(step))
    {
        return Ok(step);
    }
    if has_failed_rollout
        || machine.record.changing_since.is_some()
        || machine.runs_commit && input.is_new_revision
    {
        return Err(Stop::Commit);
    }
    // The first control plane node is never replaced while its Machine exists.
    let can_leave =
        input.is_complete && input.is_resolved && input.machines[0].machine != machine.machine;
    match input.spares.get(&machine.role).filter(|_| can_leave) {
        None => Err(Stop::NoSpare),
        Some(Spare::Off(_)) => Ok(Step::WakeSpare),
        Some(Spare::Free) if power.is_off(input.now) => Ok(Step::Replace),
        Some(Spare::Free) if power.can_switch_off() && is_ahead(Step::Fence) => Ok(Step::Fence),
        Some(Spare::Free) => Err(Stop::NotOff),
    }
}

fn begin(planner: &mut Planner<'_>, machine: &MachineState, step: Step) -> Option<()> {
    let permit = planner.permit(machine, Change::Remediate, Disruption::Remediate(machine))?;
    let repair = match (step, planner.cluster.input.spares.get(&machine.role)) {
        (Step::Restart, _) => Some(Repair::Disrupt(OperationType::RestartKubernetes, permit)),
        (Step::Reboot, _) => Some(Repair::Disrupt(OperationType::Reboot, permit)),
        (Step::PowerOff | Step::Fence, _) => Some(Repair::Disrupt(OperationType::PowerOff, permit)),
        (Step::PowerOn, _) => Some(Repair::PowerOn(machine.machine.clone())),
        (Step::WakeSpare, Some(Spare::Off(spare))) => Some(Repair::PowerOn(spare.clone())),
        (Step::WakeSpare | Step::Replace, _) => None,
    };
    if step >= Step::PowerOff {
        withdraw(planner, machine, true);
    }
    planner.cluster.start(machine, Change::Reboot);
    take(planner, machine, step, repair);
    Some(())
}

fn take(planner: &mut Planner<'_>, machine: &MachineState, step: Step, repair: Option<Repair>) {
    let (mut record, now) = (
        machine.host.power.remediation.clone(),
        planner.cluster.input.now,
    );
    let occasion = record
        .unhealthy_since
        .max(record.last.map(|it| it.1))
        .unwrap_or(now);
    if let Some(repair) = repair {
        planner.push(machine, Move::Repair(repair, occasion));
    }
    record.repairs += i32::from(record.step().is_none());
    record.last = Some((step, now));
    planner.push(machine, Move::RecordRemediation(record));
}

/// Deletes the steps that have not started, or with `is_superseded` those that hang.
fn withdraw(planner: &mut Planner<'_>, machine: &MachineState, is_superseded: bool) {
    let open = machine.operations.iter().filter(|it| {
        it.is_repair && it.finished_at.is_none() && it.type_ != OperationType::PowerCycle
    });
    for operation in open.filter(|it| {
        if is_superseded {
            !it.type_.is_power()
        } else {
            !it.has_started
        }
    }) {
        phases::advance(planner, Task::Running(machine, operation), Phase::Undo);
    }
}
