//! `nico machines ssh`, `exec`, `logs` and `reboot`: with the operator's credentials and pinned host keys.

use std::io::{self, IsTerminal, Read};
use std::process::ExitCode;

use anyhow::ensure;
use clap::{Args, Subcommand};
use nico_api::machine_operation::OperationType;
use nico_api::names::MachineName;
use nico_ssh::{Input, Terminal, quote};
use ratatui::crossterm::terminal;
use tokio::signal::unix::{SignalKind, signal};
use tokio::sync::mpsc;

use crate::confirm::is_meant;
use crate::connection::Connection;
use crate::output::Screen;

#[derive(Subcommand)]
pub(super) enum Command {
    /// Open a root shell on a machine.
    Ssh(Target),
    /// Run a command as root on a machine.
    ///
    /// Exits with the exit code of the command.
    Exec {
        #[command(flatten)]
        target: Target,
        /// Pass standard input to the command.
        #[arg(long, short = 'i')]
        stdin: bool,
        /// The command and its arguments. They are not interpreted by a shell.
        #[arg(last = true, required = true)]
        command: Vec<String>,
    },
    /// Print a machine's journal for the current boot.
    Logs {
        #[command(flatten)]
        target: Target,
        /// Show only this systemd unit. Can be repeated.
        #[arg(long, short)]
        unit: Vec<String>,
        /// Stream new entries until you press Ctrl-C.
        #[arg(long, short)]
        follow: bool,
        /// Show the journal of the previous boot.
        #[arg(long, short, conflicts_with = "follow")]
        previous: bool,
        /// Show only this many of the most recent lines.
        #[arg(long, value_name = "NUMBER")]
        tail: Option<u32>,
    },
    /// Reboot a machine.
    ///
    /// Its Node is drained only with `--drain`.
    Reboot {
        #[command(flatten)]
        target: Target,
        /// Reboot immediately, without checking that the cluster tolerates losing the node.
        #[arg(long)]
        force: bool,
        /// Drain the Node first, and wait for the host. The Node is uncordoned when it is healthy again.
        #[arg(long, conflicts_with = "force")]
        drain: bool,
        /// Skip the confirmation prompt.
        #[arg(long, short)]
        yes: bool,
    },
}

#[derive(Args)]
pub(super) struct Target {
    /// Name of the Machine.
    pub(super) machine: MachineName,
    #[command(flatten)]
    pub(super) connection: Connection,
}

/// The standard input of a remote command.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Stdin {
    Closed,
    Piped,
    Terminal,
}

pub(super) async fn run(command: Command) -> anyhow::Result<ExitCode> {
    match command {
        Command::Ssh(target) => {
            let stdin = if io::stdin().is_terminal() {
                Stdin::Terminal
            } else {
                Stdin::Piped
            };
            target.attach(r#"exec "$SHELL" -l"#, stdin).await
        }
        Command::Exec {
            target,
            stdin,
            command,
        } => {
            target
                .attach(
                    &line(&command),
                    if stdin { Stdin::Piped } else { Stdin::Closed },
                )
                .await
        }
        Command::Logs {
            target,
            unit,
            follow,
            previous,
            tail,
        } => {
            let mut words = vec![
                "journalctl".to_owned(),
                format!("--boot={}", -i8::from(previous)),
            ];
            words.extend(unit.iter().map(|unit| format!("--unit={unit}")));
            words.extend(tail.map(|lines| format!("--lines={lines}")));
            words.extend(follow.then(|| "--follow".to_owned()));
            target.attach(&line(&words), Stdin::Closed).await
        }
        Command::Reboot {
            target,
            force,
            drain,
            yes,
        } => {
            let (fleet, name) = (target.connection.fleet_for_changes().await?, target.machine);
            let question = if drain {
                format!("Drain and reboot {name}?")
            } else {
                format!("Reboot {name} without draining it?")
            };
            ensure!(yes || is_meant(&question)?, "canceled; nothing was changed");
            if drain {
                let result = fleet
                    .drain(name.as_str(), OperationType::Reboot, Screen::remark)
                    .await?;
                Screen::new().say(&format!("{result}."))?;
            } else {
                fleet.reboot(name.as_str(), force).await?;
                Screen::new().say(&format!("{name} is rebooting"))?;
            }
            Ok(ExitCode::SUCCESS)
        }
    }
}

fn line(words: &[String]) -> String {
    Vec::from_iter(words.iter().map(|word| quote(word))).join(" ")
}

impl Target {
    async fn attach(&self, command: &str, stdin: Stdin) -> anyhow::Result<ExitCode> {
        let session = self
            .connection
            .fleet_for_changes()
            .await?
            .session(self.machine.as_str())
            .await?;
        let (sender, input) = mpsc::channel(8);
        let raw = (stdin == Stdin::Terminal)
            .then(|| RawTerminal::open(sender.clone()))
            .transpose()?;
        match stdin {
            Stdin::Closed => drop(sender),
            // Not a task: the runtime would wait at its end for a read that cannot be cancelled.
            Stdin::Piped | Stdin::Terminal => drop(std::thread::spawn(move || pass_stdin(&sender))),
        }
        let terminal = raw.as_ref().map(|raw| &raw.0);
        let status = session
            .attach_as_root(command, terminal, input, io::stdout(), io::stderr())
            .await?;
        session.close().await;
        Ok(u8::try_from(status).unwrap_or(u8::MAX).into())
    }
}

fn pass_stdin(sender: &mpsc::Sender<Input>) {
    let mut buffer = vec![0; 32 * 1024];
    while let Ok(length @ 1..) = io::stdin().read(&mut buffer) {
        if sender
            .blocking_send(Input::Data(buffer[..length].to_vec()))
            .is_err()
        {
            return;
        }
    }
}

/// This terminal, which passes every key on until this is dropped.
struct RawTerminal(Terminal);

impl RawTerminal {
    fn open(sizes: mpsc::Sender<Input>) -> io::Result<Self> {
        let name = std::env::var("TERM").unwrap_or_else(|_| "dumb".to_owned());
        let (size, mut resized) = (terminal::size()?, signal(SignalKind::window_change())?);
        tokio::spawn(async move {
            while resized.recv().await.is_some()
                && let Ok(size) = terminal::size()
            {
                sizes.send(Input::Resize(size)).await.ok();
            }
        });
        terminal::enable_raw_mode()?;
        Ok(Self(Terminal { name, size }))
    }
}

impl Drop for RawTerminal {
    fn drop(&mut self) {
        terminal::disable_raw_mode().ok();
    }
}
