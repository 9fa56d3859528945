//! Runs the scripts of backups and restores on machines.

use std::time::Duration;

use kube::ResourceExt;
use nico_api::Machine;
use nico_distribution::Survey;
use nico_distribution::script::restore as script;
use nico_process::{Redactor, tail};
use nico_runtime::causes::chain;
use nico_runtime::leader::Fence;
use nico_ssh::{Access, Deadlines, Session};
use tokio::io::{AsyncRead, AsyncWrite};

use crate::error::Error;

/// Longer than the limits in the scripts, whose messages name the step that hangs.
const TIMEOUT: Duration = Duration::from_hours(2);

const SURVEY_TIMEOUT: Duration = Duration::from_secs(30);

/// Each decision waits this long for a host that is switched off.
const DEADLINES: Deadlines = Deadlines {
    connect: Duration::from_secs(3),
    total: Duration::from_secs(15),
};

/// The time for which a host may leave a ping unanswered, before it counts as lost.
const SILENCE: Duration = Duration::from_secs(30);

/// SSH access to machines.
pub(crate) struct Hosts {
    reading: Access,
    changing: Access,
}

impl Hosts {
    pub(crate) fn new(access: Access, fence: &Fence) -> Self {
        Self {
            changing: access.for_changes(fence),
            reading: access,
        }
    }

    /// Opens a session. One that `changes` the host takes it over from any other server.
    pub(crate) async fn connect(
        &self,
        machine: &Machine,
        changes: bool,
    ) -> Result<Session, String> {
        let access = if changes {
            &self.changing
        } else {
            &self.reading
        };
        let connected = access.connect(machine, &DEADLINES).await;
        connected.map_err(|error| chain(&error))
    }

    /// Returns the state of a host; `None` if it does not respond.
    pub(crate) async fn survey(&self, machine: &Machine) -> Option<Survey> {
        let survey = script::survey();
        let output =
            tokio::time::timeout(SURVEY_TIMEOUT, self.run(machine, "inspect", &survey)).await;
        Survey::parse(&output.ok()?.ok()?).ok()
    }

    /// Returns the join token of a k3s or RKE2 server, and otherwise an empty text.
    pub(crate) async fn token(&self, machine: &Machine) -> Result<String, Error> {
        let output = self
            .run(machine, "read the token of", &script::read_token())
            .await?;
        Ok(nico_distribution::token(&output)
            .unwrap_or_default()
            .to_owned())
    }

    /// Runs a script, and returns the value in its line `KEY: VALUE`.
    pub(crate) async fn ask(
        &self,
        machine: &Machine,
        task: &str,
        script: &str,
        key: &str,
    ) -> Result<String, Error> {
        let output = self.run(machine, task, script).await?;
        let value = output
            .lines()
            .find_map(|it| it.strip_prefix(key)?.strip_prefix(':'));
        let missing = || {
            Error::Interrupted(format!(
                "cannot {task} {}: its output is incomplete",
                machine.name_any()
            ))
        };
        Ok(value.ok_or_else(missing)?.trim().to_owned())
    }

    /// Runs a script, and returns its output. `task` fits into "cannot TASK MACHINE".
    pub(crate) async fn run(
        &self,
        machine: &Machine,
        task: &str,
        script: &str,
    ) -> Result<String, Error> {
        // The standard output of these scripts is a few lines.
        let mut output = std::io::Cursor::new(vec![0; 1 << 16].into_boxed_slice());
        self.stream(machine, task, "sh -s", script.as_bytes(), &mut output)
            .await?;
        Ok(String::from_utf8_lossy(output.get_ref())
            .trim_end_matches('\0')
            .to_owned())
    }

    /// Runs a command with input and output of any size.
    pub(crate) async fn stream(
        &self,
        machine: &Machine,
        task: &str,
        command: &str,
        input: impl AsyncRead + Send + Unpin,
        output: impl AsyncWrite + Send + Unpin,
    ) -> Result<(), Error> {
        let describe = |cause: &str| format!("cannot {task} {}: {cause}", machine.name_any());
        let connected = self.connect(machine, true).await;
        let session = connected.map_err(|cause| Error::Interrupted(describe(&cause)))?;
        let ended = tokio::select! {
            ended = session.stream_as_root(command, input, output, TIMEOUT) => ended.map_err(|error| chain(&error)),
            () = session.silence(SILENCE) => Err("the host no longer responds".to_owned()),
        };
        session.close().await;
        match ended.map_err(|cause| Error::Interrupted(describe(&cause)))? {
            ended if ended.success() => Ok(()),
            ended => Err(Error::Failed(describe(&tail(
                &ended.stderr,
                &Redactor::default(),
            )))),
        }
    }
}
