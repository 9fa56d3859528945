//! Decides the steps of a [`Switch`]. No I/O.
//!
//! Each stage is stored before its request is sent. From [`Stage::Halting`] on, every path leads to [`Stage::SwitchOn`], which is
//! repeated until the device confirms it, unless the machine is meant to stay off.

use std::time::Duration;

use k8s_openapi::jiff::Timestamp;
use kube::ResourceExt;
use nico_api::duration::has_elapsed;
use nico_api::machine_operation::{OperationPhase, OperationType};
use nico_api::power_switch::{Goal, MAX_OFF_TIME, Stage, Switch};
use nico_api::remediation::{self, Record};
use nico_api::{Machine, MachineOperation, labels};

use crate::answer::{Answer, CONTRADICTION, Supply, Verdict};

/// The time without power in a cycle, in which a power supply discharges.
const PAUSE: Duration = Duration::from_secs(10);

/// The time after which an operation reports an error as its failure.
const RETRIES: Duration = Duration::from_mins(5);

/// The time in which a host responds after its power has returned.
const BOOT_TIME: Duration = Duration::from_mins(5);

/// The refusal to cut the power of the host on which NICO runs.
pub const OWN_HOST: &str = "NICO runs on this host, and nothing would switch it on again";

/// The next step of a switch.
#[derive(Debug, PartialEq)]
pub enum Step {
    /// Nothing is due.
    Wait,
    /// Stores the record, and what the switch has shown about the device.
    Store(Box<Switch>, Option<Verdict>),
    /// Tells the host to shut down. [`after`] takes the result.
    ShutDown,
    /// Tells the device to switch on, or off. [`after`] takes the result.
    Switch(bool),
}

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
    use OperationPhase::{Failed, Running, Succeeded};
    let started_at = operation
        .status
        .as_ref()
        .and_then(|it| it.started_at.as_ref())
        .map_or(now, |it| it.0);
    let report = |phase, message: &str| Progress::Report(phase, message.to_owned());
    let switch = match Switch::of(machine) {
        Some(it) if Some(&it.operation) == operation.metadata.uid.as_ref() => it,
        Some(it) if it.started_at >= started_at => {
            return report(Failed, "Another operation has switched the machine");
        }
        earlier => {
            let begun = begin(operation, machine, earlier, started_at);
            return begun.map_or(report(Failed, "the Machine has no spec.power"), |it| {
                Progress::Begin(it.into())
            });
        }
    };
    match (switch.stage, &switch.failure, &switch.error) {
        (_, Some(failure), _) => report(Failed, failure),
        _ if switch.goal == Goal::Off && switch.off_at.is_some() => {
            report(Succeeded, "The machine is off")
        }
        (Stage::Done, ..) if switch.device.wake_on_lan.is_some() => {
            report(Succeeded, "The Wake-on-LAN packet was sent")
        }
        (Stage::Booting | Stage::Done, ..) => report(Succeeded, "The machine is on"),
        (.., Some(error)) if has_elapsed(switch.since, RETRIES, now) => {
            report(Failed, &format!("{error}; NICO keeps trying"))
        }
        (stage, _, Some(error)) if stage != Stage::ShutDown => report(Running, error),
        (Stage::Check, ..) => report(Running, CHECKING),
        (Stage::ShutDown | Stage::Halting, ..) => report(
            Running,
            &format!(
                "Shutting down for up to {} s",
                switch.device.shutdown_timeout().as_secs()
            ),
        ),
        (Stage::SwitchOff, ..) => report(Running, "Switching off"),
        (Stage::Off | Stage::SwitchOn, ..) => report(Running, "Switching on"),
    }
}

/// The first message of a running operation.
pub const CHECKING: &str = "Checking the device and the host";

