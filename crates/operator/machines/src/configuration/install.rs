//! Decides whether to perform a full installation, and checks its prerequisites. Performs no I/O.
//!
//! A full installation erases the disk, so it happens only once. Its start time is written to the
//! status beforehand. If the status has a start time but does not record a success, the operator
//! never installs again automatically. Instead it checks whether the machine runs the installed
//! system and, if not, reports how the user can recover. If the status has no start time, the disks
//! are inspected for an earlier installation.
//!
//! - `disks`: detects the systems installed on the machine's disks
//! - `layout`: checks that the system and its disk layout suit the machine
//! - `occupied`: decides which of those systems must not be erased

pub(super) mod disks;
pub(super) mod layout;
pub(super) mod occupied;
pub(super) mod prerequisites;

use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;
use kube::ResourceExt;
use nico_api::labels::{FULL_INSTALLATION_APPLIED, REPEAT_FULL_INSTALL};
use nico_api::machine::Facts;
use nico_api::operator::MOVE_ADVICE;
use nico_api::{Machine, NixosConfiguration, NixosConfigurationStatus};
use serde_json::{Map, Value};

use self::occupied::Occupied;
use super::desired::Purpose;

/// The full installation work that an attempt has to do.
#[derive(Clone, Debug, PartialEq)]
pub(super) enum Installation {
    /// No installation: the system is only copied and activated.
    Skip,
    /// Start an installation.
    Start,
    /// Only check the result of an earlier installation whose outcome is unknown.
    Verify {
        /// The start time of that installation.
        started_at: Time,
    },
}

/// A reason to refuse a full installation.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub(super) enum Refusal {
    /// The host does not match the facts recorded for the Machine.
    #[error(
        "a different machine responds at this address: its system.uuid is {seen}, but \
         {recorded} was recorded; correct the address, or delete and recreate the Machine if \
         the mainboard was replaced"
    )]
    OtherMachine {
        /// The UUID that the host reports now.
        seen: String,
        /// The UUID in the Machine's facts.
        recorded: String,
    },
    /// The machine has too little memory for the installer, which runs from RAM.
    #[error(
        "the machine has {has} MB of memory; the installer runs from memory and needs {MEMORY_MB} MB"
    )]
    TooLittleMemory {
        /// Memory in MB.
        has: u64,
    },
    /// The installation would erase NICO itself.
    #[error("NICO runs on this machine; {MOVE_ADVICE}; no disk was touched")]
    OwnHost,
    /// The machine has no disk.
    #[error("the machine has no disk to install to; check that the disk's driver is loaded")]
    NoDisk,
    /// The disk layout refers to a disk that does not exist.
    #[error(
        "the machine has no disk {device}; correct disko.devices.disk.<name>.device in the flake \
         (`ls -l /dev/disk/by-id` on the machine lists its disks); no disk was touched"
    )]
    NoSuchDisk {
        /// The path in the disk layout.
        device: String,
    },
    /// disko would ask a person for a key.
    #[error(
        "the disk layout asks for a passphrase, which nobody can type during the installation; \
         set passwordFile to /run/nico-disk-key, which NICO supplies; no disk was touched"
    )]
    AsksForKey,
    /// disko would read a key from a file that the installer lacks.
    #[error(
        "the disk layout reads a key from {path}, which the installer would not have; boot the \
         machine from a NixOS installer, and put the key there; no disk was touched"
    )]
    MissingKey {
        /// The path in the disk layout.
        path: String,
    },
    /// The disk would be bound to a TPM that does not exist.
    #[error(
        "the machine has no TPM 2.0 to unlock its disk; enable it in the firmware, or use Tang; no disk was touched"
    )]
    NoTpm,
    /// The disk would be bound to a Tang server that does not answer.
    #[error(
        "the machine cannot reach Tang at {0}, or that server lacks the key in modules/encryption.nix; no disk was touched"
    )]
    NoTang(String),
    /// The recovery passphrase is not safely stored.
    #[error(
        "cannot use the recovery passphrase in the Secret {secret}: {cause}; no disk was touched"
    )]
    DiskKey {
        /// The name of the Secret.
        secret: String,
        /// What is wrong.
        cause: String,
    },
    /// The partitions do not fit on their disk.
    #[error(
        "{device} has {mebibytes} MiB, but its partitions need {needed} MiB; correct their sizes \
         in the flake; no disk was touched"
    )]
    DiskTooSmall {
        /// The path in the disk layout.
        device: String,
        /// The size of the disk.
        mebibytes: u64,
        /// The sum of the fixed sizes, in MiB.
        needed: u64,
    },
    /// A disk that is not part of the layout has a partition with one of the layout's labels.
    #[error(
        "/dev/{partition} already has the partition label {label}, but is not on a disk of the \
         disk layout, so the installation could format or mount it by mistake; set \
         disko.devices.disk.<name>.name in the flake to get other labels, or relabel or remove \
         that disk; no disk was touched"
    )]
    LabelInUse {
        /// The device name of the partition.
        partition: String,
        /// The label.
        label: String,
    },
    /// The system cannot run on the machine's processor.
    #[error(
        "the system is for {platform}, but the machine is {architecture}; set nixpkgs.hostPlatform \
         = \"{architecture}-linux\" in the flake; no disk was touched"
    )]
    OtherPlatform {
        /// The system's platform.
        platform: String,
        /// The machine's architecture.
        architecture: String,
    },
    /// The machine runs no installer, and `nixos-anywhere` cannot start one.
    #[error(
        "nixos-anywhere cannot start an installer on a {architecture} machine; boot it from a \
         NixOS installer"
    )]
    NoKexecImage {
        /// The machine's architecture.
        architecture: String,
    },
    /// A disk contains a system that the user has not agreed to erase.
    #[error(transparent)]
    Occupied(#[from] Occupied),
}

