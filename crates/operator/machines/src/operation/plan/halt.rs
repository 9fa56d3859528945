//! Decides when a host that was told to power off counts as off. SSH ends early in a shutdown, so its silence is not enough.

use std::time::Duration;

use k8s_openapi::jiff::Timestamp;
use nico_api::machine_operation::OperationPhase;
use nico_api::{MachineOperation, MachineOperationStatus};

use super::{Step, finished, status};

/// The interval at which a host that hangs is checked after the deadline. The operation has no timeout, because it tells
/// `nico start` about that host.
const HANGING_INTERVAL: Duration = Duration::from_secs(30);

/// What shows whether a host runs.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(in super::super) enum Sign {
    /// Its BMC reports no power, or it has none and nothing answers at its address.
    Off,
    /// It responds over SSH, with this boot ID.
    Session(String),
    /// Its kernel answers on the SSH port.
    Network,
    /// Only its BMC reports power.
    Power,
}

pub(in super::super) fn step(operation: &MachineOperation, sign: &Sign, now: Timestamp) -> Step {
    let before = status(operation);
    let message = match sign {
        Sign::Session(boot_id) if before.boot_id.as_ref() == Some(boot_id) => {
            "it still responds over SSH"
        }
        Sign::Network => "it still answers on the network",
        Sign::Power => "its BMC still reports power",
        Sign::Off | Sign::Session(_) => {
            let message = "The host has shut down";
            return Step::Report(finished(operation, OperationPhase::Succeeded, message, now));
        }
    };
    let message = Some(format!("The host is not off: {message}"));
    if before.message == message && operation.has_expired_permit(now) {
        return Step::Wait(HANGING_INTERVAL);
    }
    Step::Report(MachineOperationStatus { message, ..before })
}

#[cfg(test)]
mod tests {
    use nico_api::MachineOperationSpec;

    use super::*;

    #[test]
    fn a_host_is_off_only_once_nothing_shows_that_it_runs() {
        let mut operation = MachineOperation::new("halt", MachineOperationSpec::default());
        operation.status = Some(MachineOperationStatus {
            phase: Some(OperationPhase::Running),
            boot_id: Some("first".to_owned()),
            ..MachineOperationStatus::default()
        });
        for (sign, expected) in [
            (Sign::Session("first".to_owned()), OperationPhase::Running),
            (Sign::Network, OperationPhase::Running),
            (Sign::Power, OperationPhase::Running),
            (
                Sign::Session("second".to_owned()),
                OperationPhase::Succeeded,
            ),
            (Sign::Off, OperationPhase::Succeeded),
        ] {
            let step = step(&operation, &sign, Timestamp::UNIX_EPOCH);
            assert!(
                matches!(&step, Step::Report(status) if status.phase == Some(expected)),
                "{sign:?}: {step:?}"
            );
        }
    }
}
