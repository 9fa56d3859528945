//! Begins the switch of a MachineOperation, and reports its progress.

use std::time::Duration;

use k8s_openapi::jiff::Timestamp;
use kube::ResourceExt;
use nico_api::duration::has_elapsed;
use nico_api::machine_operation::{OperationPhase, OperationType};
use nico_api::power_switch::{Goal, Stage, Switch};
use nico_api::remediation::{Record, Step};
use nico_api::{Machine, MachineOperation, labels};

use super::{RETRY_TIME, Refusal};

/// The first message of a running operation.
pub const CHECKING: &str = "Checking the device and the host";

/// The time in which a cut may begin, if its operation has no permit.
const DEFAULT_PERMIT: Duration = Duration::from_mins(10);

/// The state of an operation that has started.
#[derive(Debug, PartialEq)]
pub enum Progress {
    /// This record has to be stored.
    Begin(Box<Switch>),
    /// The phase and the message of the operation.
    Report(OperationPhase, String),
}

/// Compares a running operation with the record on its Machine.
pub fn progress(operation: &MachineOperation, machine: &Machine, now: Timestamp) -> Progress {
    let status = operation.status.as_ref();
    let started_at = status.and_then(|it| it.started_at.as_ref());
    let started_at = started_at.map_or(now, |time| time.0);
    let failure = |message: &str| Progress::Report(OperationPhase::Failed, message.to_owned());
    match Switch::of(machine) {
        Some(own) if Some(&own.operation) == operation.metadata.uid.as_ref() => report(&own, now),
        Some(later) if later.started_at >= started_at => {
            failure("Another operation has switched the machine")
        }
        earlier => match new_switch(operation, machine, started_at) {
            Some(new) => Progress::Begin(take_over(new, earlier).into()),
            None => failure("the Machine has no spec.power"),
        },
    }
}

fn report(switch: &Switch, now: Timestamp) -> Progress {
    use OperationPhase::{Failed, Running, Succeeded};
    let report = |phase, message: &str| Progress::Report(phase, message.to_owned());
    if let Some(failure) = &switch.failure {
        return report(Failed, failure);
    }
    if switch.goal == Goal::Off && switch.off_at.is_some() {
        return report(Succeeded, "The machine is off");
    }
    match (switch.stage, &switch.error) {
        (Stage::Done, _) if switch.device.wake_on_lan.is_some() => {
            report(Succeeded, "The Wake-on-LAN packet was sent")
        }
        (Stage::Booting | Stage::Done, _) => report(Succeeded, "The machine is on"),
        (_, Some(error)) if has_elapsed(switch.since, RETRY_TIME, now) => {
            report(Failed, &format!("{error}; NICO keeps trying"))
        }
        // A shutdown that fails is followed by the cut, so its error holds nothing up.
        (stage, Some(error)) if stage != Stage::ShutDown => report(Running, error),
        (Stage::Check, _) => report(Running, CHECKING),
        (Stage::ShutDown | Stage::Halting, _) => {
            let seconds = switch.device.shutdown_timeout().as_secs();
            report(Running, &format!("Shutting down for up to {seconds} s"))
        }
        (Stage::SwitchOff, _) => report(Running, "Switching off"),
        (Stage::Off | Stage::SwitchOn, _) => report(Running, "Switching on"),
    }
}

fn new_switch(
    operation: &MachineOperation,
    machine: &Machine,
    started_at: Timestamp,
) -> Option<Switch> {
    let spec = &operation.spec;
    let goal = match (spec.type_, &spec.halted_at) {
        (OperationType::PowerOff, _) => Goal::Off,
        (OperationType::PowerCycle, _) => Goal::Cycle,
        (_, Some(halted_at)) => Goal::Wake(halted_at.0),
        (_, None) => Goal::On,
    };
    let automatic = operation.labels().contains_key(labels::CLUSTER);
    // A cycle from before these records has its progress in the status of its operation.
    let status = operation.status.as_ref();
    let off_at = status
        .and_then(|it| it.powered_off_at.as_ref())
        .map(|time| time.0);
    Some(Switch {
        operation: operation.uid()?,
        started_at,
        expires: labels::permit_expiry(operation).unwrap_or(started_at + DEFAULT_PERMIT),
        goal,
        automatic,
        step: remediation_step(goal, machine).filter(|_| automatic),
        immediate: spec.immediate,
        netboot: spec.netboot,
        device: *machine.spec.power.clone()?,
        stage: off_at.map_or(Stage::Check, |_| Stage::Off),
        since: started_at,
        boot_id: machine.facts().boot_id().map(str::to_owned),
        halted_at: None,
        cut_requested_at: None,
        hanging_boot_id: spec.hanging_boot_id.clone(),
        off_at,
        error: None,
        failure: None,
    })
}

/// The step of a remediation for which a cluster asks for this goal.
fn remediation_step(goal: Goal, machine: &Machine) -> Option<Step> {
    match goal {
        // A remediation records a cut before it requests it.
        Goal::Off => {
            (Record::of(machine).step()).filter(|step| matches!(step, Step::PowerOff | Step::Fence))
        }
        Goal::On if machine.label(labels::CLUSTER).is_none() => Some(Step::WakeSpare),
        Goal::On => Some(Step::PowerOn),
        Goal::Cycle | Goal::Wake(_) => None,
    }
}

/// A switch that is under way keeps its progress, and only gets the new goal.
fn take_over(new: Switch, earlier: Option<Switch>) -> Switch {
    let Some(earlier) = earlier.filter(|it| it.is_running() && it.stage != Stage::Check) else {
        return new;
    };
    // The earlier switch has given up its cut, and restores the power in case that has happened anyway.
    let is_recovering = earlier.stage >= Stage::Off && earlier.off_at.is_none();
    let is_too_late = match new.goal {
        Goal::Off => is_recovering || earlier.stage == Stage::SwitchOn,
        Goal::Cycle => is_recovering,
        Goal::On | Goal::Wake(_) => false,
    };
    Switch {
        failure: is_too_late.then(|| Refusal::StillSwitchingOn.to_string()),
        stage: earlier.stage,
        // A shutdown does not get its time again.
        since: match earlier.stage {
            Stage::Halting => earlier.since,
            _ => new.started_at,
        },
        device: earlier.device,
        boot_id: earlier.boot_id,
        halted_at: earlier.halted_at,
        cut_requested_at: earlier.cut_requested_at,
        off_at: earlier.off_at,
        ..new
    }
}
