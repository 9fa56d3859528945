//! Runs the script of an operation on a host, and words its failure.

use std::time::Duration;

use nico_distribution::JoinCredentials;
use nico_process::{Redactor, tail};
use nico_runtime::causes::chain;
use nico_ssh::{Output, Session};

use super::plan::CommandError;

/// One script of an operation.
pub(super) struct Task<'a> {
    /// The purpose of the script, worded to follow "Cannot".
    pub(super) description: &'a str,
    /// An argument that the script ignores. It identifies the script in errors and in the process list.
    pub(super) label: &'static str,
    pub(super) timeout: Duration,
}

impl Task<'_> {
    /// Runs a script as root. The script is sent on standard input, so it may contain secrets.
    pub(super) async fn run(
        &self,
        session: &Session,
        script: &str,
    ) -> Result<Output, CommandError> {
        let shell = format!("sh -s -- {}", self.label);
        let output = session.run_as_root(&shell, script.as_bytes(), self.timeout);
        output.await.map_err(|error| {
            CommandError::Interrupted(format!("Cannot {}: {}", self.description, chain(&error)))
        })
    }

    /// Turns a failed script into an error with its last lines, from which `credentials` are removed.
    pub(super) fn check(
        &self,
        output: &Output,
        credentials: &JoinCredentials,
    ) -> Result<(), CommandError> {
        if output.success() {
            return Ok(());
        }
        // Redact first: a secret that is cut in two would no longer match.
        let stderr = credentials.redact(&String::from_utf8_lossy(&output.stderr));
        let stderr = tail(stderr.as_bytes(), &Redactor::default());
        let (description, status) = (self.description, output.status);
        let message = format!("Cannot {description} (exit code {status}): {stderr}");
        Err(CommandError::Failed(message))
    }
}
