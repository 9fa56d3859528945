//! Decides when an operation that switches the power starts. From then on, it only reports the switch on its Machine.

use std::time::Duration;

use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;
use k8s_openapi::jiff::Timestamp;
use kube::ResourceExt;
use nico_api::machine::PowerState;
use nico_api::machine_operation::OperationPhase::{Failed, Pending, Running};
use nico_api::power_switch::Switch;
use nico_api::{Machine, MachineOperation, MachineOperationStatus, labels};
use nico_power::switching::{self, Progress};

use super::{
    INTERVAL, Observed, Plan, Step, awaits_approval, finished, lacks_approval, since, status,
};

/// A request that has waited for this long would come as a surprise.
const MAX_WAIT: Duration = Duration::from_hours(1);

pub(super) fn plan<'a>(observed: &Observed, machine: &'a Machine, now: Timestamp) -> Plan<'a> {
    let operation = &observed.operation;
    let is_urgent = operation.spec.immediate || operation.labels().contains_key(labels::CLUSTER);
    Plan::Step(Step::Report(if operation.phase() != Pending {
        let status = match switching::progress(operation, machine, now) {
            Progress::Begin(switch) => return Plan::Switch(machine, switch),
            Progress::Report(Running, message) => saying(operation, &message),
            Progress::Report(phase, message) => finished(operation, phase, &message, now),
        };
        let is_cut = operation.spec.type_.is_disruptive();
        MachineOperationStatus {
            powered_off_at: Switch::of(machine)
                .and_then(|it| it.off_at.filter(|_| is_cut))
                .map(whole_second),
            ..status
        }
    } else if let Some(refusal) = refusal(operation, machine, now) {
        finished(operation, Failed, &format!("Not run: {refusal}"), now)
    } else if lacks_approval(operation, machine) {
        // The cluster approves nothing then, so the device is asked for the cause.
        if machine.power_state() == PowerState::Unknown {
            return Plan::ReadPower(machine);
        }
        saying(operation, &awaits_approval(machine))
    } else if observed.conflict.is_some() && !is_urgent {
        saying(operation, "Waiting for other work on the host")
    } else {
        MachineOperationStatus {
            phase: Some(Running),
            started_at: Some(Time(now)),
            ..saying(operation, switching::CHECKING)
        }
    }))
}

fn refusal<'a>(
    operation: &MachineOperation,
    machine: &'a Machine,
    now: Timestamp,
) -> Option<&'a str> {
    if operation.spec.netboot && !machine.spec.power.iter().any(|it| it.is_bmc()) {
        Some("only a BMC can choose the boot device")
    } else if operation.spec.type_.is_disruptive() && machine.power().is_some_and(|it| it.own_host)
    {
        Some(switching::OWN_HOST)
    } else if since(operation.creation_timestamp().as_ref(), now) >= MAX_WAIT {
        Some("it has waited for an hour")
    } else {
        machine.other_server()
    }
}

/// The step of an operation that waits for its approval, after its device was asked.
pub(in super::super) fn after_reading(
    operation: &MachineOperation,
    machine: &Machine,
    reading: Result<nico_power::Reading, nico_power::Error>,
    now: Timestamp,
) -> Step {
    let cause = match reading {
        Ok(it) if it.is_on == Some(false) && machine.power_doubt().is_some() => {
            machine.power().and_then(|it| it.message.clone())
        }
        Ok(it) => it.limit.map(|it| it.to_string()),
        Err(error) => Some(error.to_string()),
    };
    cause.map_or(Step::Wait(INTERVAL), |it| {
        Step::Report(finished(operation, Failed, &it, now))
    })
}

/// A status keeps no more of a time.
fn whole_second(time: Timestamp) -> Time {
    Time(Timestamp::from_second(time.as_second()).unwrap_or(time))
}

fn saying(operation: &MachineOperation, message: &str) -> MachineOperationStatus {
    MachineOperationStatus {
        phase: Some(operation.phase()),
        message: Some(message.to_owned()),
        ..status(operation)
    }
}
