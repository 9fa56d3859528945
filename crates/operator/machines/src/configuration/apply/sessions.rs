//! Opens SSH sessions to the host of an attempt.

use std::time::{Duration, Instant};

use kube::{Api, ResourceExt};
use nico_api::Machine;
use nico_runtime::backoff::Backoff;
use nico_runtime::category::{Categorized, Category};
use nico_ssh::{ConnectError, Deadlines, Session};
use tokio::time::timeout;
use tokio_util::task::AbortOnDropHandle;

use super::super::delivery;
use super::{Run, StepError};
use crate::nix::host::{self, HostState};

/// Backoff between attempts to reconnect to a host.
pub(super) const RECONNECT: Backoff = Backoff {
    base: Duration::from_millis(500),
    max: Duration::from_secs(5),
};

/// Time that a host gets, on top of the confirm timeout, to roll back and become reachable again.
const ROLLBACK_ALLOWANCE: Duration = Duration::from_secs(60);

/// Timeout for reading the Machine. It is short because the host may be waiting for a confirmation.
const READ_TIMEOUT: Duration = Duration::from_secs(2);

impl Run<'_> {
    /// Reads the state of the host.
    pub(super) async fn inspect_host(&self) -> Result<HostState, StepError> {
        let session = self.connect().await?;
        let state = self.inspect(&session).await?;
        self.keep(session);
        Ok(state)
    }

    /// Adds to the state of the host whether its join token differs from the desired one.
    pub(super) async fn compare_token(
        &self,
        session: &Session,
        mut state: HostState,
    ) -> Result<HostState, StepError> {
        let files = &self.attempt.desired.files.host;
        state.has_outdated_token |=
            delivery::replaces_token(session, files, &self.redactor).await?;
        Ok(state)
    }

    pub(super) async fn connect(&self) -> Result<Session, ConnectError> {
        let machine = self.machine().await;
        let access = &self.reconciler.access;
        Box::pin(access.resume(&machine, &Deadlines::default())).await
    }

    /// Logs in to a configured host while its next system is built, and keeps the session. A failure is left to the step that needs it.
    pub(super) fn connect_early(&self) -> Option<AbortOnDropHandle<()>> {
        // Staging often finds that nothing has changed, and then needs no session.
        if self.attempt.desired.request.hold || self.progress.status().system_path.is_none() {
            return None;
        }
        let (access, machine) = (self.reconciler.access.clone(), self.attempt.machine.clone());
        Some(AbortOnDropHandle::new(tokio::spawn(async move {
            if let Ok(session) = Box::pin(access.resume(&machine, &Deadlines::default())).await {
                access.keep(session);
            }
        })))
    }

    /// Leaves a session to the next step.
    pub(super) fn keep(&self, session: Session) {
        self.reconciler.access.keep(session);
    }

    /// Reads the current Machine, because a configuration can change the host's address and a user
    /// may then update the spec. If the API server does not respond, returns the Machine as it was
    /// at the start of the attempt.
    pub(super) async fn machine(&self) -> Machine {
        let known = &self.attempt.machine;
        let namespace = known.namespace().unwrap_or_default();
        let api: Api<Machine> = Api::namespaced(self.reconciler.context.client.clone(), &namespace);
        match timeout(READ_TIMEOUT, api.get(&known.name_any())).await {
            Ok(Ok(machine)) if machine.uid() == known.uid() => machine,
            _ => known.clone(),
        }
    }

    /// Opens a new session, retrying for as long as a rollback could take.
    pub(super) async fn reconnect(&self) -> Result<Session, ConnectError> {
        let started = Instant::now();
        let time_limit = self.attempt.desired.request.confirm_timeout + ROLLBACK_ALLOWANCE;
        let mut failures = 0;
        loop {
            let (machine, deadlines) = (self.machine().await, Deadlines::default());
            let error = match Box::pin(self.reconciler.access.connect(&machine, &deadlines)).await {
                Ok(session) => return Ok(session),
                Err(error) => error,
            };
            failures += 1;
            let wait = RECONNECT.delay(failures, rand::random());
            if error.category() != Category::Transient || started.elapsed() + wait > time_limit {
                return Err(error);
            }
            tokio::time::sleep(wait).await;
        }
    }

    /// Deletes an attempt's record and unused files from the host, after the attempt's result has been
    /// written to the status. If the host is unreachable, the record stays and is reported again later.
    pub(super) async fn acknowledge(&self, attempt: &str) {
        let Ok(session) = self.connect().await else {
            return;
        };
        if let Err(error) = host::delete_record(&session, attempt).await {
            let machine = self.attempt.machine.name_any();
            tracing::warn!(machine, %error, "cannot remove the attempt's record from the host");
        }
        if !self.progress.status().host_files.is_empty()
            && let Err(error) = delivery::remove_stale(&session).await
        {
            let machine = self.attempt.machine.name_any();
            tracing::warn!(machine, %error, "cannot remove the attempt's files from the host");
        }
        self.keep(session);
    }
}
