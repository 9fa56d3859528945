//! Follows a remediation from the cut of a machine's power to its return, whatever else has changed.

use std::time::Duration;

use k8s_openapi::jiff::Timestamp;
use nico_api::duration::has_elapsed;
use nico_api::machine::{PowerState, PowerTrust};
use nico_api::node_change::Phase;
use nico_api::power_switch::{Goal, MAX_OFF_TIME, Stage, Switch};
use nico_api::remediation::{Record, Step};

use super::phases::{self, Task};
use super::{Blocker, Move, Planner, Repair, RolloutInput, drain, remediation};
use crate::action::Action;
use crate::observed::Workload;
use crate::plan::known::listing::list;
use crate::plan::known::readiness::MachineState;

/// The delay before a step that has not happened is repeated.
pub(super) const RETRY: Duration = Duration::from_secs(30);

/// The time without power, in which Kubernetes deletes the Pods. It looks for them every 20 s, and some never go.
const MIN_OFF_TIME: Duration = Duration::from_secs(30);
const POD_TIMEOUT: Duration = Duration::from_mins(2);

/// The time after a cut in which the failure of another Node shows.
const WATCH: Duration = Duration::from_secs(90);

/// An outage of the API that is longer than an election, or the move of a virtual IP.
const OUTAGE: Duration = Duration::from_secs(10);

/// The state of the steps that switch off.
#[derive(Clone, Copy, PartialEq)]
pub(super) enum Cut {
    Running,
    Failed,
    OffSince(Timestamp),
    Restored,
}

/// The last switch, if it belongs to the current failure.
fn switch(machine: &MachineState) -> Option<&Switch> {
    let power = &machine.host.power;
    let since = power.remediation.unhealthy_since?;
    power
        .switch
        .as_deref()
        .filter(|it| it.started_at.as_second() >= since.as_second())
}

pub(super) fn state(machine: &MachineState) -> Option<Cut> {
    let power = &machine.host.power;
    let (_, at) = power
        .remediation
        .last
        .filter(|_| matches!(power.remediation.step(), Some(Step::PowerOff | Step::Fence)))?;
    let is_requested = machine
        .operations
        .iter()
        .any(|it| it.is_repair && it.type_.is_power() && it.finished_at.is_none());
    Some(match switch(machine) {
        Some(&Switch {
            goal: Goal::Off,
            stage: Stage::Off,
            off_at: Some(since),
            ..
        }) => Cut::OffSince(since),
        _ if is_requested || power.is_switching() => Cut::Running,
        Some(it) if it.off_at >= Some(at) => Cut::Restored,
        // 37d289c2 has recorded no switch.
        None if power.state() == Some(PowerState::PoweredOff) && power.switch.is_none() => {
            Cut::OffSince(at)
        }
        _ => Cut::Failed,
    })
}

/// Advances a cut. Returns whether the remediation has to wait for it.
pub(super) fn follow(planner: &mut Planner<'_>, machine: &MachineState) -> bool {
    let (input, power) = (planner.cluster.input, &machine.host.power);
    let Some(step) = power
        .remediation
        .step()
        .filter(|_| !power.is_intended_off())
    else {
        return false;
    };
    let task = Task::Remediate(machine, step);
    phases::advance(planner, task, Phase::Verify);
    let is_abandoned = input.remediation.is_none()
        || input.paused
        || power.maintenance.is_some()
        || is_distrusted(machine);
    let phase = match (step, state(machine)) {
        (_, Some(Cut::OffSince(_))) if is_abandoned => Phase::Undo,
        (_, Some(Cut::Restored)) => Phase::Finish,
        (Step::PowerOff, Some(Cut::OffSince(since))) if have_pods_moved(input, machine, since) => {
            Phase::Finish
        }
        // The replacement has not come about, and must not begin just as the power returns.
        (Step::Fence, Some(Cut::OffSince(since)))
            if has_elapsed(since, MAX_OFF_TIME * 4 / 5, input.now) =>
        {
            Phase::Undo
        }
        (Step::Fence, Some(Cut::OffSince(since))) if has_elapsed(since, WATCH, input.now) => {
            return false;
        }
        (Step::Replace, _) if input.remediation.is_none() => Phase::Undo,
        (Step::PowerOn, _) if is_still_owed(input, machine) => Phase::Finish,
        (_, Some(Cut::Running | Cut::OffSince(_))) => Phase::Act,
        _ if power.is_switching() => Phase::Act,
        _ => return false,
    };
    phases::advance(planner, task, phase);
    true
}

fn have_pods_moved(input: &RolloutInput<'_>, machine: &MachineState, off_at: Timestamp) -> bool {
    let node = machine.observed_node.as_ref();
    let is_empty = node.is_none_or(|it| {
        it.is_out_of_service() && drain::left_pods(input, machine).is_some_and(|it| it.is_empty())
    });
    has_elapsed(
        off_at,
        if is_empty { MIN_OFF_TIME } else { POD_TIMEOUT },
        input.now,
    )
}

