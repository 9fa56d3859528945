//! The running system of a host, and its change under a guard.
//!
//! One POSIX shell script in four files, sent over standard input; nothing is installed on the
//! host. To change a host it leaves a process there, the guard, which survives the connection and
//! the operator: it goes back to what ran before unless the change is confirmed in time. How the
//! guard ended, unless all went well, is in a record that only root can read, until the operator
//! has told.

mod state;

use std::time::Duration;

use nico_api::names::StorePath;
use nico_api::nixos_configuration::ActivationAction;
use nico_distribution::Distribution;
use nico_runtime::category::{Categorized, Category};
use nico_ssh::{RunError, Session, quote};

use crate::program::{Redactor, printable_line, tail};

pub use state::{Cause, HostState, Record, RecordState};

/// The script: the questions and the guard.
const GUARD: &str = concat!(
    include_str!("record.sh"),
    include_str!("units.sh"),
    include_str!("etcd.sh"),
    include_str!("guard.sh")
);

/// How long the host may take to say what it runs, or to do something small.
const SHORT_DEADLINE: Duration = Duration::from_secs(30);

/// What a guard may take beside the steps of the change itself: it waits for the end of a boot,
/// for units that are still starting, and for the removal of its etcd member.
const ALLOWANCE: Duration = Duration::from_secs(660);

/// Exit status of the script when the guard of another attempt is at work.
const STATUS_BUSY: u32 = 75;

/// Exit status of the script when nothing was changed, because the host cannot keep a record.
const STATUS_REFUSED: u32 = 74;

/// Exit status of the script when the guard could not be started.
const STATUS_NOT_STARTED: u32 = 71;

/// A host that did not do what it was asked to do.
#[derive(Debug, thiserror::Error)]
pub enum HostError {
    /// The command could not be run, or the connection was lost.
    #[error("cannot {task} on the host: {source}")]
    Session {
        /// What was being done.
        task: &'static str,
        /// How it failed.
        source: RunError,
    },
    /// The user may not become root.
    #[error("the SSH user may not become root on the host: {said}")]
    NotRoot {
        /// What `sudo` said.
        said: String,
    },
    /// The script ended in a way that it should not.
    #[error("cannot {task} on the host (status {status}):\n{tail}")]
    Script {
        /// What was being done.
        task: &'static str,
        /// Exit status.
        status: u32,
        /// Its last words.
        tail: String,
    },
    /// The guard of another attempt is at work.
    #[error("another activation is still under way on the host; it is waited for")]
    Busy,
    /// The host cannot keep a record of the change, without which it is not made.
    #[error("nothing was changed, for the host cannot keep a record of the change:\n{tail}")]
    Refused {
        /// What was said.
        tail: String,
    },
    /// The guard could not be started.
    #[error("nothing was changed, for the guard did not start on the host")]
    NotStarted,
}

impl Categorized for HostError {
    /// What a host refuses today it may accept tomorrow, so everything is tried again.
    fn category(&self) -> Category {
        match self {
            Self::Busy | Self::NotRoot { .. } => Category::Waiting,
            Self::Session { .. }
            | Self::Script { .. }
            | Self::Refused { .. }
            | Self::NotStarted => Category::Transient,
        }
    }
}

impl HostError {
    /// Whether the connection is gone, and the host may well go on.
    pub fn is_lost_connection(&self) -> bool {
        matches!(
            self,
            Self::Session {
                source: RunError::ConnectionLost { .. },
                ..
            }
        )
    }
}

/// One request to activate a system.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Activation<'a> {
    /// What names the attempt: one that the host remembers is not run again.
    pub attempt: &'a str,
    /// The system, which is on the host already.
    pub system: &'a StorePath,
    /// What is wanted of `switch-to-configuration`.
    pub action: ActivationAction,
    /// How long the host waits for a confirmation before it goes back. `None`: it never does.
    pub confirm_timeout: Option<Duration>,
    /// How long each step may take on the host.
    pub deadline: Duration,
    /// The set of files that goes with the system, below `/var/lib/nio`: it is shown at
    /// `/var/lib/nio/files` as long as the change is not undone. `None`: what is shown stays.
    pub files: Option<&'a str>,
}

/// Asks a host what it runs.
///
/// # Errors
/// [`HostError`].
pub async fn inspect(session: &Session) -> Result<HostState, HostError> {
    let redactor = Redactor::default();
    let arguments = ["inspect"];
    ask(
        session,
        "ask what runs",
        &arguments,
        SHORT_DEADLINE,
        &redactor,
    )
    .await
}

