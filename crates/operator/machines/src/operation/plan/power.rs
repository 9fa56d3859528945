//! Decides the next step of an operation that switches the power.

use std::time::Duration;

use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;
use k8s_openapi::jiff::Timestamp;
use kube::ResourceExt;
use nico_api::machine::PowerState;
use nico_api::machine_operation::OperationPhase::{Failed, Pending, Running, Succeeded};
use nico_api::machine_operation::OperationType::{PowerOff, PowerOn};
use nico_api::{Machine, MachineOperation, MachineOperationStatus};

use super::{Observed, awaits_approval, finished, lacks_approval, running_for, since, status};

/// The time that a host has to shut down. A plug cannot tell when it has.
const SHUTDOWN: Duration = Duration::from_secs(60);

/// The time without power in a cycle, in which a power supply discharges.
const PAUSE: Duration = Duration::from_secs(10);

/// The time for which errors are retried once the operation has started.
const RETRIES: Duration = Duration::from_mins(5);

/// A request that has waited for this long would come as a surprise.
const MAX_WAIT: Duration = Duration::from_hours(1);

#[derive(Debug, PartialEq)]
pub(in super::super) enum PowerStep {
    Report(MachineOperationStatus),
    /// Stores the status, with the boot ID of the host if it responds and so can be shut down.
    StartGracefully(MachineOperationStatus),
    ShutDown,
    Switch {
        on: bool,
    },
}

/// The status of an operation that may not start yet.
pub(super) fn waits(
    observed: &Observed,
    machine: &Machine,
    now: Timestamp,
) -> Option<MachineOperationStatus> {
    let operation = &observed.operation;
    let has_bmc = machine
        .spec
        .power
        .as_ref()
        .is_some_and(|it| it.redfish.is_some() || it.ipmi.is_some());
    let refusal = match machine.other_server() {
        _ if operation.phase() != Pending => return None,
        Some(message) => message,
        None if operation.spec.netboot && !has_bmc => "only a BMC can choose the boot device",
        None if since(operation.creation_timestamp().as_ref(), now) >= MAX_WAIT => {
            "it has waited for an hour"
        }
        // The cluster approves nothing then, so the device is asked for the cause.
        None if lacks_approval(operation, machine)
            && machine.power_state() == PowerState::Unknown =>
        {
            return None;
        }
        None if lacks_approval(operation, machine) => {
            return Some(saying(operation, &awaits_approval(machine)));
        }
        None => {
            return (observed.conflict.is_some() && !operation.spec.immediate)
                .then(|| saying(operation, "Waiting for other work on the host"));
        }
    };
    Some(finished(
        operation,
        Failed,
        &format!("Not run: {refusal}"),
        now,
    ))
}

/// `is_on` is the answer of the device; `None` for Wake-on-LAN.
pub(in super::super) fn next(
    operation: &MachineOperation,
    is_on: Option<bool>,
    now: Timestamp,
) -> PowerStep {
    let (stored, type_) = (status(operation), operation.spec.type_);
    let end = |phase, message| PowerStep::Report(finished(operation, phase, message, now));
    let was_off = type_ == PowerOn || stored.powered_off_at.is_some();
    match (was_off, is_on) {
        // A shutdown that has begun is finished.
        (false, Some(true)) if operation.has_expired_permit(now) && stored.boot_id.is_none() => {
            end(Failed, "Not run: the permit has expired")
        }
        _ if operation.phase() == Pending => {
            let status = MachineOperationStatus {
                phase: Some(Running),
                started_at: Some(Time(now)),
                ..saying(
                    operation,
                    if was_off {
                        "Switching on"
                    } else {
                        "Switching off"
                    },
                )
            };
            if was_off || operation.spec.immediate {
                PowerStep::Report(status)
            } else {
                PowerStep::StartGracefully(status)
            }
        }
        (true, Some(true)) => end(Succeeded, "The machine is on"),
        (true, _) if type_ != PowerOn && since(stored.powered_off_at.as_ref(), now) < PAUSE => {
            PowerStep::Report(stored)
        }
        (true, _) => PowerStep::Switch { on: true },
        (false, Some(false)) if type_ == PowerOff => end(Succeeded, "The machine is off"),
        (false, Some(false)) => PowerStep::Report(MachineOperationStatus {
            powered_off_at: Some(Time(now)),
            ..saying(operation, "Switching on")
        }),
        (false, _) if stored.boot_id.is_some() && running_for(operation, now) < SHUTDOWN => {
            PowerStep::ShutDown
        }
        (false, _) => PowerStep::Switch { on: false },
    }
}

/// The status after a failure of the device.
pub(in super::super) fn failed(
    operation: &MachineOperation,
    cause: &str,
    now: Timestamp,
) -> MachineOperationStatus {
    match operation.phase() == Running && running_for(operation, now) < RETRIES {
        true => saying(operation, cause),
        false => finished(operation, Failed, cause, now),
    }
}

fn saying(operation: &MachineOperation, message: &str) -> MachineOperationStatus {
    MachineOperationStatus {
        phase: Some(operation.phase()),
        message: Some(message.to_owned()),
        ..status(operation)
    }
}

#[cfg(test)]
mod tests {
    use nico_api::MachineOperationSpec;
    use nico_api::machine_operation::OperationType::PowerCycle;

    use super::*;

    #[test]
    fn a_cycle_switches_once_in_each_direction_however_long_the_operator_is_away() {
        for (seconds, responds, expected) in [
            (3, true, "shutdown off on"),
            (3, false, "off on"),
            (9000, true, "off on"),
        ] {
            let mut operation =
                MachineOperation::new("cycle", MachineOperationSpec::new("w-01", PowerCycle));
            let (mut is_on, mut log) = (true, vec![]);
            for round in 0..40 {
                match next(
                    &operation,
                    Some(is_on),
                    Timestamp::from_second(round * seconds).unwrap(),
                ) {
                    PowerStep::Report(status) => operation.status = Some(status),
                    PowerStep::StartGracefully(status) => {
                        operation.status = Some(MachineOperationStatus {
                            boot_id: responds.then(String::new),
                            ..status
                        });
                    }
                    PowerStep::ShutDown => log.push("shutdown"),
                    PowerStep::Switch { on } => {
                        is_on = on;
                        log.push(if on { "on" } else { "off" });
                    }
                }
            }
            log.dedup();
            assert_eq!((&*log.join(" "), operation.phase()), (expected, Succeeded));
        }
    }
}
