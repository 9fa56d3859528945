//! The error of a child process that did not succeed.

use std::os::unix::process::ExitStatusExt;
use std::process::ExitStatus;
use std::time::Duration;

use rustix::process::Signal;

/// A program could not be run, or did not succeed. The message contains no known secret.
#[derive(Debug, thiserror::Error)]
pub enum ProgramError {
    /// The program could not be started.
    #[error("cannot start {program}: {source}; is it installed and in PATH?")]
    NotStarted {
        /// Name of the program.
        program: String,
        /// The error from the operating system.
        source: std::io::Error,
    },
    /// The program exited with a non-zero code or was killed by a signal.
    #[error("{program} failed with {status}:\n{tail}")]
    Failed {
        /// Name of the program.
        program: String,
        /// The exit status.
        status: ExitStatus,
        /// The last lines of its standard error, without secrets.
        tail: String,
    },
    /// The program did not exit in time and was killed.
    #[error("{program} timed out after {} s and was killed; last output:\n{tail}", after.as_secs())]
    TimedOut {
        /// Name of the program.
        program: String,
        /// The timeout.
        after: Duration,
        /// The last lines of its standard error, without secrets.
        tail: String,
    },
    /// The program was killed because its output showed that it would retry forever.
    #[error("{program} kept retrying without progress and was killed; last output:\n{tail}")]
    Aborted {
        /// Name of the program.
        program: String,
        /// The last lines of its output, without secrets.
        tail: String,
    },
    /// The output could not be read.
    #[error("cannot read the output of {program}: {source}")]
    Unreadable {
        /// Name of the program.
        program: String,
        /// The error from the operating system.
        source: std::io::Error,
    },
}

impl ProgramError {
    /// Returns true if the program reported a failed memory allocation.
    pub fn says_out_of_memory(&self) -> bool {
        const MESSAGES: &[&str] = &["out of memory", "bad_alloc", "cannot allocate memory"];
        let Self::Failed { tail, .. } = self else {
            return false;
        };
        let tail = tail.to_lowercase();
        MESSAGES.iter().any(|message| tail.contains(message))
    }

    /// Returns true if another process sent `SIGKILL`, as the kernel's OOM killer does.
    pub fn was_killed(&self) -> bool {
        let Self::Failed { status, .. } = self else {
            return false;
        };
        status.signal() == Some(Signal::KILL.as_raw())
    }

    /// The last lines of the program's standard error; empty when it did not run.
    pub fn tail(&self) -> &str {
        match self {
            Self::Failed { tail, .. }
            | Self::TimedOut { tail, .. }
            | Self::Aborted { tail, .. } => tail,
            Self::NotStarted { .. } | Self::Unreadable { .. } => "",
        }
    }
}
