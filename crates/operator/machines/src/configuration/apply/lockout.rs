//! Follows a host that NICO has lost during an activation, until it can log in again.

use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;
use nico_api::nixos_configuration::{Lockout, Step};
use nico_api::node_change::NodeChange;
use nico_clock as clock;
use nico_ssh::{Deadlines, Session};

use super::{Run, StepError};
use crate::nix::host::{self, Cause, HostState, RecordState};

impl Run<'_> {
    /// Records the lock-out that an error shows. Returns what the user has to know while it lasts.
    pub(super) fn note_lockout(&mut self, error: &StepError) -> Option<String> {
        let status = self.progress.status();
        if !matches!(error, StepError::Connect(_)) || status.rebooted_at.is_some() {
            return None;
        }
        let was_activated = Some(self.step).max(self.attempt.resumed_from) >= Some(Step::Activate);
        let lockout = match was_activated && self.may_roll_back() && !self.attempt.only_verifies() {
            true => Lockout {
                commit: self.attempt.desired.commit.to_string(),
                since: Time(clock::now()),
                rollback: None,
            },
            false => *status.lockout.clone().filter(|it| it.rollback.is_none())?,
        };
        let advice = format!(
            "NICO has not logged in since the activation of commit {:.7}; if the host stays away, switch it off and on to \
             start its previous system",
            lockout.commit
        );
        self.progress.set_lockout(Some(lockout));
        Some(advice)
    }

    /// Ends a lock-out if the host responds. A cluster gets the host's report, which tells a bad commit from a power cut.
    pub(super) async fn end_lockout(&mut self) {
        let Some(mut lockout) = self.progress.status().lockout.clone() else {
            return;
        };
        let is_rollback = NodeChange::without_previous(self.configuration)
            .failure
            .is_some();
        if lockout.rollback.is_none() {
            let Some(state) = self.log_in().await else {
                return;
            };
            let record = state.record.filter(|it| {
                it.state == RecordState::RolledBack && it.cause != Some(Cause::Rebooted)
            });
            lockout.rollback = record.map(|mut it| {
                it.output.clear();
                it.describe()
            });
        }
        self.progress
            .set_lockout(Some(*lockout).filter(|it| is_rollback && it.rollback.is_some()));
    }

    /// Ends the lock-out of a host that has returned only after this attempt began. Without its report, the commit would be retried.
    pub(super) async fn end_lockout_or_fail(&mut self) -> Result<(), StepError> {
        if self
            .progress
            .status()
            .lockout
            .iter()
            .any(|it| it.rollback.is_none())
        {
            self.keep(self.connect().await?);
            self.end_lockout().await;
        }
        Ok(())
    }

    pub(super) async fn inspect(&self, session: &Session) -> Result<HostState, StepError> {
        Ok(self.end_wait_for_login(host::inspect(session).await?).await)
    }

    /// A host may still wait for a login after the rollback of an attempt that was abandoned.
    pub(super) async fn end_wait_for_login(&self, state: HostState) -> HostState {
        match state.awaits_login {
            true => self.log_in().await.unwrap_or(state),
            false => state,
        }
    }

    async fn log_in(&self) -> Option<HostState> {
        if Box::pin(self.is_locked_out()).await {
            return None;
        }
        let (machine, deadlines) = (self.machine().await, Deadlines::default());
        let session = Box::pin(self.reconciler.access.connect(&machine, &deadlines))
            .await
            .ok()?;
        let state = host::report_login(&session, &self.redactor).await.ok()?;
        self.keep(session);
        Some(state)
    }
}
