//! Derives the status of a Machine from the answer of its device. No I/O.

use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;
use k8s_openapi::jiff::Timestamp;
use kube::ResourceExt;
use nico_api::Machine;
use nico_api::labels::{POWER_REVOKED, POWER_VERIFIED};
use nico_api::machine::{Power, PowerState, PowerStatus, PowerTrust};

use crate::pin::sha256;

/// The answer of a device.
#[derive(Clone, Debug, Default)]
pub struct Answer {
    /// `None` if the device cannot be used at all.
    pub supply: Option<Supply>,
    /// The reason why the state is unknown, and the power cannot be cut.
    pub problem: Option<String>,
    /// Whether each outlet has proven its identity.
    pub is_identified: bool,
    /// Whether the host has responded between two answers that it is off.
    pub is_contradicted: bool,
    /// What the plugs do after their own restart.
    pub boot_state: BootState,
}

/// What plugs do after their own restart.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub enum BootState {
    /// They supply power, or do not tell.
    NoneUnsafe,
    /// They were not asked, or have not answered.
    #[default]
    Unread,
    /// One may stay off, because of this setting.
    Unsafe(String),
}

/// The state of a machine's outlets.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Supply {
    /// All are on.
    On,
    /// They differ, or one has not answered.
    Partial,
    /// All are off.
    Off,
    /// Wake-on-LAN has no state.
    Unreported,
}

/// New evidence about a device.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Verdict {
    /// The host has followed a power cycle.
    Verified,
    /// The host has run while the device was off.
    Revoked,
}

pub(crate) const CONTRADICTION: &str =
    "the host was running while the device reported that it is off";

impl Verdict {
    /// The annotations to set and to remove.
    pub fn annotations(self, device: &Power) -> [(&'static str, Option<String>); 2] {
        [
            (
                POWER_VERIFIED,
                (self == Self::Verified).then(|| hash(device)),
            ),
            (
                POWER_REVOKED,
                (self == Self::Revoked).then(|| CONTRADICTION.to_owned()),
            ),
        ]
    }
}

fn hash(device: &Power) -> String {
    let ids = device.plugs().filter_map(|it| it.id.as_deref());
    sha256(device.addresses().key() + &String::from_iter(ids))
}

impl Answer {
    /// The answer of a device that cannot be used.
    pub fn failed(error: String) -> Self {
        Self {
            problem: Some(error),
            ..Self::default()
        }
    }

    /// Notes that the host runs, although the device is off.
    pub fn contradict(&mut self) {
        self.is_contradicted = true;
        self.problem = Some(
            "the host runs although the device is off; if it is the right one, switch it on"
                .to_owned(),
        );
    }

    /// The next `status.power`. `is_intended` says that a user wants the machine off.
    pub fn status(&self, machine: &Machine, is_intended: bool, now: Timestamp) -> PowerStatus {
        let before = machine.power().cloned().unwrap_or_default();
        let state = match self.supply {
            _ if self.problem.is_some() => PowerState::Unknown,
            Some(Supply::Off) => PowerState::PoweredOff,
            _ => PowerState::PoweredOn,
        };
        let is_off = state == PowerState::PoweredOff;
        let verified = machine.annotations().get(POWER_VERIFIED);
        PowerStatus {
            state,
            message: self.problem.clone(),
            seen_off_at: is_off.then_some(Time(now)),
            intended: is_off && is_intended || before.intended && state != PowerState::PoweredOn,
            // A first reading says nothing about a return of the power.
            since: if state != before.state && (is_off || machine.power().is_some()) {
                Some(Time(now))
            } else {
                before.since
            },
            trust: if machine.power_doubt().is_some() {
                PowerTrust::Revoked
            } else if verified
                .zip(machine.spec.power.as_ref())
                .is_some_and(|(it, device)| *it == hash(device))
            {
                PowerTrust::Verified
            } else if self.is_identified && machine.spec.power.iter().any(|it| it.is_bmc()) {
                // The ID of a plug says nothing about its cable.
                PowerTrust::Identified
            } else {
                PowerTrust::Unverified
            },
            own_host: before.own_host,
            unsafe_boot_state: match &self.boot_state {
                BootState::NoneUnsafe => None,
                BootState::Unread => before.unsafe_boot_state,
                BootState::Unsafe(setting) => Some(setting.clone()),
            },
        }
    }
}
