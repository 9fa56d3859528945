//! `Machine`: a host that NICO reaches over SSH.

mod facts;
mod node;
mod power;

use std::collections::BTreeMap;

use k8s_openapi::apimachinery::pkg::apis::meta::v1::{Condition, Time};
use kube::{CustomResource, KubeSchema};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value};

use crate::netboot::Boot;
use crate::reason::MachineReason;
use crate::references::{PasswordReference, SecretReference};
use crate::stored::Stored;
use crate::{condition, labels};
pub use facts::{Disk, Facts, NixosFacts, OperatingSystem, TrialState, retain_identifying};
pub use node::{NodeSettings, Taint, TaintEffect};
pub use power::{
    Addresses, BootMode, Ipmi, Plug, Power, PowerState, PowerStatus, PowerTrust, Redfish, WakeOnLan,
};

/// The address and SSH credentials of a host.
#[derive(CustomResource, KubeSchema, Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[kube(
    group = "nio.homystack.com",
    version = "v1alpha1",
    kind = "Machine",
    plural = "machines",
    shortname = "mach",
    category = "nico",
    namespaced,
    status = "MachineStatus",
    derive = "Default",
    derive = "PartialEq",
    doc = "Machine is a host that NICO reaches over SSH. At most one NixosConfiguration is applied to it.",
    printcolumn(
        name = "Hostname",
        type_ = "string",
        json_path = ".spec.hostname",
        description = "DNS name of the machine"
    ),
    printcolumn(
        name = "IP Address",
        type_ = "string",
        json_path = ".spec.ipAddress",
        description = "IP address, which takes precedence over the DNS name"
    ),
    printcolumn(
        name = "Discoverable",
        type_ = "boolean",
        json_path = ".status.discoverable",
        description = "Whether the machine was recently reachable over SSH"
    ),
    printcolumn(
        name = "Has Config",
        type_ = "boolean",
        json_path = ".status.hasConfiguration",
        description = "Whether a NixosConfiguration is applied to the machine"
    ),
    printcolumn(
        name = "Applied Config",
        type_ = "string",
        json_path = ".status.appliedConfiguration",
        description = "Name of the applied NixosConfiguration"
    ),
    printcolumn(
        name = "Cluster",
        type_ = "string",
        json_path = r#".metadata.labels.nico\.homystack\.com/cluster"#,
        description = "The cluster that claimed the machine"
    ),
    printcolumn(
        name = "Age",
        type_ = "date",
        json_path = ".metadata.creationTimestamp",
        description = "Time since creation"
    )
)]
#[x_kube(
    validation = Rule::new("(has(self.hostname) && size(self.hostname) > 0) || (has(self.ipAddress) && size(self.ipAddress) > 0)")
        .message("either hostname or ipAddress must be set")
)]
#[serde(rename_all = "camelCase")]
pub struct MachineSpec {
    /// DNS name or IP address of the machine. Used if `ipAddress` is empty.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 253), regex(pattern = r"^[A-Za-z0-9]?[A-Za-z0-9.:_-]*$"))]
    pub hostname: Option<String>,
    /// IPv4 or IPv6 address of the machine. Takes precedence over `hostname`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 45), regex(pattern = r"^[0-9A-Fa-f.:]*$"))]
    pub ip_address: Option<String>,
    /// SSH user. A user other than root needs passwordless `sudo` or `doas`.
    #[serde(default = "default_ssh_user")]
    #[schemars(
        length(min = 1, max = 32),
        regex(pattern = r"^[A-Za-z_][A-Za-z0-9._-]*\$?$")
    )]
    pub ssh_user: String,
    /// TCP port of the SSH server.
    #[serde(default = "default_ssh_port")]
    #[schemars(range(min = 1, max = 65535))]
    pub ssh_port: i32,
    /// Secret that contains the SSH private key, in OpenSSH or PEM format, under the key
    /// `ssh-privatekey`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub ssh_key_secret_ref: Option<SecretReference>,
    /// Secret that contains the SSH password. The password is tried if no key is accepted.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub ssh_password_secret_ref: Option<PasswordReference>,
    /// Public SSH host keys of the machine in OpenSSH format (`ssh-ed25519 AAAA…`). If set, only
    /// these keys are trusted. If empty, the key presented on the first connection is pinned.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 16))]
    pub ssh_host_keys: Vec<String>,
    /// Jump hosts through which the operator connects to the machine, as with `ssh -J`. The
    /// operator connects to the first one, and the last one connects to the machine.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 8))]
    pub proxy_jump: Vec<JumpHost>,
    /// Puts the machine in maintenance mode. NICO still probes the machine and reports its status,
    /// but does not change it or select it for a cluster.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub maintenance: bool,

    /// Labels, annotations and taints of the machine's Node. NICO keeps them in sync without a rollout, and leaves all
    /// others alone.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub node: Option<Box<NodeSettings>>,

    /// The BMC or smart plug that switches the machine on and off.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub power: Option<Box<Power>>,
}