/// The memory that nixos-anywhere requires, in MB.
const MEMORY_MB: u64 = 1000;

/// Decides whether to install. `status` is the status of this configuration on this machine.
///
/// A machine to which the configuration was already applied is never erased, regardless of how the
/// machine was installed. To reinstall the machine, the user must delete and recreate the
/// configuration.
pub(super) fn decide(
    configuration: &NixosConfiguration,
    machine: &Machine,
    status: &NixosConfigurationStatus,
    purpose: Purpose,
) -> Installation {
    let runs_it = machine.status.as_ref().is_some_and(|machine| {
        machine.applied_commit.is_some()
            && machine.applied_configuration.as_deref() == Some(&configuration.name_any())
    });
    let is_installed = status.full_disk_install_completed == Some(true)
        || status.applied_commit.is_some()
        || runs_it
        || machine
            .annotations()
            .contains_key(FULL_INSTALLATION_APPLIED);
    if purpose != Purpose::Install || !configuration.spec.full_install || is_installed {
        return Installation::Skip;
    }
    match &status.full_install_started_time {
        None => Installation::Start,
        Some(started_at)
            if repeat_annotation(configuration) == Some(format_time(started_at).as_str()) =>
        {
            Installation::Start
        }
        Some(started_at) => Installation::Verify {
            started_at: started_at.clone(),
        },
    }
}

/// Returns the value of the annotation that requests a repeated installation.
pub(super) fn repeat_annotation(configuration: &NixosConfiguration) -> Option<&str> {
    let annotations = configuration.metadata.annotations.as_ref()?;
    annotations
        .get(REPEAT_FULL_INSTALL)
        .map(|value| value.trim())
}

/// Describes how to recover from an installation that started but did not complete.
pub(super) fn recovery_hint(started_at: &Time) -> String {
    format!(
        "check the machine's console; to erase its disk and install again, annotate this object \
         with {REPEAT_FULL_INSTALL}={}; if NixOS is already installed, set spec.fullInstall to \
         false",
        format_time(started_at)
    )
}

/// Formats a time exactly as it appears in the status.
pub(super) fn format_time(time: &Time) -> String {
    match serde_json::to_value(time) {
        Ok(Value::String(text)) => text,
        _ => String::new(),
    }
}

