//! Prevents a system from becoming the boot default of a host on which it could not boot.

use kube::ResourceExt;
use nico_api::labels::SKIP_BOOT_CHECK;
use nico_api::names::StorePath;
use nico_api::nixos_configuration::ActivationAction;
use nico_boot::Declared;
use nico_runtime::events::{Event, EventKind};

use super::super::install::Installation;
use super::building::Built;
use super::{Run, StepError};
use crate::nix::host::{Assessment, HostState};

impl Run<'_> {
    /// Returns whether activating the system changes the boot default on the host's current disks.
    pub(super) fn changes_boot_default(&self, system: &StorePath, state: &HostState) -> bool {
        self.attempt.desired.request.action != ActivationAction::Test
            && state.profile.as_ref() != Some(system)
            && self.installation() == Installation::Skip
    }

    /// Whether the system declares how it boots, and no user has turned the check off.
    pub(super) async fn checks_boot(&self, built: &Built) -> bool {
        let is_true = |value: &String| value.trim().eq_ignore_ascii_case("true");
        built.boot != Declared::default()
            && !self
                .machine()
                .await
                .annotations()
                .get(SKIP_BOOT_CHECK)
                .is_some_and(is_true)
    }

    /// Compares the system with what the running host needs in order to boot. A difference that may
    /// be harmless is only reported as an Event.
    pub(super) async fn check_bootable(
        &self,
        built: &Built,
        host: &Assessment,
    ) -> Result<(), StepError> {
        let Some(facts) = host
            .boot
            .as_ref()
            .filter(|_| host.state.booted.as_ref() != Some(&built.system))
        else {
            return Ok(());
        };
        let problems = nico_boot::compare(facts, &built.boot);
        let machine = self.attempt.machine.name_any();
        if let Some(problems) = nico_boot::refusal(&problems) {
            return Err(StepError::Unbootable { machine, problems });
        }
        for problem in problems {
            let event = Event {
                kind: EventKind::Warning,
                reason: "BootCheckWarning",
                action: "CheckBoot",
                note: format!("check Machine {machine} before its next reboot: {problem}"),
            };
            let events = &self.reconciler.context.events;
            events.publish(self.configuration, event).await;
        }
        Ok(())
    }
}