/// A switch that is under way keeps its progress, and only gets the new goal.
fn begin(
    operation: &MachineOperation,
    machine: &Machine,
    earlier: Option<Switch>,
    started_at: Timestamp,
) -> Option<Switch> {
    let spec = &operation.spec;
    // A cycle of 37d289c2 has its progress in its status.
    let off_at = operation
        .status
        .as_ref()
        .and_then(|it| Some(it.powered_off_at.as_ref()?.0));
    let new = Switch {
        operation: operation.uid()?,
        started_at,
        expires: labels::permit_expiry(operation).unwrap_or(started_at + RETRIES * 2),
        goal: match spec.type_ {
            OperationType::PowerOff => Goal::Off,
            OperationType::PowerCycle => Goal::Cycle,
            _ => spec
                .halted_at
                .as_ref()
                .map_or(Goal::On, |it| Goal::Wake(it.0)),
        },
        automatic: operation.labels().contains_key(labels::CLUSTER),
        immediate: spec.immediate,
        netboot: spec.netboot,
        device: *machine.spec.power.clone()?,
        stage: off_at.map_or(Stage::Check, |_| Stage::Off),
        since: started_at,
        boot_id: machine.facts().boot_id().map(str::to_owned),
        halted_at: None,
        off_at,
        error: None,
        failure: None,
    };
    let Some(earlier) = earlier.filter(|it| it.is_running() && it.stage != Stage::Check) else {
        return Some(new);
    };
    let is_too_late = matches!(new.goal, Goal::Off | Goal::Cycle)
        && earlier.stage >= Stage::Off
        && earlier.off_at.is_none()
        || new.goal == Goal::Off && earlier.stage == Stage::SwitchOn;
    Some(Switch {
        failure: is_too_late.then(|| "Not run: the machine is still being switched on".to_owned()),
        stage: earlier.stage,
        since: if earlier.stage == Stage::Halting {
            earlier.since
        } else {
            started_at
        },
        device: earlier.device,
        boot_id: earlier.boot_id,
        halted_at: earlier.halted_at,
        off_at: earlier.off_at,
        ..new
    })
}

/// Whether [`next`] has to know if the host responds.
pub fn needs_host(switch: &Switch, machine: &Machine) -> bool {
    match switch.stage {
        Stage::Check => switch.goal != Goal::On && !switch.immediate,
        Stage::ShutDown | Stage::SwitchOff => !switch.immediate,
        Stage::SwitchOn => machine.spec.power.as_deref() != Some(&switch.device),
        Stage::Booting => true,
        Stage::Halting | Stage::Off | Stage::Done => false,
    }
}

/// Decides the next step. `answer` is that of the switch's device, and `boot_id` that of a host that responds now.
pub fn next(
    switch: &Switch,
    machine: &Machine,
    answer: &Answer,
    boot_id: Option<&str>,
    now: Timestamp,
) -> Step {
    let state = State {
        switch,
        machine,
        answer,
        boot_id,
        now,
    };
    // No cut goes to an address that a user has just corrected.
    if let Some(device) = machine.spec.power.as_deref()
        && *device != switch.device
        && (switch.stage < Stage::SwitchOff
            || switch.stage == Stage::SwitchOff && answer.supply != Some(Supply::Off)
            || device.addresses() == switch.device.addresses())
    {
        return store(Switch {
            device: device.clone(),
            ..switch.clone()
        });
    }
    match switch.stage {
        Stage::Check => state.check(),
        Stage::ShutDown => state.shut_down(),
        Stage::Halting
            if switch.immediate
                || state.is_off()
                || state.has_lasted(switch.device.shutdown_timeout()) =>
        {
            state.enter(Stage::SwitchOff)
        }
        Stage::SwitchOff => state.switch_off(),
        Stage::Off => state.stay_off(),
        Stage::SwitchOn => state.switch_on(),
        Stage::Booting => state.await_host(),
        Stage::Halting | Stage::Done => Step::Wait,
    }
}

/// The record after a request to the host or the device.
pub fn after(switch: &Switch, result: Result<(), String>, now: Timestamp) -> Switch {
    match (switch.stage, result) {
        (Stage::ShutDown, Ok(())) => Switch {
            halted_at: Some(now),
            ..entered(switch, Stage::Halting, now)
        },
        (Stage::SwitchOn, Ok(())) => entered(
            switch,
            switch.off_at.map_or(Stage::Done, |_| Stage::Booting),
            now,
        ),
        // The next reading confirms a cut, and compares it with the host.
        (_, result) => Switch {
            error: result.err(),
            ..switch.clone()
        },
    }
}