/// Checks freshly gathered `facts` and returns a human-readable summary of the hardware.
///
/// # Errors
/// [`Refusal`].
pub(super) fn preflight(machine: &Machine, facts: &Map<String, Value>) -> Result<String, Refusal> {
    if machine.runs_nico() {
        return Err(Refusal::OwnHost);
    }
    let current = Facts::new(Some(facts));
    if let (Some(recorded), Some(seen)) = (machine.facts().system_uuid(), current.system_uuid())
        && !recorded.eq_ignore_ascii_case(seen)
    {
        return Err(Refusal::OtherMachine {
            seen: seen.to_owned(),
            recorded: recorded.to_owned(),
        });
    }
    let memory = current.memory_mb();
    if let Some(has) = memory.filter(|has| *has < MEMORY_MB) {
        return Err(Refusal::TooLittleMemory { has });
    }
    let disks: Vec<String> = facts
        .get("storage")
        .and_then(|storage| storage.get("disks")?.as_array())
        .into_iter()
        .flatten()
        .map(describe_disk)
        .collect();
    if disks.is_empty() {
        return Err(Refusal::NoDisk);
    }
    let memory = memory.map_or_else(|| "unknown".to_owned(), |mb| format!("{mb} MB"));
    Ok(format!("memory {memory}, disks {}", disks.join(", ")))
}

fn describe_disk(disk: &Value) -> String {
    const GB: u64 = 1_000_000_000;
    let text = |name: &str| disk.get(name).and_then(Value::as_str);
    let mut words = vec![text("name").unwrap_or("?").to_owned()];
    if let Some(bytes) = disk.get("sizeBytes").and_then(Value::as_u64) {
        words.push(format!("{} GB", bytes / GB));
    }
    words.extend(text("model").map(str::to_owned));
    words.extend(text("serial").map(|serial| format!("serial {serial}")));
    words.join(" ")
}

#[cfg(test)]
mod tests {
    use k8s_openapi::jiff::Timestamp;
    use nico_api::MachineStatus;
    use proptest::prelude::*;
    use serde_json::json;

    use super::*;

    fn full_install() -> NixosConfiguration {
        let mut configuration = NixosConfiguration::default();
        configuration.spec.full_install = true;
        configuration
    }

    fn started_at() -> Time {
        Time(Timestamp::from_second(1_700_000_000).unwrap())
    }

    fn interrupted() -> NixosConfigurationStatus {
        NixosConfigurationStatus {
            full_install_started_time: Some(started_at()),
            ..NixosConfigurationStatus::default()
        }
    }

    fn decided(
        configuration: &NixosConfiguration,
        status: &NixosConfigurationStatus,
    ) -> Installation {
        decide(configuration, &Machine::default(), status, Purpose::Install)
    }

    #[test]
    fn installs_only_if_the_spec_requests_it_and_never_on_removal() {
        let fresh = NixosConfigurationStatus::default();
        assert_eq!(decided(&full_install(), &fresh), Installation::Start);
        assert_eq!(
            decided(&NixosConfiguration::default(), &fresh),
            Installation::Skip
        );
        let removal = decide(
            &full_install(),
            &Machine::default(),
            &fresh,
            Purpose::Remove,
        );
        assert_eq!(removal, Installation::Skip);
    }

    #[test]
    fn a_machine_that_was_installed_or_configured_is_never_erased() {
        let completed = NixosConfigurationStatus {
            full_disk_install_completed: Some(true),
            ..interrupted()
        };
        assert_eq!(decided(&full_install(), &completed), Installation::Skip);
        let applied = NixosConfigurationStatus {
            applied_commit: Some("a".repeat(40)),
            ..NixosConfigurationStatus::default()
        };
        assert_eq!(decided(&full_install(), &applied), Installation::Skip);
        let mut machine = Machine::default();
        let marker = (FULL_INSTALLATION_APPLIED.to_owned(), "web".to_owned());
        machine.metadata.annotations = Some([marker].into());
        let fresh = NixosConfigurationStatus::default();
        let decided = decide(&full_install(), &machine, &fresh, Purpose::Install);
        assert_eq!(decided, Installation::Skip);

        // The configuration's status was lost, but the Machine's status was not.
        let mut web = full_install();
        web.metadata.name = Some("web".to_owned());
        let cases = [
            ("web", Some("a"), Installation::Skip),
            ("web", None, Installation::Start),
            ("db", Some("a"), Installation::Start),
        ];
        for (name, commit, expected) in cases {
            let status = MachineStatus {
                applied_configuration: Some(name.to_owned()),
                applied_commit: commit.map(str::to_owned),
                ..MachineStatus::default()
            };
            let machine = Machine {
                status: Some(status),
                ..Machine::default()
            };
            let decided = decide(&web, &machine, &fresh, Purpose::Install);
            assert_eq!(decided, expected, "{name} {commit:?}");
        }
    }

