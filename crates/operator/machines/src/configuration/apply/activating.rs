//! Activates a system on a host and retrieves the result.

use std::time::{Duration, Instant};

use nico_api::names::StorePath;
use nico_ssh::Session;

use super::copying::Copied;
use super::{Run, StepError};
use crate::nix::host::{self, Activation, Cause, HostState, Record, RecordState};

/// Timeout for an unresponsive SSH server. It is short because the new system may have changed the
/// host's address, and NICO must reconnect there within the confirm timeout.
const SILENCE: Duration = Duration::from_secs(5);

/// A request that is repeated until the host responds.
pub(super) enum Question<'a> {
    Activate(Activation<'a>),
    Confirm(String),
}

impl Run<'_> {
    /// Activates the system. Activation often drops the SSH connection, so a lost connection does
    /// not fail the attempt: NICO reconnects and reads the result.
    pub(super) async fn activate(
        &self,
        copied: Copied,
        system: &StorePath,
    ) -> Result<(), StepError> {
        let name = self.name();
        let request = &self.attempt.wanted.request;
        let activation = Activation {
            attempt: &name,
            system,
            action: request.action,
            confirm_timeout: request.rollback.then_some(request.confirm_timeout),
            deadline: self.world.settings.apply_timeout,
            files: copied.files.as_deref(),
        };
        let question = Question::Activate(activation);
        let state = self.until_answered(copied.session, &question).await?;
        self.judge(&state)
    }

    /// Repeats a request until the host responds, reconnecting whenever the connection is lost.
    pub(super) async fn until_answered(
        &self,
        mut session: Session,
        question: &Question<'_>,
    ) -> Result<HostState, StepError> {
        let (started, deadline) = (Instant::now(), self.world.settings.apply_timeout);
        loop {
            let ask = async {
                match question {
                    Question::Activate(activation) => {
                        host::activate(&session, activation, &self.redactor).await
                    }
                    Question::Confirm(attempt) => {
                        host::confirm(&session, attempt, deadline, &self.redactor).await
                    }
                }
            };
            let answer = tokio::select! {
                answer = ask => Some(answer),
                () = session.silence(SILENCE) => None,
            };
            let is_lost = match &answer {
                Some(Err(error)) => error.is_lost_connection() && started.elapsed() < deadline,
                Some(Ok(_)) => false,
                None => true,
            };
            match answer {
                Some(answer) if !is_lost => {
                    session.close().await;
                    return Ok(answer?);
                }
                _ => session = self.reconnect().await?,
            }
        }
    }

    /// Fails if the host's record of this attempt shows a failure or a rollback.
    pub(super) fn judge(&self, state: &HostState) -> Result<(), StepError> {
        match &state.record {
            Some(record) if record.attempt == self.name() => judge_record(record),
            _ => Ok(()),
        }
    }
}

pub(super) fn judge_record(record: &Record) -> Result<(), StepError> {
    match record.state {
        RecordState::RolledBack => Err(StepError::RolledBack(Box::new(record.clone()))),
        RecordState::Failed if record.cause == Some(Cause::Refused) => {
            Err(StepError::NeedsReboot(Box::new(record.clone())))
        }
        RecordState::Failed => Err(StepError::NotActivated(Box::new(record.clone()))),
        RecordState::Underway | RecordState::Waiting | RecordState::Kept => Ok(()),
    }
}
