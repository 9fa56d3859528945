//! The systems that a host is known to have.

use nico_api::nixos_configuration::StagedSystem;
use nico_api::node_change::SupersededUpdate;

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

    /// Records the applied system as the one to which a rollback returns. The system from before a `superseded` update stays too.
    pub(in super::super) fn keep_as_previous(&mut self, superseded: Option<&SupersededUpdate>) {
        let known = [
            self.status.before_previous.take(),
            self.status.previous.take(),
        ];
        let mut known = known.into_iter().flatten();
        self.status.before_previous =
            superseded.and_then(|update| known.find(|it| it.commit == update.previous.reference));
        self.status.previous = self.applied_system();
    }
}

#[cfg(test)]
mod tests {
    use super::super::Purpose;
    use super::*;

    #[test]
    fn the_system_from_before_a_superseded_update_stays_until_a_rollout_finishes() {
        let mut progress = Progress::of(None, None, "w-01", Purpose::Install);
        let mut superseded = SupersededUpdate::default();
        superseded.previous.reference = "good".to_owned();
        for (applied, is_superseded, expected) in [
            ("good", false, None),
            ("second", true, Some("good")),
            ("third", true, Some("good")),
            ("fourth", false, None),
        ] {
            progress.status.applied_commit = Some(applied.to_owned());
            progress.status.system_path = Some(format!("/nix/store/{applied}"));
            progress.keep_as_previous(is_superseded.then_some(&superseded));
            let status = &progress.status;
            let kept = [&status.previous, &status.before_previous]
                .map(|system| system.as_ref().map(|it| it.commit.as_str()));
            assert_eq!(kept, [Some(applied), expected]);
        }
    }
}