    #[test]
    fn an_installation_is_repeated_only_if_the_annotation_matches_its_start_time() {
        let verify = Installation::Verify {
            started_at: started_at(),
        };
        assert_eq!(decided(&full_install(), &interrupted()), verify);
        let annotated = |value: &str| {
            let mut configuration = full_install();
            let annotation = (REPEAT_FULL_INSTALL.to_owned(), value.to_owned());
            configuration.metadata.annotations = Some([annotation].into());
            configuration
        };
        let annotation = annotated("2023-11-14T22:13:20Z");
        assert_eq!(decided(&annotation, &interrupted()), Installation::Start);
        for other in ["true", "", "2023-11-14T22:13:21Z"] {
            assert_eq!(
                decided(&annotated(other), &interrupted()),
                verify,
                "{other}"
            );
        }
        // The repeated installation has a new start time, so the annotation no longer matches.
        let again = NixosConfigurationStatus {
            full_install_started_time: Some(Time(Timestamp::from_second(1_700_000_900).unwrap())),
            ..NixosConfigurationStatus::default()
        };
        assert!(matches!(
            decided(&annotation, &again),
            Installation::Verify { .. }
        ));
        assert!(recovery_hint(&started_at()).contains("repeat-full-install=2023-11-14T22:13:20Z"));
    }

    proptest! {
        #[test]
        fn a_started_installation_is_never_repeated_without_the_annotation(
            completed in any::<Option<bool>>(), applied in any::<bool>(), second in 0_i64..4_000_000_000,
        ) {
            let status = NixosConfigurationStatus {
                full_disk_install_completed: completed,
                applied_commit: applied.then(|| "a".repeat(40)),
                full_install_started_time: Some(Time(Timestamp::from_second(second).unwrap())),
                ..NixosConfigurationStatus::default()
            };
            prop_assert_ne!(decided(&full_install(), &status), Installation::Start);
        }
    }

    fn recorded(facts: &Value) -> Machine {
        let status = MachineStatus {
            hardware_facts: facts.as_object().cloned(),
            ..MachineStatus::default()
        };
        Machine {
            status: Some(status),
            ..Machine::default()
        }
    }

    fn run_preflight(machine: &Machine, facts: &Value) -> Result<String, Refusal> {
        preflight(machine, facts.as_object().unwrap())
    }

    fn good() -> Value {
        json!({
            "system": {"uuid": "AA-1"}, "memory": {"mb": 2000},
            "storage": {"disks": [
                {"name": "nvme0n1", "sizeBytes": 512_110_190_592_u64, "model": "Samsung", "serial": "S6"},
                {"name": "vda"},
            ]},
        })
    }

    #[test]
    fn a_machine_is_refused_only_if_its_uuid_differs_from_a_recorded_one() {
        let machine = recorded(&json!({"system": {"uuid": "bb-2"}}));
        let refusal = run_preflight(&machine, &good()).unwrap_err();
        assert!(matches!(refusal, Refusal::OtherMachine { .. }), "{refusal}");
        let same = recorded(&json!({"system": {"uuid": "aa-1"}}));
        assert!(run_preflight(&same, &good()).is_ok());
        assert!(run_preflight(&Machine::default(), &good()).is_ok());
    }

    #[test]
    fn too_little_memory_and_no_disk_are_refused() {
        let machine = Machine::default();
        let mut facts = good();
        facts["memory"]["mb"] = json!(512);
        let refusal = run_preflight(&machine, &facts).unwrap_err();
        assert_eq!(refusal, Refusal::TooLittleMemory { has: 512 });
        let mut facts = good();
        facts["storage"] = json!({});
        assert_eq!(run_preflight(&machine, &facts), Err(Refusal::NoDisk));
    }

    #[test]
    fn the_summary_lists_memory_and_disks() {
        assert_eq!(
            run_preflight(&Machine::default(), &good()).unwrap(),
            "memory 2000 MB, disks nvme0n1 512 GB Samsung serial S6, vda"
        );
    }
}
