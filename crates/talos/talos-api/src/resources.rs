//! Resources of Talos, read from their YAML. The names of fields are those of Talos'
//! `pkg/machinery/resources`; one that Talos leaves out is empty here.

use std::fmt;
use std::net::IpAddr;
use std::ops::Deref;

use serde_json::Value;
use zeroize::Zeroizing;

use crate::yaml::{items, text};

/// The stage and the readiness of a machine.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct MachineStatus {
    /// The stage.
    pub stage: Stage,
    /// Whether all conditions are met.
    pub ready: bool,
    /// Those that are not.
    pub unmet_conditions: Vec<Condition>,
}

/// A condition of readiness that is not met.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Condition {
    /// `time`, `network`, `services`, `staticPods` or `nodeReady`.
    pub name: String,
    /// Why it is not met.
    pub reason: String,
}

/// The stages of a machine. They are displayed as Talos writes them.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Stage {
    /// Not known yet, or of a newer Talos.
    Unknown,
    /// Its services start; a control plane stays here until it is in an etcd cluster.
    Booting,
    /// It writes its disk for the first time.
    Installing,
    /// It waits for a configuration.
    Maintenance,
    /// It has booted.
    Running,
    /// It reboots.
    Rebooting,
    /// It powers off.
    ShuttingDown,
    /// It is wiped.
    Resetting,
    /// It is upgraded by the old call.
    Upgrading,
}

const STAGES: [(Stage, &str); 8] = [
    (Stage::Booting, "booting"),
    (Stage::Installing, "installing"),
    (Stage::Maintenance, "maintenance"),
    (Stage::Running, "running"),
    (Stage::Rebooting, "rebooting"),
    (Stage::ShuttingDown, "shutting down"),
    (Stage::Resetting, "resetting"),
    (Stage::Upgrading, "upgrading"),
];

impl fmt::Display for Stage {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let known = STAGES.iter().find(|(stage, _)| stage == self);
        formatter.pad(known.map_or("unknown", |(_, name)| name))
    }
}

impl MachineStatus {
    pub(crate) fn of(spec: &Value) -> Self {
        let stage = STAGES.iter().find(|(_, name)| spec["stage"] == *name);
        let condition = |unmet: &Value| Condition {
            name: text(&unmet["name"]),
            reason: text(&unmet["reason"]),
        };
        let unmet = items(&spec["status"]["unmetConditions"]);
        Self {
            stage: stage.map_or(Stage::Unknown, |(stage, _)| *stage),
            ready: spec["status"]["ready"] == true,
            unmet_conditions: unmet.iter().map(condition).collect(),
        }
    }
}

/// How a machine has booted.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct SecurityState {
    /// Whether the firmware enforces SecureBoot.
    pub secure_boot: bool,
    /// Whether it has booted a unified kernel image, which contains the kernel arguments.
    pub booted_with_uki: bool,
}

/// The additions to the image that runs.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Extensions {
    /// The id of its schematic; none if the image is not from an Image Factory.
    pub schematic: Option<String>,
    /// The extensions, without those that Talos makes up: `schematic` and `modules.dep`.
    pub installed: Vec<Extension>,
}

/// A system extension.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Extension {
    /// Such as `iscsi-tools`.
    pub name: String,
    /// Its own version.
    pub version: String,
}

impl Extensions {
    pub(crate) fn of<'a>(specs: impl Iterator<Item = &'a Value>) -> Self {
        let mut extensions = Self::default();
        for metadata in specs.map(|spec| &spec["metadata"]) {
            let (name, version) = (text(&metadata["name"]), text(&metadata["version"]));
            match name.as_str() {
                "schematic" => extensions.schematic = Some(version),
                "modules.dep" => {}
                _ => extensions.installed.push(Extension { name, version }),
            }
        }
        extensions
    }
}

/// A mistake that Talos has found by itself.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Diagnostic {
    /// Such as `address-overlap`; it is explained at `https://talos.dev/diagnostic/ID`.
    pub id: String,
    /// The mistake.
    pub message: String,
    /// More about it.
    pub details: Vec<String>,
}

impl Diagnostic {
    pub(crate) fn of(id: String, spec: &Value) -> Self {
        Self {
            id,
            message: text(&spec["message"]),
            details: texts(&spec["details"]),
        }
    }
}

/// The text of a machine configuration, with its secrets. `Debug` leaves it out.
#[derive(Clone, PartialEq, Eq)]
pub struct Configuration(Zeroizing<String>);

impl From<String> for Configuration {
    fn from(text: String) -> Self {
        Self(Zeroizing::new(text))
    }
}

impl Deref for Configuration {
    type Target = str;

    fn deref(&self) -> &str {
        &self.0
    }
}

impl fmt::Debug for Configuration {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "Configuration({} bytes)", self.len())
    }
}

/// The types of machines.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum MachineType {
    /// `controlplane`, or the old `init`.
    ControlPlane,
    /// `worker`.
    Worker,
    /// It has no configuration yet.
    Unknown,
}

impl MachineType {
    pub(crate) fn of(name: &Value) -> Self {
        match name.as_str() {
            Some("controlplane" | "init") => Self::ControlPlane,
            Some("worker") => Self::Worker,
            _ => Self::Unknown,
        }
    }
}

/// The name of a machine.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Hostname {
    /// The part before the first dot.
    pub hostname: String,
    /// The rest.
    pub domainname: String,
}

impl Hostname {
    pub(crate) fn of(spec: &Value) -> Self {
        Self {
            hostname: text(&spec["hostname"]),
            domainname: text(&spec["domainname"]),
        }
    }
}

