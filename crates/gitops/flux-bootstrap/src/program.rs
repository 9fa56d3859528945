//! Child programs that do not outlive this process, however it ends.

use std::io;
use std::process::{Output, Stdio};
use std::time::Duration;

use tokio::process::Command;

/// Runs a program to its end. It is killed with all that it started at the deadline, when the future is dropped,
/// and when this process is killed.
///
/// The last cannot be left to a destructor. So the program joins the process group of a shell that reads a pipe of
/// this process, and that kills its group when the pipe closes.
pub(crate) async fn run(command: &mut Command, deadline: Duration) -> io::Result<Output> {
    let mut guard = Command::new("/bin/sh")
        .args(["-c", "read -r _; kill -s KILL 0"])
        .stdin(Stdio::piped())
        .stdout(Stdio::null())
        .stderr(Stdio::null())
        .process_group(0)
        .spawn()
        .map_err(|error| io::Error::other(format!("/bin/sh: {error}")))?;
    let group = guard.id().and_then(|id| i32::try_from(id).ok());
    let group = group.ok_or_else(|| io::Error::other("/bin/sh has ended"))?;
    let command = command.process_group(group).stdin(Stdio::null());
    let output = tokio::time::timeout(deadline, command.output()).await;
    // Closes the pipe first.
    guard.wait().await?;
    output.map_err(|_| {
        let message = format!("it was not done after {} s", deadline.as_secs());
        io::Error::new(io::ErrorKind::TimedOut, message)
    })?
}

/// The reason that a failed program gives, without the warnings before it.
pub(crate) fn complaint(output: &Output) -> String {
    const MOST_BYTES: usize = 2000;
    let told = String::from_utf8_lossy(&output.stderr);
    let told = told
        .split_once("Error: ")
        .map_or(&*told, |(_, error)| error);
    match told.trim() {
        "" => format!("it ended with {}", output.status),
        // Whole lines, so that no secret is cut into a part that is not recognized.
        told => {
            let mut bytes = 0;
            let lines = told.lines().take_while(|line| {
                let has_room = bytes < MOST_BYTES;
                bytes += line.len();
                has_room
            });
            lines.collect::<Vec<_>>().join("\n")
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn a_program_that_is_given_up_ends_with_its_children() {
        let folder = tempfile::tempdir().unwrap();
        let file = folder.path().join("pid");
        let mut command = Command::new("sh");
        command
            .args(["-c", "sleep 600 & echo $! >\"$0\"; wait"])
            .arg(&file);
        let started = async {
            loop {
                match std::fs::read_to_string(&file) {
                    Ok(pid) if pid.ends_with('\n') => return pid,
                    _ => tokio::time::sleep(Duration::from_millis(5)).await,
                }
            }
        };
        // No destructor kills anything here: the pipe closes, as it does when this process is killed.
        let pid = tokio::select! {
            pid = started => pid,
            ended = run(&mut command, Duration::from_secs(60)) => panic!("{ended:?}"),
        };
        let stat = format!("/proc/{}/stat", pid.trim());
        let gone = async {
            while std::fs::read_to_string(&stat).is_ok_and(|stat| !stat.contains(") Z ")) {
                tokio::time::sleep(Duration::from_millis(5)).await;
            }
        };
        tokio::time::timeout(Duration::from_secs(30), gone)
            .await
            .unwrap();
    }
}
