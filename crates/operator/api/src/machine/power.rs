//! The power control of a machine, and its state.

use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;
use kube::KubeSchema;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::references::LocalReference;

/// The device that switches a machine on and off.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, KubeSchema)]
#[x_kube(
    validation = Rule::new("[has(self.redfish), has(self.ipmi), has(self.http), has(self.wakeOnLan)].exists_one(it, it)")
        .message("power needs exactly one of redfish, ipmi, http and wakeOnLan")
)]
#[serde(rename_all = "camelCase")]
pub struct Power {
    /// A BMC with Redfish.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub redfish: Option<Redfish>,
    /// A BMC with IPMI 2.0. The operator needs `ipmitool`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub ipmi: Option<Ipmi>,
    /// A smart plug or a PDU with an HTTP interface.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub http: Option<Plug>,
    /// Wake-on-LAN, which can only switch on.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub wake_on_lan: Option<WakeOnLan>,
    /// Secret with the keys `username` and `password`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub credentials_ref: Option<LocalReference>,
    /// SHA-256 fingerprint of the device's certificate. Without it, the certificate of the first connection is pinned.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(regex(pattern = r"^([0-9A-Fa-f]{2}:?){32}$"))]
    pub certificate_fingerprint: Option<String>,
    /// The UUID or serial number that the BMC reports. Needed only if the host does not report the same.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = 128))]
    pub identity: Option<String>,
    /// The mode that a BMC is told for a boot from the network. Some need it, and others refuse it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub boot_mode: Option<BootMode>,
}

/// A BMC with Redfish.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Redfish {
    /// URL of the BMC, or of one of its systems.
    #[schemars(length(max = 1024), regex(pattern = r"^https?://[^\s]+$"))]
    pub address: String,
}

/// A BMC with IPMI.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Ipmi {
    /// DNS name or IP address of the BMC.
    #[schemars(length(max = 253), regex(pattern = r"^[A-Za-z0-9:][A-Za-z0-9.:_-]*$"))]
    pub host: String,
    /// UDP port. Defaults to 623.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(range(min = 1, max = 65535))]
    pub port: Option<i32>,
    /// Cipher suite, normally 17 or 3. By default, `ipmitool` asks the BMC.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(range(min = 1, max = 17))]
    pub cipher_suite: Option<i32>,
}

/// The URLs of a smart plug, which NICO requests with GET. `{username}` and `{password}` stand for the credentials.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Plug {
    /// URL that switches the outlet on.
    #[serde(rename = "onURL")]
    #[schemars(length(max = 1024), regex(pattern = r"^https?://[^\s]+$"))]
    pub on_url: String,
    /// URL that switches the outlet off.
    #[serde(rename = "offURL")]
    #[schemars(length(max = 1024), regex(pattern = r"^https?://[^\s]+$"))]
    pub off_url: String,
    /// URL that returns the state: `on`, `true` or `1`, or else `off`, `false` or `0`.
    #[serde(rename = "stateURL")]
    #[schemars(length(max = 1024), regex(pattern = r"^https?://[^\s]+$"))]
    pub state_url: String,
    /// The field with the state, if the response is JSON. Separate nested fields with dots.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub state_field: Option<String>,
}

/// The target of a Wake-on-LAN packet.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct WakeOnLan {
    /// MAC address of the machine.
    #[schemars(regex(pattern = r"^([0-9A-Fa-f]{2}[:-]){5}[0-9A-Fa-f]{2}$"))]
    pub mac_address: String,
    /// IPv4 broadcast address of the machine's network, with an optional port. Defaults to `255.255.255.255:9`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(regex(pattern = r"^([0-9]{1,3}\.){3}[0-9]{1,3}(:[0-9]{1,5})?$"))]
    pub broadcast: Option<String>,
}

/// The firmware interface with which a machine boots.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub enum BootMode {
    /// UEFI.
    #[serde(rename = "UEFI")]
    Uefi,
    /// BIOS.
    Legacy,
}

/// The last answer of a machine's power control.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct PowerStatus {
    /// Whether the machine has power.
    pub state: PowerState,
    /// The reason why the state is unknown.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub message: Option<String>,
    /// Time at which the machine was last seen to be off. Absent in other states.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub seen_off_at: Option<Time>,
    /// Whether a user has switched the machine off, so that remediation leaves it alone.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub intended: bool,
}

/// Whether a machine has power.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize, JsonSchema)]
pub enum PowerState {
    /// The machine has power.
    PoweredOn,
    /// The machine is off.
    PoweredOff,
    /// The device does not tell, or may belong to another machine.
    #[default]
    Unknown,
}
