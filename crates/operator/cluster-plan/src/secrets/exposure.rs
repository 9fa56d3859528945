//! The ways in which a cluster's spec exposes secrets.

use std::fmt;

use nico_api::KubernetesClusterSpec;
use nico_api::nixos_configuration::Delivery;
use nico_api::reason::ClusterReason;

/// The last step of a migration. Secrets that were exposed stay readable in old store paths and
/// generations, so they have to be replaced.
pub const ROTATION_ADVICE: &str = "rotate the exposed secrets: the SSH key with `nico machines rotate-key`, and a \
    join token that was in the Nix store with `nico rotate-token`";

/// A way in which a cluster's spec exposes secrets. Displays as a warning with the migration steps.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Exposure {
    /// The join token and the SSH key are in the Nix store.
    TokenAndKeyInStore,
    /// The join token is in the Nix store.
    TokenInStore,
    /// The SSH key is on the machines, although the spec does not request that.
    KeyOnMachines,
}

impl Exposure {
    /// Returns the exposure that `spec` causes, if any.
    pub fn of(spec: &KubernetesClusterSpec) -> Option<Self> {
        match (spec.secret_delivery, spec.deliver_ssh_key) {
            (Delivery::Flake, Some(false)) => Some(Self::TokenInStore),
            (Delivery::Flake, _) => Some(Self::TokenAndKeyInStore),
            (Delivery::Host, None) => Some(Self::KeyOnMachines),
            (Delivery::Host, Some(_)) => None,
        }
    }

    /// Returns the reason of the `SecretsProtected` condition.
    pub fn reason(self) -> ClusterReason {
        match self {
            Self::TokenAndKeyInStore | Self::TokenInStore => ClusterReason::SecretsInNixStore,
            Self::KeyOnMachines => ClusterReason::SshKeyOnMachines,
        }
    }
}

impl fmt::Display for Exposure {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::TokenAndKeyInStore => write!(
                formatter,
                "NICO's private SSH key and the join token go into the world-readable Nix store; set \
                 `secretDelivery: Host` and `deliverSshKey: false` (docs/guide/files.md), wait for the rollout, then \
                 {ROTATION_ADVICE}"
            ),
            Self::TokenInStore => formatter.write_str(
                "the join token goes into the world-readable Nix store; set `secretDelivery: Host` \
                 (docs/guide/files.md), wait for the rollout, then rotate the token as described in \
                 docs/guide/credentials.md",
            ),
            Self::KeyOnMachines => formatter.write_str(
                "NICO's private SSH key is copied to every machine; set `deliverSshKey: false` \
                 (docs/guide/files.md), wait for the rollout, then rotate the key with `nico machines rotate-key`",
            ),
        }
    }
}