/// An SSH jump host. Its SSH server must allow TCP forwarding (`AllowTcpForwarding`). NICO runs no
/// commands on it.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct JumpHost {
    /// DNS name or IP address of the jump host, as seen from the previous hop. Write IPv6 addresses
    /// without brackets.
    // The host name and the namespace together form a Secret key, which is limited to 253
    // characters.
    #[schemars(
        length(min = 1, max = 170),
        regex(pattern = r"^[A-Za-z0-9:][A-Za-z0-9.:_-]*$")
    )]
    pub hostname: String,
    /// SSH user on the jump host. The user needs no privileges.
    #[serde(default = "default_ssh_user")]
    #[schemars(
        length(min = 1, max = 32),
        regex(pattern = r"^[A-Za-z_][A-Za-z0-9._-]*\$?$")
    )]
    pub ssh_user: String,
    /// TCP port of the jump host's SSH server.
    #[serde(default = "default_ssh_port")]
    #[schemars(range(min = 1, max = 65535))]
    pub ssh_port: i32,
    /// Secret that contains the SSH private key for the jump host, under the key `ssh-privatekey`.
    /// If neither this field nor `sshPasswordSecretRef` is set, the Machine's key and password are
    /// used.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub ssh_key_secret_ref: Option<SecretReference>,
    /// Secret that contains the SSH password for the jump host. The password is tried if no key is
    /// accepted.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub ssh_password_secret_ref: Option<PasswordReference>,
    /// Public SSH host keys of the jump host in OpenSSH format. If set, only these keys are
    /// trusted. If empty, the key presented on the first connection is pinned for all Machines in
    /// the namespace.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 16))]
    pub ssh_host_keys: Vec<String>,
}

/// The observed state of a Machine.
#[derive(KubeSchema, Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct MachineStatus {
    /// Generation of the spec that this status describes.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub observed_generation: Option<i64>,
    /// Whether NICO was recently able to open an SSH session and run a command.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub discoverable: Option<bool>,
    /// Time of the last successful probe.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub last_seen_time: Option<Time>,
    /// Whether a NixosConfiguration is applied, or is being applied, to the machine.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub has_configuration: Option<bool>,
    /// Name of the NixosConfiguration that is applied to the machine.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub applied_configuration: Option<String>,
    /// Name of the NixosConfiguration that was last applied according to the host itself, by any NICO server.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub recorded_configuration: Option<String>,
    /// Git commit of the applied configuration.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub applied_commit: Option<String>,
    /// Time at which the configuration was last applied.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub last_applied_time: Option<Time>,
    /// Facts about the hardware and the operating system. Facts that could not be determined are
    /// omitted.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(schema_with = "crate::schema::free_form")]
    pub hardware_facts: Option<Map<String, Value>>,
    /// Time at which the facts were last gathered.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub last_hardware_scan_time: Option<Time>,
    /// The certificate of Kubernetes on the host that expires first, apart from those of the CAs. It is
    /// read together with the facts, and only while a cluster has claimed the Machine.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub certificate: Option<Certificate>,
    /// Report from `nixos-facter`, if it is installed on the machine.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(schema_with = "crate::schema::free_form")]
    pub nix_facter_result: Option<Map<String, Value>>,
    /// Fingerprints (`SHA256:…`) of the host keys that are trusted for this machine.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub ssh_host_key_fingerprints: Vec<String>,
    /// The host keys of the operator's last login: those of the jump hosts, and then the machine's. `nico` trusts them
    /// if its user may not read the operator's pinned keys.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub verified_host_keys: Vec<String>,
    /// The last answer of the power control.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub power: Option<PowerStatus>,
    /// Conditions `Reachable`, `HardwareInspected`, `Ready`, `NeedsCleanup`, `Duplicate` and `RunsNico`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(schema_with = "crate::schema::conditions")]
    pub conditions: Vec<Condition>,
}

