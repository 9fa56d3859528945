//! Runs a program in its own process group, and reports a failure with the last lines of its output.

use std::io;
use std::ops::ControlFlow;
use std::process::{ExitStatus, Stdio};
use std::time::Duration;

use rustix::process::{Resource, Rlimit, prlimit};
use tokio::io::{AsyncBufReadExt, AsyncRead, BufReader};
use tokio::process::Command;
use tokio::time::error::Elapsed;

use crate::error::ProgramError;
use crate::group::ProcessGroup;
use crate::redact::Redactor;
use crate::runner::{Group, Process, read_to_end};
use crate::tail::Tail;

/// Runs a command until it exits and returns its standard output.
///
/// Dropping the future kills the program and every process that it started.
///
/// # Errors
/// If the program cannot be started, fails, or runs longer than `timeout`.
pub async fn run(
    command: Command,
    timeout: Duration,
    redactor: &Redactor,
) -> Result<Vec<u8>, ProgramError> {
    run_within(command, timeout, None, redactor).await
}

/// Like [`run`], but limits the address space of the program, and of each process that it starts,
/// to `memory` bytes.
///
/// # Errors
/// See [`run`]. If the program hits the limit, [`ProgramError::says_out_of_memory`] is usually true.
pub async fn run_within(
    mut command: Command,
    timeout: Duration,
    memory: Option<u64>,
    redactor: &Redactor,
) -> Result<Vec<u8>, ProgramError> {
    let program = name(&command);
    command.stdout(Stdio::piped()).stderr(Stdio::piped());
    let mut process = spawn(command)?;
    if let Some((memory, leader)) =
        memory.zip(process.group.as_ref().and_then(ProcessGroup::leader))
    {
        let limit = Rlimit {
            current: Some(memory),
            maximum: Some(memory),
        };
        // This fails if the program has already exited, and then no limit is needed.
        let _ = prlimit(Some(leader), Resource::As, limit);
    }
    let log = |line: &str| {
        tracing::debug!(program, line, "program output");
        ControlFlow::Continue(())
    };
    let (mut stdout, mut tail) = (Vec::new(), Tail::default());
    let outcome = tokio::time::timeout(timeout, async {
        let stderr = process
            .child
            .stderr
            .take()
            .expect("standard error is piped");
        (stdout, _) = tokio::try_join!(
            read_to_end(process.child.stdout.take(), u64::MAX),
            read_lines(stderr, &mut tail, redactor, log)
        )?;
        process.wait().await.map(Some)
    })
    .await;
    check(outcome, program, timeout, &tail).map(|()| stdout)
}

/// Runs a command until it exits, and passes each redacted line of standard output and standard
/// error to `on_line` as it arrives. If `on_line` breaks, the program is killed.
///
/// Dropping the future kills the program and every process that it started.
///
/// # Errors
/// As for [`run`], or [`ProgramError::Aborted`]. The error has the last lines of both streams.
pub async fn follow(
    mut command: Command,
    timeout: Duration,
    redactor: &Redactor,
    on_line: impl FnMut(&str) -> ControlFlow<()>,
) -> Result<(), ProgramError> {
    let program = name(&command);
    let not_started = |source| ProgramError::NotStarted {
        program: program.clone(),
        source,
    };
    let (writer, reader) = tokio::net::unix::pipe::pipe().map_err(not_started)?;
    let writer = writer.into_blocking_fd().map_err(not_started)?;
    command
        .stdout(writer.try_clone().map_err(not_started)?)
        .stderr(writer);
    let mut process = spawn(command)?;
    let mut tail = Tail::default();
    let outcome = tokio::time::timeout(timeout, async {
        match read_lines(reader, &mut tail, redactor, on_line).await? {
            ControlFlow::Continue(()) => process.wait().await.map(Some),
            ControlFlow::Break(()) => Ok(None),
        }
    })
    .await;
    check(outcome, program, timeout, &tail)
}

/// Consumes the command, because it owns write ends of pipes that would otherwise stay open.
fn spawn(mut command: Command) -> Result<Process, ProgramError> {
    Process::spawn(command.stdin(Stdio::null()), Group::Own).map_err(|source| {
        ProgramError::NotStarted {
            program: name(&command),
            source,
        }
    })
}

/// Turns every outcome but success into an error. There is no exit status if the caller aborted.
fn check(
    outcome: Result<io::Result<Option<ExitStatus>>, Elapsed>,
    program: String,
    after: Duration,
    tail: &Tail,
) -> Result<(), ProgramError> {
    let tail = tail.text();
    Err(match outcome {
        Ok(Ok(Some(status))) if status.success() => return Ok(()),
        Ok(Ok(Some(status))) => ProgramError::Failed {
            program,
            status,
            tail,
        },
        Ok(Ok(None)) => ProgramError::Aborted { program, tail },
        Ok(Err(source)) => ProgramError::Unreadable { program, source },
        Err(_) => ProgramError::TimedOut {
            program,
            after,
            tail,
        },
    })
}

fn name(command: &Command) -> String {
    let program = command.as_std().get_program();
    program.to_string_lossy().into_owned()
}

