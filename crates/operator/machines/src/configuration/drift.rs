//! Detects drift: a host that no longer runs the applied system. Uses only the facts from the
//! Machine's probe and performs no I/O.

use k8s_openapi::jiff::Timestamp;
use nico_api::machine::TrialState;
use nico_api::nixos_configuration::ActivationAction;
use nico_api::nixos_configuration::conditions::ACTIVATED;
use nico_api::reason::ConfigurationReason;
use nico_api::{Machine, NixosConfigurationStatus, condition};

/// Describes the drift of a host. Returns `None` if no drift is known, or if the host only needs a
/// reboot that NICO is not allowed to perform.
pub(super) fn of(
    status: &NixosConfigurationStatus,
    machine: &Machine,
    action: ActivationAction,
    may_reboot: bool,
) -> Option<String> {
    if !is_seen_since(status, machine) {
        return None;
    }
    if has_fallen_back(machine) {
        return Some("the applied system has failed its trial boot, and the machine has returned in its previous one".to_owned());
    }
    if may_reboot && let Some(current) = runs_before_reboot(status, machine, action) {
        let applied = status.system_path.as_deref().unwrap_or_default();
        return Some(format!(
            "the machine still runs {current}, and {applied} was applied for the next boot"
        ));
    }
    match action {
        ActivationAction::Switch | ActivationAction::Test => {
            let applied = status.system_path.as_deref()?;
            let current = machine.facts().nixos().current_system?;
            let is_expected =
                current == applied || status.running_system_path.as_deref() == Some(current);
            (!is_expected).then(|| {
                format!(
                    "the machine runs {current} instead of the applied system {applied} (it was \
                     changed manually or booted into another generation)"
                )
            })
        }
        // With `Boot`, the running system is expected to differ until the next boot.
        ActivationAction::Boot => {
            let applied = status.generation?;
            let current = machine.facts().nixos().generation?;
            (current != applied).then(|| {
                format!(
                    "the machine will boot generation {current} of the system profile instead \
                     of the applied generation {applied} (the profile was changed manually)"
                )
            })
        }
    }
}

/// Returns the running system of a host that still has to reboot into the applied system.
pub(super) fn runs_before_reboot<'a>(
    status: &NixosConfigurationStatus,
    machine: &'a Machine,
    action: ActivationAction,
) -> Option<&'a str> {
    let current = machine.facts().nixos().current_system?;
    let is_for_next_boot = action == ActivationAction::Boot
        || action == ActivationAction::Switch
            && status.running_system_path.as_deref() == Some(current);
    let applied = status.system_path.as_deref()?;
    (is_for_next_boot && current != applied && is_seen_since(status, machine)).then_some(current)
}

/// Returns whether the facts were gathered after the last apply.
fn is_seen_since(status: &NixosConfigurationStatus, machine: &Machine) -> bool {
    let applied = status.last_applied_time.as_ref();
    applied.is_some_and(|applied| scanned_at(machine) > Some(applied.0))
}

/// Returns whether a host that required a reboot has booted the applied system.
pub(super) fn is_rebooted(status: &NixosConfigurationStatus, machine: &Machine) -> bool {
    let booted = machine.facts().nixos().booted_system;
    status.reboot_required == Some(true)
        && booted.is_some()
        && booted == status.system_path.as_deref()
}

/// Returns the time at which the status reported drift that has not been repaired since.
pub(super) fn reported_at(status: &NixosConfigurationStatus) -> Option<Timestamp> {
    condition::find(&status.conditions, ACTIVATED)
        .filter(|activated| activated.reason == ConfigurationReason::Drifted.as_str())
        .map(|activated| activated.last_transition_time.0)
}

/// Returns whether facts that are newer than the report of drift show the applied system again.
/// Facts do not cover the join token, so only a repair ends that drift.
pub(super) fn has_ended(status: &NixosConfigurationStatus, machine: &Machine) -> bool {
    let current = machine.facts().nixos().current_system;
    let applied = [&status.system_path, &status.running_system_path];

    reported_at(status).is_some_and(|reported| scanned_at(machine) > Some(reported))
        && status.outdated_token != Some(true)
        && is_seen_since(status, machine)
        && !has_fallen_back(machine)
        && current.is_some()
        && applied.iter().any(|system| system.as_deref() == current)
}

