//! Runs `git`, `nix` and `ssh` with the user's environment and configuration.

use std::path::Path;

use nico_process::{Command, Runner};

use crate::error::Error;

/// Git arguments that set the commit author, for use when Git has none configured.
pub(crate) const AUTHOR: [&str; 4] = ["-c", "user.name=nico", "-c", "user.email=nico@localhost"];

pub(crate) async fn git(directory: &Path, arguments: &[&str]) -> Result<String, Error> {
    output(Command::new("git").arg("-C").arg(directory).args(arguments)).await
}

pub(crate) async fn nix(directory: &Path, arguments: &[&str]) -> Result<String, Error> {
    let features = ["--extra-experimental-features", "nix-command flakes"];
    output(
        Command::new("nix")
            .current_dir(directory)
            .args(features)
            .args(arguments),
    )
    .await
}

/// Runs a command and returns its standard output. The command can prompt on the terminal.
pub(crate) async fn output(command: &mut Command) -> Result<String, Error> {
    let program = command.as_std().get_program().display().to_string();
    let text = |bytes: &[u8]| String::from_utf8_lossy(bytes).trim().to_owned();
    let cause = match Runner::foreground().output(command).await {
        Ok(output) if output.status.success() => return Ok(text(&output.stdout)),
        Ok(output) => text(&output.stderr),
        Err(error) => format!("{error}; is it installed and in PATH?"),
    };
    Err(Error::Program {
        program,
        said: cause,
    })
}
