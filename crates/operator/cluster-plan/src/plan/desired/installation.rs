//! Decides whether a machine's disk may be wiped to install NixOS.
//!
//! Wiping cannot be undone, so the decision is made once per machine: after a full installation the
//! Machine is annotated, and is never wiped again.

use kube::ResourceExt;
use nico_api::kubernetes_cluster::InstallMode;
use nico_api::machine::OperatingSystem;
use nico_api::{Machine, NixosConfiguration, labels};

/// The method by which a machine gets its first configuration.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Installation {
    /// A full installation, which wipes the disk.
    Full,
    /// The configuration is applied to the existing NixOS.
    OntoNixos,
    /// No installation: the machine runs another operating system, and wiping was not allowed.
    Refused,
    /// No installation yet: the machine's operating system is still unknown.
    FactsMissing,
}

/// Decides the installation method. `existing` is the machine's configuration, if it has one.
pub fn decide(
    mode: InstallMode,
    machine: &Machine,
    existing: Option<&NixosConfiguration>,
) -> Installation {
    if machine
        .annotations()
        .contains_key(labels::FULL_INSTALLATION_APPLIED)
    {
        return Installation::OntoNixos;
    }
    if let Some(existing) = existing {
        return if existing.spec.full_install {
            Installation::Full
        } else {
            Installation::OntoNixos
        };
    }
    match mode {
        InstallMode::Never => Installation::OntoNixos,
        InstallMode::Always => Installation::Full,
        InstallMode::Auto => by_facts(machine),
    }
}

/// Explains why NixOS cannot be installed on a machine. The caller prepends the machine's name.
pub fn advice(machine: &Machine, installation: Installation) -> Option<String> {
    match installation {
        Installation::Full | Installation::OntoNixos => None,
        Installation::Refused => Some(format!(
            "runs {}, which is neither NixOS nor an installer: boot it from a NixOS installer, \
             or set installMode: Always to wipe its disk",
            machine
                .fact("os.name")
                .and_then(serde_json::Value::as_str)
                .or(machine.facts().os_id())
                .unwrap_or("an unknown system")
        )),
        Installation::FactsMissing => {
            Some("has not been inspected yet, so its operating system is unknown".to_owned())
        }
    }
}

fn by_facts(machine: &Machine) -> Installation {
    match machine.facts().operating_system() {
        Some(OperatingSystem::Installer) => Installation::Full,
        Some(OperatingSystem::Nixos) => Installation::OntoNixos,
        Some(OperatingSystem::Other) => Installation::Refused,
        None => Installation::FactsMissing,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::fixtures::machine;
    use serde_json::json;

    fn running(os: &serde_json::Value) -> Machine {
        let mut machine = machine("m-01");
        let status = machine.status.get_or_insert_default();
        status.hardware_facts = json!({ "os": os }).as_object().cloned();
        machine
    }

    #[test]
    fn auto_wipes_only_a_machine_that_runs_an_installer() {
        let table = [
            (
                json!({"id": "nixos", "variantId": "installer"}),
                Installation::Full,
            ),
            (json!({"id": "nixos"}), Installation::OntoNixos),
            (
                json!({"id": "debian", "name": "Debian"}),
                Installation::Refused,
            ),
            (json!({}), Installation::FactsMissing),
        ];
        for (os, expected) in table {
            let decided = decide(InstallMode::Auto, &running(&os), None);
            assert_eq!(decided, expected, "{os}");
        }
    }

    #[test]
    fn install_mode_never_does_not_wipe_and_install_mode_always_wipes_once() {
        let mut machine = running(&json!({"id": "debian"}));
        assert_eq!(
            decide(InstallMode::Never, &machine, None),
            Installation::OntoNixos
        );
        assert_eq!(
            decide(InstallMode::Always, &machine, None),
            Installation::Full
        );
        machine.annotations_mut().insert(
            labels::FULL_INSTALLATION_APPLIED.to_owned(),
            "home".to_owned(),
        );
        assert_eq!(
            decide(InstallMode::Always, &machine, None),
            Installation::OntoNixos
        );
    }

    #[test]
    fn an_existing_configuration_keeps_its_method_when_facts_and_mode_change() {
        let installer = running(&json!({"id": "nixos", "variantId": "installer"}));
        let mut existing = NixosConfiguration::default();
        assert_eq!(
            decide(InstallMode::Always, &installer, Some(&existing)),
            Installation::OntoNixos
        );
        existing.spec.full_install = true;
        assert_eq!(
            decide(
                InstallMode::Never,
                &running(&json!({"id": "nixos"})),
                Some(&existing)
            ),
            Installation::Full
        );
    }

    #[test]
    fn the_message_for_a_refused_installation_names_the_fix() {
        let debian = running(&json!({"id": "debian", "name": "Debian GNU/Linux"}));
        let text = advice(&debian, Installation::Refused).unwrap();
        assert!(
            text.contains("Debian GNU/Linux") && text.contains("installMode: Always"),
            "{text}"
        );
        assert_eq!(advice(&debian, Installation::OntoNixos), None);
    }
}