/// The images of the control plane; none on a worker.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ControlPlaneImages {
    /// That of kube-apiserver.
    pub api_server: Option<String>,
    /// That of kube-controller-manager.
    pub controller_manager: Option<String>,
    /// That of kube-scheduler.
    pub scheduler: Option<String>,
}

/// A node that is known by discovery.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Member {
    /// The name of its Node.
    pub name: String,
    /// The id that it keeps until it is reset.
    pub node_id: String,
    /// Its host name, with the domain if it has one.
    pub hostname: String,
    /// Its addresses; a virtual IP that it holds may be among them.
    pub addresses: Vec<IpAddr>,
    /// Its type.
    pub machine_type: MachineType,
    /// Such as `Talos (v1.13.9)`.
    pub operating_system: String,
}

impl Member {
    pub(crate) fn of(name: String, spec: &Value) -> Self {
        let addresses = texts(&spec["addresses"]);
        Self {
            name,
            node_id: text(&spec["nodeId"]),
            hostname: text(&spec["hostname"]),
            addresses: addresses.iter().filter_map(|ip| ip.parse().ok()).collect(),
            machine_type: MachineType::of(&spec["machineType"]),
            operating_system: text(&spec["operatingSystem"]),
        }
    }
}

/// A network link.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Link {
    /// Such as `enp1s0`.
    pub name: String,
    /// Such as `ether` or `loopback`.
    pub link_type: String,
    /// Such as `bond` or `veth`; empty for a card.
    pub kind: String,
    /// Its MAC address now.
    pub hardware_address: String,
    /// The card's own MAC address, which differs in a bond.
    pub permanent_address: String,
    /// Where it is plugged in.
    pub bus_path: String,
    /// The kernel's driver.
    pub driver: String,
    /// Such as `up` or `down`.
    pub operational_state: String,
    /// In Mbit/s, if it is known.
    pub speed_mbit: Option<u32>,
    /// In bytes.
    pub mtu: u64,
}

impl Link {
    pub(crate) fn of(name: String, spec: &Value) -> Self {
        let speed = spec["speedMbit"].as_u64().and_then(|it| it.try_into().ok());
        Self {
            name,
            link_type: text(&spec["type"]),
            kind: text(&spec["kind"]),
            hardware_address: text(&spec["hardwareAddr"]),
            permanent_address: text(&spec["permanentAddr"]),
            bus_path: text(&spec["busPath"]),
            driver: text(&spec["driver"]),
            operational_state: text(&spec["operationalState"]),
            // The kernel's "unknown" is all bits set.
            speed_mbit: speed.filter(|speed| !matches!(*speed, 0 | u32::MAX)),
            mtu: spec["mtu"].as_u64().unwrap_or_default(),
        }
    }

    /// Whether it is a network card, by Talos' own rule.
    pub fn is_physical(&self) -> bool {
        self.link_type == "ether" && self.kind.is_empty()
    }
}

/// A disk.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Disk {
    /// Such as `nvme0n1`.
    pub name: String,
    /// Such as `/dev/nvme0n1`.
    pub dev_path: String,
    /// In bytes.
    pub size: u64,
    /// Its model.
    pub model: String,
    /// Its serial number.
    pub serial: String,
    /// Its worldwide id.
    pub wwid: String,
    /// Such as `nvme`, `sata` or `usb`; empty for a loop device.
    pub transport: String,
    /// Whether it rotates.
    pub rotational: bool,
    /// Whether it cannot be written.
    pub readonly: bool,
    /// Whether it is an optical drive.
    pub cdrom: bool,
    /// Its stable paths, such as `/dev/disk/by-id/…`.
    pub symlinks: Vec<String>,
}

impl Disk {
    pub(crate) fn of(name: String, spec: &Value) -> Self {
        Self {
            name,
            dev_path: text(&spec["dev_path"]),
            size: spec["size"].as_u64().unwrap_or_default(),
            model: text(&spec["model"]),
            serial: text(&spec["serial"]),
            wwid: text(&spec["wwid"]),
            transport: text(&spec["transport"]),
            rotational: spec["rotational"] == true,
            readonly: spec["readonly"] == true,
            cdrom: spec["cdrom"] == true,
            symlinks: texts(&spec["symlinks"]),
        }
    }
}

/// What Talos has recognised on a disk or a partition.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Volume {
    /// The name of the disk that it is, or is a partition of.
    pub disk: String,
    /// `gpt`, `xfs`, `luks`, `bluestore`, …; empty if nothing was recognised.
    pub format: String,
    /// The label of its file system, or else of its partition.
    pub label: String,
}

impl Volume {
    pub(crate) fn of(name: String, spec: &Value) -> Self {
        let first = |fields: &[&str]| {
            let mut texts = fields.iter().map(|field| text(&spec[field]));
            texts.find(|text| !text.is_empty())
        };
        Self {
            disk: first(&["parent"]).unwrap_or(name),
            format: text(&spec["name"]),
            // Versions of Talos differ in the spelling.
            label: first(&["label", "partition_label", "partitionLabel"]).unwrap_or_default(),
        }
    }
}

/// The make of a machine, from SMBIOS.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SystemInformation {
    /// Its maker.
    pub manufacturer: String,
    /// Its model.
    pub product_name: String,
    /// Its serial number.
    pub serial_number: String,
    /// Its UUID.
    pub uuid: String,
}

impl SystemInformation {
    pub(crate) fn of(spec: &Value) -> Self {
        // Talos has written both.
        let serial = spec.get("serialnumber").unwrap_or(&spec["serialNumber"]);
        Self {
            manufacturer: text(&spec["manufacturer"]),
            product_name: text(&spec["productName"]),
            serial_number: text(serial),
            uuid: text(&spec["uuid"]),
        }
    }
}

fn texts(list: &Value) -> Vec<String> {
    items(list).iter().map(text).collect()
}
