//! What is known about the power of a machine, and about its remediation.

use std::time::Duration;

use k8s_openapi::jiff::{SignedDuration, Timestamp};
use kube::ResourceExt;
use nico_api::duration::has_elapsed;
use nico_api::labels::CONFIRMED_OFF;
use nico_api::machine::{PowerState, TrialState};
use nico_api::nixos_configuration::Activation;
use nico_api::remediation::Record;

use super::inventory::MachineView;

/// Three readings of the power control.
const READING_LIFETIME: SignedDuration = SignedDuration::from_secs(90);
const CONFIRMATION_LIFETIME: SignedDuration = SignedDuration::from_mins(10);

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Power {
    /// `None` without power control.
    pub(crate) state: Option<PowerState>,
    /// The time until which the machine counts as off, if it was seen off during the current failure of its Node.
    pub(crate) off_until: Option<Timestamp>,
    /// Whether the last probe over SSH has succeeded.
    pub(crate) responds: bool,
    /// Whether the machine is in maintenance, or a user has switched it off.
    pub(crate) is_left_alone: bool,
    /// The time limit of a trial boot, if the host can fall back from one.
    pub(crate) boot_timeout: Option<Duration>,
    /// Whether the next boot was known to be a trial.
    pub(crate) is_armed: bool,
    /// The time of an update's reboot from which the host has not returned.
    pub(crate) rebooted_at: Option<Timestamp>,
    /// The start of a lock-out that a power cycle may end, and the time that the host has to end it by itself.
    pub(crate) lockout: Option<(Timestamp, Duration)>,
    pub(crate) remediation: Record,
}

impl Power {
    pub(crate) fn of(view: &MachineView<'_>) -> Self {
        let Some(machine) = view.machine else {
            return Self::default();
        };
        let seen = machine
            .power()
            .and_then(|it| Some((it.seen_off_at.as_ref()?.0, READING_LIFETIME)));
        let confirmed = machine
            .annotations()
            .get(CONFIRMED_OFF)
            .and_then(|it| Some((it.parse().ok()?, CONFIRMATION_LIFETIME)));
        let failed = view.node.and_then(|it| it.ready_changed);
        let evidence = seen
            .into_iter()
            .chain(confirmed)
            .filter(|(at, _)| Some(*at) >= failed);
        let falls_back = matches!(machine.facts().boot_fallback(), Some(Ok(_)));
        let timeout = view
            .configuration
            .filter(|_| falls_back)
            .map(|it| it.spec.activation().boot_timeout());
        // A Node that has failed much later has another cause.
        let rebooted_at = view
            .configuration
            .and_then(|it| Some(it.status.as_ref()?.rebooted_at.as_ref()?.0))
            .filter(|at| {
                failed
                    .zip(timeout)
                    .is_none_or(|(failed, timeout)| !has_elapsed(*at, timeout * 2, failed))
            });
        let lockout = view
            .configuration
            .filter(|it| it.reboots_after_lockout() && machine.facts().attended_boot().is_none())
            .and_then(|it| {
                let activation = it.spec.activation();
                let boot = Some(activation.boot_timeout())
                    .filter(|it| !it.is_zero())
                    .unwrap_or(Activation::default().boot_timeout());
                Some((
                    it.lockout(machine)?.since.0,
                    Duration::from(activation.confirm_timeout) + boot * 2,
                ))
            });
        Self {
            lockout,
            rebooted_at,
            state: machine.spec.power.as_ref().map(|_| machine.power_state()),
            off_until: evidence
                .filter_map(|(at, lifetime)| at.checked_add(lifetime).ok())
                .max(),
            responds: machine.responds(),
            is_left_alone: machine.is_in_maintenance()
                || machine.power().is_some_and(|it| it.intended),
            boot_timeout: timeout.filter(|it| !it.is_zero()),
            is_armed: machine.facts().trial() == Some(TrialState::Armed),
            remediation: Record::of(machine),
        }
    }

    /// A host that responds has the wrong outlet, whatever that reports.
    pub(crate) fn is_off(&self, now: Timestamp) -> bool {
        self.off_until > Some(now) && !self.responds
    }

    pub(crate) fn can_switch_off(&self) -> bool {
        self.state.is_some_and(|it| it != PowerState::Unknown)
    }
}
