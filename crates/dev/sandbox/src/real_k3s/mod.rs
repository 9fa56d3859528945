//! The [real k3s](crate::distribution::Release) for the demo, with the settings that its commits change.

use std::path::Path;

use crate::distribution::{Distribution, Release};
use crate::kubeadm::Settings;
use crate::sandbox::{Sandbox, SandboxError};

pub use crate::distribution::ReleaseError as RealK3sError;

/// A k3s binary, on a machine that can run it.
#[derive(Clone, Debug)]
pub struct RealK3s(Release);

impl RealK3s {
    /// Checks the binary and the machine. Needs root.
    ///
    /// # Errors
    /// The first requirement that is not met.
    pub fn detect(path: &Path) -> Result<Self, RealK3sError> {
        Release::detect(Distribution::K3s, path).map(Self)
    }

    /// The settings with which the flake starts: the version of the binary, and no further flags.
    pub fn settings(&self) -> Settings {
        Settings::new(self.0.version())
    }

    /// Makes a sandbox without hosts ready for k3s: the hosts that are added from now on get the
    /// binary, and the flake runs it.
    ///
    /// # Errors
    /// When the base image or the flake cannot be written.
    pub fn install(&self, sandbox: &mut Sandbox) -> Result<(), SandboxError> {
        self.0.install(sandbox)?;
        let repository = sandbox.repository();
        repository.write("k3s-flags.nix", include_str!("k3s-flags.nix"))?;
        self.settings().commit(repository, "Use the real k3s")?;
        Ok(())
    }
}
