//! Typed access to the facts in a Machine's `status.hardwareFacts`.
//!
//! The field is free-form in the CRD, so that facts can be added without a schema change. Code that
//! makes a decision reads it through [`Facts`], which defines the name and type of each fact. A
//! fact that is missing, empty or of another type is `None`.

use serde_json::{Map, Value};

/// The facts that identify a host and its running system, as a group and its members. An empty list
/// stands for all members.
const IDENTIFYING: [(&str, &[&str]); 3] = [
    ("os", &["id", "variantId"]),
    ("nixos", &[]),
    ("system", &["uuid", "machineId", "bootId"]),
];

/// The facts that the last inspection of a host found.
#[derive(Clone, Copy, Debug, Default)]
pub struct Facts<'a>(Option<&'a Map<String, Value>>);

/// The kind of operating system that a host runs.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum OperatingSystem {
    /// An installed NixOS.
    Nixos,
    /// An installer image, which runs from memory or removable media.
    Installer,
    /// Another Linux distribution.
    Other,
}

/// The NixOS systems of a host. All fields are `None` on other distributions.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub struct NixosFacts<'a> {
    /// Store path of the running system.
    pub current_system: Option<&'a str>,
    /// Store path of the system that the host booted.
    pub booted_system: Option<&'a str>,
    /// The generation that the system profile points to.
    pub generation: Option<i64>,
}

/// The state of a trial boot.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum TrialState {
    /// The next boot starts the new system once.
    Armed,
    /// The new system has booted, and is not the default yet.
    Running,
    /// The host has returned in an earlier system.
    Failed,
}

impl TrialState {
    /// Parses the word that a host reports.
    pub fn parse(word: &str) -> Option<Self> {
        match word {
            "armed" => Some(Self::Armed),
            "running" => Some(Self::Running),
            "failed" => Some(Self::Failed),
            _ => None,
        }
    }
}

/// A physical disk.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Disk<'a> {
    /// The kernel's name for the disk, such as `nvme0n1`.
    pub name: &'a str,
    /// The capacity in bytes.
    pub size_bytes: Option<u64>,
    /// The model name.
    pub model: Option<&'a str>,
    /// The serial number.
    pub serial: Option<&'a str>,
}

impl<'a> Facts<'a> {
    /// Wraps the value of `status.hardwareFacts`.
    pub fn new(facts: Option<&'a Map<String, Value>>) -> Self {
        Self(facts)
    }

    /// Returns the kind of operating system.
    pub fn operating_system(self) -> Option<OperatingSystem> {
        match (self.os_id(), self.text("os.variantId")) {
            (_, Some("installer")) => Some(OperatingSystem::Installer),
            (Some("nixos"), _) => Some(OperatingSystem::Nixos),
            (Some(_), _) => Some(OperatingSystem::Other),
            (None, _) => None,
        }
    }

    /// Returns `ID` from `/etc/os-release`, such as `debian`.
    pub fn os_id(self) -> Option<&'a str> {
        self.text("os.id")
    }

    /// Returns the processor architecture as `uname -m` prints it.
    pub fn architecture(self) -> Option<&'a str> {
        self.text("architecture")
    }

    /// Returns the name that the host reports for itself.
    pub fn hostname(self) -> Option<&'a str> {
        self.text("hostname")
    }

    /// Returns `/etc/machine-id`. Clones may share it, and some hosts renew it at every boot.
    pub fn machine_id(self) -> Option<&'a str> {
        self.text("system.machineId")
    }

    /// Returns the random ID that the kernel generated when it booted.
    pub fn boot_id(self) -> Option<&'a str> {
        self.text("system.bootId")
    }

    /// Returns the firmware's UUID. It survives a reinstallation, but some vendors give all their
    /// boards the same one.
    pub fn system_uuid(self) -> Option<&'a str> {
        self.text("system.uuid")
    }

    /// Returns the firmware's serial number.
    pub fn serial(self) -> Option<&'a str> {
        self.text("system.serial")
    }

    /// Returns the amount of memory in MiB.
    pub fn memory_mb(self) -> Option<u64> {
        self.get("memory.mb")?.as_u64()
    }

    /// Returns the NixOS systems.
    pub fn nixos(self) -> NixosFacts<'a> {
        NixosFacts {
            current_system: self.text("nixos.currentSystem"),
            booted_system: self.text("nixos.bootedSystem"),
            generation: self.get("nixos.generation").and_then(Value::as_i64),
        }
    }

    /// Returns the boot loader with which the host falls back from a system that does not boot, or the reason why it cannot.
    pub fn boot_fallback(self) -> Option<Result<&'a str, &'a str>> {
        self.text("nixos.bootFallback")
            .map(Ok)
            .or_else(|| self.text("nixos.noBootFallback").map(Err))
    }

    /// Returns the reason why a boot of the host may need a person.
    pub fn attended_boot(self) -> Option<&'a str> {
        self.text("nixos.attendedBoot")
    }

    /// Returns whether the host has encrypted disks, and unlocks all of them with Clevis or its TPM.
    pub fn unlocks_itself(self) -> bool {
        self.text("nixos.diskUnlock") == Some("automatic")
    }

    /// Returns whether the boot of the host has to unlock a LUKS volume.
    pub fn has_encrypted_disks(self) -> bool {
        self.text("nixos.diskUnlock").is_some()
    }

    /// Returns whether the host has a TPM 2.0.
    pub fn has_tpm(self) -> bool {
        self.text("security.tpm") == Some("2.0")
    }

    /// Returns the state of the host's trial boot.
    pub fn trial(self) -> Option<TrialState> {
        TrialState::parse(self.text("nixos.trial")?)
    }

    /// Returns the physical disks.
    pub fn disks(self) -> impl Iterator<Item = Disk<'a>> {
        let disks = self.get("storage.disks").and_then(Value::as_array);
        disks.into_iter().flatten().filter_map(|disk| {
            Some(Disk {
                name: disk["name"].as_str()?,
                size_bytes: disk["sizeBytes"].as_u64(),
                model: disk["model"].as_str(),
                serial: disk["serial"].as_str(),
            })
        })
    }

    /// Returns the MAC addresses of the network interfaces.
    pub fn mac_addresses(self) -> impl Iterator<Item = &'a str> {
        let interfaces = self.get("network.interfaces").and_then(Value::as_array);
        let interfaces = interfaces.into_iter().flatten();
        interfaces.filter_map(|interface| interface["mac"].as_str())
    }

    pub(super) fn get(self, dotted: &str) -> Option<&'a Value> {
        let mut names = dotted.split('.');
        let first = self.0?.get(names.next()?)?;
        names.try_fold(first, |value, name| value.get(name))
    }

    fn text(self, dotted: &str) -> Option<&'a str> {
        self.get(dotted)?.as_str().filter(|text| !text.is_empty())
    }
}

/// Removes all facts but the operating system, the NixOS systems and the host's IDs, to keep a cache
/// of many Machines small.
pub fn retain_identifying(facts: &mut Map<String, Value>) {
    let kept = IDENTIFYING.into_iter().filter_map(|(name, members)| {
        let (name, mut group) = facts.remove_entry(name)?;
        if let Value::Object(group) = &mut group
            && !members.is_empty()
        {
            *group = members
                .iter()
                .filter_map(|member| group.remove_entry(*member))
                .collect();
        }
        Some((name, group))
    });
    *facts = kept.collect();
}
