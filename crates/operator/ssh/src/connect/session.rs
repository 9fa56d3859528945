//! A session: commands with stdin, exit status, bounded output and a deadline.

pub(crate) mod attach;
pub(crate) mod root;

use std::pin::pin;
use std::sync::Arc;
use std::time::{Duration, Instant};

use nico_runtime::backoff::Backoff;
use nico_runtime::category::{Categorized, Category};
use nico_runtime::leader::Fence;
use russh::client::{Handle, Msg};
use russh::keys::PublicKey;
use russh::{Channel, ChannelMsg, Disconnect};
use thiserror::Error;
use tokio::io::{AsyncRead, AsyncWrite, AsyncWriteExt};
use tokio::sync::OnceCell;
use tokio::time::{sleep, timeout};

use crate::connect::{Observer, Verifier, seconds};

/// The most that a command may write to stdout, and to stderr. More is an error, so that a
/// host that writes without end cannot fill the operator's memory.
pub const MAX_OUTPUT_BYTES: usize = 8 * 1024 * 1024;

/// Commands are shown in messages up to this length.
const SHOWN_COMMAND_LENGTH: usize = 80;

/// How often a refused channel is requested again, which takes about four seconds in total.
const CHANNEL_RETRIES: u32 = 10;

/// Backoff between the requests for a channel.
const CHANNEL_BACKOFF: Backoff = Backoff {
    base: Duration::from_millis(10),
    max: Duration::from_secs(1),
};

/// The input of a command, and what takes its output in the place of an [`Output`].
struct Streams<'a> {
    stdin: &'a mut (dyn AsyncRead + Send + Unpin),
    stdout: Option<&'a mut (dyn AsyncWrite + Send + Unpin)>,
    stderr: Option<Hear<'a>>,
}

type Hear<'a> = &'a mut (dyn FnMut(&[u8]) + Send);

/// An authenticated connection to a machine. Dropping it closes it.
pub struct Session {
    handle: Handle<Verifier>,
    host_key: PublicKey,
    opened: Instant,
    root: bool,
    root_program: OnceCell<&'static str>,
    /// Each command waits until this fence is open.
    fence: Fence,
    /// The key that the server accepted, or `None` for the password.
    login_key: Option<PublicKey>,
    observer: Arc<Observer>,
    /// The session to the jump host, over which this one runs.
    jump: Option<Box<Session>>,
    /// The UID and the generation of the Machine for which the session was opened.
    pub(crate) machine: Option<(Option<String>, Option<i64>)>,
}

/// What a server accepted of the credentials.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Proof {
    /// One of the private keys.
    Key,
    /// The password.
    Password,
}

/// What a command gave back.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Output {
    /// Exit status; 0 is success by convention.
    pub status: u32,
    /// What it wrote to stdout.
    pub stdout: Vec<u8>,
    /// What it wrote to stderr.
    pub stderr: Vec<u8>,
}

impl Output {
    /// Whether the exit status is 0.
    pub fn success(&self) -> bool {
        self.status == 0
    }
}

/// Why a command gave back nothing that can be used. A command that ends with another status
/// than 0 is no error here.
#[derive(Debug, Error)]
pub enum RunError {
    /// The server does not run the command.
    #[error(
        "the SSH server refused to run the command `{command}`; check that the user has a working \
         shell and no forced command, and that MaxSessions allows another session"
    )]
    Refused {
        /// The command, shortened.
        command: String,
    },
    /// The command took longer than it may. It may still be running on the host.
    #[error("the command `{command}` did not finish within {}", seconds(.after))]
    TimedOut {
        /// The command, shortened.
        command: String,
        /// The deadline.
        after: Duration,
    },
    /// The connection ended before the command did.
    #[error("the connection was lost while the command `{command}` was running")]
    ConnectionLost {
        /// The command, shortened.
        command: String,
        /// Why the connection ended.
        #[source]
        source: russh::Error,
    },
    /// Neither `sudo` nor `doas` makes the user root without a password.
    #[error("{} with sudo or doas: {reasons}", root::NOT_ROOT)]
    NotRoot {
        /// The error output of both programs.
        reasons: String,
    },
    /// A signal ended the command.
    #[error("the command `{command}` was killed by signal {signal}")]
    Signalled {
        /// The command, shortened.
        command: String,
        /// The signal, without `SIG`.
        signal: String,
    },
    /// The command wrote more than [`MAX_OUTPUT_BYTES`].
    #[error("the command `{command}` wrote more than {MAX_OUTPUT_BYTES} bytes")]
    TooMuchOutput {
        /// The command, shortened.
        command: String,
    },
}

