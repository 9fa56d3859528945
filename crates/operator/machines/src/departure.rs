//! Stops Kubernetes on a machine that leaves a cluster, and checks for leftovers after the
//! configuration is removed.
//!
//! The cluster controller deletes the Node of a control plane machine before it deletes the machine's
//! NixosConfiguration. In between, Kubernetes would restart on the machine and rejoin the cluster, so
//! Kubernetes is kept stopped until the configuration is removed.

use std::time::Duration;

use nico_distribution::Distribution;
use nico_process::{Redactor, tail};
use nico_runtime::category::{Categorized, Category};
use nico_ssh::{Output, RunError, Session, quote};

const SCRIPT: &str = include_str!("departure.sh");

/// Timeout for stopping Kubernetes. systemd waits 90 s for a unit before killing it.
const STOP_TIMEOUT: Duration = Duration::from_secs(180);

/// Timeout for the other commands.
const COMMAND_TIMEOUT: Duration = Duration::from_secs(30);

/// Limits on the number of reported leftovers and on the length of each.
const MAX_LEFTOVERS: usize = 16;
const MAX_TEXT: usize = 80;

/// An error while running the departure script on a host.
#[derive(Debug, thiserror::Error)]
pub(crate) enum DepartureError {
    /// The command could not be run, or the connection was lost.
    #[error("cannot {task} on the host: {source}")]
    Session {
        /// The operation, worded to follow "cannot".
        task: &'static str,
        /// The underlying error.
        source: RunError,
    },
    /// The command failed on the host.
    #[error("cannot {task} on the host (exit code {status}):\n{tail}")]
    Failed {
        /// The operation, worded to follow "cannot".
        task: &'static str,
        /// The exit code.
        status: u32,
        /// The last lines of the error output.
        tail: String,
    },
}

impl Categorized for DepartureError {
    /// All errors are retried, because the problem on the host may be temporary.
    fn category(&self) -> Category {
        Category::Transient
    }
}

/// Stops Kubernetes on a host and prevents it from starting until [`allow_kubernetes`] or a reboot.
///
/// # Errors
/// [`DepartureError`].
pub(crate) async fn stop_kubernetes(session: &Session) -> Result<(), DepartureError> {
    run(session, "stop", "stop Kubernetes", STOP_TIMEOUT).await?;
    Ok(())
}

/// Allows Kubernetes to start again on a host, without starting it.
///
/// # Errors
/// [`DepartureError`].
pub(crate) async fn allow_kubernetes(session: &Session) -> Result<(), DepartureError> {
    run(
        session,
        "allow",
        "allow Kubernetes to start again",
        COMMAND_TIMEOUT,
    )
    .await?;
    Ok(())
}

/// Returns descriptions of a cluster's leftovers on a host. The list is empty for a clean host.
///
/// # Errors
/// [`DepartureError`].
pub(crate) async fn leftovers(session: &Session) -> Result<Vec<String>, DepartureError> {
    let output = run(
        session,
        "look",
        "check for cluster leftovers",
        COMMAND_TIMEOUT,
    )
    .await?;
    Ok(read(&output.stdout))
}

/// Returns the condition message for a machine with leftovers.
pub(crate) fn describe(leftovers: &[String]) -> String {
    format!(
        "the machine left a cluster but still has leftovers: {}. Remove them in the flake's \
         reset configuration, or manually (for k3s, run k3s-killall.sh and then delete the \
         directories); the machine becomes available when a probe finds it clean",
        leftovers.join(", ")
    )
}

fn read(response: &[u8]) -> Vec<String> {
    let response = String::from_utf8_lossy(response);
    let lines = response.lines().take(MAX_LEFTOVERS).map(|line| {
        let characters = line.chars().filter(|it| !it.is_control());
        characters.take(MAX_TEXT).collect::<String>()
    });
    lines.filter(|line| !line.trim().is_empty()).collect()
}

/// Collects `values` from every Kubernetes distribution, removes duplicates, and returns the list as
/// one quoted shell word.
fn of_all(values: fn(Distribution) -> &'static [&'static str]) -> String {
    let mut distinct = Vec::new();
    for value in Distribution::ALL.into_iter().flat_map(values) {
        if !distinct.contains(value) {
            distinct.push(*value);
        }
    }
    quote(&distinct.join(" "))
}

async fn run(
    session: &Session,
    command: &str,
    task: &'static str,
    timeout: Duration,
) -> Result<Output, DepartureError> {
    let command = format!("sh -s -- {command}");
    let script = format!(
        "units={}\ndata={}\n{SCRIPT}",
        of_all(Distribution::units),
        of_all(Distribution::data_directories)
    );
    let response = session.run_as_root(&command, script.as_bytes(), timeout);
    checked(task, response.await)
}

/// Returns the output of a command that succeeded, or else the error for `task`.
///
/// # Errors
/// [`DepartureError`].
pub(crate) fn checked(
    task: &'static str,
    response: Result<Output, RunError>,
) -> Result<Output, DepartureError> {
    let output = response.map_err(|source| DepartureError::Session { task, source })?;
    if output.success() {
        return Ok(output);
    }
    Err(DepartureError::Failed {
        task,
        status: output.status,
        tail: tail(&output.stderr, &Redactor::default()),
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_list_of_leftovers_is_bounded() {
        assert_eq!(read(b""), [""; 0]);
        assert_eq!(
            read(b"/var/lib/rancher\n\nthe network interface cni0\n"),
            ["/var/lib/rancher", "the network interface cni0"]
        );
        let long = "x\x1b".repeat(1000) + "\n";
        let lines = read(long.repeat(1000).as_bytes());
        assert_eq!(lines.len(), MAX_LEFTOVERS);
        assert!(lines.iter().all(|line| *line == "x".repeat(MAX_TEXT)));
    }
}
