//! Selects k3s, RKE2 or k0s for the [flake of a sandbox](crate::flake), simulated or [real](Release).
//!
//! RKE2 and k0s use the modules of `examples/flake`, the same files that users get.

mod real;

use std::fmt;

use crate::flake::{Repository, RepositoryError};
pub use real::{Release, ReleaseError};

macro_rules! files {
    ($directory:literal: $($path:literal,)*) => {
        &[$(($path, include_str!(concat!($directory, $path))),)*]
    };
}

/// The fake nixpkgs, with which the modules are evaluated.
pub(crate) const NIXPKGS: &[(&str, &str)] = files!["../tutorial/inputs/":
    "nixpkgs/default.nix",
    "nixpkgs/lib/default.nix",
    "nixpkgs/lib/types.nix",
    "nixpkgs/nixos/lib/eval-config.nix",
    "nixpkgs/nixos/modules/installer/scan/not-detected.nix",
    "nixpkgs/nixos/modules/options.nix",
    "nixpkgs/nixos/modules/profiles/qemu-guest.nix",
    "nixpkgs/nixos/modules/removed.nix",
];

const MODULES: &[(&str, &str)] = files!["../../../../../examples/flake/":
    "modules/addresses.nix",
    "modules/k0s.nix",
    "modules/k0s/join.sh",
    "modules/k0s/needs-join.sh",
    "modules/k0s/package.nix",
    "modules/k0s/start.sh",
    "modules/leave-cluster.sh",
    "modules/rke2.nix",
    "modules/virtual-ip.nix",
    "modules/virtual-ip/check.sh",
    "modules/virtual-ip/hand-over.sh",
    "modules/virtual-ip/keepalived.sh",
];

/// A distribution that is released as one binary, and that the sandbox can simulate.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Distribution {
    /// k3s, which a new sandbox has.
    K3s,
    /// RKE2.
    Rke2,
    /// k0s.
    K0s,
}

impl Distribution {
    /// The name of its binary.
    pub fn name(self) -> &'static str {
        match self {
            Self::K3s => "k3s",
            Self::Rke2 => "rke2",
            Self::K0s => "k0s",
        }
    }

    /// The version of its first release of a Kubernetes version, such as `1.33.1+k0s.0`.
    pub fn version_with(self, kubernetes: &str) -> String {
        let suffix = match self {
            Self::K3s => "k3s1",
            Self::Rke2 => "rke2r1",
            Self::K0s => "k0s.0",
        };
        format!("{kubernetes}+{suffix}")
    }

    /// Commits a flake that runs the simulation of this distribution, with Kubernetes 1.32, or 1.35 for k0s.
    ///
    /// # Errors
    /// When the flake cannot be written.
    pub fn simulate(self, repository: &Repository) -> Result<(), RepositoryError> {
        if self != Self::K3s {
            self.write(repository)?;
            let kubernetes = if self == Self::K0s {
                "1.35.7"
            } else {
                "1.32.4"
            };
            set_version(repository, &self.version_with(kubernetes))?;
            repository.commit(&format!("Use the simulated {self}"))?;
        }
        Ok(())
    }

    fn write(self, repository: &Repository) -> Result<(), RepositoryError> {
        if self != Self::K3s {
            for (path, content) in [NIXPKGS, MODULES].concat() {
                repository.write(path, content)?;
            }
            repository.write(&format!("{self}.nix"), include_str!("generated.nix"))?;
        }
        repository.write("distribution.nix", &format!("\"{self}\"\n"))
    }
}

impl fmt::Display for Distribution {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(self.name())
    }
}

/// Writes the version of the distribution into the working tree.
///
/// # Errors
/// When the file cannot be written.
pub fn set_version(repository: &Repository, version: &str) -> Result<(), RepositoryError> {
    repository.write("kubernetes-version.nix", &format!("{version:?}\n"))
}