impl Categorized for RunError {
    fn category(&self) -> Category {
        match self {
            Self::TimedOut { .. }
            | Self::ConnectionLost { .. }
            | Self::Signalled { .. }
            | Self::NotRoot { .. } => Category::Transient,
            Self::Refused { .. } | Self::TooMuchOutput { .. } => Category::InvalidInput,
        }
    }
}

impl Session {
    pub(crate) fn new(
        handle: Handle<Verifier>,
        host_key: PublicKey,
        root: bool,
        login_key: Option<PublicKey>,
        observer: Arc<Observer>,
    ) -> Self {
        Self {
            handle,
            host_key,
            root,
            root_program: OnceCell::new(),
            fence: Fence::open(),
            login_key,
            observer,
            jump: None,
            machine: None,
            opened: Instant::now(),
        }
    }

    /// Makes each command wait until `fence` is open.
    pub(crate) fn fenced(self, fence: Fence) -> Self {
        Self { fence, ..self }
    }

    /// The same, which runs over a session to a jump host and ends with that.
    pub(crate) fn through(self, jump: Box<Session>) -> Self {
        Self {
            jump: Some(jump),
            ..self
        }
    }

    /// The host keys that the jump hosts proved to have, the one first that was connected to first.
    pub fn jump_host_keys(&self) -> Vec<PublicKey> {
        let Some(jump) = &self.jump else {
            return vec![];
        };
        let mut keys = jump.jump_host_keys();
        keys.push(jump.host_key.clone());
        keys
    }

    /// The time since the login.
    pub fn age(&self) -> Duration {
        self.opened.elapsed()
    }

    /// The host key that the server proved to have.
    pub fn host_key(&self) -> &PublicKey {
        &self.host_key
    }

    /// What the server accepted of the credentials.
    pub fn proof(&self) -> Proof {
        match self.login_key {
            Some(_) => Proof::Key,
            None => Proof::Password,
        }
    }

    /// Returns the key that the server accepted, or `None` after a login with the password.
    pub fn login_key(&self) -> Option<&PublicKey> {
        self.login_key.as_ref()
    }

    /// Runs a command in the user's login shell, feeds it `stdin`, and waits for its end.
    /// Several may run at once in one session. Build commands with [`quote`](crate::quote()).
    ///
    /// # Errors
    /// [`RunError`]; a command that ends with a status other than 0 is `Ok`.
    pub async fn run(
        &self,
        command: &str,
        mut stdin: &[u8],
        deadline: Duration,
    ) -> Result<Output, RunError> {
        let streams = Streams {
            stdin: &mut stdin,
            stdout: None,
            stderr: None,
        };
        self.run_with(command, streams, deadline).await
    }

    /// Like [`Session::run`], as root: through `sudo` or `doas` when the user is another one.
    ///
    /// # Errors
    /// As [`Session::root_program`].
    pub async fn run_as_root(
        &self,
        command: &str,
        stdin: &[u8],
        deadline: Duration,
    ) -> Result<Output, RunError> {
        self.run(&self.as_root(command).await?, stdin, deadline)
            .await
    }

