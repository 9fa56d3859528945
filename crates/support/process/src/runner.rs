//! Starts a child process, collects its output, and kills it on timeout or cancellation.

use std::io::{self, ErrorKind};
use std::process::{ExitStatus, Output, Stdio};
use std::time::Duration;
use std::{panic, thread};

use tokio::io::{AsyncRead, AsyncReadExt, AsyncWriteExt};
use tokio::process::{Child, Command};

use crate::group::ProcessGroup;

/// Settings for running a command. The constructor decides which processes are killed on timeout or when the
/// future is dropped.
#[derive(Clone, Copy)]
#[must_use]
pub struct Runner<'a> {
    group: Group,
    timeout: Duration,
    input: Option<&'a [u8]>,
    stderr: fn() -> Stdio,
    max_output: u64,
}

/// The process group that a child runs in.
#[derive(Clone, Copy)]
pub(crate) enum Group {
    Inherited,
    Own,
    Guarded,
}

impl<'a> Runner<'a> {
    /// Keeps the child in the caller's process group, so it can prompt on the terminal (an SSH password, the PIN
    /// of an age plugin) and receives Ctrl-C. Only the child itself is killed.
    pub fn foreground() -> Self {
        Self::new(Group::Inherited)
    }

    /// Gives the child its own process group, which is killed as a whole. The child cannot read from the terminal.
    pub fn background() -> Self {
        Self::new(Group::Own)
    }

    /// Like [`background`](Self::background), but the group is also killed when the child exits, and when the
    /// calling process dies without running destructors, for example by `SIGKILL`. Requires `/bin/sh`.
    pub fn guarded() -> Self {
        Self::new(Group::Guarded)
    }

    fn new(group: Group) -> Self {
        Self {
            group,
            timeout: Duration::MAX,
            input: None,
            stderr: Stdio::piped,
            max_output: u64::MAX,
        }
    }

    /// Limits the total run time. There is no limit by default.
    pub fn timeout(self, timeout: Duration) -> Self {
        Self { timeout, ..self }
    }

    /// Writes `input` to standard input, which is `/dev/null` by default.
    pub fn input(self, input: &'a [u8]) -> Self {
        let input = Some(input);
        Self { input, ..self }
    }

    /// Redirects standard error, for example to [`Stdio::inherit`]. It is captured by default.
    pub fn stderr(self, stderr: fn() -> Stdio) -> Self {
        Self { stderr, ..self }
    }

    /// Limits standard output and standard error to this many bytes each. There is no limit by default.
    pub fn max_output(self, max_output: u64) -> Self {
        Self { max_output, ..self }
    }

    /// Runs the command until it exits. A non-zero exit code is not an error.
    ///
    /// # Errors
    /// [`ErrorKind::NotFound`] if the binary is missing, [`ErrorKind::TimedOut`] and [`ErrorKind::FileTooLarge`]
    /// if a limit is exceeded, or any other error from starting the child or reading its output.
    pub async fn output(self, command: &mut Command) -> io::Result<Output> {
        command
            .stdin(self.input.map_or_else(Stdio::null, |_| Stdio::piped()))
            .stdout(Stdio::piped())
            .stderr((self.stderr)());
        let mut process = Process::spawn(command, self.group)?;
        let output = tokio::time::timeout(self.timeout, self.communicate(&mut process)).await;
        if let Some(guard) = &mut process.guard {
            // Waiting closes the guard's pipe first.
            guard.wait().await?;
        }
        output.map_err(|_| {
            let message = format!("timed out after {} s", self.timeout.as_secs());
            io::Error::new(ErrorKind::TimedOut, message)
        })?
    }

    /// Like [`output`](Self::output), but blocks the calling thread. Works inside and outside a Tokio runtime.
    ///
    /// # Errors
    /// See [`output`](Self::output).
    pub fn output_blocking(self, command: &mut Command) -> io::Result<Output> {
        let run = || {
            let mut runtime = tokio::runtime::Builder::new_current_thread();
            runtime.enable_all().build()?.block_on(self.output(command))
        };
        // Tokio panics if a runtime is started on a thread that already drives one.
        thread::scope(|scope| {
            let result = thread::Builder::new().spawn_scoped(scope, run)?.join();
            result.unwrap_or_else(|payload| panic::resume_unwind(payload))
        })
    }

    async fn communicate(self, process: &mut Process) -> io::Result<Output> {
        let stdin = process.child.stdin.take();
        let write = async {
            if let Some((mut stdin, input)) = stdin.zip(self.input) {
                // If the child exits before reading everything, its exit code and message explain why.
                let _ = stdin.write_all(input).await;
            }
            Ok(())
        };
        let stdout = read_to_end(process.child.stdout.take(), self.max_output);
        let stderr = read_to_end(process.child.stderr.take(), self.max_output);
        let ((), stdout, stderr) = tokio::try_join!(write, stdout, stderr)?;
        Ok(Output {
            status: process.wait().await?,
            stdout,
            stderr,
        })
    }
}

pub(crate) async fn read_to_end(
    pipe: Option<impl AsyncRead + Unpin>,
    limit: u64,
) -> io::Result<Vec<u8>> {
    let mut bytes = Vec::new();
    if let Some(pipe) = pipe {
        pipe.take(limit.saturating_add(1))
            .read_to_end(&mut bytes)
            .await?;
    }
    if bytes.len() as u64 > limit {
        let message = format!("the output is larger than {limit} bytes");
        return Err(io::Error::new(ErrorKind::FileTooLarge, message));
    }
    Ok(bytes)
}