/// Whether the request to switch on was lost before it reached the Machine, or the device.
fn is_still_owed(input: &RolloutInput<'_>, machine: &MachineState) -> bool {
    let power = &machine.host.power;
    power.state() == Some(PowerState::PoweredOff)
        && switch(machine).is_none_or(|it| {
            it.stage == Stage::Done && (it.goal == Goal::Off || it.failure.is_some())
        })
        && has_elapsed(last_attempt(machine), RETRY, input.now)
}

/// The time at which the last step began, or an attempt at it ended.
pub(super) fn last_attempt(machine: &MachineState) -> Timestamp {
    let record = &machine.host.power.remediation;
    let ends = machine
        .operations
        .iter()
        .filter(|it| it.is_repair && state(machine) == Some(Cut::Failed))
        .filter_map(|it| it.finished_at);
    ends.chain(record.last.map(|it| it.1))
        .chain(record.unhealthy_since)
        .max()
        .unwrap_or_default()
}

pub(super) fn switch_on(planner: &mut Planner<'_>, machine: &MachineState) {
    let power = &machine.host.power;
    let repair = power
        .status
        .as_ref()
        .map(|_| Repair::PowerOn(machine.machine.clone()));
    remediation::take(planner, machine, Step::PowerOn, repair);
}

/// The error that keeps the current step from happening.
pub(super) fn error(machine: &MachineState) -> Option<Blocker> {
    let switch = switch(machine)?;
    switch
        .error
        .clone()
        .or(switch.failure.clone())
        .map(Blocker::PowerControl)
}

/// The time of a cut whose effect on other machines is still to be seen.
fn watched_since(machine: &MachineState, now: Timestamp) -> Option<Timestamp> {
    let switch = switch(machine)
        .filter(|it| it.automatic && it.goal != Goal::Cycle && it.stage >= Stage::SwitchOff)?;
    let is_cutting = switch.goal == Goal::Off && switch.is_running();
    switch
        .off_at
        .filter(|it| is_cutting || !has_elapsed(*it, WATCH, now))
        .or(is_cutting.then_some(switch.since))
}

/// Whether another cut would hide which device has caused a failure.
pub(super) fn is_another_watched(input: &RolloutInput<'_>, machine: &MachineState) -> bool {
    let mut others = input
        .machines
        .iter()
        .filter(|it| it.machine != machine.machine && error(it).is_none());
    others.any(|it| state(it) == Some(Cut::Running) || watched_since(it, input.now).is_some())
}

/// The other machines that are down, or that may go down for another reason.
pub(super) fn down_or_changing(planner: &Planner<'_>, machine: &MachineState) -> Vec<String> {
    let others = planner
        .cluster
        .that(|it| !it.is(machine) && (it.active.is_some() || !it.machine.facts.is_serving()));
    others.iter().map(|it| it.machine.to_string()).collect()
}

/// Revokes the trust in a device if anything else fails after its cut. That restores the power, and ends the remediation.
pub(super) fn watch(planner: &mut Planner<'_>, machine: &MachineState) {
    let (input, record) = (planner.cluster.input, &machine.host.power.remediation);
    let Some(cut_at) = watched_since(machine, input.now) else {
        let down_before = down_or_changing(planner, machine);
        if state(machine) == Some(Cut::Running)
            && input.uncertainty().is_none()
            && down_before != record.down_before
        {
            planner.push(
                machine,
                Move::RecordRemediation(Record {
                    down_before,
                    ..record.clone()
                }),
            );
        }
        return;
    };
    let failed = planner.cluster.that(|it| {
        let other = it.machine;
        !it.is(machine)
            && other.facts.is_down()
            && it.active.is_none()
            && it.stage != super::Stage::Joining
            && !other.host.power.is_left_alone()
            && !record.down_before.contains(&other.machine.to_string())
    });
    let victim = match input.workload {
        Workload::Unreachable { since, .. }
            if *since + RETRY >= cut_at && has_elapsed(*since, OUTAGE, input.now) =>
        {
            "the cluster's API".to_owned()
        }
        _ if failed.is_empty() => return,
        _ => list(&Vec::from_iter(failed.iter().map(|it| &it.machine))),
    };
    distrust(
        planner,
        machine,
        format!("{victim} failed right after NICO had cut the power, so it was switched on again"),
    );
}

fn is_distrusted(machine: &MachineState) -> bool {
    machine
        .host
        .power
        .status
        .iter()
        .all(|it| it.trust == PowerTrust::Revoked)
}

pub(super) fn distrust(planner: &mut Planner<'_>, machine: &MachineState, cause: String) {
    if !is_distrusted(machine) {
        planner.push(
            machine,
            Move::Act(Action::DistrustPower {
                machine: machine.machine.clone(),
                cause,
            }),
        );
    }
}