    /// Like [`Session::run_as_root`]; `hear` gets the standard error as it comes, of any size, and the
    /// [`Output`] has none.
    ///
    /// # Errors
    /// As [`Session::run`].
    pub async fn follow_as_root(
        &self,
        command: &str,
        mut stdin: &[u8],
        deadline: Duration,
        mut hear: impl FnMut(&[u8]) + Send,
    ) -> Result<Output, RunError> {
        let command = self.as_root(command).await?;
        let streams = Streams {
            stdin: &mut stdin,
            stdout: None,
            stderr: Some(&mut hear),
        };
        self.run_with(&command, streams, deadline).await
    }

    /// Like [`Session::run_as_root`], for input and output of any size. The [`Output`] has no standard output.
    ///
    /// # Errors
    /// As [`Session::run`]. A failure to write to `stdout` counts as a lost connection.
    pub async fn stream_as_root(
        &self,
        command: &str,
        mut stdin: impl AsyncRead + Send + Unpin,
        mut stdout: impl AsyncWrite + Send + Unpin,
        deadline: Duration,
    ) -> Result<Output, RunError> {
        let command = self.as_root(command).await?;
        let streams = Streams {
            stdin: &mut stdin,
            stdout: Some(&mut stdout),
            stderr: None,
        };
        self.run_with(&command, streams, deadline).await
    }

    async fn run_with(
        &self,
        command: &str,
        streams: Streams<'_>,
        deadline: Duration,
    ) -> Result<Output, RunError> {
        self.fence.opened().await;
        let shown = shorten(command);
        match timeout(deadline, self.exchange(command, &shown, streams)).await {
            Ok(result) => result,
            Err(_) => Err(RunError::TimedOut {
                command: shown,
                after: deadline,
            }),
        }
    }

    /// Comes back when the server does not answer any more, which it is asked all the time. One whose
    /// address has changed is silent, and the connection alone would last for a minute or more.
    pub async fn silence(&self, patience: Duration) {
        while let Ok(Ok(())) = timeout(patience, self.handle.send_ping()).await {
            sleep(patience).await;
        }
    }

    pub(crate) async fn responds(&self) -> bool {
        matches!(
            timeout(Duration::from_secs(1), self.handle.send_ping()).await,
            Ok(Ok(()))
        ) && !self.handle.is_closed()
    }

    /// Starts a command and gives its channel, whose messages are for whoever asked.
    pub(crate) async fn open(&self, command: Vec<u8>) -> Result<Channel<Msg>, russh::Error> {
        let channel = self.open_channel().await?;
        channel.exec(true, command).await?;
        Ok(channel)
    }

    /// Opens a channel for a command, and retries if the server refuses. OpenSSH counts a channel
    /// against `MaxSessions` for a moment after it was closed.
    async fn open_channel(&self) -> Result<Channel<Msg>, russh::Error> {
        let mut refusals = 0;
        loop {
            match self.handle.channel_open_session().await {
                Err(russh::Error::ChannelOpenFailure(_)) if refusals < CHANNEL_RETRIES => {
                    refusals += 1;
                    sleep(CHANNEL_BACKOFF.delay(refusals, 1.0)).await;
                }
                result => return result,
            }
        }
    }

    /// Has the server connect to an address that it can reach.
    pub(crate) async fn forward(
        &self,
        host: &str,
        port: u16,
    ) -> Result<Channel<Msg>, russh::Error> {
        // Where it comes from is for the server's log only.
        self.handle
            .channel_open_direct_tcpip(host, port.into(), "127.0.0.1", 0)
            .await
    }

    /// Says goodbye to the server. Dropping the session does the same without a word.
    pub async fn close(self) {
        // The connection may be gone already, which is what was wanted.
        let _ = self
            .handle
            .disconnect(Disconnect::ByApplication, "", "")
            .await;
        if let Some(jump) = self.jump {
            Box::pin(jump.close()).await;
        }
    }