/// A certificate on a host.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Certificate {
    /// Path of the file.
    pub file: String,
    /// Time at which the certificate became valid.
    pub not_before: Time,
    /// Time at which the certificate expires.
    pub not_after: Time,
}

/// The condition types of a Machine.
pub mod conditions {
    /// The machine is reachable over SSH.
    pub const REACHABLE: &str = "Reachable";
    /// Hardware facts were gathered.
    pub const HARDWARE_INSPECTED: &str = "HardwareInspected";
    /// The machine is reachable, inspected and needs no attention.
    pub const READY: &str = "Ready";
    /// The host still runs a configuration that was force-removed, or has leftovers from a cluster
    /// that it left.
    pub const NEEDS_CLEANUP: &str = "NeedsCleanup";
    /// Another Machine refers to the same host and takes precedence. Present only while it is true.
    pub const DUPLICATE: &str = "Duplicate";
    /// NICO itself runs on the host, and not in a Pod. Present only while it is true.
    pub const RUNS_NICO: &str = "RunsNico";
}

impl MachineSpec {
    /// Returns the address to connect to: `ipAddress` if set, otherwise `hostname`. Returns `None`
    /// if both are empty.
    pub fn address(&self) -> Option<&str> {
        [&self.ip_address, &self.hostname]
            .into_iter()
            .find_map(|field| field.as_deref().filter(|text| !text.is_empty()))
    }

    /// Returns the SSH port, or 22 if `sshPort` is outside 1 to 65535.
    pub fn port(&self) -> u16 {
        port(self.ssh_port)
    }
}

impl JumpHost {
    /// Returns the SSH port, or 22 if `sshPort` is outside 1 to 65535.
    pub fn port(&self) -> u16 {
        port(self.ssh_port)
    }
}

impl Machine {
    /// Returns the last answer of the power control, if the machine has one.
    pub fn power(&self) -> Option<&PowerStatus> {
        self.spec
            .power
            .as_ref()
            .and(self.status.as_ref()?.power.as_ref())
    }

    /// Returns the last known state of the power.
    pub fn power_state(&self) -> PowerState {
        self.power().map_or_default(|it| it.state)
    }

    /// Returns the evidence that the power control belongs to this machine.
    pub fn power_trust(&self) -> PowerTrust {
        match self.power_doubt() {
            Some(_) => PowerTrust::Revoked,
            None => self.power().map_or_default(|it| it.trust),
        }
    }

    /// Returns the reason why the trust in the power control was revoked.
    pub fn power_doubt(&self) -> Option<&str> {
        self.spec.power.as_ref()?;
        kube::ResourceExt::annotations(self)
            .get(labels::POWER_REVOKED)
            .map(String::as_str)
    }

    /// Whether a BMC that is known to be the machine's own reports that the host runs.
    pub fn is_reported_running(&self) -> bool {
        self.spec.power.iter().any(|it| it.is_bmc())
            && self.power_state() == PowerState::PoweredOn
            && self.power_trust().is_proven()
    }

    /// Whether the machine is in maintenance, and out of service for that.
    pub fn is_drained_for_maintenance(&self) -> bool {
        self.is_in_maintenance()
            && kube::ResourceExt::annotations(self).contains_key(labels::DRAINED)
    }

    /// Whether the last probe over SSH has succeeded. Unlike [`Self::is_discoverable`], this has no grace period.
    pub fn responds(&self) -> bool {
        let reachable = self
            .status
            .as_ref()
            .and_then(|it| condition::find(&it.conditions, conditions::REACHABLE));
        self.is_discoverable() && reachable.is_none_or(|it| it.status == "True")
    }

    /// Returns the address to connect to: the one in the spec, unless the host has [moved](Self::moved_to).
    pub fn address(&self) -> Option<&str> {
        self.moved_to().or(self.spec.address())
    }

    /// Returns the address at which NICO has found a host that no longer has the one in its spec.
    pub fn moved_to(&self) -> Option<&str> {
        let moved = kube::ResourceExt::annotations(self).get(labels::MOVED)?;
        let (from, to) = moved.split_once(' ')?;
        let is_valid = to.parse::<std::net::IpAddr>().is_ok();
        (is_valid && self.spec.ip_address.as_deref() == Some(from)).then_some(to)
    }

