//! Confirms an activation, so that the host keeps the new system instead of rolling back.

use std::time::{Duration, Instant};

use nico_api::machine::TrialState;
use nico_api::names::StorePath;
use nico_api::nixos_configuration::Reboot;
use nico_api::node_change::NodeChange;
use nico_clock as clock;

use super::super::progress::Applied;
use super::super::{delivery, trial};
use super::activating::HostRequest;
use super::logs::Log;
use super::sessions::RECONNECT;
use super::{Run, StepError};
use crate::nix::host::{self, Cause, HostState, Record, RecordState};

/// Maximum time for a host to boot.
const BOOT_TIMEOUT: Duration = Duration::from_secs(900);

impl Run<'_> {
    /// Confirms the activation over a new connection and verifies that the host runs the system.
    pub(super) async fn confirm(&mut self, system: &StorePath) -> Result<Applied, StepError> {
        Box::pin(self.await_outside_login()).await?;
        let session = self.reconnect().await?;
        let host_request = HostRequest::Confirm(self.name());
        let state = self.request_with_retry(session, &host_request).await?;
        let mut state = self.check_boot(system, state).await?;
        let mut applied = self.applied(system, &state)?;
        if let Some((remark, record)) = applied.remark.as_mut().zip(self.confirmed_record(&state)) {
            *remark = self.store_log(remark, Log::of(record)).await;
        }
        self.unacknowledged = self
            .confirmed_record(&state)
            .map(|record| record.attempt.clone());
        self.has_deferred_files = self.attempt.defers_files(&state);
        let has_files = state.files.is_some() || !self.progress.status().host_files.is_empty();
        if has_files && !self.has_deferred_files {
            let session = self.connect().await?;
            let files = &self.attempt.desired.files.host;
            delivery::finalize(&session, files, &self.redactor).await?;
            self.keep(session);
        }
        // The rollback of a trial boot has to leave its kernel, whatever the previous spec allows.
        let change = NodeChange::without_previous(self.configuration);
        let undoes_trial = self.progress.status().trial.is_some() && change.failure.is_some();
        if applied.reboot_required == Some(true)
            && (self.attempt.desired.request.may_reboot && !change.skips_drain() || undoes_trial)
            && let Some(boot) = &state.boot
        {
            self.check_permit().await?;
            let is_new_kernel = state.reboot_required == Some(true);
            self.progress.rebooting(is_new_kernel, clock::now());
            self.write().await?;
            // Units that failed before the reboot may be healthy now.
            state = self.check_boot(system, self.reboot(boot).await?).await?;
            applied = Applied {
                failed_units: Vec::new(),
                remark: None,
                ..self.applied(system, &state)?
            };
            if applied.reboot_required == Some(true) {
                let system = system.clone();
                return Err(StepError::RebootIneffective { system });
            }
        }
        if state.trial == Some(TrialState::Running) {
            let machine = self.machine().await;
            trial::advance(
                self.reconciler,
                self.configuration,
                &machine,
                &mut self.progress,
            )
            .await?;
        } else {
            Box::pin(self.check_outside_login_after_boot()).await?;
            self.progress.set_trial(None, clock::now());
        }
        Ok(applied)
    }

    /// Fails if the attempt has failed on the host, or the host has rebooted and `system` did not come up. Units are
    /// compared only after this attempt's own reboot, because any other may be long past.
    pub(super) async fn check_boot(
        &self,
        system: &StorePath,
        mut state: HostState,
    ) -> Result<HostState, StepError> {
        let attempt = self.progress.status().last_attempt.as_ref();
        let is_own = attempt.is_some_and(|it| it.reboot == Some(Reboot::Requested));
        let has_booted = state.booted.as_ref() == Some(system);
        let has_fallen_back = !has_booted && state.current.as_ref() != Some(system);
        if state.awaited.as_ref() == Some(system) && (has_fallen_back || is_own && has_booted) {
            let name = self.name();
            let request = HostRequest::CheckBoot(self.activation(&name, system));
            state = self
                .request_with_retry(self.reconnect().await?, &request)
                .await?;
        }
        let result = self.check_state(&state);
        // This reboot ends the disruption that the first one began, so it needs no new permit.
        if let (Err(StepError::RolledBack(record)), Some(boot)) = (&result, &state.boot)
            && record.cause == Some(Cause::UnitsAfterBoot)
            && record.boot_default_error.is_none()
            && has_booted
        {
            self.reboot(boot).await?;
        }
        result.map(|()| state)
    }

    /// Stops the rollout of a system from which the host has fallen back, before its Node is drained.
    pub(super) async fn refuse_failed_trial(&self, system: &StorePath) -> Result<(), StepError> {
        if self.attempt.machine.facts().trial() == Some(TrialState::Failed) {
            self.check_boot(system, self.inspect_host().await?).await?;
        }
        Ok(())
    }

    fn applied(&self, system: &StorePath, state: &HostState) -> Result<Applied, StepError> {
        let record = self.confirmed_record(state);
        let before = state.runs_before(system);
        let is_deferred = record.is_some_and(|record| record.is_deferred) && before.is_some();
        if is_deferred || state.runs(system, self.attempt.desired.request.action) {
            Ok(Applied {
                system: system.clone(),
                generation: state.generation,
                reboot_required: if before.is_some() {
                    Some(true)
                } else {
                    state.reboot_required
                },
                runs_until_reboot: before.cloned(),
                failed_units: record.map_or_else(Vec::new, |record| record.failing.clone()),
                remark: record.and_then(Record::remark),
            })
        } else {
            Err(StepError::NotRunning {
                system: system.clone(),
                state: state.describe(),
            })
        }
    }

    /// Returns the host's record of a confirmed activation of this desired state.
    fn confirmed_record<'a>(&self, state: &'a HostState) -> Option<&'a Record> {
        let record = state.record.as_ref()?;
        let is_own = record.attempt == self.name() || self.is_from_earlier_attempt(record);
        (is_own && record.state == RecordState::Kept).then_some(record)
    }

    /// Reboots the host and returns its state afterwards.
    async fn reboot(&self, boot: &str) -> Result<HostState, StepError> {
        let started = Instant::now();
        let time_limit = BOOT_TIMEOUT
            .max(self.attempt.desired.request.boot_timeout * 3)
            .min(self.reconciler.settings.apply_timeout);
        let session = self.reconnect().await?;
        host::reboot(&session, boot).await?;
        session.close().await;
        let mut polls = 0;
        loop {
            polls += 1;
            tokio::time::sleep(RECONNECT.delay(polls, rand::random())).await;
            // Errors are expected while the host shuts down and starts up.
            if let Ok(state) = self.inspect_host().await
                && state.boot.as_deref().is_some_and(|now| now != boot)
            {
                return Ok(state);
            }
            if started.elapsed() > time_limit {
                return Err(StepError::RebootTimedOut(time_limit));
            }
        }
    }
}
