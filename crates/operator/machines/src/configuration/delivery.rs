//! Delivers host files, which are kept out of the Nix store. They are written before an activation
//! and finalized after it.
//!
//! The content is streamed from memory to the host's disk over the standard input of one command.
//! All files of a configuration form one set and become visible atomically: `/var/lib/nio/files` is
//! a symbolic link that the activation guard points at the new set, and back at the previous set on
//! rollback. Other sets are removed once the host is confirmed to run the desired system.

use std::time::Duration;

use nico_process::{Redactor, tail};
use nico_runtime::category::{Categorized, Category};
use nico_ssh::{ConnectError, Output, RunError, Session, quote};

use super::files::HostFile;

const SCRIPT: &str = include_str!("files.sh");

/// The path of the host file that holds a cluster's join token.
const JOIN_TOKEN: &str = "join-token";

/// Timeout for one command. A set has at most 64 files of at most 1 MiB each.
const TIMEOUT: Duration = Duration::from_secs(120);

/// The line that follows the last file on the script's standard input.
const END: &[u8] = b"end\n";

/// Exit code of the script when the compared files differ.
const STATUS_DIFFERENT: u32 = 3;

/// An error while writing or removing host files.
#[derive(Debug, thiserror::Error)]
pub(super) enum DeliveryError {
    /// The host cannot be reached.
    #[error("cannot {task} on the host: {source}")]
    Connect {
        /// The operation, worded to follow "cannot".
        task: &'static str,
        /// The underlying error.
        source: ConnectError,
    },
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

impl Categorized for DeliveryError {
    /// All errors are retried: freeing disk space or creating a missing user triggers no watch
    /// event.
    fn category(&self) -> Category {
        match self {
            Self::Connect { .. } | Self::Session { .. } | Self::Failed { .. } => {
                Category::Transient
            }
        }
    }
}

/// Writes `files` to the host as a set and returns the set's name. The set becomes visible when the
/// activation guard switches to it.
///
/// # Errors
/// Returns [`DeliveryError`], in which case no part of the set is left on the host.
pub(super) async fn deliver(
    session: &Session,
    attempt: &str,
    files: &[HostFile],
    redactor: &Redactor,
) -> Result<String, DeliveryError> {
    // An attempt that is resumed after a restart delivers again, so each set needs a unique name.
    let set = format!("{}.{:08x}", set_of(attempt), rand::random::<u32>());
    let (arguments, input) = (["deliver", &set], with_content(files));
    run(session, "write the files", &arguments, input, redactor).await?;
    Ok(set)
}

/// Returns whether the host's active set has the paths and the content of `files`, and nothing else.
///
/// # Errors
/// [`DeliveryError`].
pub(super) async fn is_active(
    session: &Session,
    files: &[HostFile],
    redactor: &Redactor,
) -> Result<bool, DeliveryError> {
    let input = with_content(files);
    match run(session, "compare the files", &["compare"], input, redactor).await {
        Err(DeliveryError::Failed { status, .. }) if status == STATUS_DIFFERENT => Ok(false),
        result => result.map(|()| true),
    }
}

/// Returns whether activating `files` would replace the host's join token with another one. The
/// guard then restarts the services that read it.
///
/// # Errors
/// [`DeliveryError`].
pub(super) async fn replaces_token(
    session: &Session,
    files: &[HostFile],
    redactor: &Redactor,
) -> Result<bool, DeliveryError> {
    let Some(token) = files.iter().find(|file| file.path == JOIN_TOKEN) else {
        return Ok(false);
    };
    let input = with_content(std::slice::from_ref(token));
    match run(
        session,
        "compare the join token",
        &["replaces"],
        input,
        redactor,
    )
    .await
    {
        Err(DeliveryError::Failed { status, .. }) if status == STATUS_DIFFERENT => Ok(true),
        result => result.map(|()| false),
    }
}

/// Returns the script's input for `files`, including their content.
fn with_content(files: &[HostFile]) -> Vec<u8> {
    let mut input = Vec::new();
    for file in files {
        input.extend_from_slice(format!("{} ", file.content.len()).as_bytes());
        describe(file, &mut input);
        input.extend_from_slice(&file.content);
    }
    input
}

/// Returns the name prefix of the file sets of an attempt. `attempt` is either the full name of one
/// attempt or a prefix that the names of several attempts share.
pub(super) fn set_of(attempt: &str) -> String {
    format!("sets/{attempt}")
}

/// Sets the owners of the active files, since the activation may have just created those users, and
/// removes the sets of other attempts. If `files` is empty, removes all sets.
///
/// # Errors
/// [`DeliveryError`].
pub(super) async fn finalize(
    session: &Session,
    files: &[HostFile],
    redactor: &Redactor,
) -> Result<(), DeliveryError> {
    let mut input = Vec::new();
    for file in files {
        describe(file, &mut input);
    }
    let task = "set the owners of the files";
    run(session, task, &["settle"], input, redactor).await
}

/// Removes the file sets of attempts that were rolled back.
///
/// # Errors
/// [`DeliveryError`].
pub(super) async fn remove_stale(session: &Session) -> Result<(), DeliveryError> {
    let (task, redactor) = ("remove files of an earlier attempt", Redactor::default());
    run(session, task, &["tidy"], Vec::new(), &redactor).await
}

/// Appends a file's mode, owner and path to the script's input.
fn describe(file: &HostFile, input: &mut Vec<u8>) {
    let HostFile {
        path, mode, owner, ..
    } = file;
    input.extend_from_slice(format!("{mode} {owner}\n{path}\n").as_bytes());
}

async fn run(
    session: &Session,
    task: &'static str,
    arguments: &[&str],
    mut input: Vec<u8>,
    redactor: &Redactor,
) -> Result<(), DeliveryError> {
    input.extend_from_slice(END);
    let command = ["sh", "-c", SCRIPT, "nio"].iter().chain(arguments);
    let command: Vec<String> = command.map(|word| quote(word)).collect();
    let result = session
        .run_as_root(&command.join(" "), &input, TIMEOUT)
        .await;
    match result.map_err(|source| DeliveryError::Session { task, source })? {
        Output { status: 0, .. } => Ok(()),
        Output { status, stderr, .. } => Err(DeliveryError::Failed {
            task,
            status,
            tail: tail(&stderr, redactor),
        }),
    }
}
