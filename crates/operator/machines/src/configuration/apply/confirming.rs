//! Confirms an activation, so that the host keeps the new system instead of rolling back.

use std::time::{Duration, Instant};

use k8s_openapi::jiff::Timestamp;
use nico_api::names::StorePath;

use super::super::delivery;
use super::super::progress::Applied;
use super::activating::Question;
use super::sessions::RECONNECT;
use super::{Run, StepError};
use crate::nix::host::{self, HostState, Record, RecordState};

/// Maximum time for a host to boot.
const BOOTING: Duration = Duration::from_secs(900);

impl Run<'_> {
    /// Confirms the activation over a new connection and verifies that the host runs the system.
    pub(super) async fn confirm(&mut self, system: &StorePath) -> Result<Applied, StepError> {
        let session = self.reconnect().await?;
        let question = Question::Confirm(self.name());
        let state = self.until_answered(session, &question).await?;
        self.judge(&state)?;
        let mut applied = self.applied(system, &state)?;
        self.told = self.remembered(&state).map(|record| record.attempt.clone());
        if state.files.is_some() || !self.progress.status().host_files.is_empty() {
            let session = self.connect().await?;
            let files = &self.attempt.wanted.files.host;
            delivery::settle(&session, files, &self.redactor).await?;
            session.close().await;
        }
        if applied.reboot_required == Some(true)
            && self.attempt.wanted.request.may_reboot
            && let Some(boot) = &state.boot
        {
            let is_new_kernel = state.reboot_required == Some(true);
            self.progress.rebooting(is_new_kernel, Timestamp::now());
            self.write().await?;
            // Units that failed before the reboot may be healthy now.
            applied = Applied {
                failed_units: Vec::new(),
                remark: None,
                ..self.applied(system, &self.reboot(boot).await?)?
            };
            if applied.reboot_required == Some(true) {
                let system = system.clone();
                return Err(StepError::RebootIneffective { system });
            }
        }
        Ok(applied)
    }

    fn applied(&self, system: &StorePath, state: &HostState) -> Result<Applied, StepError> {
        let record = self.remembered(state);
        let before = state.runs_before(system);
        let is_deferred = record.is_some_and(|record| record.is_deferred) && before.is_some();
        if is_deferred || state.runs(system, self.attempt.wanted.request.action) {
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
    fn remembered<'a>(&self, state: &'a HostState) -> Option<&'a Record> {
        let record = state.record.as_ref()?;
        let is_own = record.attempt == self.name() || self.is_of_a_sibling(record);
        (is_own && record.state == RecordState::Kept).then_some(record)
    }

    /// Reboots the host and returns its state afterwards.
    async fn reboot(&self, boot: &str) -> Result<HostState, StepError> {
        let started = Instant::now();
        let patience = BOOTING.min(self.world.settings.apply_timeout);
        let session = self.reconnect().await?;
        host::reboot(&session, boot).await?;
        session.close().await;
        let mut looks = 0;
        loop {
            looks += 1;
            tokio::time::sleep(RECONNECT.delay(looks, rand::random())).await;
            // Errors are expected while the host shuts down and starts up.
            if let Ok(state) = self.look().await
                && state.boot.as_deref().is_some_and(|now| now != boot)
            {
                return Ok(state);
            }
            if started.elapsed() > patience {
                return Err(StepError::NotBack(patience));
            }
        }
    }
}