    /// Returns the record of the machine's boot from the network.
    pub fn boot(&self) -> Option<Boot> {
        Stored::read(kube::ResourceExt::annotations(self)).valid()
    }

    /// Whether the machine has loaded the installer from the network, and NICO has not reached it yet.
    pub fn is_booting(&self) -> bool {
        self.is_pending()
            && kube::ResourceExt::annotations(self).contains_key(labels::BOOT)
            && (self.spec.ssh_host_keys.is_empty() || !self.is_identified())
    }

    /// Whether the machine has a system on its disk, or is getting one.
    pub fn is_installed(&self) -> bool {
        let system = self.facts().operating_system();
        self.has_configuration()
            || kube::ResourceExt::annotations(self).contains_key(labels::FULL_INSTALLATION_APPLIED)
            || system.is_some_and(|it| it != OperatingSystem::Installer)
    }

    /// Whether the machine was recently reachable over SSH.
    pub fn is_discoverable(&self) -> bool {
        self.status
            .as_ref()
            .and_then(|status| status.discoverable)
            .unwrap_or(false)
    }

    /// Whether a NixosConfiguration is applied, or is being applied, to the machine.
    pub fn has_configuration(&self) -> bool {
        self.status
            .as_ref()
            .and_then(|status| status.has_configuration)
            .unwrap_or(false)
    }

    /// Whether the machine has been enrolled but not yet accepted by a user.
    pub fn is_pending(&self) -> bool {
        self.label(labels::ENROLMENT) == Some(labels::PENDING)
    }

    /// Whether `spec.maintenance` or the annotation [`labels::MAINTENANCE`] is set.
    pub fn is_in_maintenance(&self) -> bool {
        let annotation = kube::ResourceExt::annotations(self).get(labels::MAINTENANCE);
        self.spec.maintenance || annotation.is_some_and(|value| value == "true")
    }

    /// Returns the value of a label, if the Machine has it.
    pub fn label(&self, name: &str) -> Option<&str> {
        self.metadata
            .labels
            .as_ref()
            .and_then(|labels: &BTreeMap<_, _>| labels.get(name))
            .map(String::as_str)
    }

    /// Returns the facts from the last inspection.
    pub fn facts(&self) -> Facts<'_> {
        let status = self.status.as_ref();
        Facts::new(status.and_then(|status| status.hardware_facts.as_ref()))
    }

    /// Returns a hardware fact by its dotted path, such as `os.id`, for display. Decisions use
    /// [`Machine::facts`].
    pub fn fact(&self, dotted: &str) -> Option<&Value> {
        self.facts().get(dotted)
    }

    /// If another Machine refers to the same host and takes precedence, returns a message that names
    /// it and says what to do. A duplicate must be neither claimed nor changed.
    ///
    /// The answer is meaningful only if [`Machine::is_identified`]. A discoverable Machine always is.
    pub fn duplicate(&self) -> Option<&str> {
        condition::find(&self.status.as_ref()?.conditions, conditions::DUPLICATE)
            .filter(|condition| condition.status == "True")
            .map(|condition| condition.message.as_str())
    }

    /// If another NICO server has taken the host over, returns a message that names it.
    pub fn other_server(&self) -> Option<&str> {
        condition::find(&self.status.as_ref()?.conditions, conditions::REACHABLE)
            .filter(|it| it.reason == MachineReason::ManagedByAnotherServer.as_str())
            .map(|it| it.message.as_str())
    }

    /// Whether NICO itself runs on the host.
    pub fn runs_nico(&self) -> bool {
        let mut status = self.status.iter();
        status.any(|it| condition::is_true(&it.conditions, conditions::RUNS_NICO))
    }

    /// Whether a probe has ever reached the host, and so has compared it with the other Machines.
    pub fn is_identified(&self) -> bool {
        let status = self.status.as_ref();
        self.is_discoverable() || status.is_some_and(|status| status.last_seen_time.is_some())
    }
}

fn port(number: i32) -> u16 {
    let port = u16::try_from(number).ok();
    port.filter(|port| *port != 0).unwrap_or(22)
}

fn default_ssh_user() -> String {
    "root".to_owned()
}

fn default_ssh_port() -> i32 {
    22
}
