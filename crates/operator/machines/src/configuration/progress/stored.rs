//! The systems that a host is known to have.

use nico_api::nixos_configuration::StagedSystem;

use super::Progress;

impl Progress {
    /// Returns the system of the last successful attempt.
    pub(in super::super) fn applied_system(&self) -> Option<StagedSystem> {
        Some(StagedSystem {
            commit: self.status.applied_commit.clone()?,
            system_path: self.status.system_path.clone()?,
            configuration_hash: self.status.configuration_hash.clone(),
            kubernetes_version: None,
            ..StagedSystem::default()
        })
    }

    /// Records the applied system as the one to which a rollback returns.
    pub(in super::super) fn keep_as_previous(&mut self) {
        self.status.previous = self.applied_system();
    }
}
