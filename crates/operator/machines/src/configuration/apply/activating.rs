//! Activates a system on a host and retrieves the result.

use std::time::{Duration, Instant};

use nico_api::names::StorePath;
use nico_api::node_change::NodeChange;
use nico_api::node_change::health_check::Effect;
use nico_distribution::settings;
use nico_ssh::Session;

use super::copying::Copied;
use super::{Run, StepError};
use crate::nix::host::{self, Activation, Cause, HostState, Record, RecordState};

/// Time after which an unanswered SSH ping counts as a lost connection. It is short because the new
/// system may have changed the host's address: NICO must connect to the new address and confirm the
/// activation before the host rolls back by itself.
const UNRESPONSIVE_TIMEOUT: Duration = Duration::from_secs(5);

/// A request that is repeated until the host responds.
pub(super) enum HostRequest<'a> {
    Activate(Activation<'a>),
    Confirm(String),
    CheckBoot(Activation<'a>),
}

impl Run<'_> {
    /// Activates the system. Activation often drops the SSH connection, so a lost connection does
    /// not fail the attempt: NICO reconnects and reads the result.
    pub(super) async fn activate(
        &self,
        copied: Copied,
        system: &StorePath,
    ) -> Result<(), StepError> {
        let change = NodeChange::without_previous(self.configuration);
        if change.has(Effect::KeepsToken) {
            host::cluster::keep_token(&copied.session, system, copied.files.as_deref()).await?;
        }
        // Only in its turn has a node the permit to restart Kubernetes, and a health check.
        let mut restart = None;
        if change.changing_since.is_some() {
            let [old, new] = host::cluster::settings_of(&copied.session, system).await?;
            restart = settings::restart(&old, &new);
        }
        let name = self.name();
        let activation = Activation {
            files: copied.files.as_deref(),
            restarts: restart.map(|it| it.unit),
            ..self.activation(&name, system)
        };
        let host_request = HostRequest::Activate(activation);
        let state = self
            .request_with_retry(copied.session, &host_request)
            .await?;
        self.check_state(&state)
    }

    /// Whether the host returns to its previous system by itself after a failure.
    pub(super) fn may_roll_back(&self) -> bool {
        self.attempt.desired.request.rollback
            && !NodeChange::without_previous(self.configuration).has(Effect::Irreversible)
    }

    pub(super) fn activation<'a>(&self, attempt: &'a str, system: &'a StorePath) -> Activation<'a> {
        let request = &self.attempt.desired.request;
        let record = NodeChange::without_previous(self.configuration);
        let timeout = self.reconciler.settings.apply_timeout;

        Activation {
            attempt,
            system,
            action: request.action,
            confirm_timeout: self.may_roll_back().then_some(request.confirm_timeout),
            timeout,
            switch_timeout: record
                .activation_timeout
                .map_or(timeout, |it| it.min(timeout)),
            min_healthy_time: request.min_healthy_time,
            is_rollback: record.failure.is_some(),
            boot_timeout: request.boot_timeout,
            reboots_after_lockout: self.configuration.reboots_after_lockout(),
            files: None,
            restarts: None,
        }
    }

    /// Repeats a request until the host responds, reconnecting whenever the connection is lost.
    pub(super) async fn request_with_retry(
        &self,
        mut session: Session,
        host_request: &HostRequest<'_>,
    ) -> Result<HostState, StepError> {
        let (started, timeout) = (Instant::now(), self.reconciler.settings.apply_timeout);
        loop {
            let send = async {
                match host_request {
                    HostRequest::Activate(activation) => {
                        host::activate(&session, activation, &self.redactor).await
                    }
                    HostRequest::CheckBoot(activation) => {
                        host::check_boot(&session, activation, &self.redactor).await
                    }
                    HostRequest::Confirm(attempt) => {
                        host::confirm(&session, attempt, timeout, &self.redactor).await
                    }
                }
            };
            let response = tokio::select! {
                response = send => Some(response),
                () = session.silence(UNRESPONSIVE_TIMEOUT) => None,
            };
            let is_lost = match &response {
                Some(Err(error)) => error.is_lost_connection() && started.elapsed() < timeout,
                Some(Ok(_)) => false,
                None => true,
            };
            match response {
                Some(response) if !is_lost => {
                    let mut state = response?;
                    if state.awaits_login {
                        Box::pin(self.await_outside_login()).await?;
                        // A firewall lets an established connection pass.
                        session = self.reconnect().await?;
                        state = host::report_login(&session, &self.redactor).await?;
                    }
                    self.keep(session);
                    return Ok(state);
                }
                _ => session = self.reconnect().await?,
            }
        }
    }

    /// Fails if the host's record of this attempt shows a failure or a rollback.
    pub(super) fn check_state(&self, state: &HostState) -> Result<(), StepError> {
        match &state.record {
            Some(record) if record.attempt == self.name() => check_record(record),
            _ => Ok(()),
        }
    }
}

pub(super) fn check_record(record: &Record) -> Result<(), StepError> {
    match record.state {
        RecordState::RolledBack => Err(StepError::RolledBack(Box::new(record.clone()))),
        RecordState::Failed if record.cause == Some(Cause::Refused) => {
            Err(StepError::NeedsReboot(Box::new(record.clone())))
        }
        RecordState::Failed => Err(StepError::NotActivated(Box::new(record.clone()))),
        RecordState::InProgress | RecordState::Waiting | RecordState::Kept => Ok(()),
    }
}