fn has_fallen_back(machine: &Machine) -> bool {
    machine.facts().trial() == Some(TrialState::Failed)
}

fn scanned_at(machine: &Machine) -> Option<Timestamp> {
    Some(machine.status.as_ref()?.last_hardware_scan_time.as_ref()?.0)
}

#[cfg(test)]
mod tests {
    use super::*;
    use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;
    use k8s_openapi::jiff::Timestamp;
    use nico_api::MachineStatus;
    use serde_json::json;

    fn at(second: i64) -> Option<Time> {
        Some(Time(Timestamp::from_second(second).unwrap()))
    }

    /// Returns a status in which generation 7 (`/new`) was applied at second 100.
    fn applied() -> NixosConfigurationStatus {
        NixosConfigurationStatus {
            last_applied_time: at(100),
            system_path: Some("/new".to_owned()),
            generation: Some(7),
            reboot_required: Some(true),
            ..NixosConfigurationStatus::default()
        }
    }

    fn machine(scanned_at: i64, current: &str, generation: i64) -> Machine {
        let facts = json!({"nixos": {
            "currentSystem": current, "bootedSystem": current, "generation": generation,
        }});
        Machine {
            status: Some(MachineStatus {
                last_hardware_scan_time: at(scanned_at),
                hardware_facts: facts.as_object().cloned(),
                ..MachineStatus::default()
            }),
            ..Machine::default()
        }
    }

    #[test]
    fn a_host_that_runs_something_else_has_drifted() {
        use ActivationAction::{Boot, Switch, Test};
        let cases = [
            (101, "/new", 7, [false, false, false]),
            (101, "/other", 8, [true, true, true]),
            // The generation that boots next is still the applied one.
            (101, "/other", 7, [true, false, true]),
            // Facts from before the apply are ignored.
            (99, "/other", 6, [false, false, false]),
        ];
        for (scanned_at, current, generation, expected) in cases {
            let machine = machine(scanned_at, current, generation);
            let seen = [Switch, Boot, Test].map(|it| of(&applied(), &machine, it, false).is_some());
            assert_eq!(seen, expected, "{scanned_at} {current} {generation}");
        }
    }

    #[test]
    fn a_pending_reboot_is_drift_only_if_reboots_are_allowed() {
        use ActivationAction::{Boot, Switch};
        let mut deferred = applied();
        deferred.running_system_path = Some("/old".to_owned());
        for (status, action) in [(&deferred, Switch), (&applied(), Boot)] {
            let waits = machine(101, "/old", 7);
            assert_eq!(runs_before_reboot(status, &waits, action), Some("/old"));
            assert_eq!(of(status, &waits, action, false), None);
            let rebooted = of(status, &waits, action, true).unwrap();
            assert!(rebooted.ends_with("for the next boot"), "{rebooted}");
            let done = machine(101, "/new", 7);
            assert_eq!(runs_before_reboot(status, &done, action), None);
            assert_eq!(of(status, &done, action, true), None);
        }
        // The machine was reinstalled in the meantime.
        assert!(of(&deferred, &machine(101, "/other", 1), Switch, false).is_some());
    }

    #[test]
    fn missing_facts_or_status_are_not_drift() {
        let action = ActivationAction::Switch;
        assert_eq!(of(&applied(), &Machine::default(), action, true), None);
        let never = NixosConfigurationStatus::default();
        assert_eq!(of(&never, &machine(101, "/other", 8), action, true), None);
    }

    #[test]
    fn a_reboot_into_the_applied_system_is_detected() {
        assert!(is_rebooted(&applied(), &machine(101, "/new", 7)));
        assert!(!is_rebooted(&applied(), &machine(101, "/old", 7)));
        assert!(!is_rebooted(&applied(), &Machine::default()));
    }
}