async fn read_lines(
    output: impl AsyncRead + Unpin,
    tail: &mut Tail,
    redactor: &Redactor,
    mut on_line: impl FnMut(&str) -> ControlFlow<()>,
) -> io::Result<ControlFlow<()>> {
    let mut output = BufReader::new(output);
    let mut line = Vec::new();
    while output.read_until(b'\n', &mut line).await? > 0 {
        let text = redactor.redact(String::from_utf8_lossy(&line).trim_end());
        tail.push(&text);
        if on_line(&text).is_break() {
            return Ok(ControlFlow::Break(()));
        }
        line.clear();
    }
    Ok(ControlFlow::Continue(()))
}

#[cfg(test)]
mod tests {
    use std::path::Path;

    use super::*;
    use crate::environment::{INHERITED, command, find};
    use crate::runner::tests::assert_exits;

    fn shell(script: &str) -> Command {
        let mut shell = command("/bin/sh", Path::new("/nonexistent"));
        shell.args(["-c", script]);
        shell
    }

    const LONG: Duration = Duration::from_secs(60);

    #[tokio::test]
    async fn standard_output_is_returned_unchanged() {
        let output = run(shell("printf 'a\\nb'"), LONG, &Redactor::default()).await;
        assert_eq!(output.unwrap(), b"a\nb");
    }

    #[tokio::test]
    async fn a_failure_carries_the_last_twenty_lines_without_secrets() {
        let script =
            "i=0; while [ $i -lt 30 ]; do echo line $i hunter22 >&2; i=$((i+1)); done; exit 3";
        let mut redactor = Redactor::default();
        redactor.add("hunter22");
        let error = run(shell(script), LONG, &redactor).await.unwrap_err();
        let lines: Vec<&str> = error.tail().lines().collect();
        assert_eq!(lines.len(), 20);
        assert_eq!(lines[0], "line 10 [redacted]");
        assert!(matches!(error, ProgramError::Failed { status, .. } if status.code() == Some(3)));
    }

    #[tokio::test]
    async fn the_callers_environment_is_not_inherited() {
        let output = run(shell("env"), LONG, &Redactor::default()).await.unwrap();
        let names: Vec<String> = String::from_utf8(output)
            .unwrap()
            .lines()
            .filter_map(|line| line.split_once('='))
            .map(|(name, _)| name.to_owned())
            .collect();
        for name in names {
            let known = INHERITED.contains(&name.as_str())
                || ["HOME", "LC_ALL", "PWD", "_", "SHLVL", "OLDPWD"].contains(&name.as_str());
            assert!(known, "{name} was inherited");
        }
    }

    #[tokio::test]
    async fn a_timeout_kills_the_program_and_its_children() {
        let script = "sleep 600 & echo $! >&2; wait";
        let error = run(
            shell(script),
            Duration::from_millis(300),
            &Redactor::default(),
        )
        .await
        .unwrap_err();
        assert!(matches!(error, ProgramError::TimedOut { .. }));
        assert!(error.tail().parse::<u32>().is_ok(), "{error}");
        assert_exits(error.tail()).await;
    }

    #[tokio::test]
    async fn both_streams_are_followed_and_redacted() {
        let lines = std::sync::Mutex::new(Vec::new());
        let mut redactor = Redactor::default();
        redactor.add("hunter22");
        let script = "echo one hunter22; echo two >&2; exit 4";
        let followed = follow(shell(script), LONG, &redactor, |line| {
            lines.lock().unwrap().push(line.to_owned());
            ControlFlow::Continue(())
        })
        .await;
        let error = followed.unwrap_err();
        assert_eq!(error.tail(), "one [redacted]\ntwo");
        assert_eq!(*lines.lock().unwrap(), ["one [redacted]", "two"]);
    }

    #[tokio::test]
    async fn an_aborted_program_is_reported_with_its_last_output() {
        let script = "while :; do echo again; sleep 0.01; done";
        let mut count = 0;
        let followed = follow(shell(script), LONG, &Redactor::default(), |_| {
            count += 1;
            if count < 3 {
                ControlFlow::Continue(())
            } else {
                ControlFlow::Break(())
            }
        })
        .await;
        let error = followed.unwrap_err();
        assert!(matches!(error, ProgramError::Aborted { .. }), "{error}");
        assert_eq!(error.tail(), "again\nagain\nagain");
    }

    #[test]
    fn a_program_is_found_in_path_and_by_its_path() {
        assert!(find(Path::new("sh")).is_some());
        assert!(find(Path::new("/bin/sh")).is_some());
        assert_eq!(find(Path::new("/etc/passwd")), None);
        assert_eq!(find(Path::new("no-such-program")), None);
    }

    #[tokio::test]
    async fn children_inherit_the_memory_limit() {
        let limit = Some(1 << 30);
        // The program itself may run for a moment before the limit is set.
        let script = shell("while [ \"$(ulimit -v)\" = unlimited ]; do :; done; sh -c 'ulimit -v'");
        let output = run_within(script, LONG, limit, &Redactor::default()).await;
        assert_eq!(output.unwrap(), b"1048576\n");
    }

    #[tokio::test]
    async fn the_error_names_a_missing_program() {
        let missing = command("/nonexistent/git", Path::new("/"));
        let error = run(missing, LONG, &Redactor::default()).await.unwrap_err();
        assert!(error.to_string().contains("/nonexistent/git"), "{error}");
    }
}
