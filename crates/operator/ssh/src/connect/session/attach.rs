//! Interactive commands: streamed input and output, a pseudo-terminal, no deadline.

use std::io;
use std::pin::pin;

use russh::ChannelMsg;
use tokio::sync::mpsc;

use super::{RunError, Session, refused, shorten};

/// Exit status of a shell's command that `SIGPIPE` ended.
const BROKEN_PIPE: u32 = 141;

/// A pseudo-terminal on the machine.
#[derive(Clone, Debug)]
pub struct Terminal {
    /// Its `TERM`.
    pub name: String,
    /// Columns and rows.
    pub size: (u16, u16),
}

/// Input of a command that runs.
#[derive(Debug)]
pub enum Input {
    /// Standard input.
    Data(Vec<u8>),
    /// New columns and rows of its terminal.
    Resize((u16, u16)),
}

impl Session {
    /// Runs a command as root until it ends, or until `stdout` takes no more; gives its exit status.
    ///
    /// # Errors
    /// As [`Session::run`], without the limits of time and size.
    pub async fn attach_as_root(
        &self,
        command: &str,
        terminal: Option<&Terminal>,
        mut input: mpsc::Receiver<Input>,
        mut stdout: impl io::Write,
        mut stderr: impl io::Write,
    ) -> Result<u32, RunError> {
        let shown = shorten(command);
        let command = self.as_root(command).await?;
        let start = async {
            let channel = self.open_channel().await?;
            if let Some(Terminal { name, size }) = terminal {
                channel
                    .request_pty(true, name, size.0.into(), size.1.into(), 0, 0, &[])
                    .await?;
            }
            channel.exec(true, command).await?;
            Ok(channel.split())
        };
        let (mut incoming, outgoing) = start.await.map_err(|error| self.lost(&shown, error))?;
        let mut feeding = pin!(async {
            while let Some(input) = input.recv().await {
                match input {
                    Input::Data(data) => outgoing.data(&data[..]).await?,
                    Input::Resize((columns, rows)) => {
                        outgoing
                            .window_change(columns.into(), rows.into(), 0, 0)
                            .await?;
                    }
                }
            }
            outgoing.eof().await
        });
        let (mut fed, mut end) = (false, None);
        loop {
            let message = tokio::select! {
                _ = &mut feeding, if !fed => { fed = true; continue; }
                message = incoming.wait() => message,
            };
            match message {
                Some(ChannelMsg::Data { data }) => {
                    match stdout.write_all(&data).and_then(|()| stdout.flush()) {
                        Ok(()) => {}
                        Err(_) => return Ok(BROKEN_PIPE),
                    }
                }
                Some(ChannelMsg::ExtendedData { data, .. }) => drop(stderr.write_all(&data)),
                Some(ChannelMsg::ExitStatus { exit_status }) => end = Some(Ok(exit_status)),
                Some(ChannelMsg::ExitSignal { signal_name, .. }) => {
                    let (command, signal) = (shown.clone(), format!("{signal_name:?}"));
                    end = Some(Err(RunError::Signalled { command, signal }));
                }
                Some(ChannelMsg::Failure) => return Err(refused(&shown)),
                Some(ChannelMsg::Close) | None => break,
                Some(_) => {}
            }
        }
        end.unwrap_or_else(|| Err(self.lost(&shown, russh::Error::Disconnect)))
    }
}
