//! The record of a request to switch a machine's power.
//!
//! It is on the Machine, and has its own copy of the device. So a machine gets its power back, whatever happens to the operation,
//! the cluster or the spec.

use std::time::Duration;

use k8s_openapi::jiff::Timestamp;
use kube::ResourceExt;
use serde::{Deserialize, Serialize};

use crate::machine::{Machine, Power};
use crate::remediation::Step;
use crate::stored::{self, Stored};

/// The longest time for which NICO keeps a machine off by its own decision, unless it replaces that machine.
pub const MAX_OFF_TIME: Duration = Duration::from_mins(5);

/// The value of [`POWER_SWITCH`](crate::labels::POWER_SWITCH).
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Switch {
    /// The UID of the MachineOperation.
    pub operation: String,
    /// The start of that operation.
    pub started_at: Timestamp,
    /// The time after which no shutdown or cut begins.
    pub expires: Timestamp,
    /// The desired outcome.
    pub goal: Goal,
    /// Whether NICO has decided on it, and not a user.
    pub automatic: bool,
    /// Whether the host is not shut down first.
    pub immediate: bool,
    /// Whether the host boots from the network.
    pub netboot: bool,
    /// The device that is switched.
    pub device: Power,
    /// The progress.
    pub stage: Stage,
    /// The start of that stage.
    pub since: Timestamp,
    /// The last known boot ID of the host before the cut.
    pub boot_id: Option<String>,
    /// The time at which NICO shut the host down.
    pub halted_at: Option<Timestamp>,
    /// The time at which the device confirmed the cut.
    pub off_at: Option<Timestamp>,
    /// The error of the last attempt in this stage.
    pub error: Option<String>,
    /// The reason why the goal was given up. The power is still restored.
    pub failure: Option<String>,
    /// The step of a remediation that has asked for the switch.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub step: Option<Step>,
    /// The time before which the device was not told to cut the power.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub cut_requested_at: Option<Timestamp>,
    /// For [`Goal::Wake`]: the boot in which the host hangs instead of powering off.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub hanging_boot_id: Option<String>,
}

impl stored::Record for Switch {
    const KIND: stored::Kind = stored::Kind::PowerSwitch;
}

/// The origin of a switch.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Requester {
    /// A user's operation, or `nico start`.
    User,
    /// This step of a remediation.
    Remediation(Step),
    /// An update whose activation or trial boot has silenced the host.
    Update,
}

/// The desired outcome of a switch.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Goal {
    /// The machine is on.
    On,
    /// The machine is off: until a user says otherwise, or for [`MAX_OFF_TIME`] if the switch is automatic.
    Off,
    /// The machine has been off, and is on.
    Cycle,
    /// The host that was shut down at this time starts. Behind a plug, that takes a cycle.
    Wake(Timestamp),
}

/// The stages of a switch, in order.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum Stage {
    /// The device and the host are checked.
    Check,
    /// The host is told to shut down.
    ShutDown,
    /// The host is shutting down.
    Halting,
    /// The device is told to cut the power.
    SwitchOff,
    /// The power is off, or a request to cut it may still arrive.
    Off,
    /// The device is told to restore the power.
    SwitchOn,
    /// The power is back, and the host's return will show whether the device is its own.
    Booting,
    /// Nothing is left to do.
    Done,
}

impl Switch {
    /// Reads the last switch of a machine.
    pub fn of(machine: &Machine) -> Option<Self> {
        Stored::read(machine.annotations()).valid()
    }

    /// Who has asked for the switch.
    pub fn requester(&self) -> Requester {
        match (self.automatic, self.step, self.goal) {
            (false, ..) => Requester::User,
            (true, Some(step), _) => Requester::Remediation(step),
            (true, None, Goal::Cycle) => Requester::Update,
            // Earlier records name no step.
            (true, None, Goal::Off) => Requester::Remediation(Step::PowerOff),
            (true, None, Goal::On | Goal::Wake(_)) => Requester::Remediation(Step::PowerOn),
        }
    }

    /// Whether the machine is about to lose its power, or waits for its return.
    pub fn is_running(&self) -> bool {
        self.stage < Stage::Booting
    }

    /// Whether a user wants the machine off.
    pub fn is_intended_off(&self) -> bool {
        self.goal == Goal::Off && !self.automatic && self.failure.is_none()
    }
}