    async fn exchange(
        &self,
        command: &str,
        shown: &str,
        streams: Streams<'_>,
    ) -> Result<Output, RunError> {
        let channel = match self.open_channel().await {
            Ok(channel) => channel,
            Err(russh::Error::ChannelOpenFailure(_)) => return Err(refused(shown)),
            Err(error) => return Err(self.lost(shown, error)),
        };
        if let Err(error) = channel.exec(true, command).await {
            return Err(self.lost(shown, error));
        }
        self.collect(channel, shown, streams).await
    }

    /// Feeds and reads at once: a command may write before it has read everything, and may end
    /// without reading anything.
    async fn collect(
        &self,
        channel: Channel<Msg>,
        shown: &str,
        streams: Streams<'_>,
    ) -> Result<Output, RunError> {
        let Streams {
            stdin,
            stdout: mut sink,
            stderr: mut hear,
        } = streams;
        let (mut incoming, outgoing) = channel.split();
        let mut feeding = pin!(async {
            outgoing.data(stdin).await?;
            outgoing.eof().await
        });
        let mut fed = false;
        let mut status = None;
        let (mut stdout, mut stderr) = (Vec::new(), Vec::new());
        loop {
            let message = tokio::select! {
                // A command that does not want its input shows by its status what it thinks.
                _ = &mut feeding, if !fed => { fed = true; continue; }
                message = incoming.wait() => message,
            };
            match message {
                Some(ChannelMsg::Data { data }) => match &mut sink {
                    Some(sink) => (sink.write_all(&data).await)
                        .map_err(|error| self.lost(shown, error.into()))?,
                    None => append(&mut stdout, &data, shown)?,
                },
                Some(ChannelMsg::ExtendedData { data, ext: 1 }) => match &mut hear {
                    Some(hear) => hear(&data),
                    None => append(&mut stderr, &data, shown)?,
                },
                Some(ChannelMsg::ExitStatus { exit_status }) => status = Some(exit_status),
                Some(ChannelMsg::ExitSignal { signal_name, .. }) => {
                    let signal = format!("{signal_name:?}");
                    return Err(RunError::Signalled {
                        command: shown.to_owned(),
                        signal,
                    });
                }
                Some(ChannelMsg::Failure) => return Err(refused(shown)),
                Some(ChannelMsg::Close) | None => break,
                Some(_) => {}
            }
        }
        match status {
            Some(status) => Ok(Output {
                status,
                stdout,
                stderr,
            }),
            None => Err(self.lost(shown, russh::Error::Disconnect)),
        }
    }

    fn lost(&self, shown: &str, error: russh::Error) -> RunError {
        let source = self.observer.take_end().unwrap_or(error);
        RunError::ConnectionLost {
            command: shown.to_owned(),
            source,
        }
    }
}

impl std::fmt::Debug for Session {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        formatter
            .debug_struct("Session")
            .field("host_key", &self.host_key)
            .finish_non_exhaustive()
    }
}

fn refused(shown: &str) -> RunError {
    RunError::Refused {
        command: shown.to_owned(),
    }
}

fn append(buffer: &mut Vec<u8>, data: &[u8], shown: &str) -> Result<(), RunError> {
    if buffer.len() + data.len() > MAX_OUTPUT_BYTES {
        return Err(RunError::TooMuchOutput {
            command: shown.to_owned(),
        });
    }
    buffer.extend_from_slice(data);
    Ok(())
}

/// The first line of a command, shortened for messages.
fn shorten(command: &str) -> String {
    let line = command.lines().next().unwrap_or_default();
    match line.char_indices().nth(SHOWN_COMMAND_LENGTH) {
        Some((end, _)) => format!("{}…", &line[..end]),
        None => line.to_owned(),
    }
}

#[cfg(test)]
mod tests {
    use super::shorten;

    #[test]
    fn messages_show_the_first_line_of_a_command_only() {
        assert_eq!(shorten("sh -s"), "sh -s");
        assert_eq!(shorten("cat <<E\nhunter2\nE"), "cat <<E");
        assert_eq!(shorten(&"ä".repeat(90)).chars().count(), 81);
    }
}
