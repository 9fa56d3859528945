//! `nico sandbox tutorial` and `nico sandbox shell`: shells on the workstation of the tutorial's sandbox.

use std::io::{self, Write};
use std::os::unix::process::CommandExt;
use std::path::Path;

use nico_runtime::shutdown::{self, SecondSignal};
use tokio::signal::unix::{SignalKind, signal};
use tokio::task::block_in_place;

use super::{HOSTS, PROGRAMS, Programs, REPOSITORY, Tutorial, workstation};
use crate::sandbox::SandboxError;
use crate::state::{self, StateError};
use crate::tools::{self, MissingTools};

/// A shell in the tutorial's sandbox cannot be opened.
#[derive(Debug, thiserror::Error)]
pub enum ShellError {
    /// A required program is missing, or the user is not root.
    #[error(transparent)]
    Tools(#[from] MissingTools),
    /// The sandbox cannot be created or removed.
    #[error(transparent)]
    Sandbox(#[from] SandboxError),
    /// The files of the sandbox cannot be accessed.
    #[error(transparent)]
    State(#[from] StateError),
    /// The shell cannot be started or waited for.
    #[error("cannot run a shell in the sandbox")]
    Shell(#[from] io::Error),
    /// No sandbox matches.
    #[error("cannot find the sandbox; start one with `nico sandbox tutorial`")]
    NotRunning,
    /// Several sandboxes match.
    #[error("cannot choose a sandbox, because several are running; name one of {}", .0.join(", "))]
    Ambiguous(Vec<String>),
}

/// Creates the sandbox, runs a shell on its workstation, and removes the sandbox when that shell exits.
///
/// # Errors
/// If the sandbox cannot be created or removed.
pub async fn run(nico: &Path, programs: &Programs) -> Result<(), ShellError> {
    tools::check(&[tools::FOR_CLUSTERS, PROGRAMS].concat())?;
    let stop = shutdown::on_signal(SecondSignal::ChangesNothing)?;
    let mut terminal_closed = signal(SignalKind::hangup())?;
    say("Starting the sandbox...");
    let tutorial = block_in_place(|| Tutorial::create(nico, HOSTS, programs))?;
    block_in_place(|| tutorial.boot_from_network()).map_err(SandboxError::from)?;
    if !stop.is_cancelled() {
        say(&greeting(&tutorial, programs));
        let mut shell = tokio::process::Command::from(tutorial.on_workstation()?);
        let mut shell = shell.arg("bash").spawn()?;
        tokio::select! {
            exited = shell.wait() => drop(exited?),
            () = stop.cancelled() => {}
            _ = terminal_closed.recv() => {}
        }
    }
    block_in_place(|| tutorial.remove())?;
    say("Removed the sandbox.");
    Ok(())
}

/// Replaces this process with a shell in the running sandbox with this ID, or in the only one.
///
/// # Errors
/// If there is no such sandbox, or the shell cannot be started.
pub fn open_shell(id: Option<&str>) -> Result<(), ShellError> {
    tools::check(&[])?;
    let mut ids = state::running();
    ids.retain(|it| workstation::exists(it) && id.is_none_or(|id| id == it));
    match &ids[..] {
        [] => Err(ShellError::NotRunning),
        [id] => Err(workstation::command(id)?.arg("bash").exec().into()),
        _ => Err(ShellError::Ambiguous(ids)),
    }
}

fn greeting(tutorial: &Tutorial, programs: &Programs) -> String {
    let kubernetes = match programs {
        Programs::Simulated => "simulated, without Pods".to_owned(),
        Programs::Kubeadm(_) => {
            "real; pass `--distribution kubeadm --virtual-ip 10.0.0.10` to `nico init`".to_owned()
        }
        Programs::Release(real) => format!(
            "real; pass `--distribution {}` to `nico init`",
            real.distribution()
        ),
    };
    let sandbox = tutorial.sandbox();
    let addresses = Vec::from_iter(sandbox.hosts().iter().map(|it| it.address().to_string()));
    format!(
        "
This shell is the workstation of the tutorial \"Create your first cluster\".

  Machines:          {}
  Kubernetes:        {kubernetes}
  Git repository:    {REPOSITORY} (empty; accepts any deploy key)
  Another terminal:  sudo nico sandbox shell {}

Start with `nico server --netboot eth0`, and open its login link in your browser.
Exit this shell to remove the sandbox and all files in its home directory.
",
        addresses.join(" "),
        sandbox.id(),
    )
}

/// The cleanup must continue after the terminal was closed, so a failed write is ignored.
fn say(text: &str) {
    writeln!(io::stdout(), "{text}").ok();
}
