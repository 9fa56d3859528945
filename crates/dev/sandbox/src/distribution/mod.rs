//! Selects k3s, RKE2 or k0s for the [flake of a sandbox](crate::flake), simulated or [real](Release).
//!
//! RKE2 and k0s use the scripts of `examples/flake`, the same files that users get.

mod real;

use std::fmt;

use crate::flake::{Repository, RepositoryError};
pub use real::{Release, ReleaseError};

macro_rules! of_the_example {
    ($path:literal) => {
        (
            $path,
            include_str!(concat!("../../../../../examples/flake/modules/", $path)),
        )
    };
}

const RKE2_FILES: &[(&str, &str)] = &[
    ("rke2.nix", include_str!("rke2.nix")),
    of_the_example!("addresses.nix"),
    of_the_example!("leave-cluster.sh"),
];

const K0S_FILES: &[(&str, &str)] = &[
    ("k0s.nix", include_str!("k0s.nix")),
    of_the_example!("addresses.nix"),
    of_the_example!("k0s/join.sh"),
    of_the_example!("k0s/needs-join.sh"),
    of_the_example!("k0s/start.sh"),
    of_the_example!("leave-cluster.sh"),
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

    /// Commits a flake that runs the simulation of this distribution, with Kubernetes 1.32.
    ///
    /// # Errors
    /// When the flake cannot be written.
    pub fn simulate(self, repository: &Repository) -> Result<(), RepositoryError> {
        if self != Self::K3s {
            self.write(repository)?;
            set_version(repository, &self.version_with("1.32.4"))?;
            repository.commit(&format!("Use the simulated {self}"))?;
        }
        Ok(())
    }

    fn write(self, repository: &Repository) -> Result<(), RepositoryError> {
        let files = match self {
            Self::K3s => &[],
            Self::Rke2 => RKE2_FILES,
            Self::K0s => K0S_FILES,
        };
        for (path, content) in files {
            repository.write(path, content)?;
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