/// A running child, which is killed on drop.
pub(crate) struct Process {
    // Declared first, so that the group is killed before its leader can be reaped.
    pub(crate) group: Option<ProcessGroup>,
    pub(crate) child: Child,
    /// A shell that leads the child's process group and kills it when its standard input closes. The kernel closes
    /// that pipe however this process exits.
    guard: Option<Child>,
}

impl Process {
    pub(crate) fn spawn(command: &mut Command, group: Group) -> io::Result<Self> {
        let mut guard = None;
        match group {
            Group::Inherited => {}
            Group::Own => _ = command.process_group(0),
            Group::Guarded => {
                let shell = Command::new("/bin/sh")
                    .args(["-c", "read -r _; kill -s KILL 0"])
                    .stdin(Stdio::piped())
                    .stdout(Stdio::null())
                    .stderr(Stdio::null())
                    .process_group(0)
                    .spawn()
                    .map_err(|error| io::Error::other(format!("cannot start /bin/sh: {error}")))?;
                let id = shell.id().and_then(|id| i32::try_from(id).ok());
                command.process_group(id.ok_or_else(|| io::Error::other("/bin/sh has exited"))?);
                guard = Some(shell);
            }
        }
        let child = command.kill_on_drop(true).spawn()?;
        Ok(Self {
            group: matches!(group, Group::Own).then(|| ProcessGroup::of(&child)),
            child,
            guard,
        })
    }

    pub(crate) async fn wait(&mut self) -> io::Result<ExitStatus> {
        let status = self.child.wait().await?;
        if let Some(group) = &mut self.group {
            group.disarm();
        }
        Ok(status)
    }
}

#[cfg(test)]
pub(crate) mod tests {
    use std::time::Instant;

    use super::*;

    const LONG: Duration = Duration::from_secs(60);

    fn shell(script: &str) -> Command {
        let mut command = Command::new("sh");
        command.args(["-c", script]);
        command
    }

    pub(crate) async fn assert_exits(pid: &str) {
        let (stat, start) = (format!("/proc/{}/stat", pid.trim()), Instant::now());
        while std::fs::read_to_string(&stat).is_ok_and(|stat| !stat.contains(") Z ")) {
            assert!(start.elapsed() < LONG, "process {pid} is still running");
            tokio::time::sleep(Duration::from_millis(5)).await;
        }
    }

    #[tokio::test]
    async fn dropping_the_future_kills_the_child_or_its_whole_group() {
        let grandchild = "sleep 600 & echo $! >\"$0\"; wait";
        for (runner, script) in [
            (Runner::foreground(), "echo $$ >\"$0\"; exec sleep 600"),
            (Runner::background(), grandchild),
            // No destructor kills the grandchild here: the pipe closes, as it does when this process is killed.
            (Runner::guarded(), grandchild),
        ] {
            let file = tempfile::NamedTempFile::new().unwrap();
            let started = async {
                loop {
                    match std::fs::read_to_string(&file) {
                        Ok(pid) if pid.ends_with('\n') => return pid,
                        _ => tokio::time::sleep(Duration::from_millis(5)).await,
                    }
                }
            };
            let mut command = shell(script);
            let pid = tokio::select! {
                pid = started => pid,
                output = runner.output(command.arg(file.path())) => panic!("{output:?}"),
            };
            assert_exits(&pid).await;
        }
    }

    #[test]
    fn only_a_foreground_child_shares_the_callers_process_group() {
        let ours = rustix::process::getpgrp().as_raw_nonzero().to_string();
        let is_shared = |runner: Runner<'_>| {
            let output = runner.output_blocking(&mut shell("cut -d' ' -f5 /proc/self/stat"));
            output.unwrap().stdout.trim_ascii() == ours.as_bytes()
        };
        let runners = [
            Runner::foreground(),
            Runner::background(),
            Runner::guarded(),
        ];
        assert_eq!(runners.map(is_shared), [true, false, false]);
    }

    #[tokio::test]
    async fn a_blocking_call_works_inside_a_runtime_with_input_larger_than_a_pipe() {
        let input = vec![b'x'; 1 << 20];
        let runner = Runner::foreground().input(&input).timeout(LONG);
        let output = runner.output_blocking(&mut shell("cat")).unwrap();
        assert!(output.stdout == input);
        let output = runner
            .output_blocking(&mut shell("echo no >&2; exit 3"))
            .unwrap();
        assert_eq!(
            (output.status.code(), &*output.stderr),
            (Some(3), &b"no\n"[..])
        );
    }

    #[test]
    fn exceeded_limits_and_a_missing_binary_have_their_own_error_kinds() {
        let kind = |runner: Runner<'_>, mut command| {
            runner
                .output_blocking(&mut command)
                .err()
                .map(|it| it.kind())
        };
        for runner in [
            Runner::foreground(),
            Runner::background(),
            Runner::guarded(),
        ] {
            let hasty = runner.timeout(Duration::from_millis(20));
            assert_eq!(
                kind(hasty, shell("exec sleep 600")),
                Some(ErrorKind::TimedOut)
            );
            assert_eq!(kind(runner.max_output(3), shell("printf abc")), None);
            assert_eq!(
                kind(runner.max_output(3), shell("exec yes")),
                Some(ErrorKind::FileTooLarge)
            );
            assert_eq!(
                kind(runner, Command::new("/nonexistent")),
                Some(ErrorKind::NotFound)
            );
        }
    }
}