/// Activates a system, unless the host remembers the attempt; then it tells what became of it.
/// Comes back when the host waits for a confirmation, or when the change has ended. The host
/// goes on by itself when the connection is lost.
///
/// # Errors
/// [`HostError`]. How the change itself went is in the [`Record`].
pub async fn activate(
    session: &Session,
    activation: &Activation<'_>,
    redactor: &Redactor,
) -> Result<HostState, HostError> {
    let action = match activation.action {
        ActivationAction::Switch => "switch",
        ActivationAction::Boot => "boot",
        ActivationAction::Test => "test",
    };
    let (rollback, seconds) = match activation.confirm_timeout {
        Some(timeout) => ("yes", timeout.as_secs().max(1)),
        None => ("no", 0),
    };
    let arguments = [
        "start",
        activation.attempt,
        activation.system.as_str(),
        action,
        rollback,
        &seconds.to_string(),
        &activation.deadline.as_secs().to_string(),
        activation.files.unwrap_or_default(),
    ];
    let deadline = activation.deadline * 2 + ALLOWANCE;
    let task = "activate the system";
    ask(session, task, &arguments, deadline, redactor).await
}

/// Tells the host to keep what an attempt changed, and waits until it is kept, or undone. To be
/// called over a connection that was opened after the change.
///
/// # Errors
/// [`HostError`]. How the change itself went is in the [`Record`]; there is none when all went
/// well.
pub async fn confirm(
    session: &Session,
    attempt: &str,
    deadline: Duration,
    redactor: &Redactor,
) -> Result<HostState, HostError> {
    let arguments = ["confirm", attempt, &deadline.as_secs().to_string()];
    let deadline = deadline * 3 + ALLOWANCE;
    let task = "confirm the system";
    ask(session, task, &arguments, deadline, redactor).await
}

/// Tells the host to forget an attempt that has ended, for it was told.
///
/// # Errors
/// [`HostError`].
pub async fn forget(session: &Session, attempt: &str) -> Result<(), HostError> {
    let redactor = Redactor::default();
    let arguments = ["forget", attempt];
    let task = "remove the record of the attempt";
    run(session, task, &arguments, SHORT_DEADLINE, &redactor).await?;
    Ok(())
}

/// Reboots the host, unless it was rebooted since `boot`.
///
/// # Errors
/// [`HostError`].
pub async fn reboot(session: &Session, boot: &str) -> Result<(), HostError> {
    let redactor = Redactor::default();
    let arguments = ["reboot", boot];
    match run(session, "reboot", &arguments, SHORT_DEADLINE, &redactor).await {
        // It may well take the connection with it.
        Err(error) if error.is_lost_connection() => Ok(()),
        result => result.map(|_| ()),
    }
}

async fn ask(
    session: &Session,
    task: &'static str,
    arguments: &[&str],
    deadline: Duration,
    redactor: &Redactor,
) -> Result<HostState, HostError> {
    let answer = run(session, task, arguments, deadline, redactor).await?;
    let mut state = state::read(&answer);
    if let Some(record) = &mut state.record {
        let lines = record.said.lines();
        let lines = lines.map(|line| printable_line(&redactor.redact_log_line(line)));
        record.said = lines.collect::<Vec<_>>().join("\n");
    }
    Ok(state)
}

/// Runs the script as root, and gives what it wrote.
async fn run(
    session: &Session,
    task: &'static str,
    arguments: &[&str],
    deadline: Duration,
    redactor: &Redactor,
) -> Result<String, HostError> {
    let arguments: Vec<String> = arguments.iter().map(|argument| quote(argument)).collect();
    let output = session
        .run_as_root(
            &format!("sh -s -- {}", arguments.join(" ")),
            script().as_bytes(),
            deadline,
        )
        .await
        .map_err(|source| HostError::Session { task, source })?;
    let tail = tail(&output.stderr, redactor);
    match output.status {
        0 => Ok(String::from_utf8_lossy(&output.stdout).into_owned()),
        STATUS_BUSY => Err(HostError::Busy),
        STATUS_REFUSED => Err(HostError::Refused { tail }),
        STATUS_NOT_STARTED => Err(HostError::NotStarted),
        _ if tail.contains("sudo:") => Err(HostError::NotRoot { said: tail }),
        status => Err(HostError::Script { task, status, tail }),
    }
}

/// The script as it is sent: a variable with its text, which the guard on the host is started
/// from, and which is run only when it arrived as a whole.
fn script() -> String {
    let layouts = Distribution::ALL.map(|distribution| {
        let data = distribution.etcd_data_directory();
        format!("{data} {}", distribution.units().join(" "))
    });
    let guard = format!(
        "etcd_layouts={}\nleave_etcd={}\n{GUARD}",
        quote(&layouts.join("\n")),
        quote(&nico_distribution::script::leave_etcd())
    );
    format!("guard={}\neval \"$guard\"\n", quote(&guard))
}
