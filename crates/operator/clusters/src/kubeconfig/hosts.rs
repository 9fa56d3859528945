//! Runs scripts on machines.

use std::time::Duration;

use async_trait::async_trait;
use nico_api::Machine;
use nico_runtime::category::{Categorized, Category};
use nico_ssh::{Access, AccessError, ConnectError, Deadlines, RunError};

/// Longer than the interval between the inspections of an idle cluster.
const MAX_IDLE: Duration = Duration::from_mins(2);

const SLOW_TIMEOUT: Duration = Duration::from_mins(1);

/// A POSIX shell script, given to `sh` on its standard input.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Script<'a>(pub &'a str);

/// The exit code and output of a script.
pub(super) type Output = nico_ssh::Output;

/// A way to run scripts on machines.
#[async_trait]
pub trait Hosts: Send + Sync {
    /// Runs `script` as root on `machine`.
    async fn run(&self, machine: &Machine, script: Script<'_>) -> Result<Output, HostError>;

    /// Like [`Hosts::run`], for a script that may take a minute.
    async fn run_slow(&self, machine: &Machine, script: Script<'_>) -> Result<Output, HostError> {
        self.run(machine, script).await
    }

    /// If `machine` responds that another server has taken it over, returns a message that names that server.
    async fn other_server(&self, _machine: &Machine) -> Option<String> {
        None
    }
}

/// The error returned when a script cannot be run.
#[derive(Debug, thiserror::Error)]
pub enum HostError {
    /// No session could be opened.
    #[error(transparent)]
    Connect(#[from] ConnectError),
    /// The session was interrupted or timed out.
    #[error(transparent)]
    Run(#[from] RunError),
}

impl Categorized for HostError {
    fn category(&self) -> Category {
        match self {
            Self::Connect(error) => error.category(),
            Self::Run(error) => error.category(),
        }
    }
}

/// Runs scripts over SSH, with the same credentials and host keys as the machine controllers.
pub(crate) struct SshHosts {
    access: Access,
    deadlines: Deadlines,
    run_timeout: Duration,
}

impl SshHosts {
    /// Opens sessions with `access`.
    pub(crate) fn new(access: Access) -> Self {
        Self {
            access,
            deadlines: Deadlines {
                connect: Duration::from_secs(5),
                total: Duration::from_secs(10),
            },
            run_timeout: Duration::from_secs(10),
        }
    }
}

#[async_trait]
impl Hosts for SshHosts {
    async fn run(&self, machine: &Machine, script: Script<'_>) -> Result<Output, HostError> {
        let session = match self.access.resume_reading(machine).await {
            Some(session) => session,
            None => Box::pin(self.access.resume(machine, &self.deadlines)).await?,
        };
        let output = session
            .run_as_root("sh -s", script.0.as_bytes(), self.run_timeout)
            .await?;
        if let Some(session) = self.access.keep_for_reading(machine, session, MAX_IDLE) {
            self.access.keep(session);
        }
        Ok(output)
    }

    async fn run_slow(&self, machine: &Machine, script: Script<'_>) -> Result<Output, HostError> {
        let session = Box::pin(self.access.connect(machine, &self.deadlines)).await?;
        let output = session
            .run_as_root("sh -s", script.0.as_bytes(), SLOW_TIMEOUT)
            .await?;
        session.close().await;
        Ok(output)
    }

    async fn other_server(&self, machine: &Machine) -> Option<String> {
        let session = self.access.connect(machine, &self.deadlines).await.ok()?;
        let checked = self.access.check_manager(machine, &session).await;
        session.close().await;
        let refusal = checked
            .err()
            .filter(|it| matches!(it, AccessError::OtherServer { .. }));
        refusal.map(|it| it.to_string())
    }
}
