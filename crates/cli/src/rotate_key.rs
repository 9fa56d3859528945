//! `nico machines rotate-key`: replaces the SSH key with which NICO logs in to machines.

use std::path::PathBuf;
use std::process::ExitCode;

use anyhow::{Context, ensure};
use clap::Args;
use nico_enrolment::rotation::{Options, Outcome, Rotation};

use crate::confirm;
use crate::connection::Connection;
use crate::output::Screen;

/// The exit code of a run that leaves tasks for the user.
const INCOMPLETE: u8 = 3;

/// Replace the SSH key that NICO uses to log in to the machines.
///
/// Authorizes a new key on every machine and jump host that uses the Secret, switches the Secret to it, and removes
/// the old key. In a clone of the flake's repository, the command also replaces the public key there, commits, pushes
/// and waits for the rollout. It finishes when every host accepts the new key and rejects the old one.
///
/// NICO can log in with both keys throughout. If the command is interrupted or a machine is off, run it again.
///
/// Exit codes: 0 the rotation is complete, 3 it is incomplete and the remaining tasks are listed, 1 it was refused or
/// failed.
#[derive(Args)]
pub(crate) struct Arguments {
    /// Secret with the key. Defaults to the one that the Machines use, or to `nico-machines` if they use several.
    #[arg(long, value_name = "NAME")]
    secret: Option<String>,
    /// File with the new private key. Required if the Secret is applied from a manifest. By default, an Ed25519 key
    /// is generated.
    #[arg(long, value_name = "FILE")]
    new_key: Option<PathBuf>,
    /// Clone of the repository whose flake declares the public key. Defaults to the current directory.
    #[arg(long, value_name = "DIR")]
    repository: Option<PathBuf>,
    /// Commit the new public key, but do not push it.
    #[arg(long)]
    no_push: bool,
    /// Maximum time to wait for the rollout. With `0s`, the command does not wait.
    #[arg(long, default_value = "30m", value_name = "DURATION")]
    timeout: kube::core::Duration,
    /// Finish without this host, which keeps accepting the old key. Can be repeated.
    #[arg(long, value_name = "HOST")]
    skip: Vec<String>,
    /// Show what would be changed, without changing anything.
    #[arg(long)]
    dry_run: bool,
    /// Do not ask for confirmation.
    #[arg(long, short)]
    yes: bool,
    #[command(flatten)]
    connection: Connection,
}

pub(crate) async fn run(arguments: Arguments) -> anyhow::Result<ExitCode> {
    ensure!(
        !arguments.timeout.is_negative(),
        "--timeout must not be negative"
    );
    let read = |file: &PathBuf| {
        std::fs::read_to_string(file).with_context(|| format!("cannot read {}", file.display()))
    };
    let options = Options {
        secret: arguments.secret,
        new_key: arguments.new_key.as_ref().map(read).transpose()?,
        repository: arguments.repository,
        push: !arguments.no_push,
        timeout: arguments.timeout.into(),
        skip: arguments.skip,
    };
    let fleet = arguments.connection.fleet_for_changes().await?;
    let rotation = Rotation::prepare(&fleet, &options).await?;
    if rotation.is_resumed() {
        Screen::remark("An earlier run has started this rotation.");
    }
    Screen::new().say(&rotation.describe().await?)?;
    if arguments.dry_run {
        return Ok(ExitCode::SUCCESS);
    }
    ensure!(
        arguments.yes
            || rotation.is_resumed()
            || confirm::is_meant("Anyone who uses the old key will lose access. Rotate the key?")?,
        "canceled; nothing was changed"
    );
    let public_key = rotation.public_key();
    let outcome = rotation.run(Screen::remark).await?;
    let mut lines = vec![format!("\nThe new public key is {public_key}")];
    let code = match outcome {
        Outcome::Complete(hosts) => {
            lines.push(format!(
                "The rotation is complete. Hosts that accept the new key and reject the old one: {hosts}."
            ));
            if !options.skip.is_empty() {
                lines.push(format!("Skipped: {}.", options.skip.join(", ")));
            }
            lines.push(
                "Make a new backup, because older ones lack the new key, and update any installer image that has \
                 the old public key."
                    .to_owned(),
            );
            ExitCode::SUCCESS
        }
        Outcome::Incomplete(tasks) => {
            lines.push("The rotation is incomplete:".to_owned());
            lines.extend(tasks.iter().map(|task| format!("  - {task}")));
            lines.push("Then run `nico machines rotate-key` again to finish it.".to_owned());
            ExitCode::from(INCOMPLETE)
        }
    };
    Screen::new().say(&lines.join("\n"))?;
    Ok(code)
}
