//! The records of network boot: an annotation on each Machine that has booted, and a ConfigMap with the state of the
//! service.

use k8s_openapi::api::core::v1::ConfigMap;
use k8s_openapi::jiff::Timestamp;
use serde::{Deserialize, Serialize};

use crate::stored;

/// The name of the ConfigMap, and of the Secret with the token of USB sticks.
pub const NAME: &str = "nico-netboot";

/// The key of the token in the Secret.
pub const TOKEN: &str = "token";

/// The keys of the ConfigMap.
pub mod keys {
    /// The URL of the boot files. Absent while network boot is off.
    pub const URL: &str = "url";
    /// A request for an invitation of this many seconds. The operator replaces it with [`INVITED_UNTIL`], so that
    /// only its own clock matters.
    pub const INVITE: &str = "invite";
    /// The end of the invitation (RFC 3339).
    pub const INVITED_UNTIL: &str = "invitedUntil";
    /// The problems, one per line.
    pub const PROBLEMS: &str = "problems";
}

/// The state of the network boot service.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Service {
    /// The URL of the boot files; `None` while network boot is off.
    pub url: Option<String>,
    /// The length in seconds of an invitation that the operator has not confirmed yet.
    pub invite: Option<u32>,
    /// The end of the last invitation.
    pub invited_until: Option<Timestamp>,
    /// The problems. Each is a lowercase clause that ends with advice.
    pub problems: Vec<String>,
}

impl Service {
    /// Reads the ConfigMap.
    pub fn of(map: &ConfigMap) -> Self {
        let value = |key| map.data.as_ref()?.get(key);
        let problems = value(keys::PROBLEMS).into_iter().flat_map(|it| it.lines());
        Self {
            url: value(keys::URL).cloned(),
            invite: value(keys::INVITE).and_then(|it| it.parse().ok()),
            invited_until: value(keys::INVITED_UNTIL).and_then(|it| it.parse().ok()),
            problems: problems.map(str::to_owned).collect(),
        }
    }

    /// The end of the invitation, if one is active.
    pub fn invitation(&self, now: Timestamp) -> Option<Timestamp> {
        self.invited_until.filter(|until| now < *until)
    }
}

/// What a machine has reported when it booted from the network. Only the words come from NICO; anyone in the network
/// can claim the rest.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Boot {
    /// The MAC address, in lowercase and with colons.
    pub mac: String,
    /// Two words, such as `blue-otter`, that the machine shows on its screen. They differ for each boot.
    pub words: String,
    /// The SMBIOS UUID.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub uuid: Option<String>,
    /// The serial number.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub serial: Option<String>,
    /// The product name.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub product: Option<String>,
}

impl stored::Record for Boot {
    const KIND: stored::Kind = stored::Kind::Boot;
}

impl Boot {
    /// The name of the Machine until it is accepted.
    pub fn provisional_name(&self) -> String {
        format!("m-{}", self.mac.replace(':', ""))
    }
}

/// The NixOS release of new flakes and of the installer. A test compares `examples/flake` and the manual with it.
#[macro_export]
macro_rules! nixos_release {
    () => {
        "26.11"
    };
}

/// The URL of the installer for an architecture. It is replaced from time to time, so it has no fixed hash.
pub fn installer_url(architecture: &str) -> String {
    const RELEASE: &str = concat!(
        "https://github.com/nix-community/nixos-images/releases/download/nixos-",
        nixos_release!()
    );
    format!("{RELEASE}/nixos-kexec-installer-noninteractive-{architecture}-linux.tar.gz")
}
