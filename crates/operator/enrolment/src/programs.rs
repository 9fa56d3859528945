//! Runs `git`, `nix` and `ssh` as the person would, with their settings.

use std::path::Path;

use nico_process::{Command, Runner};

use crate::error::Error;

/// An author for commits where Git knows none.
pub(crate) const AUTHOR: [&str; 4] = ["-c", "user.name=nico", "-c", "user.email=nico@localhost"];

pub(crate) async fn git(folder: &Path, arguments: &[&str]) -> Result<String, Error> {
    output(Command::new("git").arg("-C").arg(folder).args(arguments)).await
}

pub(crate) async fn nix(folder: &Path, arguments: &[&str]) -> Result<String, Error> {
    let features = ["--extra-experimental-features", "nix-command flakes"];
    output(
        Command::new("nix")
            .current_dir(folder)
            .args(features)
            .args(arguments),
    )
    .await
}

/// The standard output of a program that succeeded. It can still ask at the terminal.
pub(crate) async fn output(command: &mut Command) -> Result<String, Error> {
    let program = command.as_std().get_program().display().to_string();
    let text = |bytes: &[u8]| String::from_utf8_lossy(bytes).trim().to_owned();
    let said = match Runner::foreground().output(command).await {
        Ok(output) if output.status.success() => return Ok(text(&output.stdout)),
        Ok(output) => text(&output.stderr),
        Err(error) => format!("{error}; is it installed and in PATH?"),
    };
    Err(Error::Program { program, said })
}
