//! The commands with which a user drives NICO: `git push` and `nico`.

use std::process::Output;
use std::time::{Duration, Instant};

use super::DemoError;
use super::narrator::{Narrator, REFRESH};
use crate::manifests::CLUSTER_NAME;
use crate::stack::Stack;

/// The manifest of the cluster, in the directory of the flake.
pub(super) const MANIFEST: &str = "manifests/cluster.yaml";

/// How long the status may lag behind what the demo has seen on the hosts.
const STATUS_DELAY: Duration = Duration::from_secs(180);

/// How long a command may take; several times a usual deletion.
const TIMEOUT: Duration = Duration::from_mins(10);

impl Narrator {
    /// Commits all changes, and returns the commit.
    pub(super) fn push(&mut self, stack: &Stack, message: &str) -> Result<String, DemoError> {
        self.terminal
            .command(&format!("git commit -am '{message}' && git push"));
        Ok(stack.sandbox().repository().commit(message)?)
    }

    /// Runs a `nico` command, and shows it with its output.
    pub(super) async fn nico(&mut self, stack: &Stack, arguments: &str) -> Result<(), DemoError> {
        self.terminal.command(&format!("nico {arguments}"));
        let output = self.unless_interrupted(nico(stack, arguments)).await??;
        self.terminal.output(&output);
        Ok(())
    }

    /// Shows `nico status` once it contains `phrase`.
    pub(super) async fn show_status(
        &mut self,
        stack: &Stack,
        phrase: &str,
    ) -> Result<(), DemoError> {
        let (arguments, started) = (format!("status {CLUSTER_NAME}"), Instant::now());
        self.terminal.command(&format!("nico {arguments}"));
        loop {
            // Its exit code tells the state of the cluster.
            let output = self.unless_interrupted(run(stack, &arguments)).await??;
            let status = String::from_utf8_lossy(&output.stdout);
            if Vec::from_iter(status.split_whitespace())
                .join(" ")
                .contains(phrase)
            {
                self.terminal.output(&status);
                return Ok(());
            }
            if started.elapsed() > STATUS_DELAY {
                return Err(DemoError::Rollout(format!(
                    "the status lacks {phrase:?}:\n{status}"
                )));
            }
            tokio::time::sleep(REFRESH).await;
        }
    }
}

/// The output of a `nico` command that has to succeed.
pub(super) async fn nico(stack: &Stack, arguments: &str) -> Result<String, DemoError> {
    let output = run(stack, arguments).await?;
    let [text, errors] = [&output.stdout, &output.stderr].map(|it| String::from_utf8_lossy(it));
    // With 3, a sync has succeeded and awaits a confirmation.
    if !matches!(output.status.code(), Some(0 | 3)) {
        return Err(DemoError::Rollout(format!(
            "`nico {arguments}` failed: {text}{errors}"
        )));
    }
    Ok(text.into_owned())
}

async fn run(stack: &Stack, arguments: &str) -> Result<Output, DemoError> {
    let nico = stack
        .kubectl()
        .with_program(stack.sandbox().nico())
        .with_environment("COLUMNS", "94");
    let words = Vec::from_iter(arguments.split(' '));
    match tokio::time::timeout(TIMEOUT, nico.output(&words, "")).await {
        Ok(output) => Ok(output?),
        Err(_) => Err(DemoError::Rollout(format!("`nico {arguments}` timed out"))),
    }
}
