//! The power control of a machine, and its state.

mod addresses;

use std::collections::BTreeMap;

use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;
use kube::KubeSchema;
use kube::core::Duration;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::references::LocalReference;
pub use addresses::Addresses;

/// The device that switches a machine on and off.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, KubeSchema)]
#[x_kube(
    validation = Rule::new("[has(self.redfish), has(self.ipmi), has(self.http), has(self.outlets), has(self.wakeOnLan)].exists_one(it, it)")
        .message("power needs exactly one of redfish, ipmi, http, outlets and wakeOnLan")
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
    /// The plugs of a machine with several power supplies, each like `http`. The machine is off only if all of them are.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(min = 1, max = 8))]
    pub outlets: Vec<Plug>,
    /// Wake-on-LAN, which can only switch on.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub wake_on_lan: Option<WakeOnLan>,
    /// Secret with the keys `username` and `password`, or for a plug with the key `token`.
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
    /// Time that the device has for one request. Defaults to `60s` for a BMC, and to `10s` for a plug.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[serde(deserialize_with = "crate::duration::deserialize_option")]
    #[schemars(schema_with = "crate::schema::duration")]
    pub request_timeout: Option<Duration>,
    /// Time that the host has to shut down before its power is cut. Defaults to `5m` for a BMC, which reports the end, and to `2m`
    /// for a plug.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[serde(deserialize_with = "crate::duration::deserialize_option")]
    #[schemars(schema_with = "crate::schema::duration")]
    pub shutdown_timeout: Option<Duration>,
    /// Whether NICO power-cycles a host that stays silent in a trial boot. Defaults to true.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub cycle_frozen_trials: Option<bool>,
}

impl Power {
    /// Whether the device is a BMC, which tells whether the host runs. A plug only tells whether it could.
    pub fn is_bmc(&self) -> bool {
        self.redfish.is_some() || self.ipmi.is_some()
    }

    /// The plugs in `http` and `outlets`.
    pub fn plugs(&self) -> impl Iterator<Item = &Plug> {
        self.http.iter().chain(&self.outlets)
    }

    /// Returns `requestTimeout` or its default.
    pub fn request_timeout(&self) -> std::time::Duration {
        let default = std::time::Duration::from_secs(if self.is_bmc() { 60 } else { 10 });
        self.request_timeout.map_or(default, Into::into)
    }

    /// Returns `shutdownTimeout` or its default.
    pub fn shutdown_timeout(&self) -> std::time::Duration {
        let default = std::time::Duration::from_mins(if self.is_bmc() { 5 } else { 2 });
        self.shutdown_timeout.map_or(default, Into::into)
    }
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
    /// The rights of the account: `ADMINISTRATOR`, which is the default, or `OPERATOR`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(extend("enum" = ["ADMINISTRATOR", "OPERATOR"]))]
    pub privilege_level: Option<String>,
}

/// The requests to a smart plug. In URLs, bodies and headers, `{username}`, `{password}` and `{token}` stand for the credentials.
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
    /// URL that returns the state: `on`, `true`, `1` or `running`, or else `off`, `false`, `0` or `stopped`.
    #[serde(rename = "stateURL")]
    #[schemars(length(max = 1024), regex(pattern = r"^https?://[^\s]+$"))]
    pub state_url: String,
    /// The field with the state, if the response is JSON. Separate nested fields with dots.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub state_field: Option<String>,
    /// The method for `onURL` and `offURL`. Defaults to `GET`, with which the other URLs are always requested.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(extend("enum" = ["GET", "POST", "PUT", "PATCH"]))]
    pub method: Option<String>,
    /// The body for `onURL`. It is sent as JSON if it is a JSON object, and otherwise as a form.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 1024))]
    pub on_body: Option<String>,
    /// The body for `offURL`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 1024))]
    pub off_body: Option<String>,
    /// Headers for every request.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    #[schemars(extend("maxProperties" = 16))]
    pub headers: BTreeMap<String, String>,
    /// URL that returns an ID of the plug, such as its MAC address. NICO knows those of Shelly and Tasmota.
    #[serde(rename = "idURL", default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 1024), regex(pattern = r"^https?://[^\s]+$"))]
    pub id_url: Option<String>,
    /// The field with the ID, in the response to `idURL` or else to `stateURL`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub id_field: Option<String>,
    /// The ID that the plug must report. Without it, the first one is pinned.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = 128))]
    pub id: Option<String>,
    /// Takes the place of `power.certificateFingerprint` for this plug.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(regex(pattern = r"^([0-9A-Fa-f]{2}:?){32}$"))]
    pub certificate_fingerprint: Option<String>,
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
    /// Time at which the state last changed, or at which NICO's own host booted if that is later.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub since: Option<Time>,
    /// The evidence that the device belongs to this machine.
    #[serde(default)]
    pub trust: PowerTrust,
    /// Whether NICO itself runs on the machine, and so never cuts its power.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub own_host: bool,
    /// The setting with which a plug may stay off after its own restart.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub unsafe_boot_state: Option<String>,
}

/// The evidence that a device belongs to its machine.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize, JsonSchema)]
pub enum PowerTrust {
    /// There is none.
    #[default]
    Unverified,
    /// A BMC reports the host's identity.
    Identified,
    /// The host has followed a power cycle.
    Verified,
    /// The device has contradicted the host, and has not been verified since.
    Revoked,
}

impl PowerTrust {
    /// Whether NICO may cut the power by itself, and take the device's word that the machine is off.
    pub fn is_proven(self) -> bool {
        matches!(self, Self::Identified | Self::Verified)
    }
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
