//! Prevents a system from becoming the boot default of a host on which it could not boot.

use kube::ResourceExt;
use nico_api::labels::SKIP_BOOT_CHECK;
use nico_api::names::StorePath;
use nico_api::nixos_configuration::ActivationAction;
use nico_boot::Declared;
use nico_runtime::events::{Event, EventKind};
use nico_ssh::Session;

use super::super::install::Installation;
use super::building::Built;
use super::{Run, StepError};
use crate::nix::host::{self, HostState};

impl Run<'_> {
    /// Returns whether activating the system changes the boot default on the host's current disks.
    pub(super) fn changes_boot_default(&self, system: &StorePath, state: &HostState) -> bool {
        self.attempt.desired.request.action != ActivationAction::Test
            && state.profile.as_ref() != Some(system)
            && self.installation() == Installation::Skip
    }

    /// Compares the system with what the running host needs in order to boot. A difference that may
    /// be harmless is only reported as an Event.
    pub(super) async fn check_bootable(
        &self,
        session: &Session,
        built: &Built,
        state: &HostState,
    ) -> Result<(), StepError> {
        let has_booted = state.booted.as_ref() == Some(&built.system);
        if has_booted || built.boot == Declared::default() {
            return Ok(());
        }
        let machine = self.machine().await;
        let skip = machine.annotations().get(SKIP_BOOT_CHECK);
        if skip.is_some_and(|value| value.trim().eq_ignore_ascii_case("true")) {
            return Ok(());
        }
        let facts = host::boot_facts(session).await?;
        let problems = nico_boot::compare(&facts, &built.boot);
        let machine = machine.name_any();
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