/// The record of a switch that is refused before it has done anything.
pub(crate) fn refused(switch: &Switch, cause: &str, now: Timestamp) -> Switch {
    Switch {
        failure: Some(cause.to_owned()),
        ..entered(switch, Stage::Done, now)
    }
}

fn entered(switch: &Switch, stage: Stage, now: Timestamp) -> Switch {
    Switch {
        stage,
        since: now,
        error: None,
        ..switch.clone()
    }
}

fn store(switch: Switch) -> Step {
    Step::Store(switch.into(), None)
}

struct State<'a> {
    switch: &'a Switch,
    machine: &'a Machine,
    answer: &'a Answer,
    boot_id: Option<&'a str>,
    now: Timestamp,
}

impl State<'_> {
    fn check(&self) -> Step {
        let (switch, is_on) = (self.switch, self.answer.supply == Some(Supply::On));
        match switch.goal {
            Goal::Wake(_) if self.boot_id.is_some() => return self.enter(Stage::Done),
            Goal::Wake(halted_at) if is_on => {
                // The host may still be shutting down, or be booting because its power has returned.
                let returned = self
                    .machine
                    .power()
                    .and_then(|it| it.since.as_ref())
                    .filter(|it| it.0 > halted_at);
                if !has_elapsed(halted_at, switch.device.shutdown_timeout(), self.now)
                    || returned.is_some_and(|it| !has_elapsed(it.0, BOOT_TIME, self.now))
                {
                    return Step::Wait;
                } else if switch.device.is_bmc() {
                    return self.enter(Stage::Done);
                }
            }
            Goal::On if is_on => return self.enter(Stage::Done),
            Goal::On | Goal::Wake(_) if self.answer.supply.is_some() => {
                return self.enter(Stage::SwitchOn);
            }
            Goal::Cycle if switch.automatic && self.boot_id.is_some() => {
                return self.fail(Stage::Done, "Not run: the host has returned");
            }
            _ => {}
        }
        match (
            self.answer.problem.as_deref().or(self.refusal()),
            self.boot_id,
        ) {
            (Some(cause), _) => self.fail(Stage::Done, cause),
            (None, Some(id)) => store(Switch {
                boot_id: Some(id.to_owned()),
                ..entered(switch, Stage::ShutDown, self.now)
            }),
            (None, None) => self.enter(Stage::SwitchOff),
        }
    }

    /// The reason why a shutdown or a cut must not begin.
    fn refusal(&self) -> Option<&'static str> {
        let switch = self.switch;
        if self.machine.power().is_some_and(|it| it.own_host) {
            Some(OWN_HOST)
        } else if self.is_untrusted() {
            Some("Not run: the device is not verified")
        } else if switch.goal == Goal::On {
            Some("The machine stays on")
        } else {
            (self.now >= switch.expires).then_some("Not run: the permit has expired")
        }
    }

    fn is_untrusted(&self) -> bool {
        self.switch.automatic && !self.machine.power_trust().is_proven()
            || matches!(self.switch.goal, Goal::Wake(_)) && self.machine.power_doubt().is_some()
    }

    fn shut_down(&self) -> Step {
        match self.refusal() {
            _ if self.boot_id.is_none() => store(after(self.switch, Ok(()), self.now)),
            Some(cause) => self.fail(Stage::Done, cause),
            None if self.has_rebooted() => self.fail(Stage::Done, "Not run: the host has rebooted"),
            // A host that cannot shut down needs the cut all the more.
            None if self.switch.error.is_some() => store(after(self.switch, Ok(()), self.now)),
            None => Step::ShutDown,
        }
    }

    fn switch_off(&self) -> Step {
        let switch = self.switch;
        let refusal = match switch.halted_at {
            _ if self.answer.is_contradicted => Some(CONTRADICTION),
            _ if self.is_off() => {
                return store(Switch {
                    off_at: Some(self.now),
                    ..entered(switch, Stage::Off, self.now)
                });
            }
            _ if self.has_rebooted() => Some("Not run: the host has returned"),
            None if self.boot_id.is_some() => Some("Not run: the host has returned"),
            None => self
                .refusal()
                .map(|it| switch.error.as_deref().unwrap_or(it)),
            // A host that has shut down starts only after a cut, so that is owed too.
            Some(_) => self.machine.power_doubt().filter(|_| switch.automatic),
        };
        match (refusal, &self.answer.problem) {
            (Some(cause), _) => self.fail(Stage::Off, cause),
            (None, Some(error)) => self.retry(error),
            (None, None) => Step::Switch(false),
        }
    }

    fn stay_off(&self) -> Step {
        let switch = self.switch;
        let is_held = switch.goal == Goal::Off && switch.failure.is_none();
        if is_held
            && (!switch.automatic
                || Record::of(self.machine).step() == Some(remediation::Step::Replace))
        {
            return self.enter(Stage::Done);
        }
        let is_due = match is_held
            && self.machine.spec.power.is_some()
            && self.machine.power_doubt().is_none()
        {
            true => self.has_lasted(MAX_OFF_TIME),
            false => has_elapsed(switch.off_at.unwrap_or(switch.since), PAUSE, self.now),
        };
        if is_due {
            self.enter(Stage::SwitchOn)
        } else {
            Step::Wait
        }
    }

    fn switch_on(&self) -> Step {
        let switch = self.switch;
        // A device that has not confirmed the cut may report power that it does not supply, so it gets the request anyway.
        let is_on = self.answer.supply == Some(Supply::On)
            && (switch.off_at.is_some() || switch.error.is_some());
        match (self.answer.supply, &self.answer.problem, &switch.error) {
            _ if is_on => store(after(switch, Ok(()), self.now)),
            // The host runs on the device that has replaced this one.
            (None, ..) if self.boot_id.is_some() => self.enter(Stage::Done),
            (None, Some(error), _) => self.retry(error),
            (.., Some(error)) if switch.netboot && self.has_lasted(RETRIES) => store(Switch {
                netboot: false,
                failure: Some(error.clone()),
                ..switch.clone()
            }),
            _ => Step::Switch(true),
        }
    }

    fn await_host(&self) -> Step {
        let switch = self.switch;
        // A server with a BMC may test itself for minutes.
        let is_over = self.has_lasted(BOOT_TIME * (1 + u32::from(switch.device.is_bmc())));
        let verdict = match self.boot_id {
            None if !is_over => return Step::Wait,
            Some(_) if !self.has_rebooted() => Some(Verdict::Revoked),
            // A host that has shut down starts only if all its power goes and returns.
            _ => (!is_over && switch.halted_at.is_some() && !switch.automatic)
                .then_some(Verdict::Verified),
        };
        let error = is_over.then(|| "the host has not started".to_owned());
        Step::Store(
            Switch {
                error,
                ..entered(switch, Stage::Done, self.now)
            }
            .into(),
            verdict,
        )
    }

    fn is_off(&self) -> bool {
        self.answer.supply == Some(Supply::Off) && self.answer.problem.is_none()
    }

    fn has_rebooted(&self) -> bool {
        self.boot_id.is_some() && self.boot_id != self.switch.boot_id.as_deref()
    }

    fn has_lasted(&self, time: Duration) -> bool {
        has_elapsed(self.switch.since, time, self.now)
    }

    fn enter(&self, stage: Stage) -> Step {
        store(entered(self.switch, stage, self.now))
    }

    /// Gives up the cut. That is no failure for a request to switch on, which has taken its place.
    fn fail(&self, stage: Stage, cause: &str) -> Step {
        if self.switch.goal == Goal::On && self.switch.stage != Stage::Check {
            return self.enter(stage);
        }
        store(Switch {
            stage,
            ..refused(self.switch, cause, self.now)
        })
    }

    fn retry(&self, error: &str) -> Step {
        match self.switch.error.as_deref() == Some(error) {
            true => Step::Wait,
            false => store(after(self.switch, Err(error.to_owned()), self.now)),
        }
    }
}
