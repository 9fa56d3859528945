//! Kubernetes on a machine that leaves a cluster: kept from coming back, and looked for when the
//! configuration is off.
//!
//! The cluster layer deletes the Node of a control plane before its configuration. Whatever runs
//! there would be started again and join anew, so it is stopped until the configuration is gone.

use std::time::Duration;

use nico_distribution::Distribution;
use nico_runtime::category::{Categorized, Category};
use nico_ssh::{Output, RunError, Session, quote};

use crate::program::{Redactor, tail};

const SCRIPT: &str = include_str!("departure.sh");

/// How long the host may take to end Kubernetes: systemd gives a unit 90 s before it kills it.
const ENDING: Duration = Duration::from_secs(180);

/// How long it may take for the rest.
const SHORT: Duration = Duration::from_secs(30);

/// More things than this are not named, nor longer ones whole.
const MAX_REMAINS: usize = 16;
const MAX_TEXT: usize = 80;

/// A host that did not do what it was asked to do.
#[derive(Debug, thiserror::Error)]
pub(crate) enum DepartureError {
    /// The command could not be run, or the connection was lost.
    #[error("cannot {task} on the host: {source}")]
    Session {
        /// What was being done.
        task: &'static str,
        /// How it failed.
        source: RunError,
    },
    /// The host refused.
    #[error("cannot {task} on the host (status {status}):\n{tail}")]
    Refused {
        /// What was being done.
        task: &'static str,
        /// Exit status.
        status: u32,
        /// Its last words.
        tail: String,
    },
}

impl Categorized for DepartureError {
    /// What a host refuses today it may accept tomorrow.
    fn category(&self) -> Category {
        Category::Transient
    }
}

/// Ends Kubernetes on a host and keeps it from starting, until [`allow_kubernetes`] or a reboot.
///
/// # Errors
/// [`DepartureError`].
pub(crate) async fn stop_kubernetes(session: &Session) -> Result<(), DepartureError> {
    run(session, "stop", "stop Kubernetes", ENDING).await?;
    Ok(())
}

/// Lets Kubernetes start again on a host. Does not start it.
///
/// # Errors
/// [`DepartureError`].
pub(crate) async fn allow_kubernetes(session: &Session) -> Result<(), DepartureError> {
    run(session, "allow", "let Kubernetes start again", SHORT).await?;
    Ok(())
}

/// What a cluster left on a host, each as a noun for people; nothing on an empty host.
///
/// # Errors
/// [`DepartureError`].
pub(crate) async fn remains(session: &Session) -> Result<Vec<String>, DepartureError> {
    let output = run(session, "look", "look for what a cluster left", SHORT).await?;
    Ok(read(&output.stdout))
}

/// What is said of a machine with remains.
pub(crate) fn describe(remains: &[String]) -> String {
    format!(
        "the machine left a cluster, and this is still there: {}. Let the flake's output for \
         machines without a cluster remove it, or do it by hand (for k3s with k3s-killall.sh, \
         then delete the directories); the machine is free when a probe finds it empty",
        remains.join(", ")
    )
}

fn read(answer: &[u8]) -> Vec<String> {
    let answer = String::from_utf8_lossy(answer);
    let lines = answer.lines().take(MAX_REMAINS).map(|line| {
        let characters = line.chars().filter(|it| !it.is_control());
        characters.take(MAX_TEXT).collect::<String>()
    });
    lines.filter(|line| !line.trim().is_empty()).collect()
}

/// The distinct values of all distributions, as one quoted shell word.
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
    deadline: Duration,
) -> Result<Output, DepartureError> {
    let command = format!("sh -s -- {command}");
    let script = format!(
        "units={}\ndata={}\n{SCRIPT}",
        of_all(Distribution::units),
        of_all(Distribution::data_directories)
    );
    let answer = session.run_as_root(&command, script.as_bytes(), deadline);
    let output = answer
        .await
        .map_err(|source| DepartureError::Session { task, source })?;
    if output.success() {
        return Ok(output);
    }
    Err(DepartureError::Refused {
        task,
        status: output.status,
        tail: tail(&output.stderr, &Redactor::default()),
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_a_host_says_is_bounded() {
        assert_eq!(read(b""), [""; 0]);
        assert_eq!(
            read(b"/var/lib/rancher\n\nthe network interface cni0\n"),
            ["/var/lib/rancher", "the network interface cni0"]
        );
        let long = "x\x1b".repeat(1000) + "\n";
        let lines = read(long.repeat(1000).as_bytes());
        assert_eq!(lines.len(), MAX_REMAINS);
        assert!(lines.iter().all(|line| *line == "x".repeat(MAX_TEXT)));
    }
}
